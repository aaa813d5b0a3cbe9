//! The rules for a vote (protocol/tower.md#lockouts, protocol/tower.md#casting), implemented independently.

use super::{
    Checker, SentVote, Violation, Votes,
    stack::{is_tower, last_locked_out, push},
    voters::Voters,
};
use crate::tree::BlockId;
use sundog_types::{Slot, vote::VoteOnWire};

/// How deep a vote may be buried before two thirds of the stake must stand behind it.
const SHALLOW: usize = 8;

impl Checker {
    /// Checks an honest voter's vote against everything that was sent before it.
    pub(super) fn check_vote(&self, node: usize, block: BlockId, vote: &VoteOnWire) -> Result<(), Violation> {
        let voted = self.slot(block);
        if !is_tower(&vote.slots) || vote.slots.iter().any(|(slot, _)| Some(*slot) <= vote.root) {
            return Err(Violation::NoTower {
                node,
                voted,
                slots: vote.slots.clone(),
            });
        }
        let root = Slot::new(vote.root.unwrap_or(0));
        let (mut at, mut off_line) = (block, None);
        for &(slot, count) in vote.slots.iter().rev() {
            at = self.tree.not_above(at, Slot::new(slot));
            if self.slot(at).get() != slot {
                off_line = Some((slot, count));
            }
        }
        if let Some((slot, count)) = off_line {
            let until = Slot::new(last_locked_out(slot, count));
            return Err(Violation::PromiseBroken {
                node,
                promise: Slot::new(slot),
                until,
                voted,
            });
        }
        if root <= voted && !self.is_on_line(block, root) {
            return Err(Violation::PromiseBroken {
                node,
                promise: root,
                until: Slot::new(u64::MAX),
                voted,
            });
        }
        if let Some(before) = &self.newest[node] {
            self.follows(before, block, vote)?;
            self.leaves(node, before.block, block)?;
        }
        self.buries(node, block, vote)
    }

    /// Whether a slot has a block on the way to this one.
    pub(super) fn is_on_line(&self, block: BlockId, slot: Slot) -> bool {
        self.slot(self.tree.not_above(block, slot)) == slot
    }

    /// Whether the tower is what the previous one and the new votes add up to. It may include votes that were decided
    /// but never sent because the node crashed: they only deepen lockouts.
    fn follows(&self, before: &SentVote, block: BlockId, vote: &VoteOnWire) -> Result<(), Violation> {
        let (node, voted, root) = (before.voter, self.slot(block), vote.root.unwrap_or(0));
        let last = self.slot(before.block);
        if voted < last || root < before.root {
            let (root_before, root) = (Slot::new(before.root), Slot::new(root));
            return Err(Violation::WentBack {
                node,
                before: last,
                root_before,
                slot: voted,
                root,
            });
        }
        if voted == last {
            let same = block == before.block;
            return if same {
                Ok(())
            } else {
                Err(Violation::VotedTwice { node, slot: voted })
            };
        }
        let mut stack = before.stack.clone();
        for &(slot, _) in vote.slots.iter().filter(|(slot, _)| *slot > last.get()) {
            push(&mut stack, slot);
        }
        for (slot, count) in stack {
            match vote.slots.iter().find(|(voted, _)| *voted == slot) {
                Some(&(_, confirmations)) if confirmations < count => {
                    return Err(Violation::NoTower {
                        node,
                        voted,
                        slots: vote.slots.clone(),
                    });
                }
                Some(_) => {}
                None if slot <= root && self.is_on_line(block, Slot::new(slot)) => {}
                None => {
                    let until = Slot::new(last_locked_out(slot, count));
                    return Err(Violation::PromiseBroken {
                        node,
                        promise: Slot::new(slot),
                        until,
                        voted,
                    });
                }
            }
        }
        Ok(())
    }

