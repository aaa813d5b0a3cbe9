//! Tells what holds up a cluster that is stuck. Unrelated bugs all break "the cluster recovers", and this tells them apart.

use super::{Checker, view::View};
use crate::tree::BlockId;
use sundog_tower::Consensus;
use sundog_types::Slot;

/// A block this close to the newest one may still be on its way to a healthy node.
const IN_FLIGHT_SLOTS: u64 = 16;

/// What keeps an honest validator off the fork with the most honest stake, from the most specific to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blocker {
    /// It has stopped voting over a bank hash mismatch.
    BankHashMismatch,
    /// It has replayed another version of one of the fork's blocks, which is duplicate-confirmed too.
    ConfirmedDuplicate,
    /// It has stored another version of one of the fork's blocks, with a different parent.
    WrongParent,
    /// It has replayed another version of one of the fork's blocks.
    Duplicate,
    /// It has not replayed the fork.
    MissingBlocks,
    /// It has replayed the fork, but its last vote is on another.
    OtherFork,
    /// Nothing does, and yet no root comes.
    NoProgress,
}

/// The most specific blocker of any honest validator. The arguments are those of [`Checker::halt`].
pub(crate) fn find_blocker<'a>(
    checker: &Checker,
    node: impl Fn(usize) -> Option<&'a Consensus>,
    stored_parent: impl Fn(usize, Slot) -> Option<Slot>,
) -> Blocker {
    if checker.honest().filter_map(&node).any(|node| node.diverged().is_some()) {
        return Blocker::BankHashMismatch;
    }
    let fork = main_fork(checker);
    let views = checker.views(node, stored_parent);
    views
        .iter()
        .map(|view| blocker_of(checker, view, fork))
        .min()
        .unwrap_or(Blocker::NoProgress)
}

/// A block on the fork with the most honest stake that every validator has had time to receive.
fn main_fork(checker: &Checker) -> BlockId {
    let tree = &checker.tree;
    let newest = tree.all().map(|block| checker.slot(block)).max().unwrap_or_default();
    let support = |block: BlockId| -> u64 {
        let backers = checker
            .honest()
            .filter(|voter| tree.descends(block, last_vote(checker, *voter)));
        backers.map(|voter| checker.voters[voter].stake).sum()
    };
    let votes = checker.honest().map(|voter| last_vote(checker, voter));
    let tip = votes.max_by_key(|block| support(*block)).unwrap_or_default();
    tree.not_above(tip, newest.saturating_sub(IN_FLIGHT_SLOTS))
}

fn last_vote(checker: &Checker, voter: usize) -> BlockId {
    checker.voted(voter).unwrap_or(checker.roots[voter])
}

fn blocker_of(checker: &Checker, view: &View, fork: BlockId) -> Blocker {
    let tree = &checker.tree;
    let is_missing = |block: &BlockId| checker.slot(*block) > checker.slot(view.root) && !view.replayed.contains(block);
    let blocker_at = |block: BlockId| {
        let rival = checker.others(block).find(|rival| view.replayed.contains(rival));
        let stored_parent = view.stored_parents.get(&checker.slot(block));
        let has_wrong_parent = stored_parent.is_some_and(|parent| *parent != checker.slot(tree[block].parent));
        match rival {
            Some(rival) if checker.has_won(rival, |votes| votes.behind) => Blocker::ConfirmedDuplicate,
            Some(_) => Blocker::Duplicate,
            None if has_wrong_parent => Blocker::WrongParent,
            None => Blocker::MissingBlocks,
        }
    };

    match tree.line(fork).take_while(is_missing).map(blocker_at).min() {
        Some(blocker) => blocker,
        None if tree.one_line(last_vote(checker, view.voter), fork) => Blocker::NoProgress,
        None => Blocker::OtherFork,
    }
}
