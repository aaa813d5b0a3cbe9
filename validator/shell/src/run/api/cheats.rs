//! Sends cheats as transactions and waits for them. It runs on the threads of RPC calls, never on the node's.

use crate::run::{
    api::{chain::NodeChain, imports::Imports, network_reset},
    policies::Policies,
};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_cheats::{CHEATS_BYTES_MAX, Cheat, Payload};
use sundog_node::View;
use sundog_platform::lock;
use sundog_rpc::{
    Chain as _, Commitment,
    chain::Submission,
    cheater::{CheatError, Cheater},
    fork_source::ForkSource,
};
use sundog_runtime::{Bank, LAMPORTS_PER_SIGNATURE};
use sundog_types::{Pubkey, Signature, Slot, transaction::encode_transaction};

/// How often a cheat that has not landed is checked for whether it still can.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// The cluster counts as halted once it has confirmed nothing for both this time and this many slots.
const HALT_TIME: Duration = Duration::from_secs(10);
const HALT_SLOTS: u32 = 25;
/// A cluster that confirms blocks but roots none for so many of those periods is halted too.
const ROOTLESS_PERIODS: u32 = 6;
/// Parts of a large write that are sent before the first must be confirmed: a megabyte, which fits any queue.
const PARTS_IN_FLIGHT: usize = 256;

/// What a node keeps for cheats.
pub(crate) struct Cheats {
    imports: Imports,
    /// Held during a large write, since all of this node's use the same staging accounts.
    upload: Mutex<()>,
}

impl Cheats {
    pub(crate) fn new(source: Option<String>) -> Self {
        Self { imports: Imports::new(source), upload: Mutex::new(()) }
    }
}

/// A cheat transaction on its way.
struct Sent {
    transaction: VersionedTransaction,
    last_valid_block_height: u64,
}

/// A cheat that has had its effect.
pub(crate) struct Landed {
    slot: Slot,
    /// The bank that showed it.
    bank: Arc<Bank>,
}

