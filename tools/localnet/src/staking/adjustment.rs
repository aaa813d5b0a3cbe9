//! `sundog stake`: brings validators' stake to given amounts, on any running cluster.
//!
//! Each round reads the chain and sends what it lacks. Nothing is stored, so an interrupted run can be repeated.

use super::{
    RPC_TIMEOUT,
    delegations::{Change, Delegations, STEP_MIN},
    vote_account,
    voters::{Totals, Voters},
};
use crate::genesis::{Founder, IDENTITY_SOL};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use solana_address::Address;
use solana_keypair::Keypair;
use solana_sdk_ids::stake;
use solana_signer::Signer as _;
use solana_stake_interface::state::StakeStateV2;
use solana_system_interface::instruction::transfer;
use solana_transaction::{Instruction, Transaction};
use solana_vote_interface::state::VoteStateVersions;
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use sundog_net::client::{Client, Preflight, RequestError};
use sundog_rpc::Commitment;
use sundog_types::{LAMPORTS_PER_SOL, Slot};

const ROUND_EVERY: Duration = Duration::from_secs(1);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(20);
/// A new node gets stake only once it is within this many slots of the cluster.
const CAUGHT_UP_SLOTS: u64 = 32;
/// How many epochs ahead a chain can fix its leaders.
const EPOCHS_AHEAD_MAX: u64 = 4;
/// Paying an epoch's rewards takes a few slots. A refusal that lasts this many rounds is final.
const REFUSALS_MAX: u32 = 30;
const NOT_FINALIZED: &str = "the transactions are not finalized";

/// The stake that some validators are to have.
pub struct Adjustment {
    pub client: Client,
    pub faucet: Keypair,
    pub validators: Vec<Founder>,
    /// Whether to wait until new validators are in an epoch's stakes and removed ones in none, and not only for the
    /// transactions.
    pub waits_for_effect: bool,
}

/// What one run has done so far.
#[derive(Default)]
struct Progress {
    /// The vote accounts that have had their stake. Rewards may add to it afterward.
    reached: BTreeSet<Address>,
    /// Those that this run has delegated to.
    raised: BTreeSet<Address>,
    has_sent: bool,
    /// The confirmed slot at which all had their stake.
    complete_at: Option<Slot>,
    /// How many rounds in a row ended with a node's refusal.
    refusals: u32,
}

