//! Checks Alpenglow's invariants from the votes that were sent. It shares no logic with Votor.
//!
//! It sees every vote, so it knows every certificate that anybody could make, whether or not somebody has. Safety is
//! checked on those, and a vote must be justified by them.

use crate::votes::Violation;
use std::collections::{BTreeMap, BTreeSet};
use sundog_scenario::NO_TWO_ROOTS;
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Claim, Vote},
    compact::CompactSort,
};

const NO_CONFLICT: &str = "no conflicting votes";
const JUSTIFIED: &str = "no vote without its reason";
const BACKED: &str = "no certificate without its stake";
/// What a sum of shares may lose to floating point, in percent.
const ROUNDING: f64 = 1e-11;

/// The state of a run, as an observer of all links sees it. It lives no longer than the run.
pub(crate) struct Checker {
    /// The nodes' stakes from each epoch on, by the epoch's first slot.
    stakes: BTreeMap<Slot, Vec<u64>>,
    byzantine: BTreeSet<usize>,
    /// The slot that the chain began or was restarted at. Its block is final.
    start: Slot,
    parents: BTreeMap<BlockRef, BlockRef>,
    votes: BTreeMap<Slot, BTreeMap<Vote, BTreeSet<usize>>>,
    /// The blocks that the votes suffice to finalize.
    finals: BTreeSet<BlockRef>,
}

type Verdict = Result<(), Violation>;

fn demand(holds: bool, rule: &'static str, why: impl FnOnce() -> String) -> Verdict {
    if holds {
        Ok(())
    } else {
        Err(Violation::Alpenglow { rule, why: why() })
    }
}

impl Checker {
    /// A checker for nodes with these stakes, all of them correct.
    #[must_use]
    pub(crate) fn new(stakes: &[u64], start: Slot) -> Self {
        Self {
            stakes: [(Slot::ZERO, stakes.to_vec())].into(),
            byzantine: BTreeSet::new(),
            start,
            parents: BTreeMap::new(),
            votes: BTreeMap::new(),
            finals: BTreeSet::new(),
        }
    }

    /// Frees a node from the voting rules.
    pub(crate) fn distrust(&mut self, node: usize) {
        self.byzantine.insert(node);
    }

    /// Sets the nodes' stakes from this slot on. It is the first of an epoch.
    pub(crate) fn epoch(&mut self, first: Slot, stakes: Vec<u64>) {
        self.stakes.insert(first, stakes);
    }

    /// Forgets all votes, because the operators agreed to go on from this slot.
    pub(crate) fn restarted(&mut self, slot: Slot) {
        if slot > self.start {
            *self = Self {
                stakes: std::mem::take(&mut self.stakes),
                ..Self::new(&[], slot)
            };
        }
    }

    /// Notes a block.
    pub(crate) fn block(&mut self, block: BlockRef, parent: BlockRef) {
        self.parents.insert(block, parent);
    }

    /// Checks a vote that a node has made public.
    ///
    /// # Errors
    /// If a correct node may not cast it, or if it makes two forks final.
    pub(crate) fn vote(&mut self, node: usize, vote: Vote) -> Verdict {
        let slot = vote.slot();
        if self.voters(vote).any(|voter| voter == node) {
            return Ok(());
        }
        if !self.byzantine.contains(&node) {
            let own: Vec<Vote> = self
                .in_slot(slot)
                .filter(|(_, voters)| voters.contains(&node))
                .map(|(vote, _)| *vote)
                .collect();
            let clash = own
                .iter()
                .find(|earlier| contradicts(**earlier, vote) || contradicts(vote, **earlier));
            demand(clash.is_none(), NO_CONFLICT, || {
                format!(
                    "node-{node} cast {} and then {}",
                    words(clash.copied().unwrap_or(vote)),
                    words(vote)
                )
            })?;
            demand(self.is_justified(node, vote), JUSTIFIED, || {
                self.log_votes_around(slot);
                tracing::debug!(?vote, parent = ?self.parent_of(vote), "unjustified");
                format!("node-{node} cast {} without a reason", words(vote))
            })?;
        }
        self.record(node, vote)
    }

