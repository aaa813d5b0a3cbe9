//! Which vote accounts vote, and how much stake can move without halting the chain.

use super::{
    StakedValidator,
    delegations::{Delegations, STEP_MIN, Totals},
    has_supermajority,
};
use anyhow::{bail, ensure};
use serde::Deserialize;
use serde_json::json;
use solana_address::Address;
use solana_signer::Signer as _;
use sundog_client::{Client, RequestError};
use sundog_types::LAMPORTS_PER_SOL;

/// Validators that do not vote may get up to one part for this many that do, which is a fifth of all stake.
const VOTING_PARTS: u64 = 4;

/// The result of `getVoteAccounts`. A validator stays `current` for 128 slots after its last vote, so it may be dead.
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
        client.request(
            "getVoteAccounts",
            &json!([{"commitment": "confirmed", "keepUnstakedDelinquents": true}]),
        )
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

    /// The same accounts, but only those that have voted for a slot after `slot` count as voting.
    pub(super) fn voting_after(mut self, slot: u64) -> Self {
        self.delinquent
            .extend(self.current.extract_if(.., |voter| voter.last_vote <= slot));
        self
    }

    /// Whether every staked validator that is not delinquent has voted for a slot after `slot`.
    pub(super) fn have_all_voted_after(&self, slot: u64) -> bool {
        self.current
            .iter()
            .all(|voter| voter.last_vote > slot || voter.activated_stake == 0)
    }

    /// The stake that is active in this epoch.
    pub(super) fn active(&self) -> Totals {
        self.all()
            .filter_map(|voter| Some((voter.vote_pubkey.parse().ok()?, voter.activated_stake)))
            .collect()
    }

    /// Refuses keys that the chain pairs differently. Removing the wrong account's stake would seem to succeed.
    pub(super) fn check_keys(&self, validator: &StakedValidator) -> anyhow::Result<()> {
        let (identity, vote) = (validator.identity.pubkey(), validator.vote.pubkey());
        ensure!(
            self.find(&identity).is_none(),
            "{identity} is a vote account; put the identity's file first"
        );
        match (
            self.find(&vote),
            self.all().find(|voter| voter.node_pubkey == identity.to_string()),
        ) {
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
    pub(super) fn allowed(&self, wanted: &Totals, delegations: &Delegations) -> Totals {
        let mut allowed = wanted.clone();
        let mut newcomers = Vec::new();
        for (vote, lamports) in allowed.iter_mut().filter(|(vote, _)| !self.votes(vote)) {
            match delegations.managed(vote) {
                0 if *lamports > 0 => newcomers.push(lamports),
                managed => *lamports = managed.min(*lamports),
            }
        }

        let (voting, silent) = self.split(&delegations.totals(), &[]);
        let room = (voting / VOTING_PARTS).saturating_sub(silent);
        let share = (room / newcomers.len().max(1) as u64).max(STEP_MIN);
        for lamports in newcomers {
            *lamports = share.min(*lamports);
        }
        allowed
    }

    /// Refuses `totals` that leave a third of the stake with validators that do not vote. The `leaving` ones are about to
    /// be stopped, so they count among those.
    pub(super) fn check_supermajority(&self, totals: &Totals, leaving: &[Address]) -> anyhow::Result<()> {
        let (voting, silent) = self.split(totals, leaving);
        ensure!(
            voting > 0 || silent > 0,
            "this would remove all stake and halt the chain; keep at least one validator"
        );
        if has_supermajority(voting, silent) {
            return Ok(());
        }

        let mut stranded = 0_u64;
        for vote in leaving {
            stranded = stranded.saturating_add(totals.get(vote).copied().unwrap_or_default());
        }
        ensure!(
            !has_supermajority(voting, silent - stranded),
            "this would halt the chain, because others have delegated {} SOL to the validators that are leaving; have \
             them deactivate it, or give the remaining validators more stake",
            stranded / LAMPORTS_PER_SOL
        );
        bail!(
            "this would halt the chain, because {} of the remaining {} SOL is with validators that do not vote; bring \
             them back first, or remove their stake too",
            silent / LAMPORTS_PER_SOL,
            voting.saturating_add(silent) / LAMPORTS_PER_SOL
        )
    }

    /// The lamports of the accounts that vote, and of the others.
    fn split(&self, totals: &Totals, leaving: &[Address]) -> (u64, u64) {
        let (mut voting, mut silent) = (0_u64, 0_u64);
        for (vote, lamports) in totals {
            let sum = if self.votes(vote) && !leaving.contains(vote) {
                &mut voting
            } else {
                &mut silent
            };
            *sum = sum.saturating_add(*lamports);
        }
        (voting, silent)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::{
        super::delegations::{Owner, tests::delegations},
        *,
    };
    use solana_keypair::Keypair;

    pub(crate) fn key(number: u8) -> Keypair {
        Keypair::new_from_array([number; 32])
    }

    /// SOL for the vote accounts 0, 1 and so on.
    pub(crate) fn totals(stakes: &[u64]) -> Totals {
        stakes
            .iter()
            .zip(0..)
            .map(|(sol, number)| (key(number).pubkey(), sol * LAMPORTS_PER_SOL))
            .collect()
    }

    /// The faucet's SOL for the vote accounts 0, 1 and so on.
    fn delegated(stakes: &[u64]) -> Delegations {
        delegations(
            totals(stakes)
                .into_iter()
                .map(|(vote, lamports)| (vote, Owner::Faucet, lamports)),
        )
    }

    /// The first vote accounts vote.
    fn voters(count: u8) -> Voters {
        last_voted_for(&vec![1; count.into()])
    }

    /// Validators that RPC lists as current. The identity of account N has the key 100 + N.
    pub(crate) fn last_voted_for(slots: &[u64]) -> Voters {
        let voter = |(&last_vote, number): (&u64, u8)| Voter {
            vote_pubkey: key(number).pubkey().to_string(),
            node_pubkey: key(100 + number).pubkey().to_string(),
            activated_stake: 1,
            last_vote,
            ..Voter::default()
        };
        Voters {
            current: slots.iter().zip(0..).map(voter).collect(),
            delinquent: Vec::new(),
        }
    }

    #[test]
    fn validators_that_do_not_vote_share_a_fifth_of_the_stake_until_they_do() {
        let (wanted, founders) = (totals(&[400, 400, 9_000, 9_000]), [400, 400]);
        assert_eq!(
            voters(2).allowed(&wanted, &delegated(&founders)),
            totals(&[400, 400, 100, 100])
        );
        assert_eq!(
            voters(2).allowed(&wanted, &delegated(&[400, 400, 100])),
            totals(&[400, 400, 100, 100])
        );
        assert_eq!(
            voters(3).allowed(&wanted, &delegated(&[400, 400, 100, 100])),
            totals(&[400, 400, 9_000, 100])
        );
        let allowed = voters(0).allowed(&totals(&founders), &delegated(&founders));
        assert_eq!(
            allowed,
            totals(&founders),
            "nothing is taken from a validator that is down"
        );
    }

    #[test]
    fn a_validator_that_is_down_uses_up_the_share_of_newcomers() {
        assert_eq!(
            voters(1).allowed(&totals(&[700, 340, 500]), &delegated(&[700, 340])),
            totals(&[700, 340, 1])
        );
    }

    #[test]
    fn only_a_vote_for_a_later_slot_shows_that_a_validator_is_alive() {
        let voters = last_voted_for(&[51, 50]);
        assert!(voters.have_all_voted_after(49) && !voters.have_all_voted_after(50));

        let fresh = voters.voting_after(50);
        assert_eq!([0, 1].map(|number| fresh.votes(&key(number).pubkey())), [true, false]);
        assert!(fresh.find(&key(1).pubkey()).is_some());
    }

    #[test]
    fn a_removal_must_leave_more_than_two_thirds_voting() {
        assert!(voters(2).check_supermajority(&totals(&[0, 201, 100]), &[]).is_ok());
        let refusal = voters(2)
            .check_supermajority(&totals(&[0, 200, 100]), &[])
            .unwrap_err()
            .to_string();
        assert!(refusal.contains("100 of the remaining 300 SOL"), "{refusal}");
        assert!(voters(2).check_supermajority(&totals(&[0, 0]), &[]).is_err());
    }

    #[test]
    fn keys_that_the_chain_pairs_differently_are_refused() {
        let is_accepted = |identity, vote| {
            voters(2)
                .check_keys(&StakedValidator {
                    identity: key(identity),
                    vote: key(vote),
                    stake: 0,
                })
                .is_ok()
        };
        assert!(is_accepted(100, 0) && is_accepted(105, 5));
        assert!(!is_accepted(0, 100) && !is_accepted(100, 1) && !is_accepted(100, 5));
    }
}
