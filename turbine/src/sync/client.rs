//! Decides when to sync, up to which slot, and when to hand back to Turbine and repair.
//!
//! ```text
//!    Idle --just started, or the tip is far ahead--> Probing --a root is far ahead--> Syncing
//!     ^                                                 |                                |
//!     +-------------- no root is far ahead -------------+--------- near the roots -------+
//! ```
//!
//! This part owns the phase and its timers, and drives the downloader. An idle client keeps no link open.
//!
//! A *probe* connects to a few peers to learn their roots. The highest of those is the *target* of a sync. The *tip* is
//! the slot that the cluster seems to be at, and `applied` is the last slot that we replayed. The downloader *releases*
//! a block when it hands it to the node. We are *stranded* if every peer has purged the next block that we need.

use super::{
    config::SyncConfig,
    connections::Connections,
    context::Context,
    downloader::Downloader,
    ports::{ChainState, Effect},
    progress::Meter,
};
use std::time::Duration;
use sundog_types::{Now, Slot};

/// Unanswered dials before the startup probe gives up. Agave does not serve bulk sync, so there may be no server.
const STARTUP_DIALS_MAX: u32 = 16;
/// The pause between probes. The tip is unverified, and a false one must not keep us dialing.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// The pause when every peer has purged the blocks that we need. Only a new peer can change that.
const STRANDED_PROBE_INTERVAL: Duration = Duration::from_secs(60);
/// The stall timeout when nothing is in flight. Replay should yield the next leader schedule at once.
const DRAINED_TIMEOUT: Duration = Duration::from_secs(2);
/// Repair takes over while replay has waited this long for a download. TCP crawls on a long link that loses packets,
/// and repair does not.
const STARVED_AFTER: Duration = Duration::from_secs(3);
/// Probes after an interrupted sync. The peers that were ahead may be banned for a while.
const RESUME_PROBES: u32 = 30;
/// Roots trail the tip, so we count as caught up within this many times [`SyncConfig::behind_slots`] of it.
const TIP_LAG_FACTOR: u64 = 4;
/// The pause between batches of released blocks, in which the node handles its other inputs.
const RELEASE_INTERVAL: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub(super) struct Client {
    config: SyncConfig,
    phase: Phase,
    probes: Probes,
    catchup: Catchup,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    /// Asking a few peers for their roots.
    Probing,
    Syncing,
}

/// What decides whether to probe.
#[derive(Debug, Default)]
struct Probes {
    /// Whether the node has sent us a [`ChainState`] yet.
    knows_own_chain: bool,
    /// Whether any probe has reached a peer. That ends the startup probe.
    has_seen_a_root: bool,
    startup_dials: u32,
    not_before: Option<Now>,
    /// How many more probes we make after an interrupted sync, even if the tip is not far ahead.
    retries_left: u32,
    /// The slot at which we last reported being stranded, so that the operator is told only once.
    stranded_at: Option<Slot>,
}

/// The progress of the latest sync.
#[derive(Debug, Default)]
struct Catchup {
    meter: Meter,
    /// When a block was last released or replayed.
    last_progress: Now,
    last_release: Now,
    next_release: Option<Now>,
    /// The last [`Effect::RepairFrom`].
    repair_from: Slot,
    /// The highest root that any peer has claimed, including peers that are gone.
    highest_target: Slot,
}

impl Client {
    pub(super) fn new(config: SyncConfig) -> Self {
        Self {
            config,
            phase: Phase::Idle,
            probes: Probes::default(),
            catchup: Catchup::default(),
        }
    }

    pub(super) fn is_syncing(&self) -> bool {
        self.phase == Phase::Syncing
    }

    /// Does whatever is possible now, which may span several phases.
    pub(super) fn advance(&mut self, cx: &mut Context, net: &mut Connections, downloader: &mut Downloader) {
        let may_probe = self.phase == Phase::Idle && self.probes.not_before.is_none_or(|time| cx.now.reached(time));
        if may_probe && self.should_probe(&cx.chain) && net.can_dial(cx.now) {
            self.phase = Phase::Probing;
        }
        if self.phase == Phase::Probing {
            self.dial(cx, net, self.config.probe_peers);
            self.probe(cx, net, downloader);
        }
        if self.phase == Phase::Syncing {
            self.dial(cx, net, self.config.peers_max);
            self.sync(cx, net, downloader);
        }

        if !downloader.wanted().is_empty() {
            self.dial(cx, net, self.config.probe_peers);
            let may_rotate = !self.is_syncing();
            downloader.request_wanted(cx, net, may_rotate);
        }
        if self.phase == Phase::Idle && downloader.wanted().is_empty() {
            downloader.close_outbound_links(cx, net);
        }
    }

