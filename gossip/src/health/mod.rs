//! Warns the operator about what isolates a node: clock skew, overload, a wrong shred version or silent entrypoints.
//!
//! Peers drop such a node's messages without a word, and Agave only counts the drops. Here, [`clocks`] compares our
//! time with our peers', [`promptness`] rules out that we are merely slow, and [`warning`] words the warnings.

pub(crate) mod clocks;
pub(crate) mod promptness;
pub(crate) mod warning;

use crate::ping::{Pings, gossip_node, send_ping};
use crate::{cluster_info::ClusterInfo, context::Context, ports::Effect, table::Table};
use crate::{pull::entrypoints::Entrypoints, wire::contact::ContactInfo};
use clocks::{ClockOff, Clocks, SKEW_MAX_MS, skew_ms};
use promptness::{PROBE_PEERS_MAX, Promptness, Reception};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{Now, Pubkey};
use warning::Reports;

pub use warning::{HealthWarning, HealthWarningKind};

/// Collects the evidence, and decides when it is enough for a warning.
#[derive(Default)]
pub(crate) struct HealthMonitor {
    clocks: Clocks,
    promptness: Promptness,
    reports: Reports,
}

impl HealthMonitor {
    /// Samples the clock of a peer that sent its own contact info. Returns whether the peer is verified and its clock
    /// is too far from ours to gossip with it.
    pub(crate) fn sample_clock(
        &mut self,
        cx: &mut Context,
        peer: &ContactInfo,
        pings: &mut Pings,
        table: &Table,
    ) -> bool {
        let Some(node @ (_, address)) = gossip_node(peer, pings.space()) else {
            return false;
        };
        let is_skewed = is_skewed(cx.now, peer);

        // A skewed peer's messages are dropped before anything else would ping it.
        let is_verified = if is_skewed {
            let sender = pings.sender(cx, &address);
            pings.check_advertised(cx, node, sender, table) == Ok(true)
        } else {
            pings.is_verified(cx.now, &node)
        };

        // Only verified peers count, or spoofed contact infos could outvote the real ones.
        if is_verified {
            self.clocks.note(cx.now, node, peer.wallclock);
        }
        is_verified && is_skewed
    }

    /// Records how long after its deadline a gossip round started.
    pub(crate) fn record_round_delay(&mut self, now: Now, delay: Duration) {
        self.promptness.note(now, delay);
    }

    pub(crate) fn record_pong(&mut self, now: Now, node: &(Pubkey, SocketAddr)) {
        // Samples from before the first fast round trip may have sat in our queues.
        if self.promptness.note_pong(now, node) {
            self.clocks.forget();
        }
    }

    /// Warns if most peers disagree with our clock. A lone peer is believed only if it is an entrypoint.
    pub(crate) fn check_clock(&mut self, cx: &mut Context, entrypoints: &Entrypoints, pings: &mut Pings) {
        self.clocks.forget_old(cx.now);
        match self.clocks.off(|node| entrypoints.has_node(node)) {
            // Handling messages late makes our clock look fast, but never slow.
            Some(skew) if skew.by_ms > 0 => self.diagnose_fast_clock(cx, skew, pings),
            Some(skew) => self.warn(cx, HealthWarning::ClockOff(skew)),
            None => {}
        }
    }

    /// Tells a fast clock from an overloaded node by timing a few pings, which needs no wallclock.
    fn diagnose_fast_clock(&mut self, cx: &mut Context, skew: ClockOff, pings: &mut Pings) {
        if self.promptness.is_ping_due(cx.now) {
            let unpinged = self.clocks.behind_ours().filter(|node| !pings.awaits_pong(node));
            let nodes: Vec<_> = unpinged.take(PROBE_PEERS_MAX).collect();
            for &(identity, address) in &nodes {
                let ping = pings.ping(cx.now, (identity, address));
                send_ping(cx, address, ping);
            }

            // With nobody new to ping, keep timing the earlier pings. A very late pong is evidence too.
            if !nodes.is_empty() {
                self.promptness.note_pings(cx.now, nodes);
            }
        }

        match self.promptness.reception(cx.now) {
            Reception::Prompt => self.warn(cx, HealthWarning::ClockOff(skew)),
            Reception::Late(by) => self.warn(cx, HealthWarning::Late { by }),
            Reception::Unknown => {}
        }
    }

    /// Emits a warning, unless one of its kind was emitted in the last minute.
    pub(crate) fn warn(&mut self, cx: &mut Context, warning: HealthWarning) {
        if self.reports.allow(cx.now, warning.kind()) {
            cx.metrics.troubles[warning.kind()] += 1;
            cx.effects.push(Effect::HealthWarning(warning));
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.clocks.held_bytes()
    }
}

/// The warning for an entrypoint or a staked node that is on another chain.
pub(crate) fn shred_version_mismatch(
    now: Now,
    from: SocketAddr,
    peer: &ContactInfo,
    cluster: &ClusterInfo,
    entrypoints: &Entrypoints,
) -> Option<HealthWarning> {
    // Zero means that a node has no shred version yet. An old contact info may predate a cluster restart.
    let theirs = peer.shred_version;
    let ours = cluster.shred_version();
    if ours == 0 || theirs == 0 || theirs == ours || is_skewed(now, peer) {
        return None;
    }

    // Anyone can advertise an entrypoint's address, so the message must also come from there.
    let address = peer.gossip()?;
    let is_entrypoint = address == from && entrypoints.has_address(address);
    let is_staked = cluster.table().stake(&peer.from) > 0;
    if !is_entrypoint && !is_staked {
        return None;
    }
    Some(HealthWarning::OtherShredVersion { address, theirs, ours })
}

fn is_skewed(now: Now, peer: &ContactInfo) -> bool {
    skew_ms(now, peer.wallclock).unsigned_abs() > SKEW_MAX_MS.unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        GossipConfig,
        cluster_info::tests::{address, config, contact_info, node, signer},
    };

    #[test]
    fn an_unverified_peer_with_a_skewed_clock_is_pinged_but_not_sampled() {
        let (mut cx, cluster) = node(1);
        let mut health = HealthMonitor::default();
        let mut pings = Pings::new(signer(1), [0; 32]).with_config(&config(1));
        cx.now.unix_ms += 60_000;

        assert!(!health.sample_clock(&mut cx, contact_info(2).contact().unwrap(), &mut pings, cluster.table()));
        assert_eq!((cx.metrics.pings_out, health.clocks.behind_ours().count()), (1, 0));
    }

    #[test]
    fn only_the_entrypoint_itself_can_say_that_it_is_on_another_chain() {
        let (cx, _) = node(1);
        let config = GossipConfig {
            shred_version: 7,
            entrypoints: vec![address(2)],
            ..config(1)
        };
        let cluster = ClusterInfo::new(&config, signer(1), cx.now);
        let entrypoints = Entrypoints::new(&config, &cluster.id(), cx.now);
        let value = contact_info(2);

        let warning = |from| shred_version_mismatch(cx.now, from, value.contact().unwrap(), &cluster, &entrypoints);
        assert_eq!(
            warning(address(2)),
            Some(HealthWarning::OtherShredVersion {
                address: address(2),
                theirs: 1,
                ours: 7
            })
        );
        assert_eq!(warning(address(3)), None);
    }
}
