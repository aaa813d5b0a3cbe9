//! Verifies the leader's signature on every shred, and our tree parent's on a resigned one
//! (protocol/turbine.md#retransmitter). Agave: `sigverify_shreds.rs`.
//!
//! Both sign a Merkle root, so one check covers a whole FEC set. The first shred of a set starts a check on the
//! caller's thread pool, the next ones wait with it in a queue, and the rest find the result in a cache. Only valid
//! signatures enter the caches, so forged shreds cannot evict anything from them.
//!
//! A *resigned* shred is one from a block's last FEC set, which each node signs again as it retransmits it.

pub(crate) mod queue;
pub(crate) mod shares;
#[cfg(test)]
mod tests;

use crate::config::WAITING_MAX;
use crate::{ArrivalPath, DropReason, Effect, Metrics, Refusal, VerifyItem};
use crate::{cluster_nodes::ClusterNodesCache, context::Context, set_id::SetId};
use queue::{Admission, CheckKey, Unverified, VerifyQueue};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    bounded::{BoundedMap, Evict},
    shred::{DropReason as ShredDrop, Gate, Parsed, Shred, Signed, VerifiedRoot},
};

/// The most checks of leaders' signatures in flight. They take 50 ms of one core, which is therefore the longest that a
/// flood can delay an honest shred.
pub(crate) const CHECKS_MAX: usize = 1_024;
/// The most FEC sets with cached Merkle roots: about 20 MB. When full, the set in the highest slot is evicted.
pub(crate) const VERIFIED_MAX: usize = 65_536;
/// The most shreds that wait for a check of their retransmitter's signature. Only a block's last FEC set needs one.
pub(crate) const RETRANSMITTER_WAITING_MAX: usize = 1_024;
/// The most cached retransmitter signatures: about 3 MB, at up to 64 per block. When full, the highest slot is evicted.
pub(crate) const VERIFIED_RETRANSMITTERS_MAX: usize = 16_384;

/// The most signatures that we accept for one FEC set: two roots prove equivocation, and one may be signed twice.
const SIGNATURES_PER_SET_MAX: usize = 3;
/// Both queues number their checks, so the id tells which queue a result belongs to.
const FIRST_RETRANSMITTER_CHECK: u64 = 1 << 63;

// Memory estimates. An entry in a map costs about 64 bytes on top of its contents.
const ROOTS_BYTES: usize = 64 + SIGNATURES_PER_SET_MAX * size_of::<VerifiedRoot>();
const RETRANSMITTER_BYTES: usize = 64 + size_of::<(SetId, Pubkey, Hash, Signature)>();
const LEADER_BYTES_MAX: usize = VERIFIED_MAX * ROOTS_BYTES + queue::bytes_for(WAITING_MAX, CHECKS_MAX);
const RETRANSMITTER_BYTES_MAX: usize = VERIFIED_RETRANSMITTERS_MAX * RETRANSMITTER_BYTES
    + queue::bytes_for(RETRANSMITTER_WAITING_MAX, RETRANSMITTER_WAITING_MAX);
pub(crate) const BYTES_MAX: usize = LEADER_BYTES_MAX + RETRANSMITTER_BYTES_MAX;

pub(crate) struct ShredSigVerifier {
    leader_queue: VerifyQueue<Parsed>,
    verified_roots: BoundedMap<SetId, Vec<VerifiedRoot>>,
    retransmitter_queue: VerifyQueue<Signed>,
    /// Each shred has its own tree, so the shreds of one set come from several retransmitters.
    verified_retransmitters: BoundedMap<(SetId, Pubkey), (Hash, Signature)>,
}

/// Whose signature a check is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Signer {
    Leader,
    Retransmitter,
}

/// The outcome for each shred that waited for a check.
type Released = Vec<Result<(Shred<Signed>, ArrivalPath), Refusal>>;