    /// When [`Self::advance`] has work even if no input arrives.
    pub(super) fn deadline(&self, cx: &Context, net: &Connections, downloader: &Downloader) -> Option<Now> {
        let next_unban = net.peers().next_unban(cx.now);
        match self.phase {
            Phase::Idle if !self.should_probe(&cx.chain) => None,
            Phase::Idle => match self.probes.not_before {
                Some(time) if !cx.now.reached(time) => Some(time),
                _ => next_unban,
            },
            Phase::Probing => next_unban,
            Phase::Syncing => {
                let report = self.catchup.meter.due();
                let stall = self.stall_deadline(&cx.chain, downloader);
                let deadlines = [Some(report), Some(stall), self.catchup.next_release, next_unban];
                deadlines.into_iter().flatten().min()
            }
        }
    }

    pub(super) fn handle_chain_update(&mut self, cx: &Context, old: &ChainState) {
        self.probes.knows_own_chain = true;
        if self.is_syncing() && cx.chain.applied > old.applied {
            self.catchup.last_progress = cx.now;
        }
    }

    fn should_probe(&self, chain: &ChainState) -> bool {
        let probes = &self.probes;
        let is_starting = !probes.has_seen_a_root && probes.startup_dials < STARTUP_DIALS_MAX;
        probes.knows_own_chain && (is_starting || probes.retries_left > 0 || self.is_far_ahead(chain.tip, chain))
    }

    fn is_far_ahead(&self, slot: Slot, chain: &ChainState) -> bool {
        slot > chain.applied.saturating_add(self.config.behind_slots)
    }

    fn dial(&mut self, cx: &mut Context, net: &mut Connections, wanted: usize) {
        let dials = net.dial(cx, wanted);
        if !self.probes.has_seen_a_root {
            self.probes.startup_dials = self.probes.startup_dials.saturating_add(dials);
        }
    }

    /// Starts a sync as soon as one peer is far ahead. Goes back to idle only once enough peers have shown that they
    /// are not, or none is left to ask.
    fn probe(&mut self, cx: &mut Context, net: &mut Connections, downloader: &mut Downloader) {
        let servers = net.links().sources().count();
        let target = net.highest_root();
        if servers > 0 && self.is_far_ahead(target, &cx.chain) {
            self.start(cx, target, downloader);
            return self.dial(cx, net, self.config.peers_max);
        }

        let is_waiting = net.is_connecting() || net.links().dialed().any(|(_, link)| link.asked_peers);
        let has_asked_enough = servers >= self.config.probe_peers || !net.can_dial(cx.now);
        if is_waiting || !has_asked_enough {
            return;
        }

        // A probe that reached nobody does not count.
        self.phase = Phase::Idle;
        self.probes.not_before = None;
        if servers > 0 {
            self.probes.has_seen_a_root = true;
            self.probes.retries_left = self.probes.retries_left.saturating_sub(1);
            self.probes.not_before = Some(cx.now.after(PROBE_INTERVAL));
        }
    }

    fn start(&mut self, cx: &mut Context, target: Slot, downloader: &mut Downloader) {
        self.phase = Phase::Syncing;
        self.probes.has_seen_a_root = true;
        self.probes.retries_left = 0;
        downloader.restart(cx);

        let meter = Meter::new(cx.now, cx.chain.applied);
        let repair_from = self.repair_from(target, &cx.chain);
        self.catchup = Catchup {
            meter,
            last_progress: cx.now,
            last_release: cx.now,
            next_release: None,
            repair_from,
            highest_target: target,
        };
        cx.effects.push(Effect::RepairFrom(repair_from));
    }

    /// Requests and releases what it can, or ends the sync if we have no peers, are near the target, or are stranded.
    fn sync(&mut self, cx: &mut Context, net: &mut Connections, downloader: &mut Downloader) {
        if net.outbound() == 0 && !net.can_dial(cx.now) {
            self.probes.retries_left = RESUME_PROBES;
            return self.stop(cx, None, downloader);
        }

        // The target means nothing until a handshake completes.
        let target = net.highest_root();
        if net.links().sources().next().is_some() {
            // A peer that is about as far behind as we are still has our next block, but cannot lead us to the target.
            let last_near_slot = cx.chain.applied.saturating_add(self.config.near_slots);
            let ahead = net.links().sources().filter(|source| source.held.root > last_near_slot);
            let Some(lowest) = ahead.map(|source| source.held.lowest).min() else {
                return self.stop_near_target(cx, downloader);
            };
            if lowest > downloader.ranges().front() && !net.is_connecting() && !net.can_dial(cx.now) {
                return self.stop_stranded(cx, lowest, downloader);
            }
            downloader.truncate_ranges(target);
        }

        downloader.request_ranges(cx, net, target);
        let released = downloader.release(cx, net);
        self.catchup.next_release = if released.may_have_more {
            Some(cx.now.after(RELEASE_INTERVAL))
        } else {
            None
        };
        if released.made_progress {
            self.catchup.last_progress = cx.now;
            self.catchup.last_release = cx.now;
        }

        self.catchup.highest_target = self.catchup.highest_target.max(target);
        self.update_repair_from(cx, target, downloader);
        if let Some(progress) = self.catchup.meter.report(cx.now, cx.chain.applied, target) {
            cx.effects.push(Effect::Progress(progress));
        }

        if cx.now.reached(self.stall_deadline(&cx.chain, downloader)) {
            self.catchup.last_progress = cx.now;
            downloader.recover_from_stall(cx, net, target);
        }
    }

