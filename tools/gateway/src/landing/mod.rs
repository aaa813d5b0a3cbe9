//! What happens to a transaction between its acceptance and a block. Everything here blocks its thread.

mod bidding;
mod failure;
mod front_run;
mod leaders;
mod market;
mod minority_fork;
mod root_bank;
mod skipped_slots;
mod spam;
mod third_party;

pub(crate) use bidding::{await_price, congest, fill_fee_history};
pub(crate) use failure::fail_on_chain;
pub(crate) use front_run::{creates_account, front_run};
pub(crate) use leaders::Leaders;
pub(crate) use market::Market;
pub(crate) use minority_fork::fork;
pub(crate) use root_bank::{accept_unrooted, unrooted_table};
pub(crate) use third_party::ThirdParty;

use crate::{
    Commitment,
    call::Call,
    clock::Clock,
    fault::{Kind, SEND},
    pool::Pool,
    shared::Shared,
    tables::Tables,
};
use serde_json::{Value, json};
use std::sync::Arc;
use sundog_faults::{Diversion, DiversionStep};
use sundog_runtime::bank::bundle::TIP_ACCOUNTS;
use sundog_types::{Hash, Pubkey};

/// The longest wait for one of the gateway's own transactions, in blocks.
const CONFIRM_WAIT_BLOCKS: u32 = 40;
/// The longest wait for a change of the chain to be finalized, in blocks.
const FINALITY_WAIT_BLOCKS: u32 = 40;

/// Changes the chain around a call, with `skip`, `congestion` or `strangers`. Returns the leader or account involved.
pub(crate) fn inject_chain_fault(shared: &Arc<Shared>, call: &Call, kind: Kind, length: u32) -> Option<String> {
    let writes = || {
        let mut transaction = call.transaction()?;
        Tables::default().resolve(&shared.pool, &mut transaction);
        Some(transaction.writes)
    };
    match kind {
        Kind::Skip => skipped_slots::skip_around(shared, call, length).map(|node| format!("node-{node}")),
        Kind::Congestion => congest(shared, &writes()?, length),
        Kind::Strangers if call.method == SEND => spam::spam_accounts(shared, &writes()?),
        Kind::Strangers => spam::spam_subject_of(shared, call),
        _ => None,
    }
}

/// Tells the primary node what to do with the copies of a transaction that it forwards. `None` if that fails.
pub(crate) fn divert(shared: &Shared, signature: &str, step: DiversionStep) -> Option<()> {
    let diversion = Diversion {
        signature: signature.parse().ok()?,
        step,
    };
    shared.control.divert(shared.pool.primary, diversion).ok()
}

/// Sends those of a bundle's transactions that name a tip account. Whoever sees an abandoned block may rebroadcast any
/// part of it, and this part hurts the sender most.
pub(crate) fn rebroadcast_tips(pool: &Pool, call: &Call) {
    let config = json!({"encoding": call.option("encoding"), "skipPreflight": true});
    for (index, transaction) in call.decode_all().iter().enumerate() {
        let keys = transaction.message.static_account_keys();
        if keys.iter().any(|key| TIP_ACCOUNTS.contains(key)) {
            submit(pool, pool.primary, &json!([call.param(0)[index], config]));
        }
    }
}

/// Checks a `sendTransaction` call as a node would, without sending it. Returns the parameters that send it later, or
/// `None` if the node would refuse it, so that the app gets the node's own error.
fn preflight(pool: &Pool, call: &Call) -> Option<Value> {
    if call.option("skipPreflight") != true {
        let config = json!({
            "encoding": call.option("encoding"),
            "commitment": call.commitment().name(),
            "minContextSlot": call.option("minContextSlot"),
            "sigVerify": call.option("skipSigVerify") != true,
        });
        let error = pool.simulate(call.param(0), &config).ok()?;
        if error.is_some() {
            return None;
        }
    }

    let mut config = call.param(1).as_object().cloned().unwrap_or_default();
    config.insert("skipPreflight".to_owned(), true.into());
    config.remove("minContextSlot");
    Some(json!([call.param(0), config]))
}

/// Airdrops to one of the gateway's own keys, and waits for that.
fn fund(pool: &Pool, clock: &Clock, key: &Pubkey, lamports: u64) -> Option<()> {
    let airdrop = pool.client(pool.primary).request_airdrop(key, lamports).ok()?;
    if !confirm(pool, clock, &airdrop) {
        return None;
    }
    Some(())
}

/// Waits for a transaction. Returns whether it was confirmed in time.
fn confirm(pool: &Pool, clock: &Clock, signature: &str) -> bool {
    clock.wait_until(CONFIRM_WAIT_BLOCKS, || {
        pool.commitment_of(pool.primary, signature) >= Some(Commitment::Confirmed)
    })
}

fn latest_blockhash(pool: &Pool) -> Option<Hash> {
    Some(pool.client(pool.primary).latest_blockhash().ok()?.value.blockhash)
}

fn balance(pool: &Pool, key: &Pubkey) -> Option<u64> {
    pool.client(pool.primary)
        .balance(key, Commitment::Processed.into())
        .ok()
}

/// Sends a transaction through a node. Returns its signature if the node accepted it.
pub(crate) fn submit(pool: &Pool, node: usize, params: &Value) -> Option<String> {
    pool.client(node).request(SEND, params).ok()
}
