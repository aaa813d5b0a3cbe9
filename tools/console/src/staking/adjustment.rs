//! `sundog stake`: brings validators' stake to given amounts, on any running cluster.
//!
//! Each round reads the chain and sends what it lacks. Nothing is stored, so an interrupted run can be repeated.

use super::{
    IDENTITY_SOL, StakedValidator,
    delegations::{Change, Delegations, STEP_MIN},
    step::{self, Step},
    vote_account,
    voters::Voters,
};
use crate::remote::Contact;
use anyhow::{Context as _, ensure};
use serde::Deserialize;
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
use sundog_client::{Client, Health, Preflight, RequestError};
use sundog_rpc::Commitment;
use sundog_types::{LAMPORTS_PER_SOL, Slot};

const ROUND_EVERY: Duration = Duration::from_secs(1);
const POLL_EVERY: Duration = Duration::from_millis(200);
const RPC_TIMEOUT: Duration = Duration::from_secs(2);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(20);
/// A new node gets stake only once it is within this many slots of the cluster.
const CAUGHT_UP_SLOTS: u64 = 32;
/// How many epochs ahead a chain can fix its leaders.
const EPOCHS_AHEAD_MAX: u64 = 4;
/// Paying an epoch's rewards takes a few slots. A refusal that lasts this many rounds is final.
const REFUSALS_MAX: u32 = 30;
/// A validator that has no vote for this many new slots counts as down. A vote lands within a few slots, but dead leaders
/// can skip several windows, and Alpenglow records a vote eight slots later.
const FRESH_VOTE_SLOTS: u64 = 48;
/// Many times what a slot or an identity takes.
const RESPONSE_BYTES_MAX: u64 = 16 << 10;
const NO_NEW_VOTES: &str = "the node at --url is behind, or the chain confirms no new votes";
const IN_EPOCH_STAKES: &str = "the removed stake is still in an epoch's stakes";
const NOT_FINALIZED: &str = "the transactions are not finalized";

/// The stake that some validators are to have. What others have delegated to them comes on top.
pub struct Adjustment {
    pub client: Client,
    pub faucet: Keypair,
    pub validators: Vec<StakedValidator>,
    /// Whether to wait until new validators are in an epoch's stakes and removed ones in none, and not only for the
    /// transactions.
    pub waits_for_effect: bool,
}

/// The part of `getEpochSchedule` that says how far ahead stakes are fixed.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EpochSchedule {
    slots_per_epoch: u64,
    leader_schedule_slot_offset: u64,
}

