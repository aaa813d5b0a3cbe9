//! The rules for a vote (protocol/votes.md#lockouts, protocol/votes.md#casting), implemented independently.

use super::{
    Checker, Promise, Violation, Votes,
    stack::{is_tower, last_bound, push},
    voters::Voters,
};
use crate::tree::BlockId;
use std::cmp::Reverse;
use sundog_types::{Slot, vote::VoteOnWire};

/// How deep a vote may be buried before two thirds of the stake must stand behind it.
const SHALLOW: usize = 8;
/// A vote that binds for longer than this has two thirds of the stake behind it. If liars were among them, the others
/// may be bound to a fork that is not the heaviest any more.
const LONG_SLOTS: u64 = 1 << 9;

/// Why the rules let no voter continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Standstill {
    /// No fork has two thirds of the stake, and no voter sees the 38 % on other forks that it needs to leave its own.
    Divided,
    /// The votes are divided among versions of a block, none of which has 52 %.
    Versions,
    /// Voters off the heaviest fork are bound by lockouts of more than 512 slots, which liars helped to deepen.
    Bound,
}

impl Checker {
    /// Judges an honest voter's vote against everything that was sent before it.
    pub(super) fn judge(&self, node: usize, block: BlockId, vote: &VoteOnWire) -> Result<(), Violation> {
        let voted = self.slot(block);
        if !is_tower(&vote.slots) {
            return Err(Violation::NoTower { node, voted, slots: vote.slots.clone() });
        }
        let root = Slot::new(vote.root.unwrap_or(0));
        let (mut at, mut off_line) = (block, None);
        for &(slot, count) in vote.slots.iter().rev() {
            at = self.tree.not_above(at, Slot::new(slot));
            off_line = Some((slot, count)).filter(|_| self.slot(at).get() != slot).or(off_line);
        }
        if let Some((slot, count)) = off_line {
            let until = Slot::new(last_bound(slot, count));
            return Err(Violation::PromiseBroken { node, promise: Slot::new(slot), until, voted });
        }
        if root <= voted && !self.is_on_line(block, root) {
            return Err(Violation::PromiseBroken { node, promise: root, until: Slot::new(u64::MAX), voted });
        }
        if let Some(before) = &self.newest[node] {
            self.follows(before, block, vote)?;
            self.leaves(node, before.block, block)?;
        }
        self.buries(node, block, vote)
    }

    /// Whether a slot has a block on the way to this one.
    fn is_on_line(&self, block: BlockId, slot: Slot) -> bool {
        self.slot(self.tree.not_above(block, slot)) == slot
    }

