//! The node: routes each input to its part, and each effect to where it goes. It decides nothing but their order.
//!
//! There are two rules of order:
//! - The effects of a **part** (consensus, replay, block production, roots) are carried out at once, depth first.
//! - The effects of a **protocol** (gossip, Turbine, bulk sync, Gulf Stream) join one queue, first in, first out. So does
//!   the dump of a block, which must not overtake Turbine's effects for that block.
//!
//! `protocols.rs` and `parts.rs` hold the routes, and `leading.rs` connects consensus, the slot clock and the producer.

/// Borrows only the fields that consensus reads, so that consensus itself can be borrowed mutably.
macro_rules! chain_view {
    ($node:ident) => {
        &$crate::consensus::chain_view::ChainView {
            now: $node.now,
            config: &$node.config,
            clock: &$node.clock,
            forks: $node.replayer.forks(),
            root: $node.roots.local,
            confirmed: $node.roots.confirmed,
            leaders: &$node.schedules.leaders,
            cluster: &$node.cluster,
            turbine: &$node.turbine,
            ledger: &$node.storage.ledger,
            producer: &$node.producer,
            is_syncing: $node.sync.machine.is_syncing(),
            is_replaying_ledger: $node.ledger_replay.is_running(),
        }
    };
}

/// The same for block production.
macro_rules! producer_view {
    ($node:ident) => {
        &$crate::producer::ports::ProducerView {
            now: $node.now,
            running_time: $node.running_time,
            config: &$node.config,
            clock: &$node.clock,
            forks: $node.replayer.forks(),
            root: $node.roots.local,
            confirmed: $node.roots.confirmed,
            leaders: &$node.schedules.leaders,
            resumed_at: $node.cluster.resumed_at,
            vote_only_above: $node.consensus.vote_only_above($node.roots.local),
        }
    };
}

/// The same for the slot clock.
macro_rules! clock_view {
    ($node:ident) => {
        &$crate::slot_clock::view::ClockView {
            now: $node.now,
            config: &$node.config,
            root: $node.roots.local,
            leaders: &$node.schedules.leaders,
            producing: $node.producer.producing(),
        }
    };
}

mod leading;
mod overdue;
mod parts;
mod protocols;
mod publish;
#[cfg(test)]
mod tests;

use crate::{
    boot_error::ForgeableSignatures,
    checks::Checks,
    cluster::Cluster,
    config::Config,
    consensus::{
        Consensus,
        alpenglow::Votor,
        ports::{self as consensus, Dump},
        tower::{Tower, input::Input as TowerInput},
    },
    ports::{Effect, Event, Input, Notice},
    producer::{BlockProducer, ports as producer},
    replay::{Replayer, bank_forks::BankForks, duplicate_proofs::DuplicateProofs, ledger_replay::LedgerReplay},
    roots::{Roots, schedules::Schedules},
    slot_clock::{SlotClock, stalls::Elapsed},
    storage::Storage,
    sync::CatchUp,
    view::{Counters, Publisher},
};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use sundog_cheats::Timeline;
use sundog_gossip::Gossip;
use sundog_gulfstream::Gulfstream;
use sundog_ledger::Ledger;
use sundog_turbine::Turbine;
use sundog_types::{Effects, Machine, Now, Pubkey, Slot, alpenglow::Scheme, machine::earliest, sign::Verifier};

/// How often the node does the work that no input triggers.
const MAINTAIN_EVERY: Duration = Duration::from_millis(500);

/// An effect that waits for its turn.
pub(crate) enum Queued {
    Gossip(sundog_gossip::Effect),
    Turbine(sundog_turbine::Effect),
    Sync(sundog_turbine::sync::Effect),
    GulfStream(sundog_gulfstream::Effect),
    Dump(Dump),
}