impl ShredSigVerifier {
    pub(crate) fn new(waiting_max: usize) -> Self {
        Self {
            leader_queue: VerifyQueue::new(0, waiting_max, waiting_max.min(CHECKS_MAX)),
            verified_roots: BoundedMap::new(VERIFIED_MAX, Evict::Highest),
            retransmitter_queue: VerifyQueue::new(
                FIRST_RETRANSMITTER_CHECK,
                RETRANSMITTER_WAITING_MAX,
                RETRANSMITTER_WAITING_MAX,
            ),
            verified_retransmitters: BoundedMap::new(VERIFIED_RETRANSMITTERS_MAX, Evict::Highest),
        }
    }

    /// Returns the shred if its root is already verified. Otherwise it is dropped, or waits for [`Self::finish`].
    pub(crate) fn verify_leader(
        &mut self,
        cx: &mut Context,
        shred: Unverified<Parsed>,
        leader: Pubkey,
    ) -> Option<Shred<Signed>> {
        pass_or_defer(cx, Signer::Leader, self.admit_leader(shred, leader))
    }

    /// Looks up a shred's leader signature in the cache, and otherwise queues the shred for a check.
    fn admit_leader(&mut self, unverified: Unverified<Parsed>, leader: Pubkey) -> Result<Admission, Refusal> {
        let signature = unverified.shred.signature();
        let roots = self.verified_roots.get(&unverified.set).map_or(&[][..], Vec::as_slice);

        // A signature is valid for one root only, so the shred's Merkle proof must lead to that root.
        if let Some(root) = roots.iter().find(|root| root.signature() == signature) {
            return unverified
                .shred
                .trust(root)
                .map(Admission::Verified)
                .map_err(|_| ShredDrop::BadProof.into());
        }

        // Check the limits first, so that a flood costs no hashing.
        if roots.len() >= SIGNATURES_PER_SET_MAX {
            return Err(DropReason::TooManyVersions.into());
        }
        if !self.leader_queue.has_room(unverified.share, unverified.set, signature) {
            return Err(DropReason::WaitingFull.into());
        }

        let root = unverified.shred.merkle_root().map_err(|_| ShredDrop::BadProof)?;
        let item = VerifyItem {
            leader,
            root,
            signature,
        };
        self.leader_queue.push(unverified, item)
    }

    /// Like [`Self::verify_leader`], for the signature of our parent in the shred's tree.
    pub(crate) fn verify_retransmitter(
        &mut self,
        cx: &mut Context,
        shred: Shred<Signed>,
        source: ArrivalPath,
        nodes: &mut ClusterNodesCache,
    ) -> Option<Shred<Signed>> {
        // Nodes agree only on the staked part of a tree, so an unstaked node cannot know its parent.
        let slot = shred.slot();
        let is_required = matches!(source, ArrivalPath::Turbine { .. })
            && shred.resigned()
            && nodes
                .gates(slot)
                .is_some_and(|gates| gates.has(Gate::RetransmitterSignature))
            && nodes.is_staked(slot, &nodes.identity());
        if !is_required {
            return Some(shred);
        }

        // The root of the tree gets the shred from the leader.
        let Some(parent) = nodes.retransmit_parent(cx.now, shred.id()) else {
            return Some(shred);
        };

        let share = nodes.share(slot, source);
        let unverified = Unverified {
            set: SetId::of(shred.view()),
            id: shred.id(),
            shred,
            source,
            share,
        };
        pass_or_defer(cx, Signer::Retransmitter, self.admit_retransmitter(unverified, parent))
    }

    /// Like [`Self::admit_leader`], for the signature of `parent`.
    fn admit_retransmitter(&mut self, unverified: Unverified<Signed>, parent: Pubkey) -> Result<Admission, Refusal> {
        let signature = unverified
            .shred
            .retransmitter_signature()
            .ok_or(DropReason::BadRetransmitter)?;
        let root = unverified.shred.merkle_root();
        if self.verified_retransmitters.get(&(unverified.set, parent)) == Some(&(root, signature)) {
            return Ok(Admission::Verified(unverified.shred));
        }

        let item = VerifyItem {
            leader: parent,
            root,
            signature,
        };
        self.retransmitter_queue.push(unverified, item)
    }

