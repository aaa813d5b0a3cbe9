//! Somebody else on the chain, whose transactions show up in an app's blocks and histories.

use super::{balance, confirm, fund, latest_blockhash, submit};
use crate::{call::Call, lock, server::Shared};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage, v0};
use solana_sdk_ids::compute_budget;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU16, Ordering},
};
use sundog_types::{Pubkey, transaction::encode_transaction};

/// What the stranger is given whenever it has less than half of it.
const FUNDS_LAMPORTS: u64 = 1_000_000_000;
/// More than the stranger ever has.
const UNCOVERED_LAMPORTS: u64 = 5 * FUNDS_LAMPORTS;
/// Enough to create a token account.
const COMPUTE_UNITS: u32 = 100_000;
/// The most accounts of one request whose histories it appears in. They fit into one transaction.
const ACCOUNTS_MAX: usize = 16;
/// For how many further blocks it stays when an app follows blocks, because the app may only sample them.
const STAY_BLOCKS: u32 = 16;

pub(crate) struct Stranger {
    key: Keypair,
    /// Added to the compute unit limit, so that equal transactions get different signatures.
    sent: AtomicU16,
    /// Locked during an airdrop. Several at once could cover the transfer that must fail.
    funding: Mutex<()>,
    /// Locked while a transaction is made to fail. Sends wait for that, or an impatient resend would win the race.
    pub race: tokio::sync::Mutex<()>,
}

/// How a transaction is encoded and sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Manner {
    Legacy,
    Versioned,
    /// Legacy, and only if it passes preflight.
    Checked,
}

impl Default for Stranger {
    fn default() -> Self {
        Self {
            key: Keypair::new(),
            sent: AtomicU16::new(0),
            funding: Mutex::default(),
            race: tokio::sync::Mutex::default(),
        }
    }
}

impl Stranger {
    /// Its address, once that has funds. A reset can take them away at any time.
    pub(super) fn funded(&self, shared: &Shared) -> Option<Pubkey> {
        let (_funding, address) = (lock(&self.funding), self.key.pubkey());
        if balance(&shared.pool, &address)? < FUNDS_LAMPORTS / 2 {
            fund(shared, &address, FUNDS_LAMPORTS)?;
        }
        Some(address)
    }

    /// Returns the signature if the node accepted the transaction.
    pub(super) fn send(&self, shared: &Shared, mut instructions: Vec<Instruction>, manner: Manner) -> Option<String> {
        let units = COMPUTE_UNITS + u32::from(self.sent.fetch_add(1, Ordering::Relaxed));
        for data in [[&[2], &units.to_le_bytes()[..]], [&[3], &shared.market.price().to_le_bytes()[..]]] {
            instructions.push(Instruction::new_with_bytes(compute_budget::ID, &data.concat(), Vec::new()));
        }

        let (payer, blockhash) = (self.key.pubkey(), latest_blockhash(&shared.pool)?);
        let message = if manner == Manner::Versioned {
            VersionedMessage::V0(v0::Message::try_compile(&payer, &instructions, &[], blockhash).ok()?)
        } else {
            VersionedMessage::Legacy(Message::new_with_blockhash(&instructions, Some(&payer), &blockhash))
        };
        let signed = encode_transaction(&VersionedTransaction::try_new(message, &[&self.key]).ok()?);
        let config = json!({"encoding": "base64", "skipPreflight": manner != Manner::Checked, "preflightCommitment": "processed"});
        submit(&shared.pool, shared.pool.primary, &json!([BASE64_STANDARD.encode(signed), config]))
    }

    /// Sends these accounts dust in both encodings, and a transfer that fails. None of it moves a lamport.
    fn spam(&self, shared: &Shared, accounts: &[Pubkey]) -> Option<Vec<String>> {
        let address = self.funded(shared)?;
        let mut signatures = Vec::new();
        for (lamports, manner) in [(0, Manner::Versioned), (UNCOVERED_LAMPORTS, Manner::Legacy), (0, Manner::Legacy)] {
            let transfers = accounts.iter().map(|account| transfer(&address, account, lamports)).collect();
            signatures.extend(self.send(shared, transfers, manner));
        }
        (!signatures.is_empty()).then_some(signatures)
    }
}

/// Puts the stranger's transactions into these accounts' histories, and waits for that. Returns the last account.
pub(super) fn visit(shared: &Shared, accounts: &[String]) -> Option<String> {
    // Signers come first, and the recipients, whose histories apps watch, come last.
    let keys: Vec<Pubkey> = accounts.iter().rev().filter_map(|key| key.parse().ok()).take(ACCOUNTS_MAX).collect();
    let last = keys.first()?.to_string();
    for signature in shared.stranger.spam(shared, &keys)? {
        if !confirm(shared, &signature) {
            break;
        }
    }
    Some(last)
}

/// The same for the account that a read or a subscription is about. If it has none, they go to an unrelated one.
pub(super) fn visit_reader(shared: &Arc<Shared>, call: &Call) -> Option<String> {
    let mut subjects = call.subjects().into_iter().chain(call.param(0)["mentionsAccountOrProgram"].as_str());
    if let Some(account) = subjects.find(|subject| subject.parse::<Pubkey>().is_ok()) {
        return visit(shared, &[account.to_owned()]);
    }

    let (shared, unrelated) = (Arc::clone(shared), Keypair::new().pubkey());
    let account = visit(&shared, &[unrelated.to_string()])?;
    let end_height = shared.clock.deadline(STAY_BLOCKS);
    tokio::task::spawn_blocking(move || {
        while !shared.clock.has_reached(end_height) && shared.stranger.spam(&shared, &[unrelated]).is_some() {
            shared.clock.wait_until(1, || false);
        }
    });
    Some(account)
}
