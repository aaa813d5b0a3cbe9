//! `sundog stake`: brings validators' stake to given amounts, on any running cluster.
//!
//! Each round reads the chain and sends what it lacks. Nothing is remembered, so an interrupted run can be repeated.

use super::{
    RPC_TIMEOUT,
    delegations::{Change, Delegations, STEP_MIN},
    vote_account,
};
use crate::genesis::{Founder, IDENTITY_SOL, LAMPORTS_PER_SOL, outside_stake::has_supermajority};
use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_stake_interface::state::StakeStateV2;
use solana_system_interface::instruction::transfer;
use solana_transaction::{Instruction, Transaction};
use solana_vote_interface::state::VoteStateVersions;
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use sundog_net::client::{Client, Commitment, Preflight, RequestError};

const ROUND_EVERY: Duration = Duration::from_secs(1);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(20);
/// A new node gets stake only once it is within this many slots of the cluster.
const CAUGHT_UP_SLOTS: u64 = 32;
/// How many epochs ahead a chain can fix its leaders.
const EPOCHS_AHEAD_MAX: u64 = 4;
const NOT_FINALIZED: &str = "the transactions are not finalized";

/// The stake that some validators are to have.
pub struct Adjustment {
    pub client: Client,
    pub faucet: Keypair,
    pub validators: Vec<Founder>,
    /// Whether to wait for the stake to warm up or cool down, and not only for the transactions.
    pub waits_for_effect: bool,
}

/// The part of `getVoteAccounts` that says whether stake counts.
#[derive(Deserialize)]
struct Voters {
    current: Vec<Voter>,
    delinquent: Vec<Voter>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Voter {
    vote_pubkey: String,
    activated_stake: u64,
    epoch_vote_account: bool,
    last_vote: u64,
}

impl Adjustment {
    /// Returns once every validator has its stake. `tell` gets each change, and each new reason for waiting.
    ///
    /// # Errors
    /// If the change would halt the chain, is not the faucet's to make, or takes longer than `timeout`.
    pub fn run(&self, timeout: Duration, tell: &dyn Fn(&str)) -> anyhow::Result<()> {
        self.check_arguments()?;
        let started = Instant::now();
        let mut last_reason = String::new();
        loop {
            let reason = match self.round(tell) {
                Ok(None) => return Ok(()),
                Ok(Some(reason)) => reason,
                // Nodes restart, and the stake program rejects everything while an epoch's rewards are paid.
                Err(error) if error.is::<RequestError>() => format!("{error:#}"),
                Err(error) => return Err(error),
            };
            let seconds = timeout.as_secs();
            ensure!(started.elapsed() < timeout, "after {seconds} s, {reason}; run the command again to keep waiting");
            if reason != last_reason {
                tell(&format!("waiting: {reason}"));
                last_reason = reason;
            }
            std::thread::sleep(ROUND_EVERY);
        }
    }

    fn check_arguments(&self) -> anyhow::Result<()> {
        let mut keys = BTreeSet::new();
        for Founder { identity, vote, stake } in &self.validators {
            let name = identity.pubkey();
            ensure!(
                keys.insert(name) && keys.insert(vote.pubkey()),
                "a key of {name} is given twice; name each validator once"
            );
            ensure!(*stake == 0 || *stake >= STEP_MIN, "{name} would get less than 1 SOL; give it at least that, or 0");
        }
        Ok(())
    }

    /// Sends the next transaction if one is needed. Returns what is still awaited.
    fn round(&self, tell: &dyn Fn(&str)) -> anyhow::Result<Option<String>> {
        let delegations = self.delegations(Commitment::Confirmed)?;
        let mut changes = self.changes(&delegations)?;
        // New stake comes first, so that the chain always has some.
        changes.sort_by_key(|(_, change)| !matches!(change, Change::Delegate { .. }));
        if let Some(&(validator, change)) = changes.first() {
            if changes.iter().any(|(_, change)| !matches!(change, Change::Delegate { .. })) {
                self.check_supermajority(&delegations)?;
            }
            return self.carry_out(validator, change, &delegations, tell).map(Some);
        }

        if !self.changes(&self.delegations(Commitment::Finalized)?)?.is_empty() {
            return Ok(Some(NOT_FINALIZED.to_owned()));
        }
        if self.waits_for_effect { self.pending_effect() } else { Ok(None) }
    }

