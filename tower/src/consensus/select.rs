//! The voting rules: which block to vote for, and which to build on. Agave has them in `consensus/fork_choice.rs`.
//!
//! A *super refresh* is a new vote for the tip of our own fork. We cast one if we cannot leave that fork, and our last
//! vote can no longer land.
//!
//! No function here changes any state. [`select_vote_and_reset_forks`] is the entry point, and the rules follow in its order.

use super::progress_map::{LastVote, ProgressMap};
use super::{config::Checks, duplicate_slots::PurgedVote, fork_stats::ForkStats};
use super::{gossip_votes::LatestGossipVotes, vote_refresh::SLOT_HASHES_MAX};
use crate::switch::{self, Switch};
use crate::{Abstain, Decision, Reset, Tower, Verdict};
use crate::{fork_choice::BlockKey, vote_history::VoteHistory};
use std::{cell::LazyCell, cmp::Reverse};
use sundog_marks::Mark;
use sundog_types::{Hash, Pubkey, Slot};

/// Everything that the rules may read.
pub(super) struct View<'a> {
    pub(super) identity: Pubkey,
    pub(super) progress: &'a ProgressMap,
    pub(super) gossip_votes: &'a LatestGossipVotes,
    pub(super) tower: &'a Tower,
    /// On a temporary node, the latest vote of the validator whose leader slots it fills.
    pub(super) followed_vote: Option<BlockKey>,
    pub(super) history: &'a VoteHistory,
    pub(super) purged_vote: Option<&'a PurgedVote>,
    /// Whether the previous vote's tower is still being saved.
    pub(super) is_saving: bool,
    /// The first slot of a bank hash mismatch with the cluster.
    pub(super) mismatch: Option<Slot>,
    pub(super) checks: Checks,
    /// Whether the vote threshold applies earlier, because the node runs short of leader slots.
    pub(super) keeps_lockouts_short: bool,
}

/// The outcome of the rules: Agave's `SelectVoteAndResetForkResult`.
pub(super) struct Selection {
    pub(super) decision: Decision,
    /// The block that we considered voting for. It is the heaviest, except in a super refresh.
    pub(super) candidate: Slot,
    pub(super) is_super_refresh: bool,
}

/// Follows the heaviest fork as far as our earlier votes allow.
pub(super) fn select_vote_and_reset_forks(view: &View<'_>) -> Selection {
    let heaviest = view.progress.fork_choice().best_overall();
    let last_vote = view.progress.last_vote(view.tower);

    // A validator that has changed its identity has no leader slots. If it cannot leave its fork, only the temporary node
    // can make a block there for its vote to land in.
    let binding_vote = last_vote.or(view.followed_vote.map(|block| LastVote {
        slot: block.0,
        block: Some(block),
    }));
    let switch = binding_vote.map_or(Switch::SameFork, |vote| check_switch(view, vote, heaviest.0));
    let (build_on, reset) = select_reset_fork(view, binding_vote, heaviest, switch);
    match reset {
        Reset::OwnFork if last_vote.is_none() => Mark::TemporaryNodeKeepsFork.hit(),
        Reset::Purged | Reset::OtherVersion => Mark::LosingDuplicateLeft.hit(),
        _ => {}
    }

    let is_super_refresh = last_vote.is_some_and(|vote| needs_super_refresh(view, vote, build_on.0, reset));
    let candidate = if is_super_refresh { build_on.0 } else { heaviest.0 };
    // A super refresh stays on our fork, so it needs no switch proof.
    let candidate_switch = if is_super_refresh { Switch::SameFork } else { switch };
    let vote = select_vote(view, candidate, candidate_switch);

    Selection {
        decision: Decision {
            best: heaviest,
            switch,
            vote,
            build_on,
            reset,
        },
        candidate,
        is_super_refresh,
    }
}

