//! Sends and applies prunes (protocol/gossip.md#prune).
//!
//! A prune tells a relayer to stop pushing the values that certain origins signed, because other relayers deliver them
//! sooner. [`Received::select_prunes`](super::received::Received::select_prunes) decides which relayers we keep.

use super::received::{PRUNES_PER_ROUND, Reliability};
use super::{Push, View};
use crate::table::{Table, UNCOUNTED_COPY};
use crate::wire::{Protocol, Prune, value::Label};
use crate::{cluster_info::ClusterInfo, context::Context, drops::DropReason};
use sundog_types::{Pubkey, sign::Sign};

/// Older prunes are ignored, so that a recorded one cannot be replayed. Agave uses the same timeout.
const PRUNE_TIMEOUT_MS: u64 = 500;

/// One value of a push message, and whether it entered the table.
pub(crate) struct Delivery {
    pub(crate) label: Label,
    /// `None` unless the message came from the relayer's verified address.
    pub(crate) relayer: Option<Pubkey>,
    pub(crate) outcome: Result<(), DropReason>,
}

impl Push {
    /// Scores a relayer by how early it delivered a value, and queues prunes once the origin has enough samples.
    pub(crate) fn record_delivery(&mut self, cx: &mut Context, delivery: Delivery, cluster: &mut ClusterInfo) {
        let Delivery {
            label,
            relayer,
            outcome,
        } = delivery;
        match outcome {
            Ok(()) => cx.metrics.copies.first[label.kind] += 1,
            Err(DropReason::Duplicate | DropReason::Stale) => cx.metrics.copies.more[label.kind] += 1,
            Err(_) => return,
        }
        let Some(relayer) = relayer else { return };

        // The table has no count for a value that was already replaced, but this copy is certainly late.
        let is_stale = outcome == Err(DropReason::Stale);
        let earlier_copies = if is_stale {
            UNCOUNTED_COPY
        } else {
            cluster.count_copy(&label, &relayer)
        };

        let has_enough_samples = self.received.note(cx.now, &label.origin, &relayer, earlier_copies);

        // Judge the relayers only when a new value arrives. By then, the copies of the previous one are in.
        if earlier_copies > 0 {
            return;
        }
        let reliability = self.received.reliability(&label.origin);
        self.loss.note(reliability == Reliability::Gap);

        // On a lossy network, it is just luck if no relayer misses any of a few values.
        let may_prune_early = reliability == Reliability::Prunable && !self.loss.is_lossy();
        if has_enough_samples || may_prune_early {
            self.queue_prunes(&label.origin, cluster.table());
        }
    }

    pub(super) fn queue_prunes(&mut self, origin: &Pubkey, table: &Table) {
        let own_stake = self.active_set.own_stake;
        let relayers = self.received.select_prunes(origin, own_stake, |node| table.stake(node));
        for relayer in relayers {
            self.prune_queue.push(relayer, *origin);
        }
    }

    /// Sends queued prunes. Each costs a signature, so a round sends a limited number.
    pub(crate) fn send_prunes(&mut self, cx: &mut Context, view: &View<'_>, signer: &dyn Sign) {
        for _ in 0..PRUNES_PER_ROUND {
            let Some((relayer, origins)) = self.prune_queue.pop() else {
                return;
            };
            let Some(address) = view.verified_address(&relayer) else {
                continue;
            };

            cx.metrics.prunes_sent += origins.len() as u64;
            cx.metrics.prune_messages_sent += 1;
            let prune = Prune::sign(relayer, origins, cx.now.unix_ms, signer);
            cx.send_message(address, &Protocol::PruneMessage(prune.pubkey, prune));
        }
    }

    /// Applies a peer's prune, if it is recent and addressed to us.
    pub(crate) fn handle_prune(
        &mut self,
        cx: &mut Context,
        prune: &Prune,
        cluster: &ClusterInfo,
    ) -> Result<(), DropReason> {
        let is_expired = cx.now.unix_ms > prune.wallclock.saturating_add(PRUNE_TIMEOUT_MS);
        if prune.destination != cluster.id() || is_expired {
            return Err(DropReason::Unexpected);
        }
        if !cx.rate_limiter.allows_prune(cx.now, prune.pubkey) {
            return Err(DropReason::IdentityRate);
        }

        let pruned = self.prune(&prune.pubkey, &prune.prunes, (&cluster.id(), cluster.table()));
        cx.metrics.prunes_obeyed += pruned as u64;
        Ok(())
    }

    /// Stops pushing the values of `origins` to `peer`. Returns how many origins were newly pruned.
    pub fn prune(&mut self, peer: &Pubkey, origins: &[Pubkey], (our_id, table): (&Pubkey, &Table)) -> usize {
        let mut pruned = 0;
        for origin in origins {
            // No relayer can beat us with our own values, and made-up origins would fill our memory.
            let is_prunable = origin != our_id && table.seen(origin).is_some();
            if is_prunable && self.active_set.prune(peer, origin, table.stake(origin)) {
                pruned += 1;
            }
        }
        pruned
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_info::GossipRoute;
    use crate::cluster_info::tests::{contact_info, node, signer};

    #[test]
    fn a_prune_applies_only_while_fresh_and_only_to_other_known_origins() {
        let (mut cx, mut cluster) = node(1);
        let mut push = Push::new(9);
        push.add_peer(&mut cx, contact_info(2).contact().unwrap(), true, &cluster);
        cluster
            .insert(&mut cx, &contact_info(3), GossipRoute::PushMessage)
            .unwrap();

        let origins = [1, 3, 4].map(|number| signer(number).identity()).to_vec();
        let prune = Prune::sign(cluster.id(), origins, cx.now.unix_ms - PRUNE_TIMEOUT_MS, &*signer(2));
        assert_eq!(push.handle_prune(&mut cx, &prune, &cluster), Ok(()));
        assert_eq!(cx.metrics.prunes_obeyed, 1);

        cx.now.unix_ms += 1;
        assert_eq!(
            push.handle_prune(&mut cx, &prune, &cluster),
            Err(DropReason::Unexpected)
        );
    }
}
