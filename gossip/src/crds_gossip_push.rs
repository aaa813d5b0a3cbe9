//! The push protocol: sends new values to the active set, and exchanges prunes (protocol/gossip.md#push).
//!
//! Pushing to nine peers delivers most values nine times. Receivers prune their slowest relayers, which thins the
//! flood to a few paths per origin. Rotating the active set grows new paths in case those fail.
//!
//! This part owns the structures of [`crate::push`] and turns their decisions into messages, which go only to verified
//! addresses. Agave: `crds_gossip_push.rs`.

use crate::{
    cluster_info::ClusterInfo,
    context::Context,
    drops::DropReason,
    limits::Intake,
    ping::Pings,
    ping_cache::PingCache,
    push::{
        Parcel, Push, View,
        active::{Candidates, stake_bucket},
        received::PRUNES_PER_ROUND,
    },
    table::Table,
    wire::{Carrier, Protocol, Prune, contact::ContactInfo, pack, value::Label},
};
use std::sync::Arc;
use sundog_types::{Now, Pubkey, peer::Peer, sign::Sign};

/// Older prunes are ignored, so that a recorded one cannot be replayed. Agave uses the same timeout.
const PRUNE_TIMEOUT_MS: u64 = 500;

pub(crate) struct CrdsGossipPush {
    id: Pubkey,
    signer: Arc<dyn Sign>,
    /// The active set, the received cache, and our cursor in the table.
    pub(crate) overlay: Push,
}

/// One value of a push message, and what became of it.
pub(crate) struct Delivery {
    pub(crate) label: Label,
    /// `None` unless the message came from the relayer's verified address.
    pub(crate) relayer: Option<Pubkey>,
    pub(crate) outcome: Result<(), DropReason>,
}

impl CrdsGossipPush {
    pub(crate) fn new(fanout: usize, signer: Arc<dyn Sign>) -> Self {
        Self { id: signer.identity(), signer, overlay: Push::new(fanout) }
    }

    /// Pushes the values that were inserted since the last call.
    pub(crate) fn flush(&mut self, cx: &mut Context, cluster: &mut ClusterInfo, pings: &Pings) {
        cluster.push_deadline = None;
        if !self.overlay.is_done(&cluster.table) {
            for parcel in self.overlay.collect(&view(cx.now, cluster, pings)) {
                self.send(cx, &parcel);
            }
        }
    }

    /// Adds a peer to the active set if there is room, so that a small cluster need not wait for a rotation.
    pub(crate) fn add_peer(&mut self, cx: &mut Context, peer: &ContactInfo, has_moved: bool, cluster: &ClusterInfo) {
        let Some(address) = peer.gossip() else { return };
        let is_active = peer.shred_version == cluster.shred_version && self.overlay.active.welcome(peer.from, address);

        // The peer drops our other values until it has our contact info.
        if is_active
            && has_moved
            && let Some(ours) = cluster.my_contact_info()
        {
            self.send(cx, &Parcel { to: vec![address], values: vec![ours.bytes().clone()] });
        }
    }

    /// Scores a relayer by how early it delivered a value, and queues prunes once the origin has enough samples.
    pub(crate) fn record_delivery(&mut self, cx: &mut Context, delivery: Delivery, table: &mut Table) {
        let Delivery { label, relayer, outcome } = delivery;
        match outcome {
            Ok(()) => cx.metrics.copies.first[label.kind] += 1,
            Err(DropReason::Duplicate | DropReason::Stale) => cx.metrics.copies.more[label.kind] += 1,
            Err(_) => return,
        }
        let Some(relayer) = relayer else { return };

        // The table has no count for a value that was already replaced, but this copy is certainly late.
        let is_stale = outcome == Err(DropReason::Stale);
        let earlier_copies = if is_stale { u8::MAX } else { table.count_copy(&label, &relayer) };
        if self.overlay.received.note(cx.now, &label.origin, &relayer, earlier_copies) {
            self.overlay.queue_prunes(&label.origin, table);
        }
    }