/// Whether we may leave our last vote's fork for the heaviest block (protocol/tower.md#switching).
fn check_switch(view: &View<'_>, last_vote: LastVote, heaviest: Slot) -> Switch {
    let forks = view.progress.forks();
    if last_vote.block.is_some() && forks.is_on_fork(last_vote.slot, heaviest) {
        return Switch::SameFork;
    }
    if let Some(switch) = switch_from_losing_duplicate(view, last_vote, heaviest) {
        return switch;
    }

    let stats = forks.get(heaviest).expect("fork choice has the tree's blocks");
    let voted_fork = last_vote
        .block
        .and_then(|block| view.progress.fork_choice().get(&block));

    // If the supermajority has rooted another fork, no block in the tree leads to the purged vote's ancestors.
    let purged_ancestors = match view.purged_vote {
        Some(purged) if purged.slot == last_vote.slot && purged.ancestors.contains(&forks.root()) => {
            Some(&purged.ancestors)
        }
        _ => None,
    };

    switch::check(&switch::Question {
        parents: &forks.parents(),
        root: forks.root(),
        last_vote: last_vote.slot,
        known: last_vote.block.is_some(),
        purged: purged_ancestors,
        candidate: heaviest,
        duplicate: voted_fork.and_then(|fork| fork.latest_invalid_ancestor),
        tips: forks
            .leaves()
            .map(|(tip, stats)| (tip, stats.lockout_intervals.as_slice()))
            .collect(),
        heard: &view.gossip_votes.in_tree(view.progress),
        stakes: &stats.stakes,
        total: stats.total_stake,
    })
}

/// A duplicate block that lost can never be confirmed, so we may leave it without a switch proof. Returns `None` if
/// this exception does not apply.
fn switch_from_losing_duplicate(view: &View<'_>, last_vote: LastVote, heaviest: Slot) -> Option<Switch> {
    if !is_on_losing_duplicate(view, last_vote) {
        return None;
    }
    let Some(purged) = view.purged_vote else {
        return Some(Switch::Proven);
    };
    if purged.ancestors.contains(&heaviest) {
        return Some(Switch::Rollback {
            duplicate: purged.duplicate,
        });
    }

    // Repair peers can make us dump a block, but only signed votes can release us from our vote for it.
    if !purged.is_proven && !is_duplicate_confirmed(view, last_vote.slot) {
        return None;
    }

    // Our vote may have helped to confirm the duplicate's parent, so leaving that block too requires a proof.
    let builds_on = |slot| view.progress.forks().is_on_fork(slot, heaviest);
    let is_kept = |parent: &Slot| *parent <= view.progress.root() || builds_on(*parent);
    if builds_on(purged.duplicate) || purged.ancestors.last().is_none_or(is_kept) {
        return Some(Switch::Proven);
    }
    None
}

/// Whether the block that we voted for is gone because the cluster chose another version of it, or of an ancestor.
fn is_on_losing_duplicate(view: &View<'_>, last_vote: LastVote) -> bool {
    let was_purged = view.purged_vote.is_some_and(|purged| purged.slot == last_vote.slot);
    last_vote.block.is_none() && (was_purged || is_duplicate_confirmed(view, last_vote.slot))
}

fn is_duplicate_confirmed(view: &View<'_>, slot: Slot) -> bool {
    view.progress
        .key_of(slot)
        .is_some_and(|block| view.progress.fork_choice().is_confirmed(&block))
}

/// The block to build on, and why. [`Reset`] explains each case.
fn select_reset_fork(view: &View<'_>, vote: Option<LastVote>, heaviest: BlockKey, switch: Switch) -> (BlockKey, Reset) {
    match switch {
        Switch::SameFork => (heaviest, Reset::Heaviest),
        Switch::Rollback { .. } => (heaviest, Reset::Rollback),
        Switch::Proven => match vote.filter(|vote| is_on_losing_duplicate(view, *vote)) {
            Some(vote) if vote.slot == heaviest.0 => (heaviest, Reset::OtherVersion),
            Some(_) => (heaviest, Reset::Purged),
            None => (heaviest, Reset::Switched),
        },
        // We cannot leave our fork, so we extend it. Otherwise the votes for it would have no block to land in.
        Switch::Failed { .. } => {
            let block = vote.and_then(|vote| voted_block(view, vote));
            match block.and_then(|block| view.progress.fork_choice().get(&block)) {
                Some(our_fork) if our_fork.is_candidate() => (our_fork.best, Reset::OwnFork),
                Some(our_fork) => (our_fork.deepest, Reset::Deepest),
                // Agave does not reset in this case, but building a block violates no lockout.
                None => (heaviest, Reset::Stray),
            }
        }
    }
}