/// A validator.
pub struct Node {
    pub(crate) config: Config,
    /// The time of the current input.
    pub(crate) now: Now,
    /// The time since the start, not counting stalls.
    pub(crate) running_time: Duration,
    /// Whether the time until the next input is a pause that the user asked for.
    pub(crate) was_paused: bool,
    /// How long the machine's clock has been stopped since the slot clock last advanced.
    pub(crate) clock_stopped: Duration,
    /// The slot that a quorum had voted for when this node last froze a block.
    pub(crate) quorum_at_last_block: Slot,
    /// When the periodic maintenance last ran.
    pub(crate) maintained: Now,
    /// This queue and `out` are empty between inputs, so they are bounded by the effects of one input.
    pub(crate) queue: VecDeque<Queued>,
    pub(crate) out: Effects<Effect>,

    pub(crate) gossip: Gossip,
    pub(crate) turbine: Turbine,
    pub(crate) sync: CatchUp,
    pub(crate) gulfstream: Gulfstream,

    pub(crate) consensus: Consensus,
    pub(crate) clock: SlotClock,
    pub(crate) producer: BlockProducer,
    pub(crate) replayer: Replayer,
    pub(crate) ledger_replay: LedgerReplay,
    pub(crate) duplicate_proofs: DuplicateProofs,
    pub(crate) roots: Roots,
    pub(crate) schedules: Schedules,
    pub(crate) cluster: Cluster,
    pub(crate) storage: Storage,
    pub(crate) checks: Checks,
    pub(crate) publisher: Publisher,
    pub(crate) counters: Counters,
}

impl Machine for Node {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        if let Input::Notice(notice) = input {
            self.take_notice(notice);
            return;
        }

        self.set_time(now);
        let job_result = match &input {
            Input::Done(done) => Some(done),
            _ => None,
        };
        self.publisher.activity.begin_input(job_result);
        self.route_input(input);
        self.finish(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.set_time(now);

        // Passing `None` runs a protocol's timeout.
        self.gossip(None);
        self.turbine(None);
        self.sync(None);
        self.consensus(consensus::Input::Timeout);
        self.gulfstream(None);
        self.drain();

        self.produce(producer::Input::Timeout);
        self.storage.handle_timeout(now, &mut self.out);
        if now.reached(self.maintained.after(MAINTAIN_EVERY)) {
            self.maintain();
        }
        self.finish(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        earliest(self.turbine.poll_timeout(), self.poll_other_timeouts())
    }

    fn check_invariants(&self) {
        Self::check_invariants(self);
    }
}

impl Node {
    /// The node's identity.
    #[must_use]
    pub const fn identity(&self) -> Pubkey {
        self.config.identity
    }

    /// The state of each slot from the node's root on.
    #[must_use]
    pub const fn bank_forks(&self) -> &BankForks {
        self.replayer.forks()
    }

    /// Its tower and its fork choice, if the chain uses Tower BFT.
    #[must_use]
    pub const fn tower_bft(&self) -> Option<&Tower> {
        if let Consensus::Tower(running) = &self.consensus {
            Some(&running.tower)
        } else {
            None
        }
    }

    /// Its Votor, if the chain uses Alpenglow.
    #[must_use]
    pub const fn votor(&self) -> Option<&Votor> {
        if let Consensus::Alpenglow(running) = &self.consensus {
            Some(&running.votor)
        } else {
            None
        }
    }

    /// The ledger it reads.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.storage.ledger
    }

    /// The slot that the chain's clock is in.
    #[must_use]
    pub fn clock_slot(&self, now: Now) -> Slot {
        self.clock.slot_at(now, &self.schedules.leaders)
    }

    /// The interval at which the node admits client transactions over QUIC.
    #[must_use]
    pub fn client_interval(&self) -> Duration {
        let transactions_per_slot = u32::try_from(self.gulfstream.clients_per_slot()).unwrap_or(u32::MAX);
        self.clock.slot_time() / transactions_per_slot
    }

    /// Like [`Machine::poll_timeout`], but without the repair ticks that would do nothing. This saves a thread wake-ups.
    #[must_use]
    pub fn poll_wakeup(&self) -> Option<Now> {
        earliest(self.turbine.poll_wakeup(), self.poll_other_timeouts())
    }

    /// Takes over the bundles of the node that this one replaces. RPC stays up, and its clients still poll their ids.
    pub const fn inherit_bundles(&mut self, predecessor: &mut Self) {
        self.gulfstream.bundles.inherit(&mut predecessor.gulfstream.bundles);
    }

