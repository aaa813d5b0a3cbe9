//! Sends cheats as transactions and waits for them. It runs on the threads of RPC calls, never on the node's.

use crate::run::{chain::NodeChain, imports::Imports};
use solana_keypair::Keypair;
use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_cheats::{Cheat, Payload, Refusal};
use sundog_node::View;
use sundog_platform::lock;
use sundog_rpc::{
    Chain as _, Commitment,
    chain::Submission,
    cheater::{CheatError, Cheater},
    fork_source::ForkSource,
};
use sundog_runtime::Bank;
use sundog_types::{Pubkey, Signature, Slot, transaction::encode_transaction};

/// How often a waiting call looks at the node's view.
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// The cluster counts as halted once it has confirmed nothing for both this time and this many slots.
const HALT_TIME: Duration = Duration::from_secs(10);
const HALT_SLOTS: u32 = 25;
/// A cluster that confirms blocks but roots none for so many of those periods is halted too.
const ROOTLESS_PERIODS: u32 = 6;
/// Parts of a large write that are sent before the first must be confirmed: a megabyte, which fits any queue.
const PARTS_IN_FLIGHT: usize = 256;

/// What a node keeps for cheats.
pub(super) struct Cheats {
    imports: Imports,
    /// Held during a large write, since all of this node's use the same staging accounts.
    upload: Mutex<()>,
}

impl Cheats {
    pub(super) fn new(source: Option<String>) -> Self {
        Self { imports: Imports::new(source), upload: Mutex::new(()) }
    }
}

/// A transaction on its way, and the last block height at which it can land.
type Sent = (Signature, u64);

pub(super) fn bank_at(view: &View, commitment: Commitment) -> &Arc<Bank> {
    match commitment {
        Commitment::Processed => &view.processed,
        Commitment::Confirmed => &view.confirmed,
        Commitment::Finalized => &view.finalized,
    }
}

impl NodeChain {
    /// Calls `poll` until it has a result, or the cluster halts.
    fn wait<T>(&self, mut poll: impl FnMut(&View) -> Option<Result<T, CheatError>>) -> Result<T, CheatError> {
        let mut progress = [(Slot::ZERO, Instant::now()); 2];
        loop {
            let view = self.view();
            if let Some(result) = poll(&view) {
                return result;
            }
            let period = HALT_TIME.max(view.processed.slot_time(view.processed.slot()).duration * HALT_SLOTS);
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
            std::thread::sleep(LOOK_EVERY);
        }
    }

    fn send(&self, authority: &Keypair, payload: &Payload) -> Result<Sent, CheatError> {
        self.wait(|view| {
            let blockhash = view.confirmed.last_blockhash();
            let last_valid = view.confirmed.last_valid_block_height(&blockhash)?;
            let transaction = payload.sign(authority, blockhash, rand::random());
            let signature = transaction.signatures[0];
            let bytes = encode_transaction(&transaction);
            let submission =
                Submission { bytes, signature, last_valid_block_height: Some(last_valid), retries_max: None };
            self.submit(submission).ok().map(|()| Ok((signature, last_valid)))
        })
    }

    /// Waits until a transaction has reached a commitment, and returns its slot.
    fn landed(&self, (signature, last_valid): Sent, commitment: Commitment) -> Result<Slot, CheatError> {
        self.wait(|view| match bank_at(view, commitment).signature_status(&signature) {
            Some((slot, Ok(()))) => Some(Ok(Slot::new(slot))),
            Some((_, Err(error))) => Some(Err(CheatError::Failed(format!("The cheat transaction failed: {error}")))),
            None if bank_at(view, commitment).block_height() > last_valid => Some(Err(CheatError::Failed(format!(
                "The cheat expired and changed nothing; `sundog explain {signature}` says why"
            )))),
            None => None,
        })
    }

    pub(super) fn land(&self, cheats: Vec<Cheat>, commitment: Commitment) -> Result<Slot, CheatError> {
        let authority = self.faucet.as_ref().expect("a node without the authority's key takes no cheats");
        let whole = Payload::Apply(cheats);
        sundog_cheats::plan(&self.view().processed.cheat_state(), &whole)?;
        let Payload::Apply(cheats) = whole else { unreachable!("it was made above") };
        let sender = u64::from_le_bytes(*self.node().identity.as_array().first_chunk().expect("8 of 32 bytes"));
        let (parts, last) = Payload::of(cheats, sender)?;
        let upload = (!parts.is_empty()).then(|| lock(&self.cheats.upload));
        for window in parts.chunks(PARTS_IN_FLIGHT) {
            let sent: Vec<Sent> = window.iter().map(|part| self.send(authority, part)).collect::<Result<_, _>>()?;
            sent.into_iter().try_for_each(|sent| self.landed(sent, Commitment::Confirmed).map(drop))?;
        }
        let sent = self.send(authority, &last)?;
        self.landed(sent, Commitment::Confirmed)?;
        if last.is_staged(&self.view().confirmed.cheat_state()) {
            return Err(CheatError::Failed(Refusal::Incomplete.to_string()));
        }
        drop(upload);
        self.landed(sent, commitment)
    }
}

impl Cheater for NodeChain {
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError> {
        let slot = self.land(cheats, Commitment::Finalized)?;
        let bank = Arc::clone(&self.view().finalized);
        Ok(Slot::new(slot.get() + (bank.clock().slot - bank.slot().get())))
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
