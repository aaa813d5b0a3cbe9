//! Which vote accounts vote, and how much stake can move without halting the chain.

use super::delegations::STEP_MIN;
use crate::genesis::{Founder, outside_stake::has_supermajority};
use anyhow::{bail, ensure};
use serde::Deserialize;
use serde_json::json;
use solana_address::Address;
use solana_signer::Signer as _;
use std::collections::BTreeMap;
use sundog_net::client::{Client, RequestError};
use sundog_types::LAMPORTS_PER_SOL;

/// Validators that do not vote may get up to one part for this many that do, which is a fifth of all stake.
const VOTING_PARTS: u64 = 4;

/// The lamports of each vote account, once all stake has warmed up or cooled down.
pub(super) type Totals = BTreeMap<Address, u64>;

/// The result of `getVoteAccounts`.
#[derive(Default, Deserialize)]
pub(super) struct Voters {
    current: Vec<Voter>,
    delinquent: Vec<Voter>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Voter {
    pub vote_pubkey: String,
    node_pubkey: String,
    pub activated_stake: u64,
    /// Whether it is in the current epoch's stakes.
    pub epoch_vote_account: bool,
    pub last_vote: u64,
}

impl Voters {
    pub(super) fn fetch(client: &Client) -> Result<Self, RequestError> {
        client.request("getVoteAccounts", &json!([{"commitment": "confirmed", "keepUnstakedDelinquents": true}]))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Voter> {
        self.current.iter().chain(&self.delinquent)
    }

    pub(super) fn find(&self, vote: &Address) -> Option<&Voter> {
        let vote = vote.to_string();
        self.all().find(|voter| voter.vote_pubkey == vote)
    }

    pub(super) fn votes(&self, vote: &Address) -> bool {
        let vote = vote.to_string();
        self.current.iter().any(|voter| voter.vote_pubkey == vote)
    }

    /// Refuses keys that the chain pairs differently. Removing the wrong account's stake would seem to succeed.
    pub(super) fn check_keys(&self, validator: &Founder) -> anyhow::Result<()> {
        let (identity, vote) = (validator.identity.pubkey(), validator.vote.pubkey());
        ensure!(self.find(&identity).is_none(), "{identity} is a vote account; put the identity's file first");
        match (self.find(&vote), self.all().find(|voter| voter.node_pubkey == identity.to_string())) {
            (Some(own), _) if own.node_pubkey != identity.to_string() => {
                bail!(
                    "the vote account {vote} belongs to {}, and not to {identity}; check the two files",
                    own.node_pubkey
                )
            }
            (None, Some(other)) if other.activated_stake > 0 => {
                bail!(
                    "{identity} has its stake in the vote account {}, and not in {vote}; check the two files",
                    other.vote_pubkey
                )
            }
            _ => Ok(()),
        }
    }

    /// The stake that each of the `wanted` accounts may have now. One that does not vote gets one part of it and no more,
    /// because it may never vote: its node may lack the key.
    pub(super) fn allowed(&self, wanted: &Totals, delegated: &Totals) -> Totals {
        let (voting, _) = self.split(delegated);
        let unnamed =
            delegated.iter().filter(|(vote, _)| !wanted.contains_key(vote)).map(|(vote, lamports)| (*vote, *lamports));
        let (_, unnamed_silent) = self.split(&unnamed.collect());
        let newcomers = wanted.iter().filter(|(vote, lamports)| **lamports > 0 && !self.votes(vote)).count() as u64;
        let share = ((voting / VOTING_PARTS).saturating_sub(unnamed_silent) / newcomers.max(1)).max(STEP_MIN);

        let mut allowed = wanted.clone();
        for (vote, lamports) in allowed.iter_mut().filter(|(vote, _)| !self.votes(vote)) {
            *lamports = delegated.get(vote).copied().unwrap_or(share).min(*lamports);
        }
        allowed
    }

    /// Refuses `totals` that leave a third of the stake with validators that do not vote.
    pub(super) fn check_supermajority(&self, totals: &Totals) -> anyhow::Result<()> {
        let (voting, silent) = self.split(totals);
        ensure!(
            voting > 0 || silent > 0,
            "this would remove all stake and halt the chain; keep at least one validator"
        );
        ensure!(
            has_supermajority(voting, silent),
            "this would halt the chain, because {} of the remaining {} SOL is with validators that do not vote; bring \
             them back first, or remove their stake too",
            silent / LAMPORTS_PER_SOL,
            voting.saturating_add(silent) / LAMPORTS_PER_SOL
        );
        Ok(())
    }

    /// The lamports of the accounts that vote, and of the others.
    fn split(&self, totals: &Totals) -> (u64, u64) {
        let (mut voting, mut silent) = (0_u64, 0_u64);
        for (vote, lamports) in totals {
            let sum = if self.votes(vote) { &mut voting } else { &mut silent };
            *sum = sum.saturating_add(*lamports);
        }
        (voting, silent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;

    fn key(number: u8) -> Keypair {
        Keypair::new_from_array([number; 32])
    }

    /// SOL for the vote accounts 0, 1 and so on.
    fn totals(stakes: &[u64]) -> Totals {
        stakes.iter().zip(0..).map(|(sol, number)| (key(number).pubkey(), sol * LAMPORTS_PER_SOL)).collect()
    }

    /// The first vote accounts vote. The identity of account N has the key 100 + N.
    fn voters(count: u8) -> Voters {
        let voter = |number: u8| Voter {
            vote_pubkey: key(number).pubkey().to_string(),
            node_pubkey: key(100 + number).pubkey().to_string(),
            activated_stake: 1,
            ..Voter::default()
        };
        Voters { current: (0..count).map(voter).collect(), delinquent: Vec::new() }
    }

    #[test]
    fn validators_that_do_not_vote_share_a_fifth_of_the_stake_until_they_do() {
        let (wanted, founders) = (totals(&[400, 400, 9_000, 9_000]), totals(&[400, 400]));
        assert_eq!(voters(2).allowed(&wanted, &founders), totals(&[400, 400, 100, 100]));
        assert_eq!(voters(3).allowed(&wanted, &totals(&[400, 400, 100, 100])), totals(&[400, 400, 9_000, 100]));
        assert_eq!(voters(0).allowed(&founders, &founders), founders, "nothing is taken from a validator that is down");
    }

    #[test]
    fn a_removal_must_leave_more_than_two_thirds_voting() {
        assert!(voters(2).check_supermajority(&totals(&[0, 201, 100])).is_ok());
        let refusal = voters(2).check_supermajority(&totals(&[0, 200, 100])).unwrap_err().to_string();
        assert!(refusal.contains("100 of the remaining 300 SOL"), "{refusal}");
        assert!(voters(2).check_supermajority(&totals(&[0, 0])).is_err());
    }

    #[test]
    fn keys_that_the_chain_pairs_differently_are_refused() {
        let is_accepted = |identity, vote| {
            voters(2).check_keys(&Founder { identity: key(identity), vote: key(vote), stake: 0 }).is_ok()
        };
        assert!(is_accepted(100, 0) && is_accepted(105, 5));
        assert!(!is_accepted(0, 100) && !is_accepted(100, 1) && !is_accepted(100, 5));
    }
}
