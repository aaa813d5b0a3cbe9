//! Plays Tower BFT forward on a perfect network, to tell a halt that the protocol forces from one that a bug causes.
//!
//! In each round every honest validator leads once. After each fresh block, every validator votes on its heaviest fork
//! if it is on that fork already or has a switch proof. Byzantine validators stay silent.

use super::{Checker, SentVote, Votes, stack::last_locked_out, view::View, vote_rules::is_proof, voters::Voters};
use crate::{recovery::LONGEST_SLOTS, tree::BlockId};
use std::cmp::Reverse;
use sundog_types::{Hash, Slot, compact::CompactCollect};

/// Rounds without a switch after which nothing changes any more: a vote is cast in one, lands in the next, and moves
/// the leaders in the third.
const QUIET_ROUNDS: usize = 4;
/// Validators that still switch forks after this many rounds are not halted.
const ROUNDS_MAX: usize = 64;

/// Which lockouts the forecast waits out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WaitOut {
    /// Those of at most [`LONGEST_SLOTS`].
    Short,
    All,
}

pub(super) struct Forecast {
    /// A copy that receives the fresh blocks and votes.
    chain: Checker,
    views: Vec<View>,
    /// By voter: its root, and the slots whose lockouts last for the whole forecast.
    locked_to: Vec<Vec<Slot>>,
    /// The newest slot with a block.
    slot: Slot,
}

impl Forecast {
    pub(super) fn new(checker: &Checker, views: Vec<View>, wait_out: WaitOut) -> Self {
        let slot = checker
            .tree
            .all()
            .map(|block| checker.slot(block))
            .max()
            .unwrap_or_default();
        let holds = |&&(voted, count): &&(u64, u32)| {
            let until = last_locked_out(voted, count);
            wait_out == WaitOut::Short && until - voted > LONGEST_SLOTS && until >= slot.get()
        };
        let locked_to = |vote: &SentVote| {
            let voted = vote
                .stack
                .iter()
                .filter(holds)
                .map(|(voted, _)| *voted)
                .chain([vote.root]);
            voted
                .map(|voted| checker.slot(checker.tree.not_above(vote.block, Slot::new(voted))))
                .collect()
        };
        let locked_to = checker
            .newest
            .iter()
            .map(|vote| vote.as_ref().map_or_else(Vec::new, locked_to))
            .collect();
        Self {
            chain: checker.clone(),
            views,
            locked_to,
            slot,
        }
    }

    /// Whether more than two thirds of the stake come to vote on one fresh block that everybody can replay.
    pub(super) fn recovers(mut self) -> bool {
        let mut quiet = 0;
        for _ in 0..ROUNDS_MAX {
            self.gossip();
            quiet += 1;
            let parents = self.views.iter().map(|view| self.reset_block(view)).collect_set();
            for parent in parents {
                let Some(block) = self.lead(parent) else { continue };
                if self.vote() {
                    quiet = 0;
                }
                let (stake, total) = self.chain.stake(self.voters_at(block), self.slot);
                if stake * 3 > total * 2 && !self.chain.tree.line(block).any(|block| self.chain.is_invalid(block)) {
                    return true;
                }
            }
            if quiet >= QUIET_ROUNDS {
                return false;
            }
        }
        true
    }

    fn votes(&self) -> impl Iterator<Item = &SentVote> {
        self.views
            .iter()
            .filter_map(|view| self.chain.newest[view.voter].as_ref())
    }

    fn voters_at(&self, block: BlockId) -> Voters {
        self.votes()
            .filter(|vote| vote.block == block)
            .map(|vote| vote.voter)
            .collect()
    }

    /// Everybody hears the newest honest votes and repairs their blocks. Older votes may have left gossip.
    fn gossip(&mut self) {
        let voted = self.votes().map(|vote| vote.block).collect_set();
        let confirmed = voted
            .iter()
            .copied()
            .find(|block| self.chain.has_won(*block, |_| self.voters_at(*block)));
        for node in 0..self.views.len() {
            let confirmed = confirmed.filter(|block| {
                !self.chain.is_stranded(&self.views[node], &self.views, *block) || self.can_name_block_id(*block)
            });
            for block in self.views[node].confirmed.take().into_iter().chain(confirmed) {
                self.adopt(node, block);
            }
            for block in &voted {
                self.repair(node, *block);
            }
        }
    }