    /// Whether the tower is what the previous one and the new votes add up to. It may include votes that were decided
    /// but never sent because the node crashed: they only deepen lockouts.
    fn follows(&self, before: &Promise, block: BlockId, vote: &VoteOnWire) -> Result<(), Violation> {
        let (node, voted, root) = (before.voter, self.slot(block), vote.root.unwrap_or(0));
        let last = self.slot(before.block);
        if voted < last || root < before.root {
            let (root_before, root) = (Slot::new(before.root), Slot::new(root));
            return Err(Violation::WentBack { node, before: last, root_before, slot: voted, root });
        }
        if voted == last {
            let same = block == before.block;
            return if same { Ok(()) } else { Err(Violation::VotedTwice { node, slot: voted }) };
        }
        let mut stack = before.stack.clone();
        for &(slot, _) in vote.slots.iter().filter(|(slot, _)| *slot > last.get()) {
            push(&mut stack, slot);
        }
        for (slot, count) in stack {
            match vote.slots.iter().find(|(promise, _)| *promise == slot) {
                Some(&(_, promise)) if promise < count => {
                    return Err(Violation::NoTower { node, voted, slots: vote.slots.clone() });
                }
                Some(_) => {}
                None if slot <= root && self.is_on_line(block, Slot::new(slot)) => {}
                None => {
                    let until = Slot::new(last_bound(slot, count));
                    return Err(Violation::PromiseBroken { node, promise: Slot::new(slot), until, voted });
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
        let (stake, total) = self.bound_elsewhere(from, to, self.promises.iter().rev());
        if is_proof((stake, total)) {
            return Ok(());
        }
        Err(Violation::NoSwitchProof { node, from: self.slot(from), to: self.slot(to), stake, total })
    }

    /// Returns the stake that was locked out on forks other than that of `from` and counts for leaving `from` for `to`,
    /// and the total stake. Both are for the epoch of `to`. Only the votes that are `seen` count.
    fn bound_elsewhere<'a>(&self, from: BlockId, to: BlockId, seen: impl Iterator<Item = &'a Promise>) -> (u64, u64) {
        let last = self.slot(from).get();
        let counts =
            |block| !self.tree.one_line(block, from) && self.tree.descends(to, self.tree.fork_point(block, from));
        let mut known = vec![None; self.tree.all().len()];
        let mut on_line = vec![false; known.len()];
        self.tree.line(from).for_each(|block| on_line[block] = true);
        let mut bound = Voters::default();
        for promise in seen {
            if bound.contains(promise.voter) || on_line[promise.block] {
                continue;
            }
            let mut at = promise.block;
            for &(slot, _) in promise.stack.iter().rev().filter(|(slot, count)| last_bound(*slot, *count) >= last) {
                at = self.tree.not_above(at, Slot::new(slot));
                let counts = self.slot(at).get() == slot && *known[at].get_or_insert_with(|| counts(at));
                if counts {
                    bound.insert(promise.voter);
                }
            }
        }
        self.stake(bound, self.slot(to))
    }

    /// Whether the rules let no honest voter continue, and why (docs/chaos.md). That is so if no fork that everybody can
    /// execute has two thirds of the stake behind it, and no voter off the heaviest fork can leave its own: it is bound
    /// for long, or it has no proof, or it cannot see it, because the votes on other forks, or the voter itself, are on
    /// a version of a block that may still win.
    /// Which fork is the heaviest depends on whose votes landed, so this checks both the one with most honest voters
    /// and the heaviest by all votes.
    #[must_use]
    pub fn standstill(&self) -> Option<Standstill> {
        let honest = self.newest.iter().flatten().filter(|promise| self.voters[promise.voter].honest);
        let heads: Vec<&Promise> = honest.collect();
        let on = |tip: BlockId| {
            let on = heads.iter().filter(|head| self.tree.descends(tip, head.block));
            self.stake(on.map(|head| head.voter).collect(), self.slot(tip))
        };
        let best = heads.iter().map(|head| head.block).max_by_key(|head| on(*head).0)?;
        let (stake, total) = on(best);
        let open = self.open();
        // Voters with another version of one of its blocks cannot follow the fork.
        let is_followed = !open[best] || heads.iter().all(|head| self.tree.descends(best, head.block));
        if stake * 3 > total * 2 && is_followed {
            return None;
        }
        [best, self.heaviest()].into_iter().find_map(|best| self.stands_still(&heads, best, &open))
    }

    /// Only the newest votes of honest voters are sure to be seen. A liar's may have reached nobody, and older ones are
    /// gone unless they landed. A vote for one version of a block is seen only by nodes that have this version.
    fn stands_still(&self, heads: &[&Promise], best: BlockId, open: &[bool]) -> Option<Standstill> {
        let mut why = Standstill::Divided;
        for head in heads.iter().filter(|head| !self.tree.descends(best, head.block)) {
            if !is_proof(self.bound_elsewhere(head.block, best, heads.iter().copied())) {
                continue;
            }
            if self.is_bound_for_long(head, best) {
                why = Standstill::Bound;
                continue;
            }
            why = Standstill::Versions;
            let is_open = open[head.block] || open[best];
            let settled = heads.iter().copied().filter(|other| !open[other.block]);
            if !is_open && is_proof(self.bound_elsewhere(head.block, best, settled)) {
                return None;
            }
        }
        Some(why)
    }

    /// Whether a voter's own votes keep it off a block by a lockout of more than [`LONG_SLOTS`].
    fn is_bound_for_long(&self, promise: &Promise, best: BlockId) -> bool {
        let binds = |slot, until: u64| until - slot > LONG_SLOTS && until >= self.slot(best).get();
        let parted = self.slot(self.tree.fork_point(promise.block, best)).get();
        promise.stack.iter().any(|&(slot, count)| slot > parted && binds(slot, last_bound(slot, count)))
    }

    /// The last slot at which the longest lockout that keeps voters apart still binds. Only votes above the newest
    /// common block count: the newest that all have voted for, directly or through a descendant. 0 if there is no such
    /// lockout.
    pub(crate) fn bound_until(&self) -> u64 {
        let votes = self.newest.iter().flatten();
        let common = votes.clone().map(|vote| vote.block).reduce(|a, b| self.tree.fork_point(a, b)).unwrap_or(0);
        let apart = votes.flat_map(|vote| &vote.stack).filter(|(slot, _)| *slot > self.slot(common).get());
        apart.map(|&(slot, count)| last_bound(slot, count)).max().unwrap_or_default()
    }

    /// The tip that the newest votes lead to. The votes of silent liars count too, since they weigh until they are
    /// outvoted. The tip is never on a version of a contested block that does not have more than 52 % behind it.
    fn heaviest(&self) -> BlockId {
        let mut voters = vec![Voters::default(); self.tree.all().len()];
        for vote in self.newest.iter().flatten() {
            self.tree.line(vote.block).for_each(|block| voters[block].insert(vote.voter));
        }
        let weight =
            |block: &BlockId| (self.stake(voters[*block], self.slot(*block)).0, Reverse(self.tree.key(*block)));
        let mut best = 0;
        loop {
            let valid = self.tree.children(best).filter(|block| !self.is_contested(*block, |votes| votes.behind));
            match valid.max_by_key(weight) {
                Some(next) => best = next,
                None => return best,
            }
        }
    }

    /// The other versions of a block.
    fn others(&self, block: BlockId) -> impl Iterator<Item = BlockId> + '_ {
        self.tree.versions(self.slot(block)).filter(move |other| *other != block)
    }

    /// Whether more than 52 % of the stake is among these votes for a block.
    fn has_won(&self, block: BlockId, voters: impl Fn(Votes) -> Voters) -> bool {
        share(self.stake(voters(self.tree[block].notes), self.slot(block))) > 0.52
    }

    /// Whether a block is invalid or has other versions, and at most 52 % of the stake is for this one.
    fn is_contested(&self, block: BlockId, voters: impl Fn(Votes) -> Voters) -> bool {
        (self.tree[block].notes.is_invalid || self.others(block).next().is_some()) && !self.has_won(block, voters)
    }

    /// By block: whether it is on a version of a block that may still get more than 52 % of the votes but does not have
    /// them yet. One that has them only with liars is no better off: who missed their votes never hears them again.
    /// Nor is one whose rival has them too.
    fn open(&self) -> Vec<bool> {
        let root = self.roots.iter().map(|root| self.slot(*root)).min().unwrap_or_default();
        let honest = |votes: Votes| {
            (0..self.voters.len()).filter(|voter| self.voters[*voter].honest && votes.behind.contains(*voter)).collect()
        };
        let mut open = vec![false; self.tree.all().len()];
        for block in self.tree.all().skip(1) {
            let below = open[self.tree[block].parent];
            let has_rival = || self.others(block).any(|other| self.has_won(other, |votes| votes.exact));
            let is_open =
                || self.is_contested(block, |votes| votes.exact) || self.is_contested(block, honest) || has_rival();
            open[block] = self.slot(block) > root && (below || is_open());
        }
        open
    }

    /// Whether more than 52 % of the stake is behind another version of `from`, or of one of its ancestors since the
    /// forks parted or since the node's root. Liars can bring two versions that far, and a node may hear of either first.
    fn lost(&self, node: usize, from: BlockId, to: BlockId) -> bool {
        let since = self.slot(self.tree.fork_point(from, to)).min(self.slot(self.roots[node]));
        let mut left = self.tree.line(from).take_while(|block| self.slot(*block) > since);
        left.any(|block| self.others(block).any(|other| self.has_won(other, |votes| votes.behind)))
    }

    /// A vote that lies no deeper than before promises nothing new, even if it now stands for another version of its block.
    fn buries(&self, node: usize, block: BlockId, vote: &VoteOnWire) -> Result<(), Violation> {
        let is_deeper =
            |deep: &&(u64, u32)| self.newest[node].as_ref().is_none_or(|before| !before.stack.contains(deep));
        let Some(&(slot, _)) = vote.slots.iter().rev().nth(SHALLOW).filter(is_deeper) else { return Ok(()) };
        let (voted, buried) = (self.slot(block), Slot::new(slot));
        let (stake, total) = self.stake(self.tree[self.tree.not_above(block, buried)].notes.behind, voted);
        if stake * 3 > total * 2 {
            return Ok(());
        }
        Err(Violation::Buried { node, voted, buried, stake, total })
    }
}

/// A stake as a fraction of the total stake.
fn share((stake, total): (u64, u64)) -> f64 {
    stake as f64 / total as f64
}

/// Whether this much stake, locked out on other forks, allows a voter to leave its own.
fn is_proof(bound: (u64, u64)) -> bool {
    share(bound) > 0.38
}