    fn delegations(&self, commitment: Commitment) -> Result<Delegations, RequestError> {
        let accounts =
            self.client.program_accounts(&solana_sdk_ids::stake::ID, commitment, Some(StakeStateV2::size_of()))?;
        Ok(Delegations::of(&accounts))
    }

    fn changes(&self, delegations: &Delegations) -> anyhow::Result<Vec<(&Founder, Change)>> {
        let mut changes = Vec::new();
        for validator in &self.validators {
            let change = delegations.next_change(&validator.vote.pubkey(), validator.stake, &self.faucet.pubkey());
            let change = change.with_context(|| format!("cannot remove stake from {}", validator.identity.pubkey()))?;
            changes.extend(change.map(|change| (validator, change)));
        }
        Ok(changes)
    }

    fn voters(&self, commitment: &str) -> Result<Voters, RequestError> {
        self.client.request("getVoteAccounts", &json!([{"commitment": commitment, "keepUnstakedDelinquents": true}]))
    }

    /// Refuses to leave a third of the stake with validators that do not vote. One that gets its first stake counts as
    /// voting, because it must have caught up by then.
    fn check_supermajority(&self, delegations: &Delegations) -> anyhow::Result<()> {
        let mut totals = delegations.totals();
        totals.extend(self.validators.iter().map(|validator| (validator.vote.pubkey(), validator.stake)));
        let delinquent = self.voters("confirmed")?.delinquent;
        let is_silent =
            |vote: &str| delinquent.iter().any(|voter| voter.vote_pubkey == vote && voter.epoch_vote_account);

        let (mut voting, mut silent) = (0_u64, 0_u64);
        for (vote, lamports) in totals {
            let sum = if is_silent(&vote.to_string()) { &mut silent } else { &mut voting };
            *sum = sum.saturating_add(lamports);
        }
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

    /// Returns what is awaited next.
    fn carry_out(
        &self,
        validator: &Founder,
        change: Change,
        delegations: &Delegations,
        tell: &dyn Fn(&str),
    ) -> anyhow::Result<String> {
        let (faucet, name, vote) = (self.faucet.pubkey(), validator.identity.pubkey(), validator.vote.pubkey());
        let done = match change {
            Change::Delegate { lamports } => {
                if let Some(reason) = self.why_not_ready(validator)? {
                    return Ok(format!("{name} {reason}"));
                }
                self.register(validator, lamports)?;
                format!("delegated {} SOL to {name}", lamports / LAMPORTS_PER_SOL)
            }
            Change::Deactivate { lamports, .. } | Change::SplitAndDeactivate { lamports, .. } => {
                format!("deactivated {} SOL of {name}", lamports / LAMPORTS_PER_SOL)
            }
        };

        let rent = self.client.rent_minimum(StakeStateV2::size_of())?;
        if self.send(&delegations.instructions(change, &vote, &faucet, rent), &[&self.faucet])? {
            tell(&done);
        }
        Ok(NOT_FINALIZED.to_owned())
    }

    /// Stake on a node that cannot vote would count against every threshold.
    fn why_not_ready(&self, validator: &Founder) -> Result<Option<&'static str>, RequestError> {
        let identity = validator.identity.pubkey().to_string();
        let Some(node) = self.client.cluster_nodes()?.into_iter().find(|node| node.pubkey == identity) else {
            return Ok(Some("is not in gossip"));
        };
        let Some(address) = node.rpc else { return Ok(None) };

        let slot = self.client.ledger_slot(Commitment::Confirmed)?.get();
        Ok(match Client::patient(&format!("http://{address}"), RPC_TIMEOUT).ledger_slot(Commitment::Confirmed) {
            Ok(own) if own.get().saturating_add(CAUGHT_UP_SLOTS) >= slot => None,
            Ok(_) => Some("has not caught up"),
            Err(_) => Some("does not respond on its RPC port"),
        })
    }