    /// Writes the newest root and the last slot led, so that the next run replays fewer blocks and skips no leader slot
    /// needlessly. The node must not be given another input.
    pub fn shut_down(&self, out: &mut Effects<Effect>) {
        if let Some(batch) = self.roots.last_write(self.bank_forks()) {
            out.push(Effect::Write { batch, durable: None });
        }
        if let Some(led) = self.producer.led_slot_at_shutdown() {
            out.extend(Effect::write(|batch| sundog_ledger::put_led(batch, led)));
        }
    }

    /// Panics if the state of any part is inconsistent. The simulator calls it after every input; a validator never does.
    pub fn check_invariants(&self) {
        assert!(
            self.queue.is_empty() && self.out.is_empty(),
            "effects are left over from the last input"
        );

        self.gossip.check_invariants();
        self.turbine.check_invariants();
        self.sync.machine.check_invariants();
        self.gulfstream.check_invariants();
        let slot_time = self
            .bank_forks()
            .root_bank()
            .slot_time(self.bank_forks().root())
            .duration;
        assert!(
            self.gulfstream.slot_time() <= slot_time,
            "Gulf Stream has missed a change of the slot time"
        );

        self.replayer.check_invariants();
        self.roots.check_invariants(self.bank_forks());
        self.producer.check_invariants();
        self.consensus.check_invariants(chain_view!(self));
    }

    /// Checks that neither this node nor the verifier of its jobs uses the simulator's stand-in for BLS. Call it before
    /// connecting the node to a network.
    ///
    /// # Errors
    /// If either does.
    pub fn require_real_signatures(&self, verifier: &Verifier) -> Result<(), ForgeableSignatures> {
        let are_real = self.config.signer.scheme() == Scheme::Bls && verifier.scheme() == Scheme::Bls;
        if are_real { Ok(()) } else { Err(ForgeableSignatures) }
    }

    /// The earliest timeout of all parts but Turbine.
    fn poll_other_timeouts(&self) -> Option<Now> {
        let timeouts = [
            self.gossip.poll_timeout(),
            self.sync.machine.poll_timeout(),
            self.gulfstream.poll_timeout(),
            self.consensus
                .poll_timeout(chain_view!(self))
                .map(|due| self.clock.wakeup_for(due)),
            self.next_check_in(),
            self.producer.poll_timeout(producer_view!(self), &self.gulfstream),
            self.storage.poll_timeout(),
            Some(self.publisher.due()),
            Some(self.maintained.after(MAINTAIN_EVERY)),
        ];
        timeouts.into_iter().fold(None, earliest)
    }

    /// The slot of the block that this node builds on.
    pub(crate) fn tip(&self) -> Slot {
        self.consensus.tip(chain_view!(self))
    }

    /// Passes their policies to the parts that cannot read the node's configuration.
    const fn apply_policies(&mut self) {
        let policies = self.config.policies;
        self.gossip.set_fast_start(policies.startup.gossips_eagerly);
        self.gossip.set_message_log(true);
        self.turbine
            .set_direct_broadcast(policies.network.broadcasts_shreds_directly);
    }

    /// Tells all parts of the root that the node starts from, and returns the first effects.
    pub(crate) fn start(mut self) -> (Self, Vec<Effect>) {
        self.apply_policies();
        self.add_epochs(&Arc::clone(self.bank_forks().root_bank()));
        self.consensus(consensus::Input::Start);
        self.announce_root();
        self.turbine(sundog_turbine::Input::Root(self.bank_forks().root()));

        let mut effects = Vec::new();
        self.finish(&mut effects);
        (self, effects)
    }