/// What one run has done so far.
#[derive(Default)]
struct Progress {
    /// When to stop waiting.
    deadline: Option<Instant>,
    /// The vote accounts that have had their stake. Rewards may add to it afterward.
    reached: BTreeSet<Address>,
    /// Those that this run has delegated to.
    raised: BTreeSet<Address>,
    has_sent: bool,
    /// The confirmed slot at which all had their stake.
    complete_at: Option<Slot>,
    /// The confirmed slot at which the leaving validators had only outside stake active.
    cooled_at: Option<Slot>,
    /// The last confirmed slot at which a leaving validator had stake of ours active.
    last_active_at: Option<Slot>,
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
        let mut progress = Progress {
            deadline: started.checked_add(timeout),
            ..Progress::default()
        };
        let mut last_reason = String::new();
        loop {
            let outcome = self.round(&mut progress, tell);
            let failure = outcome
                .as_ref()
                .err()
                .and_then(anyhow::Error::downcast_ref::<RequestError>);
            progress.refusals = if failure.is_some_and(|error| error.code().is_some()) {
                progress.refusals + 1
            } else {
                0
            };
            // Nodes restart, and the stake program rejects everything while an epoch's rewards are paid.
            let is_unreachable = matches!(failure, Some(RequestError::Unreachable(_)));
            let may_pass = is_unreachable || (1..=REFUSALS_MAX).contains(&progress.refusals);
            let reason = match outcome {
                Ok(None) => return Ok(()),
                Ok(Some(reason)) => reason,
                Err(error) if may_pass => format!("{error:#}"),
                Err(error) => return Err(error),
            };

            let remedy = if is_unreachable {
                ""
            } else {
                "; run the command again to keep waiting"
            };
            ensure!(
                started.elapsed() < timeout,
                "after {} s, {reason}{remedy}",
                timeout.as_secs()
            );
            if reason != last_reason {
                tell(&format!("waiting: {reason}"));
                last_reason = reason;
            }
            std::thread::sleep(ROUND_EVERY);
        }
    }

    fn check_arguments(&self) -> anyhow::Result<()> {
        let mut keys = BTreeSet::new();
        for StakedValidator { identity, vote, stake } in &self.validators {
            let name = identity.pubkey();
            ensure!(
                keys.insert(name) && keys.insert(vote.pubkey()),
                "a key of {name} is given twice; name each validator once"
            );
            ensure!(
                *stake == 0 || *stake >= STEP_MIN,
                "{name} would get less than 1 SOL; give it at least that, or 0"
            );
        }
        Ok(())
    }

    /// Sends the next transaction if one is needed. Returns what is still awaited.
    fn round(&self, progress: &mut Progress, tell: &dyn Fn(&str)) -> anyhow::Result<Option<String>> {
        let voters = Voters::fetch(&self.client)?;
        self.validators
            .iter()
            .try_for_each(|validator| voters.check_keys(validator))?;
        if progress.complete_at.is_none()
            && let Some(reason) = self.change_stake(&voters, progress, tell)?
        {
            return Ok(Some(reason));
        }

        let confirmed = self.client.ledger_slot(Commitment::Confirmed)?;
        let delegations = self.delegations()?;
        for vote in step::leaving(&self.validators) {
            if voters
                .find(&vote)
                .is_some_and(|voter| voter.activated_stake > delegations.outside(&vote))
            {
                progress.last_active_at = Some(confirmed);
            }
        }

        let complete_at = *progress.complete_at.get_or_insert(confirmed);
        if progress.has_sent && self.client.ledger_slot(Commitment::Finalized)? < complete_at {
            return Ok(Some(NOT_FINALIZED.to_owned()));
        }

        if self.waits_for_effect
            && let Some(reason) = self.pending_effect(&voters, &delegations, progress)?
        {
            return Ok(Some(reason));
        }
        self.check_outside_stake(&delegations, progress, tell)
    }

    fn delegations(&self) -> Result<Delegations, RequestError> {
        let accounts =
            self.client
                .program_accounts(&stake::ID, Commitment::Confirmed, Some(StakeStateV2::size_of()))?;
        Ok(Delegations::of(&accounts, &self.faucet.pubkey()))
    }

    /// The vote accounts, of which only those count as voting that vote for a block newer than this call. Returns `None`
    /// if the deadline passes first.
    fn fresh_voters(&self, progress: &Progress) -> Result<Option<Voters>, RequestError> {
        // A node that is catching up replays old votes as if they were new.
        if !matches!(self.client.health()?, Health::Ok) {
            return Ok(None);
        }

        let newest = self.client.ledger_slot(Commitment::Processed)?.get();
        loop {
            let confirmed = self.client.ledger_slot(Commitment::Confirmed)?.get();
            let voters = Voters::fetch(&self.client)?;
            if voters.have_all_voted_after(newest) || confirmed >= newest.saturating_add(FRESH_VOTE_SLOTS) {
                return Ok(Some(voters.voting_after(newest)));
            }
            if progress.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Ok(None);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    /// Returns `None` once every validator has had its stake.
    fn change_stake(
        &self,
        listed: &Voters,
        progress: &mut Progress,
        tell: &dyn Fn(&str),
    ) -> anyhow::Result<Option<String>> {
        // Fresh votes take a while, so first see whether there is anything to send.
        let step = step::next(&self.validators, listed, &self.delegations()?, &mut progress.reached)?;
        if !matches!(step, Step::Send(..)) {
            return Ok(step.awaited());
        }
        if let Some(reason) = self.why_not_ready(&step)? {
            return Ok(Some(reason));
        }

        let Some(voters) = self.fresh_voters(progress)? else {
            return Ok(Some(NO_NEW_VOTES.to_owned()));
        };
        let delegations = self.delegations()?;
        let step = step::next(&self.validators, &voters, &delegations, &mut progress.reached)?;
        let Step::Send(validator, change) = step else {
            return Ok(step.awaited());
        };
        if let Some(reason) = self.why_not_ready(&step)? {
            return Ok(Some(reason));
        }

        if let Change::Delegate { lamports } = change {
            self.register(validator, lamports, &voters)?;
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
    fn why_not_ready(&self, step: &Step<'_>) -> Result<Option<String>, RequestError> {
        let Step::Send(validator, Change::Delegate { .. }) = step else {
            return Ok(None);
        };
        let identity = validator.identity.pubkey();
        let Some(node) = self
            .client
            .cluster_nodes()?
            .into_iter()
            .find(|node| node.pubkey == identity.to_string())
        else {
            return Ok(Some(format!("{identity} is not in gossip")));
        };
        // A node that cannot be asked still gets only a part of its stake until it votes.
        let contact = node.gossip.map(|gossip| Contact {
            identity,
            gossip,
            rpc: node.rpc,
        });
        let Some(address) = contact.and_then(|contact| contact.trusted_rpc()) else {
            return Ok(None);
        };

        let slot = self.client.ledger_slot(Commitment::Confirmed)?.get();
        let client = Client::untrusted(&format!("http://{address}"), RPC_TIMEOUT, RESPONSE_BYTES_MAX);
        let reason = match client.ledger_slot(Commitment::Confirmed) {
            Ok(own) if own.get().saturating_add(CAUGHT_UP_SLOTS) >= slot => return Ok(None),
            Ok(_) => "has not caught up",
            Err(_) => "does not respond on its RPC port",
        };
        Ok(Some(format!("{identity} {reason}")))
    }

    /// Creates the vote account and funds the identity, unless that is done. The faucet must afford `stake` afterward.
    fn register(&self, validator: &StakedValidator, stake: u64, voters: &Voters) -> anyhow::Result<()> {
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
            ensure!(
                is_vote_account,
                "{vote} exists and is no vote account; give the validator a new vote keypair"
            );
            return Ok(());
        }

        // An existing vote account shows what this chain's rules ask of one.
        let model = voters.all().max_by_key(|voter| voter.activated_stake);
        let model = self.client.account(
            &model.context("the chain has no vote account")?.vote_pubkey,
            Commitment::Confirmed,
        )?;
        let model = model.unwrap_or_default();
        let has_bls_key = matches!(bincode::deserialize(&model.data), Ok(VoteStateVersions::V4(state)) if state.bls_pubkey_compressed.is_some());

        let lamports = vote_account::balance(&self.client, model.lamports, available)?;
        let mut instructions = vote_account::create(&faucet, &identity, &validator.vote, lamports, has_bls_key);
        instructions.push(transfer(&faucet, &identity, IDENTITY_SOL * LAMPORTS_PER_SOL));
        self.send(&instructions, &[&self.faucet, &validator.vote, &validator.identity])
            .map(drop)
    }

    /// Returns whether the transaction succeeded in a confirmed block. If not, the next round finds out what is missing.
    fn send(&self, instructions: &[Instruction], signers: &[&Keypair]) -> anyhow::Result<bool> {
        let blockhash = self.client.latest_blockhash()?.value.blockhash;
        let transaction =
            Transaction::new_signed_with_payer(instructions, Some(&self.faucet.pubkey()), signers, blockhash);
        let signature = self
            .client
            .send_transaction(&bincode::serialize(&transaction)?, Preflight::Confirmed, None)?;
        Ok(self
            .client
            .confirm(&signature, CONFIRM_TIMEOUT)?
            .is_some_and(|status| status.err.is_none()))
    }

    /// Refuses to report success if stopping the leaving validators would halt the chain, because of the stake that others
    /// keep on them. Returns what is still awaited.
    fn check_outside_stake(
        &self,
        delegations: &Delegations,
        progress: &mut Progress,
        tell: &dyn Fn(&str),
    ) -> anyhow::Result<Option<String>> {
        let leaving = step::leaving(&self.validators);
        if leaving.iter().all(|vote| delegations.outside(vote) == 0) {
            return Ok(None);
        }
        let Some(voters) = self.fresh_voters(progress)? else {
            return Ok(Some(NO_NEW_VOTES.to_owned()));
        };
        voters.check_supermajority(&delegations.totals(), &leaving)?;

        // These validators never leave the epochs' stakes, so wait until every epoch with the old weights is over.
        if self.waits_for_effect {
            if voters.check_supermajority(&voters.active(), &leaving).is_err() {
                return Ok(Some("the remaining validators' stake is still warming up".to_owned()));
            }
            let confirmed = self.client.ledger_slot(Commitment::Confirmed)?;
            let cooled_at = *progress.cooled_at.get_or_insert(confirmed);
            let schedule: EpochSchedule = self.client.request("getEpochSchedule", &json!([]))?;
            let fixed_slots = schedule
                .leader_schedule_slot_offset
                .saturating_add(schedule.slots_per_epoch);
            if confirmed.get() < cooled_at.get().saturating_add(fixed_slots) {
                return Ok(Some(IN_EPOCH_STAKES.to_owned()));
            }
        }

        for validator in self.validators.iter().filter(|validator| validator.stake == 0) {
            let sol = delegations.outside(&validator.vote.pubkey()).div_ceil(LAMPORTS_PER_SOL);
            if sol > 0 {
                let name = validator.identity.pubkey();
                tell(&format!(
                    "{name} keeps {sol} SOL that others have delegated; once it stops, its slots are skipped"
                ));
            }
        }
        Ok(None)
    }

    fn pending_effect(
        &self,
        voters: &Voters,
        delegations: &Delegations,
        progress: &Progress,
    ) -> anyhow::Result<Option<String>> {
        for validator in &self.validators {
            let (name, vote) = (validator.identity.pubkey(), validator.vote.pubkey());
            let Some(voter) = voters.find(&vote) else { continue };

            // A validator that has long had its stake may be down for an update, which is not this command's concern.
            let is_new = voter.last_vote == 0 || progress.raised.contains(&vote);
            let outside = delegations.outside(&vote);
            let active = voter.activated_stake.saturating_sub(outside).div_ceil(LAMPORTS_PER_SOL);
            let reason = match validator.stake {
                0 if active > 0 => format!("still has {active} SOL active"),
                0 if outside > 0 => continue,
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

        // Stake that was active only briefly may be in a future epoch's stakes alone. RPC shows those only through
        // the leader schedule, in which a small validator may have no slot.
        if let Some(last_active_at) = progress.last_active_at {
            let schedule: EpochSchedule = self.client.request("getEpochSchedule", &json!([]))?;
            let fixed_until = last_active_at.saturating_add(schedule.leader_schedule_slot_offset);
            if self.client.ledger_slot(Commitment::Confirmed)? < fixed_until {
                return Ok(Some(IN_EPOCH_STAKES.to_owned()));
            }
        }
        Ok(None)
    }

    /// Whether it leads in an epoch whose leaders are already fixed.
    fn is_scheduled(&self, validator: &StakedValidator) -> Result<bool, RequestError> {
        let epoch = self.client.epoch_info(Commitment::Finalized)?;
        // With the `identity` filter, a validator that does not lead is an error like any other.
        let config = json!({"commitment": "finalized"});
        for ahead in 0..=EPOCHS_AHEAD_MAX {
            let slot = epoch
                .absolute_slot
                .saturating_add(ahead.saturating_mul(epoch.slots_in_epoch));
            let schedule: Value = self.client.request("getLeaderSchedule", &json!([slot, config]))?;
            if schedule.get(validator.identity.pubkey().to_string()).is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::{super::voters::tests::key, *};
    use std::{
        io::{BufRead as _, BufReader, Write as _},
        net::TcpListener,
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering},
        },
    };

    /// Serves the result of each call on loopback, and returns the server's host and port.
    fn mock_rpc(result_of: impl Fn(&Value) -> Value + Send + 'static) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let host = listener.local_addr().expect("bound").to_string();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten().map(BufReader::new) {
                // The body follows the first empty line.
                (&mut stream).lines().map_while(Result::ok).find(String::is_empty);
                let call = serde_json::Deserializer::from_reader(&mut stream).into_iter().next();
                let body = json!({"result": result_of(&call.expect("a body").expect("JSON"))}).to_string();
                let response = format!(
                    "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                    body.len()
                );
                stream
                    .get_mut()
                    .write_all(response.as_bytes())
                    .expect("the client waits");
            }
        });
        host
    }

    fn adjustment(host: &str) -> Adjustment {
        let validators = vec![StakedValidator {
            identity: key(100),
            vote: key(0),
            stake: STEP_MIN,
        }];
        Adjustment {
            client: Client::new(&format!("http://{host}")),
            faucet: key(9),
            validators,
            waits_for_effect: false,
        }
    }

    #[test]
    fn a_validator_that_rpc_lists_as_current_must_also_vote_for_a_new_block() {
        let host = mock_rpc(|call| match call["method"].as_str().unwrap() {
            "getHealth" => json!("ok"),
            "getSlot" if call["params"][0]["commitment"] == "processed" => json!(100),
            "getSlot" => json!(100 + FRESH_VOTE_SLOTS),
            _ => {
                let voter = |number: u8, last_vote: u64| {
                    let vote = key(number).pubkey().to_string();
                    json!({"votePubkey": vote, "nodePubkey": "", "activatedStake": 1, "epochVoteAccount": true, "lastVote": last_vote})
                };
                json!({"current": [voter(0, 101), voter(1, 100)], "delinquent": []})
            }
        });
        let voters = adjustment(&host).fresh_voters(&Progress::default()).unwrap().unwrap();
        assert_eq!([0, 1].map(|number| voters.votes(&key(number).pubkey())), [true, false]);
    }

    #[test]
    fn a_new_validators_rpc_is_called_only_on_the_host_where_it_gossips() {
        let calls = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&calls);
        let rpc = mock_rpc(move |_| {
            counter.fetch_add(1, Ordering::SeqCst);
            json!(1)
        });

        for (gossip, is_called) in [("127.0.0.2:8000", false), ("127.0.0.1:8000", true)] {
            let node = json!({"pubkey": key(100).pubkey().to_string(), "gossip": gossip, "rpc": rpc});
            let host = mock_rpc(move |call| {
                if call["method"] == "getSlot" {
                    json!(100)
                } else {
                    json!([node])
                }
            });
            let adjustment = adjustment(&host);
            let step = Step::Send(&adjustment.validators[0], Change::Delegate { lamports: STEP_MIN });
            let reason = adjustment.why_not_ready(&step).unwrap();
            assert_eq!(
                reason.is_some_and(|reason| reason.ends_with("has not caught up")),
                is_called
            );
            assert_eq!(calls.load(Ordering::SeqCst), usize::from(is_called));
        }
    }
}
