//! Warns the operator about what isolates a node: clock skew, overload, a wrong shred version or silent entrypoints.
//!
//! Peers drop such a node's messages without a word, and Agave only counts the drops. This part owns the evidence
//! (peers' clock readings and our own delays), and limits each kind of warning to one per minute.

use crate::{
    clocks::{ClockOff, Clocks, OFF_MS, ahead_ms},
    cluster_info::ClusterInfo,
    context::Context,
    entrypoints::Entrypoints,
    ping_cache::PingCache,
    ports::Effect,
    prompt::{PINGED_MAX, Promptness, Reception},
    table::Table,
    trouble::{Reports, Trouble},
    wire::contact::ContactInfo,
};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{Now, ping::Place};

#[derive(Default)]
pub(crate) struct HealthMonitor {
    clocks: Clocks,
    delays: Promptness,
    warnings: Reports,
}

impl HealthMonitor {
    /// Samples the clock of a peer that sent its own contact info. Returns whether the peer is verified and its clock
    /// is too far from ours to gossip with it.
    pub(crate) fn sample_clock(
        &mut self,
        cx: &mut Context,
        peer: &ContactInfo,
        ping_cache: &mut PingCache,
        table: &Table,
    ) -> bool {
        let Some(address) = peer.gossip().filter(|address| ping_cache.space.allows(address)) else { return false };
        let node = (peer.from, address);
        let is_skewed = is_skewed(cx.now, peer);

        // A skewed peer's messages are dropped before anything else would ping it.
        let is_verified = if is_skewed {
            let sender = ping_cache.sender(cx.now, &address);
            ping_cache.check_advertised(cx, node, sender, table) == Ok(true)
        } else {
            ping_cache.pings.is_proven(cx.now, &node)
        };

        if is_verified {
            self.clocks.note(cx.now, node, peer.wallclock);
        }
        is_verified && is_skewed
    }

    pub(crate) fn record_round_delay(&mut self, now: Now, delay: Duration) {
        self.delays.note(now, delay);
    }

    pub(crate) fn record_pong(&mut self, now: Now, node: &Place) {
        // Samples from before the first fast round trip may have sat in our queues.
        if self.delays.note_answer(now, node) {
            self.clocks.forget();
        }
    }

    /// Warns if most peers disagree with our clock.
    pub(crate) fn check_clock(&mut self, cx: &mut Context, entrypoints: &Entrypoints, ping_cache: &mut PingCache) {
        self.clocks.forget_old(cx.now);
        match self.clocks.off(|node| entrypoints.has_node(node)) {
            // Handling messages late makes our clock look fast, but never slow.
            Some(skew) if skew.by_ms > 0 => self.diagnose_fast_clock(cx, skew, ping_cache),
            Some(skew) => self.warn(cx, Trouble::ClockOff(skew)),
            None => {}
        }
    }

    /// Tells a fast clock from an overloaded node by timing a few pings, which needs no wallclock.
    fn diagnose_fast_clock(&mut self, cx: &mut Context, skew: ClockOff, ping_cache: &mut PingCache) {
        if self.delays.is_ping_due(cx.now) {
            let unpinged = self.clocks.behind_ours().filter(|node| !ping_cache.is_pinged(node));
            let nodes: Vec<Place> = unpinged.take(PINGED_MAX).collect();
            for node in &nodes {
                let ping = ping_cache.pings.ping(cx.now, *node);
                ping_cache.send_ping(cx, node.1, ping);
            }

            // With nobody new to ping, keep timing the earlier pings. A very late pong is evidence too.
            if !nodes.is_empty() {
                self.delays.note_pings(cx.now, nodes);
            }
        }

        match self.delays.reception(cx.now) {
            Reception::Prompt => self.warn(cx, Trouble::ClockOff(skew)),
            Reception::Late(by) => self.warn(cx, Trouble::Late { by }),
            Reception::Unknown => {}
        }
    }

    pub(crate) fn warn(&mut self, cx: &mut Context, warning: Trouble) {
        if self.warnings.allow(cx.now, warning.kind()) {
            cx.metrics.troubles[warning.kind()] += 1;
            cx.effects.push(Effect::Trouble(warning));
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
) -> Option<Trouble> {
    let (theirs, ours) = (peer.shred_version, cluster.shred_version);
    if ours == 0 || theirs == 0 || theirs == ours || is_skewed(now, peer) {
        return None;
    }

    // Anyone can advertise an entrypoint's address, so the message must also come from there.
    let address = peer.gossip()?;
    let is_entrypoint = address == from && entrypoints.has_address(address);
    let is_staked = cluster.table.stake(&peer.from) > 0;
    (is_entrypoint || is_staked).then_some(Trouble::OtherShredVersion { address, theirs, ours })
}

fn is_skewed(now: Now, peer: &ContactInfo) -> bool {
    ahead_ms(now, peer.wallclock).unsigned_abs() > OFF_MS.unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        GossipConfig,
        cluster_info::tests::{address, config, contact_info, node, signer},
    };

    #[test]
    fn an_unverified_peer_with_a_skewed_clock_is_pinged_but_not_believed() {
        let (mut cx, cluster) = node(1);
        let (mut health, mut cache) = (HealthMonitor::default(), PingCache::new(&config(1), signer(1), [0; 32]));
        cx.now.unix_ms += 60_000;

        assert!(!health.sample_clock(&mut cx, contact_info(2).contact().unwrap(), &mut cache, &cluster.table));
        assert_eq!((cx.metrics.pings_out, health.clocks.behind_ours().count()), (1, 0));
    }

    #[test]
    fn only_the_entrypoint_itself_can_say_that_it_is_on_another_chain() {
        let (cx, mut cluster) = node(1);
        cluster.shred_version = 7;
        let config = GossipConfig { entrypoints: vec![address(2)], ..config(1) };
        let (entrypoints, value) = (Entrypoints::new(&config, &cluster.id, cx.now), contact_info(2));

        let warning = |from| shred_version_mismatch(cx.now, from, value.contact().unwrap(), &cluster, &entrypoints);
        assert_eq!(warning(address(2)), Some(Trouble::OtherShredVersion { address: address(2), theirs: 1, ours: 7 }));
        assert_eq!(warning(address(3)), None);
    }
}