impl Landed {
    /// The Clock sysvar's slot in its block.
    pub(crate) fn clock_slot(&self) -> Slot {
        let is_paused = self.bank.cheats().timeline().is_some_and(|timeline| timeline.paused_at().is_some());
        let later_slots = if is_paused { 0 } else { self.bank.slot().get() - self.slot.get() };
        Slot::new(self.bank.clock().slot.saturating_sub(later_slots))
    }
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

/// Splits cheats, each with the bytes of its data, in order, into groups that each fit one write.
pub(crate) fn grouped(cheats: Vec<(usize, Cheat)>) -> Vec<Vec<Cheat>> {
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

pub(crate) fn bank_at(view: &View, commitment: Commitment) -> &Arc<Bank> {
    match commitment {
        Commitment::Processed => &view.processed,
        Commitment::Confirmed => &view.confirmed,
        Commitment::Finalized => &view.finalized,
    }
}

impl NodeChain {
    pub(crate) fn slot_time(&self) -> Duration {
        let view = self.view();
        view.processed.slot_time(view.processed.slot()).duration
    }

    /// Calls `poll` until it has a result, or the cluster halts.
    fn wait<T>(&self, mut poll: impl FnMut(&View) -> Option<Result<T, CheatError>>) -> Result<T, CheatError> {
        let mut progress = [(Slot::ZERO, Instant::now()); 2];
        loop {
            let seen = self.new_view.generation();
            let view = self.view();
            if let Some(result) = poll(&view) {
                return result;
            }
            let period = HALT_TIME.max(self.slot_time() * HALT_SLOTS);
            let levels =
                [("confirmed", &view.confirmed, period), ("finalized", &view.finalized, period * ROOTLESS_PERIODS)];
            for ((slot, since), (level, bank, limit)) in progress.iter_mut().zip(levels) {
                if bank.slot() != *slot {
                    (*slot, *since) = (bank.slot(), Instant::now());
                } else if since.elapsed() > limit {
                    return Err(CheatError::Failed(format!(
                        "The cluster is halted, or this node is cut off: it has {level} no block for {} s. The cheat may \
                         still take effect after a recovery; `sundog localnet status` names the cause",
                        limit.as_secs()
                    )));
                }
            }
            self.new_view.wait(seen);
        }
    }

    /// Sends a payload, unless the node has no room for it.
    fn try_send(&self, view: &View, payload: &Payload) -> Option<Sent> {
        let authority = self.faucet.as_ref().expect("a node without the authority's key takes no cheats");
        let blockhash = view.confirmed.last_blockhash();
        let last_valid_block_height = view.confirmed.last_valid_block_height(&blockhash)?;
        let transaction = payload.sign(authority, blockhash, rand::random());
        let submission = Submission {
            bytes: encode_transaction(&transaction),
            signature: transaction.signatures[0],
            last_valid_block_height: Some(last_valid_block_height),
            retries_max: None,
        };
        self.submit(submission).ok()?;
        Some(Sent { transaction, last_valid_block_height })
    }

    fn send(&self, payload: &Payload) -> Result<Sent, CheatError> {
        self.wait(|view| self.try_send(view, payload).map(Ok))
    }

    /// Sends a cheat that changes nothing, which ends the open block of an instant chain. It does not wait.
    pub(crate) fn send_empty_cheat(&self) -> Option<Signature> {
        let sent = self.try_send(&self.view(), &Payload::Apply(Vec::new()))?;
        Some(sent.transaction.signatures[0])
    }

    /// Asks the leaders to finalize all that has landed, and says whether the request left. Other chains do not need
    /// one, or cannot hurry.
    pub(crate) fn request_finality(&self) -> bool {
        let view = self.view();
        let is_on_request =
            Policies::of(&view.confirmed).may_request_finality && view.confirmed.cheats().reads_latest();
        !is_on_request || self.try_send(&view, &Payload::Finalize).is_some()
    }

    /// Waits until a cheat has had its effect in a bank with this commitment.
    fn landed(&self, sent: &Sent, commitment: Commitment) -> Result<Landed, CheatError> {
        let signature = sent.transaction.signatures[0];
        let failed = |why: String| Some(Err(CheatError::Failed(why)));
        let mut checked = Instant::now();
        self.wait(|view| {
            let bank = bank_at(view, commitment);
            match bank.signature_status(&signature) {
                Some((_, Err(error))) => return failed(format!("The cheat transaction failed: {error}")),
                Some((slot, Ok(()))) => {
                    let landed = Landed { slot: Slot::new(slot), bank: Arc::clone(bank) };
                    return Some(bank.cheats().refusal(&signature).map_or(Ok(landed), |why| Err(why.clone().into())));
                }
                None => {}
            }
            if bank.block_height() > sent.last_valid_block_height {
                return failed(format!("The cheat expired and changed nothing; `sundog explain {signature}` says why"));
            }
            if checked.elapsed() < CHECK_EVERY {
                return None;
            }
            checked = Instant::now();
            match view.confirmed.simulate(sent.transaction.clone(), None).outcome {
                Ok(_) | Err(TransactionError::AlreadyProcessed | TransactionError::BlockhashNotFound) => None,
                Err(error) => {
                    failed(format!("The cheat cannot land, because the chain has changed since it was sent: {error}"))
                }
            }
        })
    }

    /// Stages the parts of a large write, with a bounded number of them on the way.
    fn stage(&self, parts: &[Payload]) -> Result<(), CheatError> {
        let mut in_flight = VecDeque::new();
        for part in parts {
            if in_flight.len() == PARTS_IN_FLIGHT
                && let Some(oldest) = in_flight.pop_front()
            {
                self.landed(&oldest, Commitment::Confirmed)?;
            }
            in_flight.push_back(self.send(part)?);
        }
        in_flight.iter().try_for_each(|sent| self.landed(sent, Commitment::Confirmed).map(drop))
    }

    pub(crate) fn land(&self, cheats: Vec<Cheat>, commitment: Commitment) -> Result<Landed, CheatError> {
        let bank = Arc::clone(&self.view().processed);
        let whole = Payload::Apply(cheats);
        sundog_cheats::plan(&bank.cheat_state(), &whole)?;
        let Payload::Apply(cheats) = whole else { unreachable!("it was made above") };
        let sender = u64::from_le_bytes(*self.identity().as_array().first_chunk().expect("8 of 32 bytes"));
        let (parts, last) = Payload::compressed(cheats, sender)?;
        check_fees(&bank, &bank.cheat_authority().unwrap_or_default(), parts.len() + 1)?;
        drop(bank);
        let upload = (!parts.is_empty()).then(|| lock(&self.cheats.upload));
        self.stage(&parts)?;
        let sent = self.send(&last)?;
        let confirmed = self.landed(&sent, Commitment::Confirmed)?;
        drop(upload);
        if commitment < Commitment::Finalized {
            return Ok(confirmed);
        }
        self.request_finality();
        self.landed(&sent, commitment)
    }
}

impl Cheater for NodeChain {
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError> {
        Ok(self.land(cheats, Commitment::Finalized)?.clock_slot())
    }

    fn network_reset(&self) -> Vec<Vec<Cheat>> {
        let view = self.view();
        self.genesis
            .as_deref()
            .map(|genesis| network_reset::plan(genesis, &view.confirmed, &view.peers))
            .unwrap_or_default()
    }

    fn is_protected(&self, address: &Pubkey, owner: &Pubkey) -> bool {
        sundog_cheats::is_protected(&self.view().processed.cheat_state(), address, Some(owner))
    }

    fn forks(&self) -> bool {
        self.cheats.imports.forks()
    }

    fn fork_source(&self) -> Option<&dyn ForkSource> {
        Some(&self.cheats.imports)
    }

    fn is_missing(&self, address: &Pubkey, commitment: Commitment) -> bool {
        self.cheats.imports.is_missing(&bank_at(&self.view(), commitment).cheat_state(), address)
    }

    fn import(&self, addresses: &[Pubkey], commitment: Commitment) -> Result<(), CheatError> {
        self.cheats.imports.import(self, addresses, commitment)
    }
}