    /// Creates the vote account and funds the identity, unless that is done. The faucet must afford `stake` afterward.
    fn register(&self, validator: &Founder, stake: u64) -> anyhow::Result<()> {
        let (faucet, identity) = (self.faucet.pubkey(), validator.identity.pubkey());
        let available = self.client.balance(&faucet, Commitment::Confirmed)?;
        let affordable = (available / LAMPORTS_PER_SOL).saturating_sub(IDENTITY_SOL + 1);
        ensure!(
            stake / LAMPORTS_PER_SOL <= affordable,
            "the faucet can delegate at most {affordable} SOL; ask for less, or fund it"
        );
        if self.client.account(&validator.vote.pubkey(), Commitment::Confirmed)?.is_some() {
            return Ok(());
        }

        // An existing vote account shows what this chain's rules ask of one.
        let voters = self.voters("confirmed")?;
        let model = voters.current.iter().chain(&voters.delinquent).max_by_key(|voter| voter.activated_stake);
        let model =
            self.client.account(&model.context("the chain has no vote account")?.vote_pubkey, Commitment::Confirmed)?;
        let model = model.unwrap_or_default();
        let has_bls_key = matches!(bincode::deserialize(&model.data), Ok(VoteStateVersions::V4(state)) if state.bls_pubkey_compressed.is_some());

        let lamports = vote_account::balance(&self.client, model.lamports, available)?;
        let mut instructions = vote_account::create(&faucet, &identity, &validator.vote, lamports, has_bls_key);
        instructions.push(transfer(&faucet, &identity, IDENTITY_SOL * LAMPORTS_PER_SOL));
        self.send(&instructions, &[&self.faucet, &validator.vote, &validator.identity]).map(drop)
    }

    /// Returns whether the transaction succeeded in a confirmed block. If not, the next round finds out what is missing.
    fn send(&self, instructions: &[Instruction], signers: &[&Keypair]) -> anyhow::Result<bool> {
        let blockhash = self.client.latest_blockhash()?.value.blockhash;
        let transaction =
            Transaction::new_signed_with_payer(instructions, Some(&self.faucet.pubkey()), signers, blockhash);
        let signature = self.client.send_transaction(&bincode::serialize(&transaction)?, Preflight::Confirmed, None)?;
        Ok(self.client.confirm(&signature, CONFIRM_TIMEOUT)?.is_some_and(|status| status.err.is_none()))
    }

    fn pending_effect(&self) -> anyhow::Result<Option<String>> {
        let Voters { current, delinquent } = self.voters("finalized")?;
        for validator in &self.validators {
            let (name, vote) = (validator.identity.pubkey(), validator.vote.pubkey().to_string());
            let Some(voter) = current.iter().chain(&delinquent).find(|voter| voter.vote_pubkey == vote) else {
                if validator.stake == 0 {
                    continue;
                }
                bail!("{name} has stake but no vote account; check the order of its two keys");
            };

            let active = voter.activated_stake.div_ceil(LAMPORTS_PER_SOL);
            let reason = match validator.stake {
                0 if active > 0 => format!("still has {active} SOL active"),
                0 if voter.epoch_vote_account || self.is_scheduled(validator)? => {
                    "is still in an epoch's stakes".to_owned()
                }
                0 => continue,
                _ if !voter.epoch_vote_account => "is not in this epoch's stakes yet".to_owned(),
                _ if voter.last_vote == 0 => "has not voted yet".to_owned(),
                _ => continue,
            };
            return Ok(Some(format!("{name} {reason}")));
        }
        Ok(None)
    }

    /// Whether it leads in an epoch whose leaders are already fixed.
    fn is_scheduled(&self, validator: &Founder) -> Result<bool, RequestError> {
        let epoch = self.client.epoch_info(Commitment::Finalized)?;
        // With the `identity` filter, a validator that does not lead is an error like any other.
        let config = json!({"commitment": "finalized"});
        for ahead in 0..=EPOCHS_AHEAD_MAX {
            let slot = epoch.absolute_slot.saturating_add(ahead.saturating_mul(epoch.slots_in_epoch));
            let schedule: Value = self.client.request("getLeaderSchedule", &json!([slot, config]))?;
            if schedule.get(validator.identity.pubkey().to_string()).is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
