//! What the rules allow to keep a cluster from going on (docs/chaos.md).

use super::{Checker, Promise, Votes, judge::is_proof, stack::last_bound, voters::Voters};
use crate::tree::BlockId;
use std::cmp::Reverse;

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
    /// Whether the rules let no honest voter continue, and why (docs/chaos.md). That is so if no fork that everybody can
    /// execute has two thirds of the stake behind it, and no voter off the heaviest fork can leave its own: it is bound
    /// for long, or it has no proof, or it cannot see it, because the votes on other forks, or the voter itself, are on
    /// a version of a block that may still win.
    /// Which fork is the heaviest depends on whose votes landed. So this checks the one with most honest voters, the
    /// heaviest by all newest votes, and any that older votes of liars make heavier.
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
            // Whoever heard only of a rival's 52 % throws this fork away, and who has another version of an open block
            // cannot execute it. Neither follows until 52 % vote for a later block.
            let is_missed = |block| heads.iter().any(|head| self.has_only_another(head.voter, block));
            let keeps_out = |block| self.has_rival(block) || is_missed(block) && self.is_open(block);
            return self
                .tree
                .line(best)
                .take_while(|block| open[*block])
                .any(keeps_out)
                .then_some(Standstill::Versions);
        }
        let tips = heads.iter().map(|head| head.block);
        let with_liars = tips.filter(|tip| on(*tip).0 + self.liars_once_on(*tip, best) > stake);
        let mut heaviest = [best, self.heaviest()].into_iter().chain(with_liars);
        heaviest.find_map(|best| self.stands_still(&heads, best, &open))
    }

    /// The stake of the liars who ever voted for the fork of `tip`, above where it parts from that of `other`.
    fn liars_once_on(&self, tip: BlockId, other: BlockId) -> u64 {
        let parted = self.tree.fork_point(tip, other);
        let Some(first) = self.tree.line(tip).take_while(|block| *block != parted).last() else { return 0 };
        self.stake(self.among(self.tree[first].notes.behind, false), self.slot(tip)).0
    }

    /// The honest ones among some voters, or the liars.
    fn among(&self, voters: Voters, honest: bool) -> Voters {
        (0..self.voters.len()).filter(|voter| self.voters[*voter].honest == honest && voters.contains(*voter)).collect()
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

    /// Whether a voter has executed another version of a block or found one dead, and never executed this one.
    fn has_only_another(&self, voter: usize, block: BlockId) -> bool {
        let has = |block: BlockId| self.tree[block].notes.executed.contains(voter);
        !has(block) && (self.others(block).any(has) || self.dead.contains(&(voter, self.slot(block))))
    }

    /// Whether more than 52 % of the stake voted for another version of a block.
    fn has_rival(&self, block: BlockId) -> bool {
        self.others(block).any(|other| self.has_won(other, |votes| votes.exact))
    }

    /// Whether a block is invalid or has other versions, and at most 52 % of the stake is for this one.
    fn is_contested(&self, block: BlockId, voters: impl Fn(Votes) -> Voters) -> bool {
        (self.tree[block].notes.is_invalid || self.others(block).next().is_some()) && !self.has_won(block, voters)
    }

    /// Whether a block is a version that may still get more than 52 % of the votes but does not have them yet. One that
    /// has them only with liars is no better off: who missed their votes never hears them again. Nor is one whose rival
    /// has them too. A vote for a descendant counts only until its voter leaves the fork: it may never have landed.
    fn is_open(&self, block: BlockId) -> bool {
        let honest = |votes: Votes| {
            let stays =
                |promise: &&Promise| votes.exact.contains(promise.voter) || self.tree.descends(promise.block, block);
            self.among(self.newest.iter().flatten().filter(stays).map(|promise| promise.voter).collect(), true)
        };
        self.is_contested(block, |votes| votes.exact) || self.is_contested(block, honest) || self.has_rival(block)
    }

    /// By block: whether it or an ancestor above the roots is open.
    fn open(&self) -> Vec<bool> {
        let root = self.roots.iter().map(|root| self.slot(*root)).min().unwrap_or_default();
        let mut open = vec![false; self.tree.all().len()];
        for block in self.tree.all().skip(1) {
            open[block] = self.slot(block) > root && (open[self.tree[block].parent] || self.is_open(block));
        }
        open
    }
}
