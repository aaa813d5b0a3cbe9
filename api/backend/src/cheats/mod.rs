//! Sends cheats as transactions, and blocks the calling RPC thread until they land.
//!
//! A cheat changes accounts or the clock. The chain's cheat authority signs it, and it goes through consensus like any
//! transaction. A write that exceeds one transaction is uploaded in parts to staging accounts, and then applied at once.

mod halt;
pub(crate) mod imports;
pub(crate) mod network_reset;

use crate::bank_facts::read;
use crate::{faucet::Faucet, handles::policies::Policies, node::NodeHandle, view::bank_at};
use halt::{HaltDetector, Slots};
use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use sundog_cheats::{CHEATS_BYTES_MAX, Cheat, Payload};
use sundog_node::View;
use sundog_rpc::{Commitment, chain::Submission, cheater::CheatError};
use sundog_runtime::Bank;
use sundog_types::{Pubkey, Signature, Slot, cost::LAMPORTS_PER_SIGNATURE, lock, transaction::encode_transaction};

/// How often a pending cheat is simulated, to notice that it can no longer land.
const SIMULATE_EVERY: Duration = Duration::from_secs(1);
/// Parts of a large write that are sent before the first must be confirmed: a megabyte, which fits any queue.
const PARTS_IN_FLIGHT: usize = 256;

pub(crate) struct CheatSender {
    node: Arc<NodeHandle>,
    faucet: Option<Arc<Faucet>>,
    /// Held during a large write, because a node has only one set of staging accounts.
    upload: Mutex<()>,
}

/// A cheat transaction that has been submitted.
struct Sent {
    transaction: VersionedTransaction,
    last_valid_block_height: u64,
}

impl CheatSender {
    pub(crate) const fn new(node: Arc<NodeHandle>, faucet: Option<Arc<Faucet>>) -> Self {
        Self {
            node,
            faucet,
            upload: Mutex::new(()),
        }
    }

    pub(crate) fn authority(&self) -> &Keypair {
        &self
            .faucet
            .as_ref()
            .expect("a node without the authority's key takes no cheats")
            .keypair
    }

    /// Applies cheats atomically, and waits until they are confirmed, or finalized if `commitment` asks for that.
    /// Returns the Clock sysvar's slot in their block.
    pub(crate) fn land(&self, cheats: Vec<Cheat>, commitment: Commitment) -> Result<Slot, CheatError> {
        // A dry run refuses invalid cheats before anything is sent.
        let bank = Arc::clone(&self.node.view().processed);
        let whole = Payload::Apply(cheats);
        read(&bank, |bank| sundog_cheats::plan(&bank.cheat_state(), &whole))??;
        let Payload::Apply(cheats) = whole else {
            unreachable!("it was made above")
        };

        // Our identity selects the staging accounts, so that uploads through different nodes do not collide.
        let sender = u64::from_le_bytes(
            *self
                .node
                .view()
                .identity
                .as_array()
                .first_chunk()
                .expect("8 of 32 bytes"),
        );
        let (parts, last) = Payload::compressed(cheats, sender)?;
        let authority = bank.cheat_authority().unwrap_or_default();
        read(&bank, |bank| check_fees(bank, &authority, parts.len() + 1))??;
        drop(bank);

        let upload = (!parts.is_empty()).then(|| lock(&self.upload));
        self.stage(&parts)?;
        let sent = self.send(&last)?;
        let clock_slot = self.await_landing(&sent, Commitment::Confirmed)?;
        drop(upload);

        if commitment < Commitment::Finalized {
            return Ok(clock_slot);
        }
        self.request_finality();
        self.await_landing(&sent, commitment)
    }

    /// Sends a cheat that changes nothing, which ends the open block of an instant chain. It does not wait.
    pub(crate) fn send_empty_cheat(&self) -> Option<Signature> {
        let sent = self.try_send(&self.node.view(), &Payload::Apply(Vec::new()))?;
        Some(sent.transaction.signatures[0])
    }

    /// On a chain that finalizes on request, asks the leaders to finalize everything that has landed. Returns false if
    /// a request was needed and the node had no room for it.
    pub(crate) fn request_finality(&self) -> bool {
        let view = self.node.view();
        let is_needed = Policies::of(&view.confirmed).may_request_finality && view.confirmed.cheats().reads_latest();
        !is_needed || self.try_send(&view, &Payload::Finalize).is_some()
    }

    /// Uploads the parts of a large write, and waits until all are confirmed.
    fn stage(&self, parts: &[Payload]) -> Result<(), CheatError> {
        let mut in_flight = VecDeque::new();
        for part in parts {
            if in_flight.len() == PARTS_IN_FLIGHT {
                let oldest = in_flight.pop_front().expect("the queue is full");
                self.await_landing(&oldest, Commitment::Confirmed)?;
            }
            in_flight.push_back(self.send(part)?);
        }

        for sent in &in_flight {
            self.await_landing(sent, Commitment::Confirmed)?;
        }
        Ok(())
    }

