//! Why Tower BFT keeps this node from voting or leading, for the log and the cluster's diagnosis (docs/guides/tower.md).

use super::vote_view::reason;
use crate::Node;
use std::time::Duration;
use sundog_telemetry::{Cause, Hold};
use sundog_tower::{Abstain, Decision, Verdict};
use sundog_types::{Pubkey, Slot};

/// A node leads no slot before it sees peers with two thirds of the stake, or this much time has passed.
const LEAD_AFTER: Duration = Duration::from_secs(10);
/// The longest lockout that is worth waiting for. Those made without a supermajority last at most half as long.
const LOCKOUT_SLOTS_MAX: u64 = 1_024;
/// After this many slots without a confirmation, the node looks for the cause even while it can still vote.
const STALLED_SLOTS: u64 = 16;

/// Why the tower refused to vote for the heaviest block, as of the slot `clock`.
pub(super) fn abstention(decision: &Decision, clock: Slot) -> Option<Hold> {
    let Verdict::Abstain(why) = decision.vote else { return None };
    let best = decision.best.0;
    let cause = match why {
        Abstain::NotNewer { last } if last == best => return None,
        Abstain::NotNewer { last: until } | Abstain::LockedOut { until, .. } | Abstain::Waiting { until } => {
            // An expired lockout still blocks the vote if nobody builds on the heaviest fork.
            let expires = (clock..=clock.saturating_add(LOCKOUT_SLOTS_MAX)).contains(&until);
            if expires { Cause::Lockout } else { Cause::SplitVotes }
        }
        Abstain::Switch { .. } => Cause::SplitVotes,
        Abstain::Threshold { .. } => Cause::VoteThreshold,
        Abstain::Rollback { .. } => Cause::DuplicateBlock,
        Abstain::Propagation { .. } => Cause::Propagation,
        Abstain::Listening | Abstain::Reexecuting => Cause::Starting,
        Abstain::Forgotten { .. } => Cause::LostTower,
        Abstain::Diverged { .. } => Cause::BankHashMismatch,
    };
    Some(Hold { cause, text: format!("does not vote for {best}: {}", reason(&why)) })
}

impl Node {
    /// Why this node would not start a block in `slot`.
    pub(super) fn leader_hold(&self, slot: Slot) -> Option<Hold> {
        let hold = |cause, why: &str| Some(Hold { cause, text: format!("does not lead: {why}") });
        let parent = self.tower.timeline.reset.map_or(self.slots.root(), |reset| reset.slot);
        // A block made before the others' votes arrived does not entitle a node that never votes to lead for good.
        let never_voted = self.startup.first_vote.cast.is_none() && !self.config.replays_v2_recording;
        let is_untried = self.leading.begun.is_none() || never_voted;
        if let Some(wait) = &self.startup.wait {
            hold(Cause::Starting, &wait.attendance.to_string())
        } else if self.startup.reexecuting.is_some() {
            hold(Cause::Starting, "it is replaying its ledger")
        } else if !self.cluster.saw_supermajority && self.now.since(self.startup.started) < LEAD_AFTER {
            hold(Cause::Starting, "it has not seen two thirds of the stake in gossip yet")
        } else if let Some(slots) = self.slots_behind() {
            hold(Cause::Behind, &format!("it is {slots} slots behind the cluster's votes"))
        } else if self.slots.is_nearly_full() {
            hold(Cause::NoProgress, "it has reached the limit on unrooted blocks")
        } else if !self.tower.consensus.may_build(parent, slot) {
            hold(Cause::Propagation, "its last block has not propagated to more than a third of the stake")
        } else if is_untried && self.startup.first_vote.waits(self.now, self.config.slot) {
            hold(Cause::Starting, "none of its votes has landed since it started")
        } else {
            None
        }
    }

