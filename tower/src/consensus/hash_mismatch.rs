//! Detects that we replayed a block to a different bank hash than the cluster did.
//!
//! Two bank hashes for one slot mean either a duplicate block, which repair resolves, or two results for the same
//! block, which it cannot. Agave treats both alike: `dump_then_repair_correct_slots` retries, and eventually panics. We
//! tell them apart by the block ID in each vote, and stop voting while a mismatch lasts.
//!
//! A slot is *disputed* while more than a third of the stake has another bank hash for our block. The dispute becomes
//! a *mismatch* once it outlasts [`GRACE_SLOTS`], or the other side has more than [`DECISIVE_SHARE`] of the stake.

use super::{gossip_votes::LatestGossipVotes, progress_map::ProgressMap};
use crate::commitment::{Commitment, Level, is_superminority};
use crate::{Divergence, Effect};
use std::collections::BTreeSet;
use sundog_types::{Effects, Hash, Pubkey, Slot};

/// How long we wait for more votes on a disputed block. The validators that agree with us may just be slower.
const GRACE_SLOTS: u64 = 8;

/// With more than this share of the stake against us, our bank hash can never reach 52%, so waiting is pointless.
const DECISIVE_SHARE: f64 = 0.48;

/// The disputed slots, and the mismatch that stops us from voting.
#[derive(Default)]
pub(super) struct MismatchDetector {
    /// Slots in their grace period, in which more than a third of the stake has another bank hash.
    disputed: BTreeSet<Slot>,
    mismatch: Option<Divergence>,
}

/// Our bank hashes, and the votes to compare them with.
pub(super) struct Evidence<'a> {
    pub(super) progress: &'a ProgressMap,
    pub(super) commitment: &'a Commitment,
    pub(super) gossip_votes: &'a LatestGossipVotes,
    pub(super) vote_account: Option<Pubkey>,
}

impl MismatchDetector {
    /// The first slot of the current mismatch.
    pub(super) fn slot(&self) -> Option<Slot> {
        self.mismatch.as_ref().map(|mismatch| mismatch.slot)
    }

    pub(super) fn has_disputes(&self) -> bool {
        !self.disputed.is_empty()
    }

    /// Starts to watch `slot` if our bank hash for it is disputed, and returns whether it is.
    pub(super) fn watch_if_disputed(&mut self, slot: Slot, evidence: &Evidence<'_>) -> bool {
        let is_disputed = evidence.dispute(slot, None).is_some();
        if is_disputed {
            self.disputed.insert(slot);
        }
        is_disputed
    }

    /// Drops the disputes that have ended, and reports a mismatch if one has outlasted its grace period.
    pub(super) fn check_bank_hashes(&mut self, evidence: &Evidence<'_>, out: &mut Effects<Effect>) {
        // The bug may be on the other side, so we vote again once enough of those validators agree with us.
        self.mismatch.take_if(|mismatch| !evidence.is_still_disputed(mismatch));

        for slot in std::mem::take(&mut self.disputed) {
            let Some(dispute) = evidence.dispute(slot, None) else {
                continue;
            };
            if self.mismatch.is_some() || evidence.commitment.level(slot, dispute.ours) >= Level::Duplicate {
                continue;
            }

            let newest_slot = evidence.progress.forks().slots().next_back();
            let is_overdue = newest_slot >= Some(slot.saturating_add(GRACE_SLOTS));
            let is_decisive = dispute.stake as f64 > dispute.total as f64 * DECISIVE_SHARE;
            if is_overdue || is_decisive {
                let mismatch = evidence.first_disputed_ancestor(slot).unwrap_or(dispute);
                self.mismatch = Some(mismatch.clone());
                out.push(Effect::Diverged(mismatch));
            } else {
                self.disputed.insert(slot);
            }
        }
    }

    pub(super) fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        self.disputed.retain(|slot| keep(*slot));
    }

    pub(super) fn check_invariants(&self, root: Slot) {
        assert!(
            self.disputed.first().is_none_or(|slot| *slot > root),
            "tower: disputed slots must be above the root"
        );
    }
}