impl Adjustment {
    /// Returns once every validator has its stake. `tell` gets each change, and each new reason for waiting.
    ///
    /// # Errors
    /// If the change would halt the chain, is not the faucet's to make, or takes longer than `timeout`.
    pub fn run(&self, timeout: Duration, tell: &dyn Fn(&str)) -> anyhow::Result<()> {
        self.check_arguments()?;
        let started = Instant::now();
        let (mut progress, mut last_reason) = (Progress::default(), String::new());
        loop {
            let outcome = self.round(&mut progress, tell);
            let failure = outcome.as_ref().err().and_then(anyhow::Error::downcast_ref::<RequestError>);
            progress.refusals =
                if failure.is_some_and(|error| error.code().is_some()) { progress.refusals + 1 } else { 0 };
            // Nodes restart, and the stake program rejects everything while an epoch's rewards are paid.
            let is_unreachable = matches!(failure, Some(RequestError::Unreachable(_)));
            let may_pass = is_unreachable || (1..=REFUSALS_MAX).contains(&progress.refusals);
            let reason = match outcome {
                Ok(None) => return Ok(()),
                Ok(Some(reason)) => reason,
                Err(error) if may_pass => format!("{error:#}"),
                Err(error) => return Err(error),
            };

            let remedy = if is_unreachable { "" } else { "; run the command again to keep waiting" };
            ensure!(started.elapsed() < timeout, "after {} s, {reason}{remedy}", timeout.as_secs());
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
    fn round(&self, progress: &mut Progress, tell: &dyn Fn(&str)) -> anyhow::Result<Option<String>> {
        let voters = Voters::fetch(&self.client)?;
        self.validators.iter().try_for_each(|validator| voters.check_keys(validator))?;
        if progress.complete_at.is_none()
            && let Some(reason) = self.change_stake(&voters, progress, tell)?
        {
            return Ok(Some(reason));
        }

        let confirmed = self.client.ledger_slot(Commitment::Confirmed)?;
        let complete_at = *progress.complete_at.get_or_insert(confirmed);
        if progress.has_sent && self.client.ledger_slot(Commitment::Finalized)? < complete_at {
            return Ok(Some(NOT_FINALIZED.to_owned()));
        }
        if self.waits_for_effect { self.pending_effect(&voters, progress) } else { Ok(None) }
    }

    /// Returns `None` once every validator has had its stake.
    fn change_stake(
        &self,
        voters: &Voters,
        progress: &mut Progress,
        tell: &dyn Fn(&str),
    ) -> anyhow::Result<Option<String>> {
        let size = Some(StakeStateV2::size_of());
        let delegations = Delegations::of(&self.client.program_accounts(&stake::ID, Commitment::Confirmed, size)?);
        let wanted =
            Totals::from_iter(self.validators.iter().map(|validator| (validator.vote.pubkey(), validator.stake)));
        let allowed = voters.allowed(&wanted, &delegations.totals());

        let (mut additions, mut removals, mut unproven) = (Vec::new(), Vec::new(), None);
        for validator in &self.validators {
            let (name, vote) = (validator.identity.pubkey(), validator.vote.pubkey());
            if progress.reached.contains(&vote) {
                continue;
            }
            let change = delegations.next_change(&vote, allowed[&vote], &self.faucet.pubkey());
            match change.with_context(|| format!("cannot remove stake from {name}"))? {
                Some(change @ Change::Delegate { .. }) => additions.push((validator, change)),
                Some(change) => removals.push((validator, change)),
                None if wanted[&vote] - allowed[&vote] >= STEP_MIN => unproven = unproven.or(Some(name)),
                None => drop(progress.reached.insert(vote)),
            }
        }

        // Stake leaves only once those that replace it vote.
        let next = match (additions.first(), unproven, removals.first()) {
            (Some(addition), ..) => addition,
            (None, Some(name), _) => return Ok(Some(format!("{name} must vote before it gets the rest of its stake"))),
            (None, None, Some(removal)) => {
                voters.check_supermajority(&delegations.totals().into_iter().chain(wanted).collect())?;
                removal
            }
            (None, None, None) => return Ok(None),
        };
        let (validator, change) = *next;
        if let Change::Delegate { lamports } = change {
            if let Some(reason) = self.why_not_ready(validator)? {
                return Ok(Some(format!("{} {reason}", validator.identity.pubkey())));
            }
            self.register(validator, lamports, voters)?;
            progress.raised.insert(validator.vote.pubkey());
        }

        progress.has_sent = true;
        let rent = self.client.rent_minimum(StakeStateV2::size_of())?;
        if self.send(
            &delegations.instructions(change, &validator.vote.pubkey(), &self.faucet.pubkey(), rent),
            &[&self.faucet],
        )? {
            tell(&format!("{change} {}", validator.identity.pubkey()));
        }
        Ok(Some(NOT_FINALIZED.to_owned()))
    }

    /// Stake on a node that cannot vote would count against every threshold.
    fn why_not_ready(&self, validator: &Founder) -> Result<Option<&'static str>, RequestError> {
        let identity = validator.identity.pubkey().to_string();
        let Some(node) = self.client.cluster_nodes()?.into_iter().find(|node| node.pubkey == identity) else {
            return Ok(Some("is not in gossip"));
        };
        let Some(address) = node.rpc else { return Ok(None) };

        let slot = self.client.ledger_slot(Commitment::Confirmed)?.get();
        Ok(match Client::with_timeout(&format!("http://{address}"), RPC_TIMEOUT).ledger_slot(Commitment::Confirmed) {
            Ok(own) if own.get().saturating_add(CAUGHT_UP_SLOTS) >= slot => None,
            Ok(_) => Some("has not caught up"),
            Err(_) => Some("does not respond on its RPC port"),
        })
    }

    /// Creates the vote account and funds the identity, unless that is done. The faucet must afford `stake` afterward.
    fn register(&self, validator: &Founder, stake: u64, voters: &Voters) -> anyhow::Result<()> {
        let (faucet, identity) = (self.faucet.pubkey(), validator.identity.pubkey());
        let available = self.client.balance(&faucet, Commitment::Confirmed)?;
        let affordable = (available / LAMPORTS_PER_SOL).saturating_sub(IDENTITY_SOL + 1);
        ensure!(
            stake / LAMPORTS_PER_SOL <= affordable,
            "the faucet can delegate at most {affordable} SOL; ask for less, or fund it"
        );
        let vote = validator.vote.pubkey();
        if let Some(account) = self.client.account(&vote, Commitment::Confirmed)? {
            let is_vote_account = solana_sdk_ids::vote::check_id(&account.owner);
            ensure!(is_vote_account, "{vote} exists and is no vote account; give the validator a new vote keypair");
            return Ok(());
        }

        // An existing vote account shows what this chain's rules ask of one.
        let model = voters.all().max_by_key(|voter| voter.activated_stake);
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

    fn pending_effect(&self, voters: &Voters, progress: &Progress) -> anyhow::Result<Option<String>> {
        for validator in &self.validators {
            let (name, vote) = (validator.identity.pubkey(), validator.vote.pubkey());
            let Some(voter) = voters.find(&vote) else { continue };

            // A validator that has long had its stake may be down for an update, which is not this command's concern.
            let is_new = voter.last_vote == 0 || progress.raised.contains(&vote);
            let active = voter.activated_stake.div_ceil(LAMPORTS_PER_SOL);
            let reason = match validator.stake {
                0 if active > 0 => format!("still has {active} SOL active"),
                0 if voter.epoch_vote_account || self.is_scheduled(validator)? => {
                    "is still in an epoch's stakes".to_owned()
                }
                0 => continue,
                _ if !voter.epoch_vote_account => "is not in this epoch's stakes yet".to_owned(),
                _ if is_new && !voters.votes(&vote) => "has not voted yet".to_owned(),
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