    /// Everything that keeps this node from voting or leading now.
    pub(super) fn tower_holds(&self) -> Vec<Hold> {
        let clock = self.clock_slot(self.now);
        let mut holds =
            Vec::from_iter(self.tower.consensus.decision().and_then(|decision| abstention(decision, clock)));
        if !holds.is_empty() || clock > self.roots.confirmed.saturating_add(STALLED_SLOTS) {
            // Blocks built on the other version of a duplicate are dead here, which is only a symptom.
            holds.extend(self.duplicate_hold().or_else(|| self.dead_fork_hold()));
            holds.extend(self.absent_stake_hold());
        }
        if let Some(slot) = self.tower.consensus.diverged() {
            let text = format!("disagrees with over a third of the stake on the bank hash of slot {slot}");
            holds.push(Hold { cause: Cause::BankHashMismatch, text });
        }
        holds.extend(self.vote_account_hold());
        holds.extend(self.leader_hold(clock).filter(|_| self.is_staked()));
        holds
    }

    fn vote_account_hold(&self) -> Option<Hold> {
        let decision = self.tower.consensus.decision()?;
        let why = match (self.account(), self.startup.missing_voter) {
            (None, _) if self.is_staked() => "it has stake, but was started without a vote account".to_owned(),
            (_, Some(voter)) => format!("it does not have the keypair for the authorized voter {voter}"),
            (Some(account), _)
                if decision.vote == Verdict::Nothing && decision.best.0 > self.tower.consensus.root() =>
            {
                format!("no stake is delegated to its vote account {account}")
            }
            _ => return None,
        };
        Some(Hold { cause: Cause::VoteAccount, text: format!("does not vote: {why}") })
    }

    /// Classifies the first unconfirmed slot with votes for another bank hash. A leader that sends each node only one of
    /// its two blocks leaves no duplicate proof, so these votes may be the only sign of it.
    pub(super) fn note_dispute(&mut self) {
        let is_disputed =
            |slot: Slot| slot > self.roots.confirmed && self.tower.consensus.rival_votes(slot).next().is_some();
        let Some((slot, ours)) = self.slots.iter().find(|(slot, _)| is_disputed(*slot)) else { return };
        let is_same_block = self.tower.consensus.rival_votes(slot).any(|block_id| Some(block_id) == ours.block_id);
        let dispute = &mut self.slots.record_mut(slot).dispute;
        *dispute = if is_same_block { Some(Cause::BankHashMismatch) } else { dispute.or(Some(Cause::DuplicateBlock)) };
    }

    /// The first disputed slot after the last confirmation, if it has a duplicate block.
    fn duplicate_hold(&self) -> Option<Hold> {
        let mut unconfirmed = self.slots.from(self.roots.confirmed.next());
        let (slot, record) = unconfirmed.find(|(_, record)| record.has_two_versions || record.dispute.is_some())?;
        let is_duplicate = record.has_two_versions || record.dispute == Some(Cause::DuplicateBlock);
        let text = format!("has seen duplicate blocks for slot {slot}, and neither is duplicate-confirmed");
        is_duplicate.then_some(Hold { cause: Cause::DuplicateBlock, text })
    }

    /// The first dead block after the last confirmation.
    fn dead_fork_hold(&self) -> Option<Hold> {
        let (slot, _) = self.slots.from(self.roots.confirmed.next()).find(|(slot, _)| self.slots.is_dead(*slot))?;
        Some(Hold { cause: Cause::InvalidBlock, text: format!("cannot replay slot {slot} or any block built on it") })
    }

    /// Stake that is not in gossip and has not voted since our start, if the rest is no supermajority.
    fn absent_stake_hold(&self) -> Option<Hold> {
        let stakes = self.slots.get(self.slots.highest())?.bank.current_epoch_stakes();
        let in_gossip = |node: &Pubkey| self.cluster.peers.binary_search_by_key(node, |peer| peer.identity).is_ok();
        let silent =
            stakes.by_vote_account.iter().filter(|(account, _)| !self.cluster.newest_votes.contains_key(account));
        let absent = silent.filter(|(_, vote)| vote.node != self.config.identity && !in_gossip(&vote.node));
        let absent: u128 = absent.map(|(_, vote)| u128::from(vote.stake)).sum();
        let total = u128::from(stakes.total().max(1));
        let text = format!("sees {} % of the stake offline", absent * 100 / total);
        (absent * 3 >= total).then_some(Hold { cause: Cause::StakeOffline, text })
    }
}