    /// Sends queued prunes. Each costs a signature, so a round sends a limited number.
    pub(crate) fn send_prunes(&mut self, cx: &mut Context, cluster: &ClusterInfo, pings: &Pings) {
        for _ in 0..PRUNES_PER_ROUND {
            let Some((relayer, origins)) = self.overlay.due.take() else { return };
            let Some(address) = view(cx.now, cluster, pings).address(&relayer) else { continue };

            cx.metrics.prunes_sent += origins.len() as u64;
            cx.metrics.prune_messages_sent += 1;
            let prune = Prune::sign(relayer, origins, cx.now.unix_ms, &*self.signer);
            cx.send_message(address, &Protocol::PruneMessage(self.id, prune));
        }
    }

    /// Stops pushing the listed origins to the peer that signed a prune.
    pub(crate) fn handle_prune(
        &mut self,
        cx: &mut Context,
        prune: &Prune,
        table: &Table,
        limits: &mut Intake,
    ) -> Result<(), DropReason> {
        let is_expired = cx.now.unix_ms > prune.wallclock.saturating_add(PRUNE_TIMEOUT_MS);
        if prune.destination != self.id || is_expired {
            return Err(DropReason::Unexpected);
        }
        if !limits.allows_prune(cx.now, prune.pubkey) {
            return Err(DropReason::IdentityRate);
        }

        for origin in &prune.prunes {
            // No relayer can beat us with our own values, and made-up origins would fill our memory.
            let is_prunable = *origin != self.id && table.seen(origin).is_some();
            if is_prunable && self.overlay.active.prune(&prune.pubkey, origin, table.stake(origin)) {
                cx.metrics.prunes_obeyed += 1;
            }
        }
        Ok(())
    }

    /// Rotates the active set. Unverified candidates are skipped, but pinged so that they qualify next time.
    pub(crate) fn refresh_active_set(&mut self, cx: &mut Context, cluster: &ClusterInfo, ping_cache: &mut PingCache) {
        let now = cx.now;
        let mut pings = Vec::new();
        let mut is_verified = |peer: &Peer| {
            let Some(address) = peer.addresses.gossip else { return false };
            let node = (peer.identity, address);
            pings.extend(ping_cache.pings.ping_if_due(now, node).map(|ping| (address, ping)));
            ping_cache.pings.is_proven(now, &node)
        };

        let top = stake_bucket(cluster.table.largest_stake());
        let candidates = Candidates { now, me: self.id, peers: cluster.registry.peers(), top };
        self.overlay.active.rotate(&candidates, &mut is_verified, &mut cx.rng);

        for (address, ping) in pings {
            ping_cache.send_ping(cx, address, ping);
        }
    }

    fn send(&self, cx: &mut Context, parcel: &Parcel) {
        cx.metrics.pushed_out += (parcel.to.len() * parcel.values.len()) as u64;
        let datagrams = pack(Carrier::Push, &self.id, &parcel.values);
        for to in &parcel.to {
            for datagram in &datagrams {
                cx.send(*to, datagram.clone());
            }
        }
    }
}

/// Borrows what it takes to resolve a peer's verified address, and to decide which values are pushed.
pub(crate) fn view<'a>(now: Now, cluster: &'a ClusterInfo, pings: &'a Pings) -> View<'a> {
    View { now, table: &cluster.table, pings, gate: &cluster.gate, roster: cluster.roster.as_ref() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_info::tests::{config, contact_info, node, signer};

    #[test]
    fn a_prune_applies_only_while_fresh_and_only_to_other_known_origins() {
        let (mut cx, mut cluster) = node(1);
        let (mut push, mut limits) = (CrdsGossipPush::new(9, signer(1)), Intake::new(config(1).packet_limits));
        push.add_peer(&mut cx, contact_info(2).contact().unwrap(), true, &cluster);
        cluster.table.offer(cx.now, contact_info(3));

        let origins = [1, 3, 4].map(|number| signer(number).identity()).to_vec();
        let prune = Prune::sign(cluster.id, origins, cx.now.unix_ms - PRUNE_TIMEOUT_MS, &*signer(2));
        assert_eq!(push.handle_prune(&mut cx, &prune, &cluster.table, &mut limits), Ok(()));
        assert_eq!(cx.metrics.prunes_obeyed, 1);

        cx.now.unix_ms += 1;
        assert_eq!(push.handle_prune(&mut cx, &prune, &cluster.table, &mut limits), Err(DropReason::Unexpected));
    }
}