    /// Notes a vote that was cast earlier, for reasons that the checker may not have seen.
    ///
    /// # Errors
    /// If it makes two forks final.
    pub(crate) fn record(&mut self, node: usize, vote: Vote) -> Verdict {
        let slot = vote.slot();
        self.votes
            .entry(slot)
            .or_default()
            .entry(vote)
            .or_default()
            .insert(node);
        let Some(block) = self.blocks_in(slot).find(|block| self.can_finalize(*block)) else {
            return Ok(());
        };
        if self.share(slot, self.byzantine.iter().copied()) >= 20.0 {
            return Ok(());
        }
        let has_rival = self.can_skip(slot)
            || self
                .blocks_in(slot)
                .any(|other| other != block && self.can_build_on(other));
        demand(!has_rival, NO_TWO_ROOTS, || {
            format!("slot {slot} has votes to finalize a block, and to go on without it")
        })?;
        if !self.finals.insert(block) {
            return Ok(());
        }
        let below = self.finals.range(..block).next_back().map(|lower| (*lower, block));
        let above = self.finals.range(block..).nth(1).map(|higher| (block, *higher));
        below.into_iter().chain(above).try_for_each(|(old, new)| {
            demand(self.descends(new, old), NO_TWO_ROOTS, || {
                format!("slots {} and {} are final on different forks", old.slot, new.slot)
            })
        })
    }

    /// Checks a certificate that a node has sent.
    ///
    /// # Errors
    /// If the votes that were sent do not suffice for it.
    pub(crate) fn certificate(&self, node: usize, claim: Claim) -> Verdict {
        let is_backed = match claim {
            Claim::Finalize(slot) => self.backing(&[Vote::Finalize(slot)]) >= 60.0,
            Claim::FastFinalize(block) => self.backing(&[Vote::Notarize(block)]) >= 80.0,
            Claim::Notarize(block) => self.backing(&[Vote::Notarize(block)]) >= 60.0,
            Claim::NotarizeFallback(block) => self.can_build_on(block),
            Claim::Skip(slot) => self.can_skip(slot),
        };
        demand(is_backed, BACKED, || {
            format!(
                "node-{node} sent a {} certificate for slot {} with too few votes",
                claim.name(),
                claim.slot()
            )
        })
    }

    /// Checks a node's decision that a block is final.
    ///
    /// # Errors
    /// If the votes that were sent do not finalize it.
    pub(crate) fn finalized(&self, node: usize, block: BlockRef) -> Verdict {
        demand(self.can_finalize(block), BACKED, || {
            format!("node-{node} finalized slot {} with too few votes", block.slot)
        })
    }

    /// Whether a leader's two blocks have split the first votes of these nodes so that no fallback rule applies. The
    /// rules cannot do better: for all that each side knows, the missing votes fast-finalized the other side's block.
    ///
    /// Assumes that these nodes hold every certificate that anybody could make.
    #[must_use]
    #[cfg(test)]
    pub(crate) fn is_deadlocked_at(&self, slot: Slot, online: &[usize]) -> bool {
        self.is_split(slot, online, &|block| self.can_build_on(block))
    }

    /// As [`Self::is_deadlocked_at`], for nodes that hold these certificates. They can make further ones only from their
    /// own votes: nobody relays votes, so those of an offline or Byzantine node may never reach them.
    pub(super) fn is_deadlocked_with(&self, slot: Slot, online: &[usize], held: &BTreeSet<Claim>) -> bool {
        let is_certified = |block: BlockRef| {
            let votes = [Vote::Notarize(block), Vote::NotarizeFallback(block)];
            let share: f64 = votes.into_iter().map(|vote| self.share_among(vote, online)).sum();
            share >= 60.0 - ROUNDING || held.iter().any(|claim| claim.block() == Some(block))
        };
        self.is_split(slot, online, &is_certified)
    }

    fn is_split(&self, slot: Slot, online: &[usize], is_certified: &impl Fn(BlockRef) -> bool) -> bool {
        let share = |vote: Vote| self.share_among(vote, online);
        let shares: Vec<f64> = self.blocks_in(slot).map(|block| share(Vote::Notarize(block))).collect();
        let strongest = shares.iter().copied().fold(0.0, f64::max);
        let rivals = shares.iter().sum::<f64>() - strongest;
        let skip = share(Vote::Skip(slot));
        let has_all = strongest + rivals + skip >= self.share(slot, online.iter().copied()) - ROUNDING;
        let is_orphaned = self
            .blocks_in(slot)
            .any(|block| share(Vote::Notarize(block)) == strongest && self.is_orphaned(block, online, is_certified));
        let can_notarize = !is_orphaned && (strongest >= 40.0 || strongest + skip >= 60.0 - ROUNDING);
        let falls_back = can_notarize || rivals + skip >= 40.0 - ROUNDING;
        has_all && (rivals > ROUNDING || is_orphaned) && !falls_back
    }