    /// Tells repair which slots are left to it, if that has changed. It gets all of them while replay is starved.
    fn update_repair_from(&mut self, cx: &mut Context, target: Slot, downloader: &Downloader) {
        let is_replay_idle = cx.chain.applied >= downloader.ranges().last_released.slot;
        let is_starved = is_replay_idle && cx.now.since(self.catchup.last_release) >= STARVED_AFTER;
        let repair_from = if is_starved {
            Slot::ZERO
        } else {
            self.repair_from(target, &cx.chain)
        };
        if self.catchup.repair_from != repair_from {
            self.catchup.repair_from = repair_from;
            cx.effects.push(Effect::RepairFrom(repair_from));
        }
    }

    /// The first slot that is left to repair. It stays below the tip, or a peer could switch off repair by claiming a
    /// huge root.
    fn repair_from(&self, target: Slot, chain: &ChainState) -> Slot {
        match chain.tip {
            Slot::ZERO => target,
            tip => target.min(tip.saturating_sub(self.config.behind_slots)),
        }
    }

    /// When the sync counts as stalled, unless a block is released or replayed before then.
    fn stall_deadline(&self, chain: &ChainState, downloader: &Downloader) -> Now {
        let ranges = downloader.ranges();
        let is_drained = ranges.is_empty() && chain.applied >= ranges.last_released.slot;
        let timeout = if is_drained {
            DRAINED_TIMEOUT.min(self.config.stall)
        } else {
            self.config.stall
        };
        self.catchup.last_progress.after(timeout)
    }

    /// Ends a sync because we are near the roots of all connected peers. They may be behind themselves, so if there
    /// is any sign of that, we probe again.
    fn stop_near_target(&mut self, cx: &mut Context, downloader: &mut Downloader) {
        let lag_max = self.config.behind_slots.saturating_mul(TIP_LAG_FACTOR);
        let is_caught_up = cx.chain.tip <= cx.chain.applied.saturating_add(lag_max);
        if is_caught_up {
            cx.effects.push(Effect::CaughtUp { at: cx.chain.applied });
        }

        if !is_caught_up || self.is_far_ahead(self.catchup.highest_target, &cx.chain) {
            self.probes.retries_left = RESUME_PROBES;
        }
        self.stop(cx, Some(PROBE_INTERVAL), downloader);
    }

    /// Ends a sync because every peer has purged the next slot that we need.
    fn stop_stranded(&mut self, cx: &mut Context, lowest: Slot, downloader: &mut Downloader) {
        let applied = cx.chain.applied;
        if self.probes.stranded_at.replace(applied) != Some(applied) {
            cx.effects.push(Effect::Stranded { lowest, applied });
        }

        self.probes.retries_left = RESUME_PROBES;
        self.stop(cx, Some(STRANDED_PROBE_INTERVAL), downloader);
    }

    /// Discards unreleased blocks, and gives every slot back to repair.
    fn stop(&mut self, cx: &mut Context, pause: Option<Duration>, downloader: &mut Downloader) {
        self.phase = Phase::Idle;
        self.probes.not_before = pause.map(|pause| cx.now.after(pause));
        downloader.restart(cx);
        cx.effects.push(Effect::RepairFrom(Slot::ZERO));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sync::connections::tests::{CONFIG, connected};

    #[test]
    fn a_probe_starts_a_sync_or_hangs_up() {
        for (root, phase, links) in [
            (CONFIG.behind_slots, Phase::Idle, 0),
            (CONFIG.behind_slots + 1, Phase::Syncing, 2),
        ] {
            let (mut cx, mut net) = connected(&[0, root]);
            let mut client = Client {
                phase: Phase::Probing,
                ..Client::new(CONFIG)
            };
            client.advance(&mut cx, &mut net, &mut Downloader::new(CONFIG));
            assert_eq!((client.phase, net.outbound()), (phase, links));
        }
    }

    #[test]
    fn a_huge_claimed_root_does_not_switch_off_repair() {
        let chain = ChainState {
            tip: Slot::new(1_000),
            ..ChainState::default()
        };
        assert!(Client::new(CONFIG).repair_from(Slot::new(u64::MAX), &chain) < chain.tip);
    }
}