    /// Carries out everything that the current input has caused.
    pub(crate) fn finish(&mut self, out: &mut Effects<Effect>) {
        self.drain();
        self.check_resumed();
        self.with_consensus(Consensus::end_input);
        self.drain();

        // Our finished block joins the forks first, so that the next one can build on it at once.
        self.complete_our_block();
        self.lead();
        self.produce(producer::Input::EndEarlyIfDue);
        self.drain();

        // A vote is saved only after the block that it is for. For our block, that includes its last shreds.
        if !self.producer.broadcast().is_finishing_block() {
            self.storage.save_votes(&mut self.out);
        }
        // No vote waits for these: a restarted node replays the blocks.
        self.storage.write_transactions(self.replayer.forks(), &mut self.out);

        self.publish();
        out.append(&mut self.out);
    }

    /// Notices that all validators have restarted together, as they do for a restore.
    fn check_resumed(&mut self) {
        let may_resume = self.cluster.resumed_at.is_none()
            && self.config.policies.startup.skips_interrupted_slots
            && self.cluster.has_just_started(self.now, &self.config)
            && !self.ledger_replay.is_running();
        if !may_resume {
            return;
        }

        let tip = self.tip();
        if tip == self.config.first_slot {
            self.cluster.resumed_at = Some(0);
        } else {
            self.cluster.resumed_at = self.bank_forks().get(tip).map(|frozen| frozen.bank.block_height());
            self.consensus(consensus::Input::Resumed);
        }
    }

    fn drain(&mut self) {
        while let Some(queued) = self.queue.pop_front() {
            match queued {
                Queued::Gossip(effect) => self.route_gossip(effect),
                Queued::Turbine(effect) => self.route_turbine(effect),
                Queued::Sync(effect) => self.route_sync(effect),
                Queued::GulfStream(effect) => self.route_gulfstream(effect),
                Queued::Dump(order) => self.dump(order),
            }
        }
    }

    fn maintain(&mut self) {
        self.maintained = self.now;
        self.check_wait();

        let clock = self.clock_slot(self.now);
        self.turbine(sundog_turbine::Input::Tip(clock));
        self.announce_leaders(clock);
        self.publisher.activity.log_forwards(clock);
        self.report_sync_position();

        self.consensus(consensus::Input::Maintain);

        let last_block_ended = self
            .roots
            .ended(self.bank_forks().highest())
            .unwrap_or(self.config.started);
        let leaderless = self.consensus.leaderless(last_block_ended, chain_view!(self));
        let has_changed = self.cluster.leaderless != leaderless;
        self.cluster.leaderless = leaderless;
        if has_changed && let Some(leaderless) = leaderless {
            self.out.push(Effect::Event(Event::Leaderless(leaderless)));
        }

        if self.ledger_replay.handle_timeout(self.now, self.replayer.forks()) {
            self.tower(TowerInput::LedgerReplayed);
        }

        if let Some(account) = self.config.vote_account()
            && !self.ledger_replay.is_running()
        {
            let is_hot_spare = self.config.is_hot_spare(self.replayer.forks().newest_bank());
            self.publisher.log_role(account, is_hot_spare);
        }
        let obstacles = self.consensus.obstacles(chain_view!(self), &Timeline::default());
        self.publisher.log_new(&obstacles);
        self.observe_readiness();
    }

    fn set_time(&mut self, now: Now) {
        let is_later = !self.now.reached(now);
        let passed = Elapsed::between(self.now, now, || self.poll_other_timeouts());
        self.now = now;
        self.running_time += passed.running;
        self.gulfstream.tracer.unix_ms = now.unix_ms;

        // The slot clock is not told of a requested pause, because it would wait as it does for a stall.
        if std::mem::take(&mut self.was_paused) {
            self.clock_stopped = Duration::ZERO;
        } else if is_later {
            self.advance_clock(passed);
        }
    }

    fn take_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Paused => self.was_paused = true,
            Notice::ClockStopped(time) => self.clock_stopped += time,
            Notice::Entrypoints(addresses) => self.gossip.set_entrypoints(self.now, &addresses),
            Notice::ParsedShreds(shreds) => self.turbine.expect(shreds),
            Notice::ForwardOnly { signature, is_set } => self.gulfstream.set_forward_only(signature, is_set),
            Notice::BundleLost(submission) => self.gulfstream.bundles.forfeit(&submission),
            Notice::Restrictions(restrictions) => self.config.restrictions = restrictions,
        }
    }
}