    /// Logs the votes from the start of a slot's window to the end of the next.
    pub(super) fn log_votes_around(&self, slot: Slot) {
        let first = Slot::new(slot.get() / 4 * 4);
        for (vote, voters) in self
            .votes
            .range(first..first.saturating_add(8))
            .flat_map(|(_, votes)| votes)
        {
            tracing::debug!(?vote, ?voters, parent = ?self.parent_of(*vote));
        }
    }

    fn parent_of(&self, vote: Vote) -> Option<&BlockRef> {
        if let Vote::Notarize(block) = vote {
            self.parents.get(&block)
        } else {
            None
        }
    }

    /// Whether a block descends, within its window, from a duplicate block that these nodes can never certify. A notarize
    /// fallback vote needs a certified parent.
    fn is_orphaned(&self, block: BlockRef, online: &[usize], is_certified: &impl Fn(BlockRef) -> bool) -> bool {
        let ancestors = std::iter::successors(Some(block), |block| self.parents.get(block).copied()).skip(1);
        let in_window = ancestors.take_while(|ancestor| ancestor.slot.get() / 4 == block.slot.get() / 4);
        in_window
            .take_while(|ancestor| !is_certified(*ancestor))
            .any(|ancestor| self.has_lost(ancestor, online))
    }

    /// Whether a block has a rival, and can never be certified. Either it is too weak for fallback votes, or the nodes
    /// whose votes it needs have voted to finalize the rival.
    fn has_lost(&self, block: BlockRef, online: &[usize]) -> bool {
        let notarize = self.share_among(Vote::Notarize(block), online);
        let is_weak = !is_safe_to_notarize(notarize, self.share_among(Vote::Skip(block.slot), online));

        // A node that has voted to finalize casts no other vote in that slot.
        let finalize = self.share_among(Vote::Finalize(block.slot), online);
        let available = self.share(block.slot, online.iter().copied()) - finalize;
        let is_shut_out = finalize > 0.0 && available < 60.0 - ROUNDING;

        let mut rivals = self.blocks_in(block.slot).filter(|rival| *rival != block);
        rivals.any(|rival| is_weak || is_shut_out && self.backing(&[Vote::Notarize(rival)]) >= 60.0)
    }

    fn share_among(&self, vote: Vote, nodes: &[usize]) -> f64 {
        self.share(vote.slot(), self.voters(vote).filter(|voter| nodes.contains(voter)))
    }

    fn is_justified(&self, node: usize, vote: Vote) -> bool {
        let slot = vote.slot();
        let has_cast = |vote: Vote| self.voters(vote).any(|voter| voter == node);
        let own = self.blocks_in(slot).find(|block| has_cast(Vote::Notarize(*block)));
        let notarized = |block: BlockRef| self.backing(&[Vote::Notarize(block)]);
        let begins_window = slot.get().is_multiple_of(4) || slot == self.start.next();
        match vote {
            Vote::Skip(_) => true,
            Vote::Notarize(block) => self.parents.get(&block).is_none_or(|parent| {
                let skipped = (parent.slot.get() + 1..slot.get()).all(|slot| self.can_skip(Slot::new(slot)));
                let follows =
                    parent.slot.next() == slot && (has_cast(Vote::Notarize(*parent)) || self.can_finalize(*parent));
                notarized(block) >= 60.0
                    || if begins_window {
                        skipped && self.can_build_on(*parent)
                    } else {
                        follows
                    }
            }),
            Vote::Finalize(_) => own.is_some_and(|block| notarized(block) >= 60.0),
            Vote::NotarizeFallback(block) => {
                let is_safe = is_safe_to_notarize(notarized(block), self.backing(&[Vote::Skip(slot)]));
                let has_parent =
                    begins_window || self.parents.get(&block).is_none_or(|parent| self.can_build_on(*parent));
                is_safe && has_parent && (own.is_some() || has_cast(Vote::Skip(slot)))
            }
            Vote::SkipFallback(_) => {
                let mut shares: Vec<f64> = self.blocks_in(slot).map(notarized).collect();
                shares.compact_sort_by(f64::total_cmp);
                shares.pop();
                own.is_some() && shares.iter().sum::<f64>() + self.backing(&[Vote::Skip(slot)]) >= 40.0 - ROUNDING
            }
        }
    }

