//! What one validator knows. The votes alone do not tell which version of a duplicate block it received, or which
//! Byzantine votes reached it.

use super::{Checker, voters::Voters};
use crate::tree::BlockId;
use std::collections::{BTreeMap, BTreeSet};
use sundog_tower::{Consensus, switch::Switch};
use sundog_types::{Slot, compact::CompactCollect};

/// One validator's part of the block tree.
#[derive(Clone, Debug, Default)]
pub(super) struct View {
    pub(super) voter: usize,
    pub(super) root: BlockId,
    /// The root and the replayed blocks above it.
    pub(super) replayed: BTreeSet<BlockId>,
    /// The parent of each slot in its ledger, replayed or not.
    pub(super) stored_parents: BTreeMap<Slot, Slot>,
    /// Duplicate blocks that it has not seen duplicate-confirmed. Fork choice skips them.
    pub(super) excluded: BTreeSet<BlockId>,
    /// By voter: the newest vote that landed in a replayed block. Only landed votes weigh in fork choice.
    pub(super) landed: Vec<Option<BlockId>>,
    /// The newest block that it has seen duplicate-confirmed, replayed or not.
    pub(super) confirmed: Option<BlockId>,
    /// A block for which it already holds a switch proof.
    pub(super) proven: Option<BlockId>,
}

impl Checker {
    /// The views of all honest validators. The arguments are those of [`Self::halt`].
    pub(super) fn views<'a>(
        &self,
        node: impl Fn(usize) -> Option<&'a Consensus>,
        stored_parent: impl Fn(usize, Slot) -> Option<Slot>,
    ) -> Vec<View> {
        let view =
            |voter| node(voter).map_or_else(|| self.inferred_view(voter), |node| self.observed_view(voter, node));
        let mut views: Vec<View> = self.honest().map(view).collect();
        for view in &mut views {
            let slots = self.tree.all().map(|block| self.slot(block));
            view.stored_parents = slots
                .filter_map(|slot| Some((slot, stored_parent(view.voter, slot)?)))
                .collect_map();
        }
        views
    }

    /// Reads what a running node has received. Its reasons for not voting or leading are what is under test, so they
    /// are never read.
    pub(super) fn observed_view(&self, voter: usize, node: &Consensus) -> View {
        let choice = node.fork_choice();
        let Some(root) = self.tree.find(choice.root()) else {
            return self.inferred_view(voter);
        };
        let mut view = View {
            voter,
            root,
            landed: vec![None; self.voters.len()],
            ..View::default()
        };
        for (key, status) in choice.iter() {
            let Some(block) = self.tree.find(key) else { continue };
            view.replayed.insert(block);
            if status.latest_invalid_ancestor == Some(key.0) && self.is_contested(block) {
                view.excluded.insert(block);
            }
        }
        for (account, key, _) in choice.latest_votes().filter(|(_, _, stake)| *stake > 0) {
            if let Some(other) = self.voters.iter().position(|voter| voter.account == *account) {
                view.landed[other] = self.tree.find(key);
            }
        }
        view.confirmed = node.latest_duplicate_confirmed_slot().and_then(|slot| {
            // Without the block id, the node cannot trace which ancestors to replace.
            let (hash, block_id) = node.duplicate_confirmed_version(slot)?;
            block_id.and(self.tree.find((slot, hash)))
        });
        let proven = node.decision().filter(|decision| decision.switch == Switch::Proven);
        view.proven = proven.and_then(|decision| self.tree.find(decision.best));
        view
    }

    /// The view of a voter that knows every duplicate, has seen every vote land, and has replayed what it reported or
    /// voted on.
    pub(super) fn inferred_view(&self, voter: usize) -> View {
        let root = self.roots[voter];
        let has = |block: &BlockId| {
            let notes = &self.tree[*block].notes;
            (notes.executed.contains(voter) || notes.behind.contains(voter)) && self.tree.descends(*block, root)
        };
        let honest = |voters: Voters| self.honest().filter(|voter| voters.contains(*voter)).collect();
        let is_excluded =
            |block: &BlockId| self.others(*block).next().is_some() && !self.has_won(*block, |v| honest(v.behind));
        View {
            voter,
            root,
            replayed: self.tree.all().filter(has).chain([root]).collect_set(),
            excluded: self.tree.all().filter(is_excluded).collect_set(),
            landed: (0..self.voters.len()).map(|other| self.voted(other)).collect(),
            ..View::default()
        }
    }
}
