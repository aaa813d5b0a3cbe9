//! Verifies the leader's signature on every shred, and the tree parent's on a resigned one.
//!
//! Both sign a Merkle root, so one check covers a whole FEC set. This part owns the verified roots, and the shreds that
//! wait while the caller's thread pool checks a new one. Agave: `sigverify_shreds.rs`.

use crate::{
    checks::Checks,
    context::Context,
    gather::timeline::How,
    metrics::{Metrics, Refusal},
    ports::Effect,
    set_id::SetId,
    spread::{ClusterNodesCache, relay::Relays},
    waiting::{Candidate, Offered, Settled},
};
use sundog_types::{
    Pubkey, Slot,
    shred::{Gate, Parsed, Shred, Signed},
};

/// Whose signature a check is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Signer {
    Leader,
    Retransmitter,
}

pub(crate) struct ShredSigVerifier {
    leaders: Checks,
    retransmitters: Relays,
}

impl ShredSigVerifier {
    pub(crate) fn new(waiting_max: usize) -> Self {
        Self { leaders: Checks::new(waiting_max), retransmitters: Relays::new() }
    }

    /// Returns the shred if its root is already verified. Otherwise it is dropped, or waits for [`Self::finish`].
    pub(crate) fn verify_leader(
        &mut self,
        cx: &mut Context,
        shred: Candidate<Parsed>,
        leader: Pubkey,
    ) -> Option<Shred<Signed>> {
        pass_or_defer(cx, Signer::Leader, self.leaders.offer(shred, leader))
    }

    /// Like [`Self::verify_leader`], for the signature of our parent in the shred's tree.
    pub(crate) fn verify_retransmitter(
        &mut self,
        cx: &mut Context,
        shred: Shred<Signed>,
        source: How,
        nodes: &mut ClusterNodesCache,
    ) -> Option<Shred<Signed>> {
        // Nodes agree only on the staked part of a tree, so an unstaked node cannot know its parent.
        let slot = shred.slot();
        let is_required = matches!(source, How::Turbine { .. })
            && shred.resigned()
            && nodes.gates(slot).is_some_and(|gates| gates.has(Gate::RetransmitterSignature))
            && nodes.is_staked(slot, &nodes.me);
        if !is_required {
            return Some(shred);
        }

        // The root of the tree gets the shred from the leader.
        let Some(parent) = nodes.retransmit_parent(cx.now, shred.id()) else { return Some(shred) };

        let share = nodes.share(slot, source);
        let candidate = Candidate { set: SetId::of(shred.view()), id: shred.id(), shred, how: source, share };
        pass_or_defer(cx, Signer::Retransmitter, self.retransmitters.offer(candidate, parent))
    }

    /// Releases the shreds that were waiting for a check.
    pub(crate) fn finish(&mut self, id: u64, is_valid: bool) -> (Signer, Settled) {
        if Relays::is_leader_check(id) {
            (Signer::Leader, self.leaders.settle(id, is_valid))
        } else {
            (Signer::Retransmitter, self.retransmitters.settle(id, is_valid))
        }
    }

    /// Forgets a slot's roots, so that an equivocating leader's other blocks do not lock out the one that we want.
    pub(crate) fn purge_slot(&mut self, slot: Slot) {
        self.leaders.forget(slot);
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.leaders.set_root(root);
        self.retransmitters.set_root(root);
    }

    pub(crate) fn add_metrics(&self, metrics: Metrics) -> Metrics {
        let waiting = (self.leaders.waiting.len() + self.retransmitters.waiting.len()) as u64;
        Metrics { waiting, checks_under_way: self.leaders.waiting.under_way() as u64, ..metrics }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.leaders.held_bytes() + self.retransmitters.held_bytes()
    }

    pub(crate) fn check_invariants(&self) {
        self.leaders.waiting.check_invariants();
        self.retransmitters.waiting.check_invariants();
    }
}

fn pass_or_defer(cx: &mut Context, signer: Signer, offered: Result<Offered, Refusal>) -> Option<Shred<Signed>> {
    match offered {
        Ok(Offered::Trusted(shred)) => return Some(shred),
        Ok(Offered::Waits) => {}
        Ok(Offered::Ask(id, item)) => {
            match signer {
                Signer::Leader => cx.metrics.verifications += 1,
                Signer::Retransmitter => cx.metrics.relay_verifications += 1,
            }
            cx.effects.push(Effect::Verify { id, items: vec![item] });
        }
        Err(why) => cx.metrics.refuse(why),
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spread::tests::{cluster, key};

    #[test]
    fn one_signature_check_covers_a_set_until_its_slot_is_purged() {
        let (mut cx, nodes, set) = cluster(2);
        let (slot, how) = (Slot::new(33), How::Repair { from: key(3) });
        let candidate = |index: usize| {
            let shred = Shred::raw(set.data[index].payload().clone()).parse().unwrap();
            Candidate { set: SetId::first_of(slot), id: shred.id(), shred, how, share: nodes.share(slot, how) }
        };

        let mut verifier = ShredSigVerifier::new(1_024);
        assert!(verifier.verify_leader(&mut cx, candidate(0), key(1)).is_none());
        assert!(verifier.verify_leader(&mut cx, candidate(1), key(1)).is_none());
        let [Effect::Verify { id, .. }] = cx.effects[..] else { panic!("{:?}", cx.effects) };

        let (signer, released) = verifier.finish(id, true);
        assert_eq!((signer, released.iter().flatten().count()), (Signer::Leader, 2));
        assert!(verifier.verify_leader(&mut cx, candidate(2), key(1)).is_some());

        verifier.purge_slot(slot);
        assert!(verifier.verify_leader(&mut cx, candidate(3), key(1)).is_none());
        verifier.check_invariants();
    }
}
