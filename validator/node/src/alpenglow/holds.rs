//! Why Alpenglow keeps this node from voting or finalizing, for the log and the cluster's diagnosis.

use crate::Node;
use std::time::Duration;
use sundog_telemetry::{Cause, Hold};
use sundog_types::alpenglow::Member;

/// A stalled validator repeats its votes every few seconds, so one that is silent for this long is out of reach.
const SILENCE: Duration = Duration::from_secs(5);

impl Node {
    pub(super) fn alpenglow_holds(&self) -> Vec<Hold> {
        let hold = |cause, why: String| Hold { cause, text: format!("does not vote: {why}") };
        let start = &self.alpenglow.start;
        let current = self.alpenglow.votor.current();
        let mut holds = Vec::from_iter(self.invalid_block_hold().into_iter().chain(self.silent_stake_hold()));
        if let Some(wait) = &self.startup.wait {
            holds.push(hold(Cause::Starting, wait.attendance.to_string()));
        } else if self.startup.reexecuting.is_some() {
            holds.push(hold(Cause::Starting, "it is replaying its ledger".to_owned()));
        } else if let Some(slots) = self.slots_behind() {
            holds.push(hold(Cause::Behind, format!("it is {slots} slots behind the cluster's votes")));
        } else if !start.is_voting {
            holds.push(hold(Cause::Starting, "it is waiting for its peers and their latest block".to_owned()));
        }
        if let Some(through) = start.abstains_through.filter(|through| current <= *through) {
            let why = format!("its vote history is missing or stale, and it may have voted up to slot {through}");
            holds.push(hold(Cause::LostTower, why));
        }
        let epoch = self.alpenglow.votor.epoch(current).filter(|epoch| epoch.own.is_none());
        match (epoch.map(|epoch| epoch.ranks.of_node(&self.config.identity)), self.account()) {
            (Some(Some(_)), None) => {
                holds.push(hold(Cause::VoteAccount, "it has stake, but was started without a vote account".to_owned()))
            }
            (Some(Some(_)), Some(account)) => {
                let why = format!("none of its authorized voters has the BLS key in its vote account {account}");
                holds.push(hold(Cause::VoteAccount, why));
            }
            (Some(None), Some(account)) => {
                let why =
                    format!("its vote account {account} is not admitted, which takes stake, a BLS key and the ticket");
                holds.push(hold(Cause::VoteAccount, why));
            }
            _ => {}
        }
        holds
    }

    fn invalid_block_hold(&self) -> Option<Hold> {
        let slot = self.alpenglow.versions.invalid?;
        Some(if self.alpenglow.versions.mismatch == Some(slot) {
            let text = format!("disagrees with the cluster on the bank hash of the certified slot {slot}");
            Hold { cause: Cause::BankHashMismatch, text }
        } else {
            Hold { cause: Cause::InvalidBlock, text: format!("cannot replay the certified slot {slot}") }
        })
    }

    /// Stake that has sent nothing during a stall, if the rest cannot make a certificate.
    fn silent_stake_hold(&self) -> Option<Hold> {
        let is_stalled = self.now.since(self.alpenglow.finalized_at) > SILENCE + self.config.slot * 4;
        let ranks = self.nearest_ranks(self.alpenglow.votor.current()).filter(|_| is_stalled)?;
        let is_heard = |member: &&Member| {
            let heard_at = self.alpenglow.mail.heard_at(&member.node);
            member.node == self.config.identity
                || heard_at.is_some_and(|at| self.now.since(at) < SILENCE + self.config.slot * 4)
        };
        let heard: u64 = ranks.members().iter().filter(is_heard).map(|member| member.stake).sum();
        let percent = u128::from(heard) * 100 / u128::from(ranks.total().max(1));
        let text = format!("hears from {percent} % of the stake, and a certificate needs 60 %");
        (!ranks.reaches(heard, 60)).then_some(Hold { cause: Cause::StakeOffline, text })
    }
}