    fn in_slot(&self, slot: Slot) -> impl Iterator<Item = (&Vote, &BTreeSet<usize>)> {
        self.votes.get(&slot).into_iter().flatten()
    }

    fn voters(&self, vote: Vote) -> impl Iterator<Item = usize> {
        self.votes
            .get(&vote.slot())
            .and_then(|votes| votes.get(&vote))
            .into_iter()
            .flatten()
            .copied()
    }

    fn blocks_in(&self, slot: Slot) -> impl Iterator<Item = BlockRef> {
        self.in_slot(slot).filter_map(|(vote, _)| {
            if let Vote::Notarize(block) = vote {
                Some(*block)
            } else {
                None
            }
        })
    }

    fn stakes_at(&self, slot: Slot) -> &[u64] {
        self.stakes
            .range(..=slot)
            .next_back()
            .expect("there is an epoch from the first slot on")
            .1
    }

    /// In percent of the stake in the slot's epoch.
    fn share(&self, slot: Slot, nodes: impl Iterator<Item = usize>) -> f64 {
        let stakes = self.stakes_at(slot);
        (100 * nodes.map(|node| stakes[node]).sum::<u64>()) as f64 / stakes.iter().sum::<u64>() as f64
    }

    /// The share of the nodes that cast any of these votes, which are for one slot.
    fn backing(&self, votes: &[Vote]) -> f64 {
        let has_cast = |node: &usize| {
            votes.iter().any(|vote| {
                self.votes
                    .get(&vote.slot())
                    .and_then(|all| all.get(vote))
                    .is_some_and(|voters| voters.contains(node))
            })
        };
        let slot = votes[0].slot();
        self.share(slot, (0..self.stakes_at(slot).len()).filter(has_cast))
    }

    fn can_skip(&self, slot: Slot) -> bool {
        self.backing(&[Vote::Skip(slot), Vote::SkipFallback(slot)]) >= 60.0
    }

    fn can_build_on(&self, block: BlockRef) -> bool {
        block.slot == self.start || self.backing(&[Vote::Notarize(block), Vote::NotarizeFallback(block)]) >= 60.0
    }

    fn can_finalize(&self, block: BlockRef) -> bool {
        let notarized = self.backing(&[Vote::Notarize(block)]);
        let is_slow = || notarized >= 60.0 && self.backing(&[Vote::Finalize(block.slot)]) >= 60.0;
        block.slot <= self.start || notarized >= 80.0 || is_slow()
    }

    /// A chain with an unknown link gets the benefit of the doubt.
    fn descends(&self, new: BlockRef, old: BlockRef) -> bool {
        let mut chain = std::iter::successors(Some(new), |block| self.parents.get(block).copied());
        chain
            .find(|block| block.slot <= old.slot)
            .is_none_or(|block| block == old)
    }
}

/// The slot that keeps the next leader from starting: the first one after the newest certified block that has no skip
/// certificate.
pub(super) fn blocking_slot(finalized: Slot, certified: &BTreeSet<Claim>) -> Slot {
    let blocks = certified.iter().filter(|claim| !matches!(claim, Claim::Skip(_)));
    let mut slot = blocks.map(|claim| claim.slot()).fold(finalized, Slot::max).next();
    while certified.contains(&Claim::Skip(slot)) {
        slot = slot.next();
    }
    slot
}

/// Whether a block with these shares of notarize and skip votes may get fallback votes.
fn is_safe_to_notarize(notarize: f64, skip: f64) -> bool {
    notarize >= 40.0 || notarize >= 20.0 && notarize + skip >= 60.0 - ROUNDING
}

fn contradicts(one: Vote, other: Vote) -> bool {
    match one {
        Vote::Notarize(block) => {
            matches!(other, Vote::Notarize(_) | Vote::Skip(_)) || other == Vote::NotarizeFallback(block)
        }
        Vote::Finalize(_) => !matches!(other, Vote::Notarize(_)),
        Vote::Skip(_) => matches!(other, Vote::SkipFallback(_)),
        Vote::NotarizeFallback(_) | Vote::SkipFallback(_) => false,
    }
}