impl Evidence<'_> {
    /// The other bank hash that more than a third of the stake computed for our version of `slot`, if there is one.
    /// A vote is for our version if it carries our block ID, or `other_id`.
    fn dispute(&self, slot: Slot, other_id: Option<Hash>) -> Option<Divergence> {
        let stats = self.progress.forks().get(slot)?;
        // Without a block ID, we cannot tell a mismatch from a duplicate block.
        if stats.block_id == Hash::default() {
            return None;
        }

        let stakes = self.commitment.electorate(slot);
        let total = self.commitment.total(slot);
        let is_our_version = |id| id == stats.block_id || Some(id) == other_id;
        let is_leader = |voter| {
            stakes
                .by_vote_account
                .get(voter)
                .is_some_and(|account| account.node == stats.leader)
        };

        let tally = |theirs| {
            // A leader's vote has no block ID, so it counts once another vote ties its bank hash to our version. If
            // that vote is a lie, both validators are Byzantine, and together they hold less than a third.
            let votes = || self.commitment.voters(slot, theirs);
            let counts_leader = votes().any(|(_, id)| id == stats.block_id);
            let voters: Vec<Pubkey> = votes()
                .filter(|(voter, id)| is_our_version(*id) || (counts_leader && is_leader(*voter)))
                .map(|(voter, _)| *voter)
                .filter(|voter| !self.has_retracted(voter, slot))
                .collect();

            let stake = voters
                .iter()
                .map(|voter| stakes.of_vote_account(voter))
                .fold(0, u64::saturating_add);
            Divergence {
                slot,
                ours: stats.bank_hash,
                theirs,
                stake,
                total,
                voters,
            }
        };

        let other_hashes = self.commitment.versions(slot).filter(|hash| *hash != stats.bank_hash);
        let heaviest = other_hashes.map(tally).max_by_key(|dispute| dispute.stake)?;
        if !is_superminority(heaviest.stake, total) {
            return None;
        }
        Some(heaviest)
    }

    /// Every descendant inherits a wrong bank hash, so the oldest dispute is the one to debug. The block ID of `slot`
    /// already commits to its ancestors, so their votes also count with the default ID.
    fn first_disputed_ancestor(&self, slot: Slot) -> Option<Divergence> {
        self.progress
            .forks()
            .ancestors(slot)
            .filter(|slot| *slot > self.progress.root())
            .filter_map(|slot| self.dispute(slot, Some(Hash::default())))
            .last()
    }

    fn is_still_disputed(&self, mismatch: &Divergence) -> bool {
        // The electorates of epochs before the root's are gone.
        let stakes = self.commitment.electorate(mismatch.slot.max(self.progress.root()));

        let mut remaining = mismatch.stake;
        for voter in &mismatch.voters {
            if self.has_retracted(voter, mismatch.slot) {
                remaining = remaining.saturating_sub(stakes.of_vote_account(voter));
            }
        }
        is_superminority(remaining, mismatch.total)
    }

    /// Whether a vote for another bank hash in `slot` is outdated: the voter has since voted for one of our banks, or
    /// it is our own vote from before a restart.
    fn has_retracted(&self, voter: &Pubkey, slot: Slot) -> bool {
        self.gossip_votes.has_voted_after(voter, slot) || Some(*voter) == self.vote_account
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{OTHER_HASH, T0, account, block, chain, commitment, key, slot};

    struct Node {
        detector: MismatchDetector,
        progress: ProgressMap,
        commitment: Commitment,
        gossip_votes: LatestGossipVotes,
    }

    impl Node {
        fn new() -> Self {
            Self {
                detector: MismatchDetector::default(),
                progress: chain(0),
                commitment: commitment(),
                gossip_votes: LatestGossipVotes::default(),
            }
        }

        /// Replays the next block, for which `validator` has another bank hash. Returns the slot of the mismatch.
        fn replay(&mut self, number: u64, validator: u8, block_id: Hash) -> Option<Slot> {
            let Self {
                detector,
                progress,
                commitment,
                gossip_votes,
            } = self;
            progress.insert(T0, &block(number, number - 1), None);
            commitment
                .add_vote(account(validator), (slot(number), OTHER_HASH), block_id)
                .unwrap();

            let evidence = Evidence {
                progress,
                commitment,
                gossip_votes,
                vote_account: None,
            };
            detector.watch_if_disputed(slot(number), &evidence);
            detector.check_bank_hashes(&evidence, &mut Vec::new());
            detector.slot()
        }
    }

    #[test]
    fn disputes_are_kept_only_for_the_grace_period() {
        let mut node = Node::new();
        for number in 1..=GRACE_SLOTS {
            assert_eq!(
                node.replay(number, 1, key(number).1),
                None,
                "the others may only be slower"
            );
            assert_eq!(node.detector.disputed.len() as u64, number);
        }
        for number in GRACE_SLOTS + 1..=400 {
            assert_eq!(node.replay(number, 1, key(number).1), Some(slot(1)));
            assert!(!node.detector.has_disputes());
        }
    }

    #[test]
    fn a_majority_against_us_is_a_mismatch_until_it_votes_for_one_of_our_banks() {
        let mut node = Node::new();
        assert_eq!(node.replay(1, 2, key(1).1), Some(slot(1)));

        node.gossip_votes.record(account(2), key(2));
        assert_eq!(node.replay(2, 3, key(2).1), None);
    }

    #[test]
    fn a_duplicate_block_is_not_a_mismatch() {
        assert_eq!(Node::new().replay(1, 2, OTHER_HASH), None);
    }
}
