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
use sundog_client::WithContext;
use sundog_rpc::Commitment;
use sundog_types::Pubkey;

/// The most accounts that change their owner. Further ones stay as they are.
const ACCOUNTS_MAX: usize = 8;
/// No program has this address, so none can write to the accounts that it owns.
const UNUSED_OWNER: Pubkey = Pubkey::new_from_array([0x5d; 32]);
/// A cheat on an account of these programs has effects that cannot be undone.
const EXEMPT_OWNERS: [Pubkey; 3] = [stake::ID, vote::ID, bpf_loader_upgradeable::ID];
/// How long the app's earlier transactions get to land, so that they do not fail too.
const QUIET_BLOCKS: u32 = 3;

/// A new value for one field of an account.
#[derive(Clone, Copy, PartialEq)]
enum Change {
    Owner(Pubkey),
    Lamports(u64),
}

/// Lands a send as a failed transaction, and returns its signature and its error. `None` if the chain has no
/// cheatcodes, or if the transaction fails preflight or depends on none of its accounts.
pub(crate) fn fail_on_chain(shared: &Arc<Shared>, call: &Call) -> Option<(String, String)> {
    let pool = &shared.pool;
    let message = call.decode()?.message;
    let params = preflight(pool, call)?;
    shared.clock.sleep_blocks(QUIET_BLOCKS);

    // Take away the accounts that the transaction writes.
    let mut transaction = call.transaction()?;
    Tables::default().resolve(pool, &mut transaction);
    let mut originals = owners(pool, &transaction, message.header().num_required_signatures.into());
    let mut changes: Vec<_> = originals
        .iter()
        .map(|(address, _)| (address.clone(), Change::Owner(UNUSED_OWNER)))
        .collect();

    // Leave the payer just enough to get the transaction into a block.
    let payer = message.static_account_keys()[0];
    let funds = balance(pool, &payer)?;
    let reserve = fee_and_rent(pool, &message)?.min(funds);
    let set_funds = |lamports| (payer.to_string(), Change::Lamports(lamports));
    changes.push(set_funds(reserve));
    let applied = apply(shared, &changes);
    let is_payer_drained = applied.last() == Some(&true);

    // From here on, every path must restore the accounts.
    let mut failure = None;
    if let Some(error) = execution_error(pool, call)
        && let Some(signature) = submit(pool, pool.primary, &params)
    {
        confirm(pool, &shared.clock, &signature);
        failure = Some((signature, error));
    }

    if is_payer_drained {
        // Add back what we took instead of restoring the old balance, so that the fee stays paid.
        let remaining = balance(pool, &payer).unwrap_or(reserve);
        originals.push(set_funds(remaining.saturating_add(funds - reserve)));
    }
    apply(shared, &originals);
    failure
}

/// The present owners of the accounts that a transaction may debit or whose data it may write, apart from its payer.
fn owners(pool: &Pool, transaction: &Transaction, signers: usize) -> Vec<(String, Change)> {
    let mut owners = Vec::new();
    for (index, address) in transaction.writes.iter().enumerate().skip(1) {
        // One byte tells whether the account has any data.
        let head = pool
            .client(pool.primary)
            .account_slice(address, Commitment::Confirmed, Some(0..1));
        let Ok(Some(account)) = head else { continue };

        // Anyone can credit a wallet, and without its nonce account a transaction would not land at all.
        let is_needed = account.owner != system_program::ID || (index < signers && account.data.is_empty());
        if is_needed && !EXEMPT_OWNERS.contains(&account.owner) && owners.len() < ACCOUNTS_MAX {
            owners.push((address.clone(), Change::Owner(account.owner)));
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
    let fee = pool
        .client(pool.primary)
        .request::<WithContext<u64>>("getFeeForMessage", &params)
        .ok()?
        .value;

    let rent = pool.ledger().rent_minimum(0).ok()?;
    fee.checked_add(rent)
}

/// Whether the confirmed state of an account shows this change.
fn is_confirmed(pool: &Pool, address: &str, change: Change) -> bool {
    let account = pool
        .client(pool.primary)
        .account_slice(&address, Commitment::Confirmed, Some(0..0))
        .ok()
        .flatten();
    account.is_some_and(|account| [Change::Owner(account.owner), Change::Lamports(account.lamports)].contains(&change))
}

/// Makes all changes at once, and waits until they are confirmed. Returns whether each one took effect.
fn apply(shared: &Arc<Shared>, changes: &[(String, Change)]) -> Vec<bool> {
    // A cheat's call returns only once it is finalized, and the app cannot be kept waiting for that long.
    let mut calls = Vec::new();
    for (address, change) in changes {
        let client = shared.pool.client(shared.pool.primary).clone();
        let params = match change {
            Change::Owner(owner) => json!([address, {"owner": owner.to_string()}]),
            Change::Lamports(lamports) => json!([address, {"lamports": lamports}]),
        };
        calls.push(std::thread::spawn(move || {
            client.request::<Value>("surfnet_setAccount", &params).is_ok()
        }));
    }

    let mut applied = Vec::new();
    for ((address, change), call) in changes.iter().zip(calls) {
        let is_visible = || is_confirmed(&shared.pool, address, *change);
        shared
            .clock
            .wait_until(CONFIRM_WAIT_BLOCKS, || call.is_finished() || is_visible());
        applied.push(is_visible() || call.join().unwrap_or_default());
    }
    applied
}

/// The error with which a send would now be included in a block.
fn execution_error(pool: &Pool, call: &Call) -> Option<String> {
    let config = json!({"encoding": call.option("encoding"), "commitment": "processed"});
    let error = pool.simulate(call.param(0), &config).ok()??;
    if error.get("InstructionError").is_none() && error.get("InsufficientFundsForRent").is_none() {
        return None;
    }
    Some(error.to_string())
}
