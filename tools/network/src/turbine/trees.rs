//! Real Turbine trees, drawn once for the whole cluster.

use crate::{
    Cluster, Erasure, Plan,
    cluster::{key_of, node_of},
};
use std::ops::Range;
use sundog_turbine::{ClusterNodes, TreeRng};
use sundog_types::{
    ShredIndex, Slot,
    shred::{Kind, ShredId},
};

/// The tree of one shred. Siblings are stored together, so that a retransmit reads one cache line.
pub(super) struct Tree {
    /// The nodes that have children, by position. The root is always among them.
    relays: Vec<u16>,
    /// By node: its position, if it is a relay.
    positions: Vec<u16>,
    children: Vec<u16>,
}

impl Tree {
    pub(super) fn root(&self) -> usize {
        self.relays[0].into()
    }

    pub(super) fn relays(&self) -> impl Iterator<Item = usize> {
        self.relays.iter().map(|node| usize::from(*node))
    }
}

/// Every tree has the same shape, and differs only in which node has which position.
pub(super) struct Trees {
    cluster: ClusterNodes,
    erasure: Erasure,
    /// The positions below the root, grouped by parent.
    child_positions: Vec<usize>,
    /// By a relay's position: its group.
    groups: Vec<Range<usize>>,
}

impl Trees {
    pub(super) fn new(plan: &Plan, cluster: &Cluster) -> Self {
        let stakes = cluster
            .stakes
            .iter()
            .enumerate()
            .map(|(node, stake)| (key_of(node), *stake))
            .collect();
        let cluster = ClusterNodes::new(&stakes, [], false);

        let sample = ShredId {
            slot: Slot::ZERO,
            kind: Kind::Data,
            index: ShredIndex::new(0),
        };
        let mut order = cluster.draw(&key_of(0), &sample, TreeRng::ChaCha8);
        let (mut child_positions, mut groups) = (Vec::new(), Vec::new());
        while let Some(node) = order.at(groups.len()) {
            let hop = cluster
                .retransmit_peers(&mut order, &key_of(node), plan.fanout)
                .expect("the node is in the tree");
            if hop.children.is_empty() && !groups.is_empty() {
                break;
            }
            let start = child_positions.len();
            child_positions.extend(
                hop.children
                    .iter()
                    .filter_map(|child| order.position_of(node_of(child), stakes.len())),
            );
            groups.push(start..child_positions.len());
        }
        Self {
            cluster,
            erasure: plan.erasure,
            child_positions,
            groups,
        }
    }

    /// Within an FEC set, the data shreds are numbered first.
    pub(super) fn shred_id(&self, slot: Slot, set: u32, shred: u8) -> ShredId {
        let data = self.erasure.data;
        let (kind, per_set, offset) = if shred < data {
            (Kind::Data, data, shred)
        } else {
            (Kind::Code, self.erasure.total() - data, shred - data)
        };
        ShredId {
            slot,
            kind,
            index: ShredIndex::new(set * u32::from(per_set) + u32::from(offset)),
        }
    }

    pub(super) fn draw(&self, leader: usize, shred: &ShredId) -> Tree {
        let count = self.cluster.nodes().len();
        let mut order = self.cluster.draw(&key_of(leader), shred, TreeRng::ChaCha8);
        let mut node_at = |position| order.at(position).expect("every tree has the same positions") as u16;
        let relays: Vec<u16> = (0..self.groups.len()).map(&mut node_at).collect();
        let children = self.child_positions.iter().copied().map(node_at).collect();

        let mut positions = vec![u16::MAX; count];
        for (relay, position) in relays.iter().zip(0..) {
            positions[usize::from(*relay)] = position;
        }
        Tree {
            relays,
            positions,
            children,
        }
    }

    pub(super) fn children(&self, tree: &Tree, node: usize) -> impl Iterator<Item = usize> {
        let group = self
            .groups
            .get(usize::from(tree.positions[node]))
            .cloned()
            .unwrap_or_default();
        tree.children[group].iter().map(|child| usize::from(*child))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Validator, mainnet};

    #[test]
    fn every_node_has_the_children_that_a_real_validator_computes() {
        let with_ties = (0..60).map(|node| Validator::new(1 + node / 3)).collect();
        let cluster = Cluster::new(with_ties, mainnet::geography());
        for (fanout, shred) in [(1, 0), (3, 31), (8, 32), (200, 63)] {
            let trees = Trees::new(
                &Plan {
                    fanout,
                    ..Plan::default()
                },
                &cluster,
            );
            let id = trees.shred_id(Slot::new(9), 2, shred);
            let tree = trees.draw(7, &id);
            let mut order = trees.cluster.draw(&key_of(7), &id, TreeRng::ChaCha8);

            assert_eq!(trees.cluster.root(&mut order), Some(key_of(tree.root())));
            for node in (0..60).filter(|node| *node != 7) {
                let real = trees
                    .cluster
                    .retransmit_peers(&mut order, &key_of(node), fanout)
                    .unwrap();
                assert_eq!(Vec::from_iter(trees.children(&tree, node).map(key_of)), real.children);
            }
        }
    }
}