    /// Whether more than a third of the stake will name the block ID of a fresh block on this fork, which lets even a
    /// stranded node trace its ancestors. A leader votes for its own block without one.
    fn can_name_block_id(&self, block: BlockId) -> bool {
        let voters = self.voters_at(block);
        let builds_on_it =
            |view: &&View| voters.contains(view.voter) || self.chain.tree.descends(self.reset_block(view), block);
        self.views.iter().filter(builds_on_it).any(|leader| {
            let names_id = |voter: &usize| *voter != leader.voter || self.chain.counts_leaders_votes;
            let others = self
                .chain
                .honest()
                .filter(|voter| voters.contains(*voter))
                .filter(names_id);
            let (stake, total) = self.chain.stake(others.collect(), self.slot);
            stake * 3 > total
        })
    }

    /// The blocks that a node needs to replay `tip`, unless one is invalid, lost, or conflicts with its root.
    fn missing(&self, node: usize, tip: BlockId) -> Option<Vec<BlockId>> {
        let view = &self.views[node];
        let missing = self
            .chain
            .tree
            .line(tip)
            .take_while(|block| !view.replayed.contains(block));
        let can_get = |block: &BlockId| {
            let serves = |peer: &View| peer.replayed.contains(block) || self.chain.tree.descends(peer.root, *block);
            self.chain.slot(*block) > self.chain.slot(view.root)
                && !self.chain.is_invalid(*block)
                && self.views.iter().any(serves)
        };
        missing.map(|block| Some(block).filter(can_get)).collect()
    }

    /// Repair asks by slot, so it cannot replace one version of a duplicate block with another.
    fn repair(&mut self, node: usize, tip: BlockId) {
        let missing = self.missing(node, tip).unwrap_or_default();
        let replayable = missing
            .into_iter()
            .rev()
            .take_while(|block| !self.chain.is_contested(*block));
        self.views[node].replayed.extend(replayable);
    }

    /// A node sees a block duplicate-confirmed, and dumps its own versions of that block and its ancestors.
    fn adopt(&mut self, node: usize, confirmed: BlockId) {
        let Some(missing) = self.missing(node, confirmed) else {
            return;
        };
        let view = &mut self.views[node];
        for rival in missing.iter().flat_map(|block| self.chain.others(*block)) {
            if view.replayed.contains(&rival) {
                view.replayed.retain(|block| !self.chain.tree.descends(*block, rival));
            }
        }
        view.replayed.extend(missing);
        view.excluded
            .retain(|block| !self.chain.tree.descends(confirmed, *block));
    }

    /// By block: the stake whose landed votes are for it or a descendant. A vote has the stake of its own epoch, as in
    /// Agave's `HeaviestSubtreeForkChoice::generate_update_operations`.
    fn weights(&self, view: &View) -> Vec<u64> {
        let mut weights = vec![0; self.chain.tree.all().len()];
        for (voter, block) in view.landed.iter().enumerate() {
            if let Some(block) = *block {
                weights[block] += self.chain.stake(Voters::from_iter([voter]), self.chain.slot(block)).0;
            }
        }
        for &block in view.replayed.iter().rev().filter(|block| **block != view.root) {
            weights[self.chain.tree[block].parent] += weights[block];
        }
        weights
    }

    /// Fork choice, starting at `from`.
    fn heaviest(&self, view: &View, from: BlockId) -> BlockId {
        let tree = &self.chain.tree;
        let weights = self.weights(view);
        let is_candidate = |block: &BlockId| view.replayed.contains(block) && !view.excluded.contains(block);
        let next = |block: &BlockId| {
            tree.children(*block)
                .filter(is_candidate)
                .max_by_key(|child| (weights[*child], Reverse(tree.key(*child))))
        };
        std::iter::successors(Some(from), next).last().unwrap_or(from)
    }

    /// The block of a node's last vote, or its root if that is newer.
    fn last_vote(&self, view: &View) -> BlockId {
        let is_above_root = |block: &BlockId| self.chain.slot(*block) > self.chain.slot(view.root);
        self.chain.voted(view.voter).filter(is_above_root).unwrap_or(view.root)
    }