fn words(vote: Vote) -> String {
    format!("a {} vote in slot {}", vote.name(), vote.slot())
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Hash;

    fn block(slot: u64) -> BlockRef {
        BlockRef {
            slot: Slot::new(slot),
            id: Hash::default(),
        }
    }

    fn rule(verdict: Verdict) -> &'static str {
        if let Err(Violation::Alpenglow { rule, .. }) = verdict {
            rule
        } else {
            "none"
        }
    }

    #[test]
    fn only_a_split_between_two_blocks_with_stake_offline_is_a_deadlock() {
        let other = Vote::Notarize(BlockRef {
            id: Hash::from([1; 32]),
            ..block(1)
        });
        let is_deadlocked = |stakes: [u64; 3], second: Vote| {
            let mut checker = Checker::new(&stakes, Slot::ZERO);
            checker
                .vote(0, Vote::Notarize(block(1)))
                .and_then(|()| checker.vote(1, second))
                .unwrap();
            checker.is_deadlocked_at(Slot::new(1), &[0, 1])
        };
        assert!(is_deadlocked([39, 22, 39], other));
        assert!(!is_deadlocked([40, 21, 39], other));
        assert!(!is_deadlocked([39, 42, 19], other));
        assert!(!is_deadlocked([39, 22, 39], Vote::Skip(Slot::new(1))));
    }

    #[test]
    fn votes_for_a_child_are_a_deadlock_only_if_its_parent_has_lost() {
        let loser = BlockRef {
            id: Hash::from([1; 32]),
            ..block(4)
        };
        let is_deadlocked = |parent: BlockRef| {
            let mut checker = Checker::new(&[40, 38, 22], Slot::ZERO);
            checker.block(block(5), parent);
            let votes = [(0, loser), (1, block(4)), (2, block(4)), (0, block(5))];
            votes
                .into_iter()
                .for_each(|(node, block)| checker.record(node, Vote::Notarize(block)).unwrap());
            checker.record(1, Vote::Finalize(Slot::new(4))).unwrap();
            checker.record(1, Vote::Skip(Slot::new(5))).unwrap();
            checker.is_deadlocked_at(Slot::new(5), &[0, 1])
        };
        assert!(!is_deadlocked(block(4)));
        assert!(is_deadlocked(loser));
    }

    #[test]
    fn a_block_loses_to_a_notarized_rival_only_once_finalize_votes_leave_it_no_quorum() {
        let loser = BlockRef {
            id: Hash::from([1; 32]),
            ..block(4)
        };
        let online = [0, 1, 2];
        let mut checker = Checker::new(&[40, 18, 20, 22], Slot::ZERO);
        for (node, block) in [loser, block(4), block(4), block(4)].into_iter().enumerate() {
            checker.record(node, Vote::Notarize(block)).unwrap();
        }
        assert!(!checker.has_lost(loser, &online), "nobody has voted to finalize");

        checker.record(1, Vote::Finalize(loser.slot)).unwrap();
        assert!(!checker.has_lost(loser, &online), "nodes 0 and 2 still make 60 %");

        checker.record(2, Vote::Finalize(loser.slot)).unwrap();
        assert!(checker.has_lost(loser, &online));
    }

    #[test]
    fn votes_for_a_child_of_a_duplicate_too_weak_for_fallback_are_a_deadlock() {
        let is_deadlocked = |stakes: [u64; 3], other: Vote| {
            let mut checker = Checker::new(&stakes, Slot::ZERO);
            checker.block(block(5), block(4));
            let votes = [
                (0, Vote::Notarize(block(4))),
                (1, other),
                (0, Vote::Notarize(block(5))),
                (1, Vote::Skip(Slot::new(5))),
            ];
            votes
                .into_iter()
                .for_each(|(node, vote)| checker.record(node, vote).unwrap());
            checker.is_deadlocked_at(Slot::new(5), &[0, 1])
        };
        let rival = Vote::Notarize(BlockRef {
            id: Hash::from([1; 32]),
            ..block(4)
        });
        assert!(is_deadlocked([37, 24, 39], rival));
        assert!(
            !is_deadlocked([40, 21, 39], rival),
            "the parent must get fallback votes"
        );
        assert!(
            !is_deadlocked([37, 24, 39], Vote::Skip(Slot::new(4))),
            "the leader made only one block"
        );
    }

    /// Block 4 has 61 %, but only with the Byzantine node 0 and the offline node 1. Node 2 voted for its rival, skipped
    /// slot 5, and has cast no fallback vote for block 5.
    fn with_a_parent_that_absent_nodes_voted_for() -> Checker {
        let mut checker = Checker::new(&[19, 13, 39, 29], Slot::ZERO);
        checker.block(block(5), block(4));
        let rival = BlockRef {
            id: Hash::from([1; 32]),
            ..block(4)
        };
        for (node, block) in [(0, block(4)), (1, block(4)), (2, rival), (3, block(4)), (3, block(5))] {
            checker.record(node, Vote::Notarize(block)).unwrap();
        }
        checker.record(2, Vote::Skip(Slot::new(5))).unwrap();
        checker
    }

    #[test]
    fn votes_of_absent_nodes_do_not_certify_a_parent() {
        let checker = with_a_parent_that_absent_nodes_voted_for();
        assert!(checker.is_deadlocked_with(Slot::new(5), &[2, 3], &[Claim::Skip(Slot::new(4))].into()));
    }

    #[test]
    fn a_node_that_withholds_a_fallback_vote_despite_a_certified_parent_is_not_excused() {
        let checker = with_a_parent_that_absent_nodes_voted_for();
        for claim in [Claim::Notarize, Claim::NotarizeFallback, Claim::FastFinalize] {
            assert!(!checker.is_deadlocked_with(Slot::new(5), &[2, 3], &[claim(block(4))].into()));
        }
    }

    #[test]
    fn nodes_that_fail_to_certify_a_parent_from_their_own_votes_are_not_excused() {
        let mut checker = with_a_parent_that_absent_nodes_voted_for();
        checker.record(2, Vote::NotarizeFallback(block(4))).unwrap();
        assert!(!checker.is_deadlocked_with(Slot::new(5), &[2, 3], &BTreeSet::new()));
    }

    #[test]
    fn a_split_excuses_a_halt_only_in_the_slot_that_blocks() {
        let mut checker = Checker::new(&[39, 22, 39], Slot::ZERO);
        checker.record(0, Vote::Notarize(block(2))).unwrap();
        checker
            .record(
                1,
                Vote::Notarize(BlockRef {
                    id: Hash::from([1; 32]),
                    ..block(2)
                }),
            )
            .unwrap();
        let is_excused = |claims: &[Claim]| {
            checker.is_deadlocked_at(blocking_slot(Slot::ZERO, &claims.iter().copied().collect()), &[0, 1])
        };
        let [skip_1, skip_2] = [1, 2].map(|slot| Claim::Skip(Slot::new(slot)));
        assert!(is_excused(&[skip_1]));
        assert!(is_excused(&[Claim::Notarize(block(1))]));
        assert!(!is_excused(&[]), "the cluster is stuck before the split");
        assert!(!is_excused(&[skip_1, skip_2]), "the split slot was skipped");
        assert!(
            !is_excused(&[skip_1, Claim::NotarizeFallback(block(2))]),
            "one of its blocks was certified"
        );
    }

    #[test]
    fn each_invariant_is_found_when_it_is_broken() {
        let mut checker = Checker::new(&[20; 5], Slot::ZERO);
        checker.block(block(1), block(0));
        checker.block(block(4), block(0));
        assert_eq!(rule(checker.vote(0, Vote::Notarize(block(1)))), "none");
        assert_eq!(rule(checker.vote(0, Vote::Skip(Slot::new(1)))), NO_CONFLICT);
        assert_eq!(rule(checker.vote(0, Vote::Finalize(Slot::new(1)))), JUSTIFIED);
        assert_eq!(rule(checker.vote(0, Vote::Notarize(block(4)))), JUSTIFIED);
        assert_eq!(rule(checker.certificate(0, Claim::Notarize(block(1)))), BACKED);
        (1..4).for_each(|node| checker.vote(node, Vote::Notarize(block(1))).unwrap());
        assert_eq!(
            (
                rule(checker.finalized(0, block(1))),
                rule(checker.finalized(0, block(4)))
            ),
            ("none", BACKED)
        );
        (0..3).for_each(|node| checker.record(node, Vote::Notarize(block(4))).unwrap());
        assert_eq!(rule(checker.record(3, Vote::Notarize(block(4)))), NO_TWO_ROOTS);
    }
}