    /// Sends a payload as soon as the node has room for it.
    fn send(&self, payload: &Payload) -> Result<Sent, CheatError> {
        self.poll_views(|view| Ok(self.try_send(view, payload)))
    }

    fn try_send(&self, view: &View, payload: &Payload) -> Option<Sent> {
        let blockhash = view.confirmed.last_blockhash();
        let last_valid_block_height = view.confirmed.last_valid_block_height(&blockhash)?;
        let transaction = payload.sign(self.authority(), blockhash, rand::random());

        let submission = Submission {
            bytes: encode_transaction(&transaction),
            signature: transaction.signatures[0],
            last_valid_block_height: Some(last_valid_block_height),
            retries_max: None,
        };
        self.node.submit(submission).ok()?;
        Some(Sent {
            transaction,
            last_valid_block_height,
        })
    }

    /// Waits until the bank with this commitment includes a cheat. Returns the Clock sysvar's slot in the cheat's block.
    fn await_landing(&self, sent: &Sent, commitment: Commitment) -> Result<Slot, CheatError> {
        let signature = sent.transaction.signatures[0];
        let failed = |why: String| Err(CheatError::Failed(why));
        let mut simulated_at = Instant::now();

        self.poll_views(|view| {
            let bank = bank_at(view, commitment);
            if let Some((slot, status)) = bank.signature_status(&signature) {
                return match (status, bank.cheats().refusal(&signature)) {
                    (Err(error), _) => failed(format!("The cheat transaction failed: {error}")),
                    (Ok(()), Some(refusal)) => Err(refusal.clone().into()),
                    (Ok(()), None) => Ok(Some(clock_slot_at(bank, slot))),
                };
            }
            if bank.block_height() > sent.last_valid_block_height {
                return failed(format!(
                    "The cheat expired and changed nothing; `sundog explain {signature}` says why"
                ));
            }

            // Leaders drop an invalid transaction silently, so find that out here instead of waiting for it to expire.
            if simulated_at.elapsed() < SIMULATE_EVERY {
                return Ok(None);
            }
            simulated_at = Instant::now();
            match view.confirmed.simulate(sent.transaction.clone(), None).outcome {
                Ok(_) | Err(TransactionError::AlreadyProcessed | TransactionError::BlockhashNotFound) => Ok(None),
                Err(error) => failed(format!(
                    "The cheat cannot land, because the chain has changed since it was sent: {error}"
                )),
            }
        })
    }

    /// Calls `poll` with each new view until it returns a value or an error, or the cluster halts.
    fn poll_views<T>(&self, mut poll: impl FnMut(&View) -> Result<Option<T>, CheatError>) -> Result<T, CheatError> {
        let mut halt = HaltDetector::default();
        loop {
            let seen = self.node.new_view.generation();
            let view = self.node.view();
            if let Some(value) = poll(&view)? {
                return Ok(value);
            }

            let slots = Slots {
                clock: view.clock_slot,
                confirmed: view.confirmed.slot(),
                finalized: view.finalized.slot(),
            };
            halt.check(Instant::now(), slots).map_err(CheatError::Failed)?;
            self.node.new_view.wait(seen);
        }
    }
}

/// The Clock sysvar's slot in a recent block of this bank's fork, counted back from the bank's own clock.
fn clock_slot_at(bank: &Bank, slot: u64) -> Slot {
    let is_paused = bank
        .cheats()
        .timeline()
        .is_some_and(|timeline| timeline.paused_at().is_some());
    let slots_since = if is_paused { 0 } else { bank.slot().get() - slot };
    Slot::new(bank.clock().slot.saturating_sub(slots_since))
}

/// Refuses cheats that the faucet cannot pay for. Leaders would drop them until they expire.
fn check_fees(bank: &Bank, authority: &Pubkey, transactions: usize) -> Result<(), CheatError> {
    let needed = bank.rent_minimum(0) + LAMPORTS_PER_SIGNATURE * transactions as u64;
    let balance = bank.balance(authority);
    if balance >= needed {
        return Ok(());
    }
    Err(CheatError::Failed(format!(
        "The faucet pays for cheats, and has {balance} lamports where this one needs {needed}; transfer SOL to \
         {authority}, or start over with --reset"
    )))
}

/// Splits cheats into consecutive groups that each fit one write. Each cheat comes with the size of its data in bytes.
fn grouped(cheats: Vec<(usize, Cheat)>) -> Vec<Vec<Cheat>> {
    let mut groups: Vec<Vec<Cheat>> = Vec::new();
    let mut room = 0;
    for (data_bytes, cheat) in cheats {
        let bytes = data_bytes + size_of::<Cheat>();
        if bytes > room {
            groups.push(Vec::new());
            room = CHEATS_BYTES_MAX;
        }
        room = room.saturating_sub(bytes);
        groups.last_mut().expect("the first cheat starts a group").push(cheat);
    }
    groups
}
