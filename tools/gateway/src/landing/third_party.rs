//! Another user of the chain, who spams and front-runs an app.

use super::{Market, balance, fund, latest_blockhash, submit};
use crate::{clock::Clock, pool::Pool};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::json;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage, v0, v1};
use solana_sdk_ids::compute_budget;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::{
    Mutex,
    atomic::{AtomicU16, Ordering},
};
use sundog_types::{Pubkey, lock, transaction::encode_transaction};

/// The airdrop that the third party gets whenever it has less than half of this amount.
pub(super) const FUNDS_LAMPORTS: u64 = 1_000_000_000;
/// Enough to create a token account.
const COMPUTE_UNITS: u32 = 100_000;
/// What earlier versions may load by default. In version 1, an absent limit is zero.
const LOADED_BYTES: u32 = 64 << 20;

pub(crate) struct ThirdParty {
    key: Keypair,
    /// Added to the compute unit limit, so that equal transactions get different signatures.
    sent: AtomicU16,
    /// Locked during an airdrop. Several airdrops at once could fund the spam transfer that is meant to fail.
    funding: Mutex<()>,
    /// Locked while a transaction is made to fail. Sends wait for it, or an early resend would land first.
    pub busy: tokio::sync::Mutex<()>,
}

/// How a transaction is encoded and sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SendMode {
    Legacy,
    Version0,
    /// Sent with preflight, which fails under rules that lack this version.
    Version1,
    LegacyWithPreflight,
}

impl Default for ThirdParty {
    fn default() -> Self {
        Self {
            key: Keypair::new(),
            sent: AtomicU16::new(0),
            funding: Mutex::default(),
            busy: tokio::sync::Mutex::default(),
        }
    }
}

impl ThirdParty {
    /// Makes the product's sends wait until the guard is dropped.
    pub(crate) async fn pause_sends(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.busy.lock().await
    }

    /// Waits until no transaction is being made to fail.
    pub(crate) async fn wait_until_idle(&self) {
        let _busy = self.busy.lock().await;
    }

    /// Returns its address, after an airdrop if it needs one. A reset can take its funds away at any time.
    pub(super) fn funded_address(&self, pool: &Pool, clock: &Clock) -> Option<Pubkey> {
        let _funding = lock(&self.funding);
        let address = self.key.pubkey();
        if balance(pool, &address)? < FUNDS_LAMPORTS / 2 {
            fund(pool, clock, &address, FUNDS_LAMPORTS)?;
        }
        Some(address)
    }

    /// Returns the signature if the node accepted the transaction.
    pub(super) fn send(
        &self,
        pool: &Pool,
        market: &Market,
        mut instructions: Vec<Instruction>,
        mode: SendMode,
    ) -> Option<String> {
        let units = COMPUTE_UNITS + u32::from(self.sent.fetch_add(1, Ordering::Relaxed));
        let price = market.price();

        // Version 1 has the compute unit limit and the price in its config. The other versions need the
        // instructions `SetComputeUnitLimit` (2) and `SetComputeUnitPrice` (3).
        if mode != SendMode::Version1 {
            for data in [[&[2], &units.to_le_bytes()[..]], [&[3], &price.to_le_bytes()[..]]] {
                instructions.push(Instruction::new_with_bytes(
                    compute_budget::ID,
                    &data.concat(),
                    Vec::new(),
                ));
            }
        }

        let payer = self.key.pubkey();
        let blockhash = latest_blockhash(pool)?;
        let message = match mode {
            SendMode::Legacy | SendMode::LegacyWithPreflight => {
                VersionedMessage::Legacy(Message::new_with_blockhash(&instructions, Some(&payer), &blockhash))
            }
            SendMode::Version0 => {
                VersionedMessage::V0(v0::Message::try_compile(&payer, &instructions, &[], blockhash).ok()?)
            }
            SendMode::Version1 => {
                let Message {
                    header,
                    account_keys,
                    instructions,
                    ..
                } = Message::new(&instructions, Some(&payer));
                let config = v1::TransactionConfig::empty()
                    .with_compute_unit_limit(units)
                    .with_loaded_accounts_data_size_limit(LOADED_BYTES)
                    .with_priority_fee((price * u64::from(units)).div_ceil(1_000_000));
                VersionedMessage::V1(v1::Message {
                    header,
                    config,
                    lifetime_specifier: blockhash,
                    account_keys,
                    instructions,
                })
            }
        };

        let runs_preflight = matches!(mode, SendMode::LegacyWithPreflight | SendMode::Version1);
        let signed = encode_transaction(&VersionedTransaction::try_new(message, &[&self.key]).ok()?);
        let config =
            json!({"encoding": "base64", "skipPreflight": !runs_preflight, "preflightCommitment": "processed"});
        submit(pool, pool.primary, &json!([BASE64_STANDARD.encode(signed), config]))
    }
}