    /// Releases the shreds that were waiting for a check.
    pub(crate) fn finish(&mut self, id: u64, is_valid: bool) -> (Signer, Released) {
        if id < FIRST_RETRANSMITTER_CHECK {
            (Signer::Leader, self.finish_leader(id, is_valid))
        } else {
            (Signer::Retransmitter, self.finish_retransmitter(id, is_valid))
        }
    }

    fn finish_leader(&mut self, id: u64, is_valid: bool) -> Released {
        let Some((CheckKey { signer: leader, .. }, shreds)) = self.leader_queue.finish(id) else {
            return Vec::new();
        };

        let mut released: Released = Vec::with_capacity(shreds.len());
        for Unverified { shred, source, .. } in shreds {
            // The pool has done the work. This call only records its verdict in the shred's type.
            let signed = shred
                .verify(&leader, |_, _, _| is_valid)
                .map_err(|_| ShredDrop::BadSignature.into());
            released.push(signed.map(|shred| (shred, source)));
        }

        if let Some(Ok((shred, _))) = released.first() {
            self.cache_root(shred.verified_root());
        }
        released
    }

    fn cache_root(&mut self, root: VerifiedRoot) {
        let set = SetId {
            slot: root.slot(),
            index: root.fec_set_index(),
        };
        let Some(roots) = self.verified_roots.get_or_insert_with(set, Vec::new) else {
            return;
        };
        if roots.len() < SIGNATURES_PER_SET_MAX && !roots.contains(&root) {
            roots.push(root);
        }
    }

    fn finish_retransmitter(&mut self, id: u64, is_valid: bool) -> Released {
        let Some((key, shreds)) = self.retransmitter_queue.finish(id) else {
            return Vec::new();
        };
        if !is_valid {
            return vec![Err(DropReason::BadRetransmitter.into()); shreds.len()];
        }

        self.verified_retransmitters
            .insert((key.set, key.signer), (key.root, key.signature));
        shreds
            .into_iter()
            .map(|waiting| Ok((waiting.shred, waiting.source)))
            .collect()
    }

    /// Forgets a slot's roots, so that an equivocating leader's other blocks do not lock out the one that we want.
    pub(crate) fn purge_slot(&mut self, slot: Slot) {
        while let Some(set) = self
            .verified_roots
            .range(SetId::all_of(slot))
            .next()
            .map(|(set, _)| *set)
        {
            self.verified_roots.remove(&set);
        }
    }

    /// Prunes the caches. Queued shreds stay, because their checks still count against the limit until they finish.
    pub(crate) fn set_root(&mut self, root: Slot) {
        let first_set = SetId::first_of(root.next());
        self.verified_roots.keep_from(&first_set);
        self.verified_retransmitters.keep_from(&(first_set, Pubkey::default()));
    }

    pub(crate) fn add_metrics(&self, metrics: Metrics) -> Metrics {
        let waiting = (self.leader_queue.len() + self.retransmitter_queue.len()) as u64;
        Metrics {
            waiting,
            checks_under_way: self.leader_queue.in_flight() as u64,
            ..metrics
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        let caches = self.verified_roots.len() * ROOTS_BYTES + self.verified_retransmitters.len() * RETRANSMITTER_BYTES;
        caches + self.leader_queue.held_bytes() + self.retransmitter_queue.held_bytes()
    }

    pub(crate) fn check_invariants(&self) {
        self.leader_queue.check_invariants();
        self.retransmitter_queue.check_invariants();
    }
}

/// Returns a shred that needs no check. Otherwise it sends the new check to the pool, or counts the drop.
fn pass_or_defer(cx: &mut Context, signer: Signer, admission: Result<Admission, Refusal>) -> Option<Shred<Signed>> {
    match admission {
        Ok(Admission::Verified(shred)) => return Some(shred),
        Ok(Admission::Joined) => {}
        Ok(Admission::Started(id, item)) => {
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
