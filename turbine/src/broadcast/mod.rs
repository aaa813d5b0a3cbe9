//! Sends the shreds of our own blocks.
//!
//! Like Agave's `BroadcastStage`, it sends each shred to the root of that shred's tree, and a copy to the next leader,
//! which must have the block before it can begin its own. If direct broadcast is allowed, the leader of a small cluster
//! skips the tree and sends to every node.

use crate::{FecSet, MirrorKind, SendKind, cluster_nodes::ClusterNodesCache, context::Context, shredder::padding};
use bytes::Bytes;
use sundog_types::shred::{Shred, Signed};

pub(crate) struct BroadcastStage {
    allows_direct: bool,
}

impl BroadcastStage {
    pub(crate) const fn new(allows_direct: bool) -> Self {
        Self { allows_direct }
    }

    /// Whether leaders send to every node, so that nobody retransmits.
    pub(crate) fn is_direct(&self, nodes: &ClusterNodesCache) -> bool {
        self.allows_direct && nodes.is_small()
    }

    pub(crate) fn broadcast(&self, cx: &mut Context, shred: &Shred<Signed>, nodes: &mut ClusterNodesCache) {
        if self.is_direct(nodes) {
            return cx.send(shred, SendKind::Broadcast, nodes.all_peers());
        }

        let root = nodes.broadcast_peer(cx.now, shred.id());
        if let Some(next_leader) = nodes.next_leader(shred.slot()) {
            let is_root = root.is_some_and(|root| root.to == next_leader.to);
            if !is_root {
                cx.send(shred, SendKind::NextLeader, [next_leader]);
            }
        }
        cx.send(shred, SendKind::Broadcast, root);
    }

    /// Sends a set without its padding, which receivers can rebuild. A small block is mostly padding.
    pub(crate) fn broadcast_unpadded(&self, cx: &mut Context, set: &FecSet, nodes: &mut ClusterNodesCache) {
        for shred in padding::shreds_to_send(&set.data, &set.code) {
            self.broadcast(cx, shred, nodes);
        }
    }

    /// Sends shreds from our ledger again, for a block that did not propagate. Other leaders' shreds are ignored.
    pub(crate) fn rebroadcast(&self, cx: &mut Context, shreds: Vec<Bytes>, nodes: &mut ClusterNodesCache) {
        for bytes in shreds {
            let Ok(shred) = Shred::raw(bytes).parse().and_then(Shred::trust_own_ledger) else {
                continue;
            };
            if nodes.leader(shred.slot()) == Some(nodes.identity()) {
                self.broadcast(cx, &shred, nodes);
                cx.mirror(&shred, MirrorKind::Own);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::cluster;

    #[test]
    fn only_the_leader_broadcasts_and_the_policy_decides_to_how_many() {
        for (me, allows_direct, copies) in [(1, false, 1), (1, true, 2), (2, true, 0)] {
            let (mut cx, mut nodes, set) = cluster(me);
            BroadcastStage { allows_direct }.rebroadcast(&mut cx, vec![set.data[0].payload().clone()], &mut nodes);
            assert_eq!(cx.effects.len(), copies);
        }
    }
}
