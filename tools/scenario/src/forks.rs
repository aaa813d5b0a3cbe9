//! Facts about forks and duplicate blocks, read from the blocks and votes that nodes report.

use crate::picture::Picture;
use std::collections::BTreeSet;
use sundog_reports::telemetry::BlockKey;

impl Picture {
    /// The tips of the forks that these nodes last voted on. A vote for an ancestor of another vote adds no fork.
    pub(crate) fn voted_forks(&self, nodes: &[usize]) -> Vec<u64> {
        let votes: BTreeSet<BlockKey> = nodes.iter().map(|node| self.nodes[*node].vote.block).collect();
        let is_tip = |vote: &&BlockKey| {
            votes
                .iter()
                .filter(|other| other.0 > vote.0)
                .all(|other| self.conflicts(**vote, *other))
        };
        votes
            .iter()
            .filter(|vote| vote.0 > 0)
            .filter(is_tip)
            .map(|vote| vote.0)
            .collect()
    }

    /// Whether nodes have replayed more than one version of a slot.
    pub(crate) fn is_duplicate(&self, slot: u64) -> bool {
        self.versions(slot).nth(1).is_some()
    }

    /// The parent slot of the block in a slot.
    pub(crate) fn parent_slot(&self, slot: u64) -> Option<u64> {
        self.ancestry(self.versions(slot).next()?).nth(1).map(|parent| parent.0)
    }

    /// The newest duplicate slot on a node's finalized chain.
    pub(crate) fn finalized_duplicate(&self, node: usize) -> Option<u64> {
        let finalized = self.versions(self.nodes[node].state.finalized).next()?;
        self.ancestry(finalized)
            .map(|block| block.0)
            .find(|slot| self.is_duplicate(*slot))
    }
}