/// The block of our last vote. After a bank hash mismatch and a restart, it has another bank hash than the vote.
fn voted_block(view: &View<'_>, last_vote: LastVote) -> Option<BlockKey> {
    if last_vote.block.is_some() {
        return last_vote.block;
    }

    let stats = view.progress.forks().get(last_vote.slot)?;
    let block = (last_vote.slot, stats.bank_hash);
    let is_candidate = view.progress.fork_choice().get(&block)?.is_candidate();

    // Our vote for a block of our own has no block ID, but we sign only one block for a slot. One that we have produced
    // since the restart is newer than the vote.
    let voted_id = view.tower.last_vote()?.block_id;
    let is_same_block = if voted_id == Hash::default() {
        stats.leader == view.identity && !stats.is_our_block && view.purged_vote.is_none()
    } else {
        voted_id == stats.block_id
    };
    if !is_same_block || !is_candidate {
        return None;
    }
    Some(block)
}

/// Whether we are stuck on our fork with a vote that cannot land, even if refreshed. We then vote for the fork's tip
/// (protocol/tower.md#held-back). See Agave's `last_vote_able_to_land`.
fn needs_super_refresh(view: &View<'_>, last_vote: LastVote, tip: Slot, reset: Reset) -> bool {
    // The vote has a wrong bank hash. Validators that saw it abstain until we vote again, so no proof would ever come.
    if reset == Reset::OwnFork && last_vote.block.is_none() {
        return true;
    }

    let is_stuck = matches!(reset, Reset::OwnFork | Reset::Deepest);
    if !is_stuck {
        return false;
    }

    // The vote is too old, so a vote for the tip extends none of our lockouts.
    view.progress.blocks_between(last_vote.slot, tip) > SLOT_HASHES_MAX
        && view
            .progress
            .my_latest_landed_vote(tip)
            .is_some_and(|landed| landed < last_vote.slot)
}

fn select_vote(view: &View<'_>, candidate: Slot, switch: Switch) -> Verdict {
    if view.is_saving {
        return Verdict::Saving;
    }

    let stats = view
        .progress
        .forks()
        .get(candidate)
        .expect("fork choice has the tree's blocks");
    if candidate <= view.progress.root() || stats.our_vote_state.is_none() {
        return Verdict::Nothing;
    }

    match check_vote(view, candidate, stats, switch) {
        Ok(()) => Verdict::Vote(candidate),
        Err(why) => Verdict::Abstain(why),
    }
}