    /// Checks that a vote on another fork than the last one had its evidence: either more than 38 % of the stake was
    /// locked out on other forks, or the version of the block it was on had lost.
    fn leaves(&self, node: usize, from: BlockId, to: BlockId) -> Result<(), Violation> {
        if self.tree.descends(to, from) || self.lost(node, from, to) {
            return Ok(());
        }
        let (stake, total) = self.locked_out_elsewhere(from, to, self.sent_votes.iter().rev());
        if is_proof((stake, total)) {
            return Ok(());
        }
        Err(Violation::NoSwitchProof {
            node,
            from: self.slot(from),
            to: self.slot(to),
            stake,
            total,
        })
    }

    /// Returns the stake that was locked out on forks other than that of `from` and counts for leaving `from` for `to`,
    /// and the total stake. Both are for the epoch of `to`. Only the votes that are `seen` count.
    pub(super) fn locked_out_elsewhere<'a>(
        &self,
        from: BlockId,
        to: BlockId,
        seen: impl Iterator<Item = &'a SentVote>,
    ) -> (u64, u64) {
        let last = self.slot(from).get();
        let counts =
            |block| !self.tree.one_line(block, from) && self.tree.descends(to, self.tree.fork_point(block, from));
        let mut known = vec![None; self.tree.all().len()];
        let mut on_line = vec![false; known.len()];
        self.tree.line(from).for_each(|block| on_line[block] = true);
        let mut locked_out = Voters::default();
        for sent in seen {
            if locked_out.contains(sent.voter) || on_line[sent.block] {
                continue;
            }
            let mut at = sent.block;
            for &(slot, _) in sent
                .stack
                .iter()
                .rev()
                .filter(|(slot, count)| last_locked_out(*slot, *count) >= last)
            {
                at = self.tree.not_above(at, Slot::new(slot));
                let counts = self.slot(at).get() == slot && *known[at].get_or_insert_with(|| counts(at));
                if counts {
                    locked_out.insert(sent.voter);
                }
            }
        }
        self.stake(locked_out, self.slot(to))
    }

    /// The other versions of a block.
    pub(super) fn others(&self, block: BlockId) -> impl Iterator<Item = BlockId> + '_ {
        self.tree
            .versions(self.slot(block))
            .filter(move |other| *other != block)
    }

    /// Whether more than 52 % of the stake is among these votes for a block.
    pub(super) fn has_won(&self, block: BlockId, voters: impl Fn(Votes) -> Voters) -> bool {
        share(self.stake(voters(self.tree[block].notes), self.slot(block))) > 0.52
    }

    /// Whether more than 52 % of the stake is behind another version of `from`, or of one of its ancestors since the
    /// forks diverged or since the node's root. Byzantine validators can bring two versions that far, and a node may
    /// hear of either first.
    fn lost(&self, node: usize, from: BlockId, to: BlockId) -> bool {
        let since = self
            .slot(self.tree.fork_point(from, to))
            .min(self.slot(self.roots[node]));
        let mut left = self.tree.line(from).take_while(|block| self.slot(*block) > since);
        left.any(|block| {
            self.others(block)
                .any(|other| self.has_won(other, |votes| votes.behind))
        })
    }

    /// A vote that is no deeper than before adds no lockout, even if it now stands for another version of its block.
    fn buries(&self, node: usize, block: BlockId, vote: &VoteOnWire) -> Result<(), Violation> {
        let is_deeper = |deep: &&(u64, u32)| {
            self.newest[node]
                .as_ref()
                .is_none_or(|before| !before.stack.contains(deep))
        };
        let Some(&(slot, _)) = vote.slots.iter().rev().nth(SHALLOW).filter(is_deeper) else {
            return Ok(());
        };
        let (voted, buried) = (self.slot(block), Slot::new(slot));
        let (stake, total) = self.stake(self.tree[self.tree.not_above(block, buried)].notes.behind, voted);
        if stake * 3 > total * 2 {
            return Ok(());
        }
        Err(Violation::Buried {
            node,
            voted,
            buried,
            stake,
            total,
        })
    }
}

/// A stake as a fraction of the total stake.
fn share((stake, total): (u64, u64)) -> f64 {
    stake as f64 / total as f64
}

/// Whether this much stake, locked out on other forks, allows a voter to leave its own.
pub(super) fn is_proof(locked_out: (u64, u64)) -> bool {
    share(locked_out) > 0.38
}
