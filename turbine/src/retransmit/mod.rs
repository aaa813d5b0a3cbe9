//! Forwards other leaders' shreds to our children in the tree (protocol/turbine.md#retransmission).
//!
//! This part owns the record of what was sent, so that a replayed shred is never multiplied by the fanout, and our
//! retransmitter signature. Agave: `retransmit_stage.rs`, with its `ShredDeduper`.

mod deduper;

use crate::metrics::{DropReason, SendKind, TreeLayer};
use crate::{MirrorKind, cluster_nodes::ClusterNodesCache, context::Context, set_id::SetId};
pub(crate) use deduper::BYTES_MAX;
use deduper::{SETS_MAX, SLOTS_MAX, ShredDeduper};
use std::sync::Arc;
use sundog_types::{
    Hash, Signature, Slot,
    shred::{Shred, Signed, View},
    sign::{Sign, SignRole},
};

pub(crate) struct RetransmitStage {
    signer: Arc<dyn Sign>,
    /// The shreds of a set share a Merkle root and arrive together, so one cached signature saves most of the signing.
    last_signature: Option<(Hash, Signature)>,
    deduper: ShredDeduper,
}

impl RetransmitStage {
    pub(crate) fn new(signer: Arc<dyn Sign>) -> Self {
        Self {
            signer,
            last_signature: None,
            deduper: ShredDeduper::new(SETS_MAX, SLOTS_MAX),
        }
    }

    /// Replaces our parent's signature with ours, which is the one that our children check.
    pub(crate) fn resign(&mut self, shred: Shred<Signed>) -> Shred<Signed> {
        if !shred.resigned() {
            return shred;
        }

        let root = shred.merkle_root();
        let signature = match self.last_signature {
            Some((signed_root, signature)) if signed_root == root => signature,
            _ => self.signer.sign(SignRole::ShredRoot, root.as_ref()),
        };
        self.last_signature = Some((root, signature));
        shred
            .set_retransmitter_signature(&signature)
            .expect("the variant has the field")
    }

    /// Sends a shred to our children, unless it was sent before. Returns our distance from the root of its tree.
    pub(crate) fn retransmit(
        &mut self,
        cx: &mut Context,
        shred: &Shred<Signed>,
        kind: SendKind,
        nodes: &mut ClusterNodesCache,
    ) -> u8 {
        let Some((root_distance, children)) = nodes.retransmit_peers(cx.now, shred.id()) else {
            return 0;
        };
        if kind == SendKind::Retransmit {
            let layer = usize::from(root_distance).min(TreeLayer::COUNT - 1);
            cx.metrics.received_by_place[TreeLayer::ALL[layer]] += 1;
        }

        let set = SetId::of(shred.view());
        match self
            .deduper
            .insert(cx.tip, set, shred.merkle_root(), shred.leaf_index())
        {
            Ok(()) => {
                cx.send(shred, kind, children);
                cx.mirror(shred, MirrorKind::Retransmitted);
            }
            Err(_) => cx.metrics.unsent_again += 1,
        }
        root_distance
    }

    /// Whether a shred was already retransmitted. This reads only its headers.
    pub(crate) fn was_sent(&self, shred: View<'_>) -> bool {
        shred
            .leaf_index()
            .is_none_or(|leaf| self.deduper.contains(SetId::of(shred), leaf))
    }

    /// Forgets what was sent.
    pub(crate) fn reset(&mut self) {
        self.deduper = ShredDeduper::new(SETS_MAX, SLOTS_MAX);
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.deduper.set_root(root);
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.deduper.held_bytes()
    }
}

/// Whether to retransmit a shred that the window rejected. Our children may not have it yet, and they need both sides
/// of a conflict to detect a duplicate block.
pub(crate) const fn should_retransmit_rejected(why: DropReason) -> bool {
    use DropReason::{BeyondLast, LastTooEarly, OtherVersion, ParentConflict, Seen};
    matches!(why, Seen | OtherVersion | ParentConflict | BeyondLast | LastTooEarly)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::{cluster, signer};

    #[test]
    fn a_shred_is_retransmitted_only_once() {
        let (mut cx, mut nodes, set) = cluster(2);
        let mut stage = RetransmitStage::new(signer());
        let mut times_root = 0;
        for shred in &set.data {
            assert!(!stage.was_sent(shred.view()));
            times_root += usize::from(stage.retransmit(&mut cx, shred, SendKind::Retransmit, &mut nodes) == 0);
            stage.retransmit(&mut cx, shred, SendKind::RetransmitRecovered, &mut nodes);
        }

        // The tree has two nodes, so only its root has a child.
        assert!(times_root > 0);
        assert_eq!((cx.effects.len(), cx.metrics.unsent_again), (times_root, 32));
    }
}
