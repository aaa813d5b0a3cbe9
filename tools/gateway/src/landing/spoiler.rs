//! Makes a transaction fail on chain after it has passed preflight.
//!
//! Cheats in real blocks take its accounts away, and give them back once it has failed. The app is then poorer only by
//! the fee, and a new transaction succeeds.

use super::{CONFIRM_WAIT_BLOCKS, balance, confirm, preflight, submit};
use crate::{Transaction, call::Call, pool::Pool, shared::Shared, tables::Tables};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_message::VersionedMessage;
use solana_sdk_ids::{bpf_loader_upgradeable, stake, system_program, vote};
use std::sync::Arc;
use sundog_net::client::WithContext;
use sundog_types::Pubkey;

/// The most accounts that change their owner. Further ones stay as they are.
const ACCOUNTS_MAX: usize = 8;
/// No program has this address, so none can write to the accounts that it owns.
const NOBODY: Pubkey = Pubkey::new_from_array([0x5d; 32]);
/// A cheat on an account of these programs has effects that cannot be undone.
const SPARED_OWNERS: [Pubkey; 3] = [stake::ID, vote::ID, bpf_loader_upgradeable::ID];
/// How long the app's earlier transactions get to land, so that they do not fail too.
const QUIET_BLOCKS: u32 = 3;

/// A new value for one field of an account.
struct Change {
    address: String,
    field: &'static str,
    value: Value,
}

/// Lands a send as a failed transaction, and returns its signature and its error. `None` if the chain has no cheatcodes,
/// or if the transaction fails preflight or depends on none of its accounts.
pub(crate) fn fail_on_chain(shared: &Arc<Shared>, call: &Call) -> Option<(String, String)> {
    let pool = &shared.pool;
    let message = call.decode()?.message;
    let params = preflight(pool, call)?;
    shared.clock.wait_until(QUIET_BLOCKS, || false);

    let mut transaction = call.transaction()?;
    Tables::default().resolve(pool, &mut transaction);
    let mut originals = owners(pool, &transaction, message.header().num_required_signatures.into());
    let mut changes = Vec::new();
    for Change { address, field, .. } in &originals {
        changes.push(Change { address: address.clone(), field, value: NOBODY.to_string().into() });
    }

    let payer = message.static_account_keys()[0];
    let funds = balance(pool, &payer)?;
    let reserve = fee_and_rent(pool, &message)?.min(funds);
    let set_funds = |lamports: u64| Change { address: payer.to_string(), field: "lamports", value: lamports.into() };
    changes.push(set_funds(reserve));
    let is_drained = apply(shared, &changes).last() == Some(&true);

    let failure = execution_error(pool, call).and_then(|error| Some((submit(pool, pool.primary, &params)?, error)));
    if let Some((signature, _)) = &failure {
        confirm(&shared.pool, &shared.clock, signature);
    }

    if is_drained {
        originals.push(set_funds(balance(pool, &payer).unwrap_or(reserve).saturating_add(funds - reserve)));
    }
    apply(shared, &originals);
    failure
}

/// The present owners of the accounts that a transaction may debit or whose data it may write, apart from its payer.
fn owners(pool: &Pool, transaction: &Transaction, signers: usize) -> Vec<Change> {
    let mut owners = Vec::new();
    for (index, address) in transaction.writes.iter().enumerate().skip(1) {
        let account = account(pool, address);
        let Some(owner) = account["owner"].as_str().and_then(|owner| owner.parse::<Pubkey>().ok()) else { continue };

        // Anyone can credit a wallet, and without its nonce account a transaction would not land at all.
        let is_needed = owner != system_program::ID || index < signers && account["space"] == 0;
        if is_needed && !SPARED_OWNERS.contains(&owner) && owners.len() < ACCOUNTS_MAX {
            owners.push(Change { address: address.clone(), field: "owner", value: owner.to_string().into() });
        }
    }
    owners
}

/// The least balance with which a payer gets this message into a block.
fn fee_and_rent(pool: &Pool, message: &VersionedMessage) -> Option<u64> {
    // A durable nonce is not a blockhash that the node knows a price for.
    let mut message = message.clone();
    message.set_recent_blockhash(super::latest_blockhash(pool)?);
    let params = json!([BASE64_STANDARD.encode(message.serialize()), {"commitment": "processed"}]);
    let fee = pool.client(pool.primary).request::<WithContext<u64>>("getFeeForMessage", &params).ok()?.value;

    let rent = pool.ledger().rent_minimum(0).ok()?;
    fee.checked_add(rent)
}

/// Null if the account does not exist.
fn account(pool: &Pool, address: &str) -> Value {
    let config = json!({"commitment": "confirmed", "encoding": "base64", "dataSlice": {"offset": 0, "length": 0}});
    pool.client(pool.primary).request::<Value>("getAccountInfo", &json!([address, config])).unwrap_or_default()["value"]
        .take()
}

/// Makes all changes at once, and waits until they are confirmed. Returns whether each one took effect.
fn apply(shared: &Arc<Shared>, changes: &[Change]) -> Vec<bool> {
    // A cheat's call returns only once it is finalized, and the app cannot be kept waiting for that long.
    let mut calls = Vec::new();
    for Change { address, field, value } in changes {
        let client = shared.pool.client(shared.pool.primary).clone();
        let params = json!([address, {*field: value}]);
        calls.push(std::thread::spawn(move || client.request::<Value>("surfnet_setAccount", &params).is_ok()));
    }

    let mut applied = Vec::new();
    for (change, call) in changes.iter().zip(calls) {
        let is_visible = || account(&shared.pool, &change.address)[change.field] == change.value;
        shared.clock.wait_until(CONFIRM_WAIT_BLOCKS, || call.is_finished() || is_visible());
        applied.push(is_visible() || call.join().unwrap_or_default());
    }
    applied
}

/// The error with which a send would now be included in a block.
fn execution_error(pool: &Pool, call: &Call) -> Option<String> {
    let config = json!({"encoding": call.option("encoding"), "commitment": "processed"});
    let error = pool.simulate(call.param(0), &config).ok()??;
    error.get("InstructionError").or(error.get("InsufficientFundsForRent")).map(|_| error.to_string())
}