    /// Whether a block is on the fork of the node's last vote, or the node has a switch proof for it.
    fn may_move_to(&self, view: &View, block: BlockId) -> bool {
        let tree = &self.chain.tree;
        let last = self.last_vote(view);
        let is_evidence = |vote: &&SentVote| {
            let is_newer = self.chain.slot(vote.block) > self.chain.slot(last);
            view.replayed.contains(&vote.block) && (is_newer || view.landed[vote.voter] == Some(vote.block))
        };
        tree.one_line(block, last)
            || view.proven.is_some_and(|proven| tree.descends(block, proven))
            || is_proof(
                self.chain
                    .locked_out_elsewhere(last, block, self.votes().filter(is_evidence)),
            )
    }

    /// The block that a node builds on.
    fn reset_block(&self, view: &View) -> BlockId {
        let best = self.heaviest(view, view.root);
        let last = self.last_vote(view);
        if self.may_move_to(view, best) || !view.replayed.contains(&last) {
            best
        } else if self.chain.tree.line(last).any(|block| view.excluded.contains(&block)) {
            self.deepest(view, last)
        } else {
            self.heaviest(view, last)
        }
    }

    /// The tip of the longest fork above `from`, duplicate or not. Agave builds there when its last vote is on an
    /// unconfirmed duplicate (`HeaviestSubtreeForkChoice::heaviest_slot_on_same_voted_fork`).
    fn deepest(&self, view: &View, from: BlockId) -> BlockId {
        let tree = &self.chain.tree;
        let weights = self.weights(view);
        let mut heights = vec![0_usize; weights.len()];
        for &block in view.replayed.iter().rev().filter(|block| **block != view.root) {
            let parent = tree[block].parent;
            heights[parent] = heights[parent].max(heights[block] + 1);
        }
        let next = |block: &BlockId| {
            let children = tree.children(*block).filter(|child| view.replayed.contains(child));
            children.max_by_key(|child| (heights[*child], weights[*child], Reverse(tree.key(*child))))
        };
        std::iter::successors(Some(from), next).last().unwrap_or(from)
    }

    /// Makes a fresh block, in which all votes for its fork land. The propagation check stops leaders on a fork that at
    /// most a third of the stake can replay.
    fn lead(&mut self, parent: BlockId) -> Option<BlockId> {
        let mut nodes: Vec<usize> = (0..self.views.len()).collect();
        nodes.iter().for_each(|node| self.repair(*node, parent));
        nodes.retain(|node| self.views[*node].replayed.contains(&parent));
        let (stake, total) = self
            .chain
            .stake(nodes.iter().map(|node| self.views[*node].voter).collect(), self.slot);
        if stake * 3 <= total {
            return None;
        }
        self.slot = self.slot.next();
        let block = self
            .chain
            .tree
            .add((self.slot, Hash::default()), parent, Votes::default());
        let landing = self.votes().filter(|vote| self.chain.tree.descends(parent, vote.block));
        let landing: Vec<(usize, BlockId)> = landing.map(|vote| (vote.voter, vote.block)).collect();
        let is_confirmed = |duplicate: BlockId| {
            let above = landing
                .iter()
                .filter(|(_, voted)| self.chain.tree.descends(*voted, duplicate));
            self.chain
                .has_won(duplicate, |_| above.clone().map(|(voter, _)| *voter).collect())
        };
        for node in nodes {
            let view = &mut self.views[node];
            view.replayed.insert(block);
            view.excluded.retain(|duplicate| !is_confirmed(*duplicate));
            for &(voter, voted) in &landing {
                view.landed[voter] = Some(voted);
            }
        }
        Some(block)
    }

    /// Every node that may votes on the newest block. Returns whether one switched forks.
    fn vote(&mut self) -> bool {
        let mut switched = false;
        for node in 0..self.views.len() {
            let view = &self.views[node];
            let voter = view.voter;
            let block = self.heaviest(view, view.root);
            // Towers hold slots, so another version of the same slot satisfies a lockout. That version can have other
            // ancestors, so each lockout is checked, as in Agave's `Tower::is_locked_out`.
            let is_locked_out = self.locked_to[voter]
                .iter()
                .any(|slot| !self.chain.is_on_line(block, *slot));
            if self.chain.slot(block) != self.slot || is_locked_out || !self.may_move_to(view, block) {
                continue;
            }
            switched |= !self.chain.tree.descends(block, self.last_vote(view));
            self.views[node].proven = None;
            self.chain.newest[voter] = Some(SentVote {
                voter,
                block,
                stack: vec![(self.slot.get(), 1)],
                root: 0,
            });
        }
        switched
    }
}