/// The checks that every vote must pass (protocol/tower.md#casting): Agave's `can_vote_on_candidate_bank`.
fn check_vote(view: &View<'_>, slot: Slot, stats: &ForkStats, switch: Switch) -> Result<(), Abstain> {
    let View {
        progress,
        tower,
        checks,
        ..
    } = view;

    // The other checks mean nothing if our tower is missing votes that we have sent.
    view.history.allows(slot)?;

    // The tower would also refuse an ancestor of our last vote, but this reason tells the operator more.
    if let Switch::Rollback { duplicate } = switch {
        return Err(Abstain::Rollback { duplicate });
    }

    // Lockout: every unexpired vote must be for an ancestor of this block.
    let ancestors = LazyCell::new(|| progress.forks().ancestors(slot).map(Reverse).collect::<Vec<_>>());
    tower.allows(slot, |voted| {
        !checks.lockout || ancestors.binary_search(&Reverse(voted)).is_ok()
    })?;

    // Do not vouch for state that the cluster disputes.
    if let Some(slot) = view.mismatch {
        return Err(Abstain::Diverged { slot });
    }

    // Switch threshold: do not abandon a fork that may be optimistically confirmed.
    if let (Switch::Failed { stake, total }, true) = (switch, checks.switch) {
        return Err(Abstain::Switch { stake, total });
    }

    // Vote threshold: do not deepen our lockouts on a fork that the cluster has not adopted.
    if checks.threshold {
        tower.supported(slot, |voted| stats.voted_stake(voted), stats.total_stake)?;
        if view.keeps_lockouts_short {
            let support = tower.supported_early(slot, |voted| stats.voted_stake(voted), stats.total_stake);
            support.inspect_err(|_| Mark::EarlyThresholdRefused.hit())?;
        }
    }

    // Propagation: avoid lockouts on a fork that few validators can replay. Our new block has had no time to spread.
    if checks.propagation && !stats.is_our_block {
        progress.check_leader_slot_propagated(slot)?;
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::samples::{OTHER_HASH, T0, account, block, chain, key, progress, slot, tower};
    use crate::{Block, tower::Ballot};

    /// Applies the rules after our `votes`, while the `others` gossip votes for the heaviest block. No stake is in fork
    /// choice, so the fork that starts with the lowest slot is the heaviest.
    fn select(progress: &ProgressMap, votes: &[u64], others: &[u8], purged_vote: Option<&PurgedVote>) -> Decision {
        select_with_tower(progress, &tower(votes), others, purged_vote)
    }

    fn select_with_tower(
        progress: &ProgressMap,
        tower: &Tower,
        others: &[u8],
        purged_vote: Option<&PurgedVote>,
    ) -> Decision {
        let mut gossip_votes = LatestGossipVotes::default();
        for validator in others {
            gossip_votes.record(account(*validator), progress.fork_choice().best_overall());
        }
        let view = View {
            identity: account(0),
            progress,
            gossip_votes: &gossip_votes,
            tower,
            followed_vote: None,
            history: &VoteHistory::default(),
            purged_vote,
            is_saving: false,
            mismatch: None,
            checks: Checks::default(),
            keeps_lockouts_short: false,
        };
        select_vote_and_reset_forks(&view).decision
    }

    #[test]
    fn we_extend_our_fork_until_more_than_38_percent_are_on_another() {
        let progress = progress(&[(1, 0), (2, 0), (3, 2), (9, 1)]);

        let stuck = select(&progress, &[2], &[1], None);
        assert_eq!(stuck.vote, Verdict::Abstain(Abstain::Switch { stake: 38, total: 100 }));
        assert_eq!((stuck.build_on, stuck.reset), (key(3), Reset::OwnFork));

        let free = select(&progress, &[2], &[1, 3], None);
        assert_eq!(
            (free.vote, free.build_on, free.reset),
            (Verdict::Vote(slot(9)), key(9), Reset::Switched)
        );
    }

    #[test]
    fn a_switch_proof_does_not_lift_a_lockout() {
        let decision = select(&progress(&[(1, 0), (2, 0), (4, 1)]), &[2], &[1, 2], None);
        assert_eq!(
            decision.vote,
            Verdict::Abstain(Abstain::LockedOut {
                by: slot(2),
                until: slot(4)
            })
        );
        assert_eq!(decision.build_on, key(4));
    }

    #[test]
    fn a_validator_alone_on_its_fork_stops_after_eight_votes() {
        let votes: Vec<u64> = (1..=8).collect();
        assert_eq!(select(&chain(8), &votes[..7], &[], None).vote, Verdict::Vote(slot(8)));

        let threshold = Abstain::Threshold {
            slot: slot(1),
            stake: 0,
            total: 100,
        };
        assert_eq!(select(&chain(9), &votes, &[], None).vote, Verdict::Abstain(threshold));
    }

    #[test]
    fn leaving_a_purged_duplicate_is_free_only_if_votes_prove_it_lost_and_we_keep_its_parent() {
        let switch = |blocks: &[(u64, u64)], is_proven| {
            let purged = PurgedVote {
                slot: slot(3),
                ancestors: [0, 2].map(slot).into(),
                duplicate: slot(3),
                is_proven,
            };
            select(&progress(blocks), &[3], &[], Some(&purged)).switch
        };
        let failed = Switch::Failed { stake: 0, total: 100 };

        assert_eq!(switch(&[(2, 0), (9, 2)], true), Switch::Proven);
        assert_eq!(switch(&[(2, 0), (9, 2)], false), failed);
        assert_eq!(switch(&[(1, 0), (2, 0), (9, 1)], true), failed);
        assert_eq!(switch(&[(2, 0)], true), Switch::Rollback { duplicate: slot(3) });
    }

    #[test]
    fn a_purged_vote_whose_fork_was_pruned_may_be_left_with_a_switch_proof() {
        // Our fork began at slot 2, and the root, slot 0 here, is not among its ancestors.
        let purged = PurgedVote {
            slot: slot(3),
            ancestors: [slot(2)].into(),
            duplicate: slot(3),
            is_proven: false,
        };
        let switch = |others: &[u8]| select(&progress(&[(1, 0), (9, 1)]), &[3], others, Some(&purged)).switch;
        assert_eq!(
            [switch(&[1]), switch(&[1, 3])],
            [Switch::Failed { stake: 38, total: 100 }, Switch::Proven]
        );
    }

    /// A tower whose only vote is for slot 2, with a bank hash that we no longer compute.
    fn mismatched_tower(block_id: Hash) -> Tower {
        let mut tower = Tower::new(Slot::ZERO);
        let ballot = Ballot {
            slot: slot(2),
            hash: OTHER_HASH,
            block_id,
            switch: false,
        };
        tower.cast(account(0), ballot, 0);
        tower
    }

    #[test]
    fn a_vote_with_a_wrong_bank_hash_is_replaced_by_one_for_the_tip_of_its_fork() {
        let tower = mismatched_tower(key(2).1);

        let one_fork = select_with_tower(&chain(3), &tower, &[], None);
        assert_eq!((one_fork.vote, one_fork.build_on), (Verdict::Vote(slot(3)), key(3)));

        let two_forks = select_with_tower(&progress(&[(1, 0), (2, 0), (3, 2), (9, 1)]), &tower, &[], None);
        assert_eq!(
            (two_forks.best, two_forks.vote, two_forks.build_on),
            (key(9), Verdict::Vote(slot(3)), key(3))
        );
    }

    #[test]
    fn a_vote_for_another_version_of_a_block_still_needs_a_switch_proof() {
        let decision = select_with_tower(&chain(3), &mismatched_tower(OTHER_HASH), &[], None);
        assert_eq!(
            decision.vote,
            Verdict::Abstain(Abstain::Switch { stake: 0, total: 100 })
        );
    }

    #[test]
    fn a_mismatched_vote_without_a_block_id_is_replaced_only_if_the_block_is_our_only_one_for_its_slot() {
        let tower = mismatched_tower(Hash::default());
        let tree_with = |voted: Block| {
            let mut progress = chain(1);
            for block in [voted, block(3, 2)] {
                progress.insert(T0, &block, Some(account(0)));
            }
            progress
        };
        let led_by = |leader| tree_with(Block { leader, ..block(2, 1) });
        let no_proof = Verdict::Abstain(Abstain::Switch { stake: 0, total: 100 });

        assert_eq!(
            select_with_tower(&led_by(account(0)), &tower, &[], None).vote,
            Verdict::Vote(slot(3))
        );
        assert_eq!(select_with_tower(&led_by(account(1)), &tower, &[], None).vote, no_proof);

        let produced_again = tree_with(Block {
            leader: account(0),
            mine: true,
            ..block(2, 1)
        });
        assert_eq!(select_with_tower(&produced_again, &tower, &[], None).vote, no_proof);

        let ancestors = [0, 1].map(slot).into();
        let purged = PurgedVote {
            slot: slot(2),
            ancestors,
            duplicate: slot(2),
            is_proven: false,
        };
        assert_eq!(
            select_with_tower(&led_by(account(0)), &tower, &[], Some(&purged)).vote,
            no_proof
        );

        let mut duplicate = led_by(account(0));
        duplicate.mark_duplicate(key(2));
        assert_eq!(select_with_tower(&duplicate, &tower, &[], None).reset, Reset::Stray);
    }

    #[test]
    fn a_vote_that_has_left_slot_hashes_is_replaced_by_one_for_our_tip() {
        let mut progress = progress(&[(1, 0), (2, 0), (3, 2)]);
        for age in 1..=SLOT_HASHES_MAX + 1 {
            let mut tip = block(3 + age, 2 + age);
            tip.votes[0].lockouts = vec![(2, 1)];
            progress.insert(T0, &tip, Some(account(0)));

            let has_voted = select(&progress, &[2, 3], &[], None).vote == Verdict::Vote(tip.slot);
            assert_eq!(has_voted, age > SLOT_HASHES_MAX);
        }
    }
}
