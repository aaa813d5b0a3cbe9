//! Somebody else on the chain, who spams and front-runs an app.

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

/// What the stranger is given whenever it has less than half of it.
pub(super) const FUNDS_LAMPORTS: u64 = 1_000_000_000;
/// Enough to create a token account.
const COMPUTE_UNITS: u32 = 100_000;
/// What earlier versions may load by default. In version 1, an absent limit is zero.
const LOADED_BYTES: u32 = 64 << 20;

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
    Version0,
    /// Only if it passes preflight, which it does not under rules that lack this version.
    Version1,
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
    pub(super) fn funded(&self, pool: &Pool, clock: &Clock) -> Option<Pubkey> {
        let (_funding, address) = (lock(&self.funding), self.key.pubkey());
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
        manner: Manner,
    ) -> Option<String> {
        let units = COMPUTE_UNITS + u32::from(self.sent.fetch_add(1, Ordering::Relaxed));
        let price = market.price();
        if manner != Manner::Version1 {
            for data in [[&[2], &units.to_le_bytes()[..]], [&[3], &price.to_le_bytes()[..]]] {
                instructions.push(Instruction::new_with_bytes(
                    compute_budget::ID,
                    &data.concat(),
                    Vec::new(),
                ));
            }
        }

        let (payer, blockhash) = (self.key.pubkey(), latest_blockhash(pool)?);
        let message = match manner {
            Manner::Legacy | Manner::Checked => {
                VersionedMessage::Legacy(Message::new_with_blockhash(&instructions, Some(&payer), &blockhash))
            }
            Manner::Version0 => {
                VersionedMessage::V0(v0::Message::try_compile(&payer, &instructions, &[], blockhash).ok()?)
            }
            Manner::Version1 => {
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
                let lifetime_specifier = blockhash;
                VersionedMessage::V1(v1::Message {
                    header,
                    config,
                    lifetime_specifier,
                    account_keys,
                    instructions,
                })
            }
        };

        let is_checked = matches!(manner, Manner::Checked | Manner::Version1);
        let signed = encode_transaction(&VersionedTransaction::try_new(message, &[&self.key]).ok()?);
        let config = json!({"encoding": "base64", "skipPreflight": !is_checked, "preflightCommitment": "processed"});
        submit(pool, pool.primary, &json!([BASE64_STANDARD.encode(signed), config]))
    }
}
