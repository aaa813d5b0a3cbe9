//! Why Tower BFT keeps this node from voting or leading.

use super::{TowerBft, report::abstention};
use crate::{
    consensus::{
        chain_view::ChainView,
        cluster_votes::Lag,
        obstacle::{Obstacle, waiting_for},
    },
    replay::bank_forks::Block,
};
use std::time::Duration;
use sundog_cheats::Timeline;
use sundog_reports::telemetry::{Cause, Duty};
use sundog_tower::Verdict;
use sundog_types::Slot;

/// A node leads no slot before it sees peers with two thirds of the stake, or this much time has passed.
const LEAD_AFTER: Duration = Duration::from_secs(10);
/// After this many slots without a confirmation, the node looks for the cause even while it can still vote.
const STALLED_SLOTS: u64 = 16;

impl TowerBft {
    /// Why this node would not begin a block in `slot`.
    pub(super) fn leader_obstacle(&self, slot: Slot, chain: &ChainView<'_>, timeline: &Timeline) -> Option<Obstacle> {
        let obstacle = |cause, why: &str| Some(Obstacle::to(Duty::Lead, cause, why));
        // A node that has never voted still needs a landed vote, even if it led before the others' votes arrived.
        let never_voted = self.first_vote.cast.is_none();
        let is_untried = chain.producer.last_begun().is_none() || never_voted;
        let needs_vote = is_untried && !chain.config.leads_without_vote;

        if let Some(wait) = &chain.cluster.wait {
            obstacle(Cause::Starting, &waiting_for(&wait.online_stake, timeline))
        } else if chain.is_replaying_ledger {
            obstacle(Cause::Starting, "it is replaying its ledger")
        } else if !chain.cluster.saw_supermajority && chain.now.since(chain.config.started) < LEAD_AFTER {
            obstacle(Cause::Starting, "it has not seen two thirds of the stake in gossip yet")
        } else if let Lag::Behind(slots) = self.lag(chain) {
            obstacle(
                Cause::Behind,
                &format!("it is {slots} slots behind the cluster's votes"),
            )
        } else if chain.forks.is_nearly_full() {
            obstacle(Cause::NoProgress, "it has reached the limit on unrooted blocks")
        } else if !self.tower.may_build(self.tip(chain), slot) {
            obstacle(
                Cause::Propagation,
                "its last block has not propagated to more than a third of the stake",
            )
        } else if chain.clock.slots_waited_for_reserve() >= STALLED_SLOTS && self.is_saving_slots(chain) {
            obstacle(
                Cause::Propagation,
                "the leader schedule is short, and too little voting stake has the last blocks",
            )
        } else if needs_vote && self.first_vote.must_wait(chain.now, chain.clock.slot_time()) {
            obstacle(Cause::Starting, "none of its votes has landed since it started")
        } else if chain.config.leads_without_vote && self.votes().may_repeat_block(slot, chain) {
            obstacle(
                Cause::Starting,
                "the cluster's votes do not show yet that this slot is new",
            )
        } else {
            None
        }
    }

    pub(crate) fn obstacles(&self, chain: &ChainView<'_>, timeline: &Timeline) -> Vec<Obstacle> {
        let clock = chain.clock_slot();
        let mut obstacles = Vec::new();
        if let Some(decision) = self.tower.decision() {
            obstacles.extend(abstention(decision, clock, timeline));
        }

        let stalled_after = chain.confirmed.saturating_add(STALLED_SLOTS);
        if !obstacles.is_empty() || chain.clock.elapsed_slot(chain.now, chain.leaders) > stalled_after {
            obstacles.extend(self.bad_block(chain, timeline));
            obstacles.extend(self.absent_stake(chain));
        }

        if let Some(slot) = self.tower.diverged() {
            let what = format!(
                "disagrees with over a third of the stake on the bank hash of slot {}",
                timeline.rpc_slot(slot)
            );
            obstacles.push(Obstacle::observed(Cause::BankHashMismatch, what));
        }
        if let Some(why) = self.vote_account_problem(chain) {
            obstacles.push(Obstacle::to(Duty::Vote, Cause::VoteAccount, why));
        }

        let stakes = chain.forks.root_bank().current_epoch_stakes();
        if stakes.of_node(&chain.config.identity) > 0 {
            obstacles.extend(self.leader_obstacle(clock, chain, timeline));
        }
        obstacles
    }

    fn vote_account_problem(&self, chain: &ChainView<'_>) -> Option<String> {
        let decision = self.tower.decision()?;
        let lacks_stake = decision.vote == Verdict::Nothing && decision.best.0 > self.tower.root();
        let bank = chain
            .forks
            .get(decision.best.0)
            .map_or(chain.forks.newest_bank(), |best| &best.bank);

        if let Some(voter) = self.voting.missing_voter {
            return Some(format!("it does not have the keypair for the authorized voter {voter}"));
        }
        if lacks_stake && let Some(account) = chain.config.active_vote_account(bank) {
            return Some(format!("no stake is delegated to its vote account {account}"));
        }
        None
    }

    /// The first unconfirmed block that is duplicate, or else dead. Blocks on the other version of a duplicate are dead
    /// here, which is only a symptom.
    fn bad_block(&self, chain: &ChainView<'_>, timeline: &Timeline) -> Option<Obstacle> {
        if let Some(slot) = self.duplicates.first_duplicate(chain.confirmed) {
            let what = format!(
                "has seen duplicate blocks for slot {}, and neither is confirmed",
                timeline.rpc_slot(slot)
            );
            return Some(Obstacle::observed(Cause::DuplicateBlock, what));
        }

        let (slot, _) = chain
            .forks
            .above(chain.confirmed)
            .find(|(_, block)| matches!(block, Block::Dead))?;
        Some(Obstacle::observed(
            Cause::InvalidBlock,
            format!(
                "cannot replay slot {} or any block built on it",
                timeline.rpc_slot(slot)
            ),
        ))
    }

    /// Stake that is not in gossip and has not voted since our start, if the rest is no supermajority.
    fn absent_stake(&self, chain: &ChainView<'_>) -> Option<Obstacle> {
        let stakes = chain.forks.newest_bank().current_epoch_stakes();
        let mut absent = 0;
        for (account, vote) in &stakes.by_vote_account {
            let is_online = vote.node == chain.config.identity || chain.cluster.is_in_gossip(&vote.node);
            if !is_online && !self.votes().latest.contains_key(account) {
                absent += u128::from(vote.stake);
            }
        }

        let total = u128::from(stakes.total().max(1));
        if absent * 3 < total {
            return None;
        }
        let what = format!("sees {} % of the stake offline", absent * 100 / total);
        Some(Obstacle::observed(Cause::StakeOffline, what))
    }
}
