//! Why Alpenglow keeps this node from voting or finalizing.
//!
//! A validator votes with its *rank*, which is its index among an epoch's validators. If it has changed its identity
//! since the ranks were fixed, the new identity is the rank's *successor* (see `successors.rs`).

use super::{Alpenglow, transport::ranks_of_slot_or_root};
use crate::consensus::{
    chain_view::ChainView,
    cluster_votes::Lag,
    obstacle::{Obstacle, waiting_for},
};
use std::time::Duration;
use sundog_cheats::Timeline;
use sundog_reports::telemetry::{Cause, Duty};
use sundog_types::{ConsensusKind, Pubkey, schedule::LEADER_WINDOW_SLOTS};

/// A stalled validator repeats its votes every few seconds, so one that is silent for this long is out of reach.
const SILENCE: Duration = Duration::from_secs(5);
/// A timeout is reported if it is this much longer than a leader window.
const LONG_TIMEOUT: Duration = Duration::from_secs(5);

impl Alpenglow {
    pub(crate) fn obstacles(&self, chain: &ChainView<'_>, timeline: &Timeline) -> Vec<Obstacle> {
        let mut obstacles = Vec::new();
        obstacles.extend(self.invalid_block(timeline));
        obstacles.extend(self.silent_stake(chain));
        obstacles.extend(self.long_timeout(chain, timeline));

        let mut add = |cause, why: String| obstacles.push(Obstacle::to(Duty::Vote, cause, why));
        if let Some(wait) = &chain.cluster.wait {
            add(Cause::Starting, waiting_for(&wait.online_stake, timeline));
        } else if chain.is_replaying_ledger {
            add(Cause::Starting, "it is replaying its ledger".to_owned());
        } else if let Lag::Behind(slots) = self.lag(chain) {
            add(Cause::Behind, format!("it is {slots} slots behind the cluster's votes"));
        } else if !self.startup.is_voting {
            add(
                Cause::Starting,
                "it is waiting for its peers and their latest block".to_owned(),
            );
        }

        if let Some(through) = self.startup.abstains_through
            && self.votor.current() <= through
        {
            add(
                Cause::LostTower,
                format!(
                    "its vote history is missing or stale, and it may have voted up to slot {}",
                    timeline.rpc_slot(through)
                ),
            );
        }
        if let Some(why) = self.vote_account_problem(chain) {
            add(Cause::VoteAccount, why);
        }
        obstacles
    }

    /// Why this node has no rank to vote with in the current epoch, unless it is not meant to vote.
    fn vote_account_problem(&self, chain: &ChainView<'_>) -> Option<String> {
        let epoch = self.votor.epoch(self.votor.current())?;
        let has_usable_rank = epoch.own.is_some();
        if has_usable_rank {
            return None;
        }

        let identity = &chain.config.identity;
        let account = chain.config.active_vote_account(chain.forks.newest_bank());
        let Some(rank) = epoch.ranks.of_node(identity) else {
            // With neither a rank nor a vote account, this node is not meant to vote.
            return account.map(|account| {
                format!("its vote account {account} is not admitted, which takes stake, a BLS key and the ticket")
            });
        };

        let successor = epoch.ranks.successor(rank);
        let Some(account) = account else {
            // The validator has moved to a new identity. Either that one votes in our place, or we are its hot spare.
            if successor.is_some() {
                return None;
            }
            return Some("it has stake, but was started without a vote account".to_owned());
        };

        // We have a rank and an account. That leaves the two reasons for which `own_rank` refuses a rank.
        if successor == Some(identity) && !self.startup.has_history {
            let problem = "it lacks the vote history of its account's previous identity, so it waits for its first \
                           epoch; stop that identity's node, copy its tower file here, and restart";
            return Some(problem.to_owned());
        }
        Some(format!(
            "none of its authorized voters has the BLS key in its vote account {account}"
        ))
    }

    fn invalid_block(&self, timeline: &Timeline) -> Option<Obstacle> {
        let slot = self.blocks.invalid?;
        let rpc_slot = timeline.rpc_slot(slot);
        if self.blocks.mismatch == Some(slot) {
            let what = format!("disagrees with the cluster on the bank hash of the certified slot {rpc_slot}");
            return Some(Obstacle::observed(Cause::BankHashMismatch, what));
        }
        let what = format!("cannot replay the certified slot {rpc_slot}");
        Some(Obstacle::observed(Cause::InvalidBlock, what))
    }

    /// A timeout that has grown so long that the cluster looks halted, although it goes on once the time is up.
    fn long_timeout(&self, chain: &ChainView<'_>, timeline: &Timeline) -> Option<Obstacle> {
        let expires = self.votor.next_timeout()?;
        let window = chain.clock.slot_time() * LEADER_WINDOW_SLOTS as u32;
        let length = expires.since(chain.clock.anchor().at);
        if length < window + LONG_TIMEOUT {
            return None;
        }

        // The time that is left would change the text every second, and the log has a line for each new text.
        let what = format!(
            "waits up to {} s for the block of slot {}, because timeouts grow while nothing is finalized",
            length.as_secs(),
            timeline.rpc_slot(self.votor.current())
        );
        Some(Obstacle::observed(Cause::LongTimeout, what))
    }

    /// Stake that has sent nothing during a stall, if the rest cannot make a certificate.
    fn silent_stake(&self, chain: &ChainView<'_>) -> Option<Obstacle> {
        let timeout = SILENCE + chain.clock.slot_time() * 4;
        if chain.now.since(self.finalized_at) <= timeout {
            return None;
        }

        let ranks = ranks_of_slot_or_root(&self.votor, self.votor.current(), chain)?;
        let is_heard = |node: &Pubkey| {
            *node == chain.config.identity
                || self
                    .transport
                    .heard_at(node)
                    .is_some_and(|at| chain.now.since(at) < timeout)
        };
        let mut heard = 0;
        for (member, rank) in ranks.members().iter().zip(0..) {
            if is_heard(&member.node) || ranks.successor(rank).is_some_and(is_heard) {
                heard += member.stake;
            }
        }

        let quorum = ConsensusKind::Alpenglow.quorum();
        if quorum.is_met(heard, ranks.total()) {
            return None;
        }
        let percent = u128::from(heard) * 100 / u128::from(ranks.total().max(1));
        let what = format!("hears from {percent} % of the stake, and a certificate needs {quorum}");
        Some(Obstacle::observed(Cause::StakeOffline, what))
    }
}
