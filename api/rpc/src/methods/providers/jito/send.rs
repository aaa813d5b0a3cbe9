//! `sendBundle`, and `sendTransaction` as the block engine serves it.

use super::statuses::{Outcome, outcome_of};
use super::{
    TRANSACTIONS_MAX, admission, decode, engine, follows_surfpool, invalid_transaction, sanitize_and_simulate,
    verify_signatures,
};
use crate::{
    block_engine::{BlockEngine, Receipt, id_of},
    chain::{BankView, Chain, Simulation},
    encoding::wire::DecodedTransaction,
    error::RpcError,
    methods::send::{impersonate, landing, newest},
    params::{Params, bank_at},
    request::Call,
};
use serde_json::Value;
use solana_rpc_client_types::config::{RpcSendTransactionConfig, UiTransactionEncoding};
use sundog_types::{Signature, vote::is_simple_vote};

/// How Surfpool's error for a failing bundle begins.
const NOT_EXECUTED: &str = "Jito bundle couldn't be executed";

/// Applies a request's URL to its `sendTransaction` calls. Returns whether they are to be sent as bundles.
pub(crate) fn apply_url(calls: &mut [Call], path: &str, query: &str) -> bool {
    let option = query
        .split('&')
        .find_map(|pair| pair.strip_prefix("bundleOnly"))
        .unwrap_or("=false");
    let is_bundle_only = option.eq_ignore_ascii_case("=true");
    let is_valid = is_bundle_only || option.eq_ignore_ascii_case("=false");
    let skips_preflight = is_bundle_only || path.trim_end_matches('/').ends_with("/api/v1/transactions");

    for call in calls {
        let Call::Method {
            id,
            method,
            params: Some(Value::Array(params)),
        } = call
        else {
            continue;
        };
        if method != "sendTransaction" || params.is_empty() {
            continue;
        }
        if !is_valid {
            *call = Call::Invalid {
                id: id.take(),
                error: RpcError::invalid_params("bundleOnly must be true or false"),
            };
        } else if skips_preflight {
            params.resize(params.len().max(2), Value::Null);
            if params[1].is_null() || params[1].is_object() {
                params[1]["skipPreflight"] = true.into();
            }
        }
    }
    is_bundle_only
}

/// `sendBundle`
pub(crate) fn send_bundle(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let texts: Vec<String> = params.take(0)?;
    Ok(send(chain, &texts, params)?.id.into())
}

/// `sendTransaction` with `bundleOnly=true`
pub(crate) fn send_as_bundle(chain: &dyn Chain, mut params: Params) -> Result<Receipt, RpcError> {
    params.arity(1, 2)?;
    let text = params.take(0)?;
    send(chain, &[text], params)
}

fn send(chain: &dyn Chain, texts: &[String], mut params: Params) -> Result<Receipt, RpcError> {
    let engine = engine(chain)?;
    let skips_signatures = params.field::<bool>(1, "skipSigVerify")? == Some(true);
    let config: RpcSendTransactionConfig = params.config(1)?;
    let mut bundle = decode(
        chain,
        texts,
        config.encoding.unwrap_or(UiTransactionEncoding::Base58),
        TRANSACTIONS_MAX,
    )?;
    for (index, decoded) in bundle.iter_mut().enumerate() {
        if is_simple_vote(&decoded.transaction) {
            return Err(invalid_transaction(index, "a bundle cannot hold votes"));
        }
        if skips_signatures {
            impersonate(chain, decoded)?;
        }
        if let Some(landing) = landing(chain) {
            landing.prepare_preflight(&decoded.transaction);
        }
    }

    let bank = bank_at(chain, newest(chain), config.min_context_slot)?;
    let simulations = sanitize_and_simulate(&*bank, &bundle)?;
    verify_signatures(chain, &bundle)?;
    let mut receipt = receipt_of(engine, &*bank, &bundle, &simulations);

    let is_surfpool = follows_surfpool(chain);
    if is_surfpool {
        check_success(&simulations)?;
    } else {
        admission::check(chain, &*bank, &bundle, &simulations)?;
        receipt.tip_lamports = bid(engine, &receipt)?;
    }

    let packets = bundle.into_iter().map(|decoded| decoded.bytes).collect();
    engine
        .submit_bundle(receipt.clone(), packets)
        .map_err(|refusal| RpcError::busy(refusal.to_string()))?;
    if is_surfpool {
        engine.await_bundle(&receipt.id);
        if let Some((_, progress, _)) = engine.find_bundle(&|known| known.id == receipt.id)
            && let Outcome::Failed(why) = outcome_of(chain, &receipt, progress)
        {
            return Err(RpcError::invalid_params(format!("{NOT_EXECUTED}: {why}")));
        }
    }
    Ok(receipt)
}

fn receipt_of(
    engine: &dyn BlockEngine,
    bank: &dyn BankView,
    bundle: &[DecodedTransaction],
    simulations: &[Simulation],
) -> Receipt {
    let mut tip_lamports = 0_u64;
    for (decoded, simulation) in bundle.iter().zip(simulations) {
        if let Ok(meta) = &simulation.outcome {
            tip_lamports = tip_lamports.saturating_add(engine.tip_of(&decoded.transaction, meta));
        }
    }

    let signatures: Vec<Signature> = bundle.iter().map(|decoded| decoded.transaction.signatures[0]).collect();
    let blockhashes = bundle
        .iter()
        .map(|decoded| decoded.transaction.message.recent_blockhash());
    Receipt {
        id: id_of(&signatures),
        signatures,
        tip_lamports,
        was_viable: simulations.iter().all(|simulation| simulation.error().is_none()),
        last_valid_block_height: blockhashes.filter_map(|hash| bank.last_valid_block_height(hash)).min(),
    }
}

/// A bundle that fails here may succeed on the leader's newer state. It bids at least the minimum, which the leader checks.
fn bid(engine: &dyn BlockEngine, receipt: &Receipt) -> Result<u64, RpcError> {
    let minimum = engine.tip_lamports_min();
    if receipt.was_viable && receipt.tip_lamports < minimum {
        return Err(RpcError::invalid_params(format!(
            "Bundle must tip at least {minimum} lamports"
        )));
    }
    Ok(receipt.tip_lamports.max(minimum))
}

fn check_success(simulations: &[Simulation]) -> Result<(), RpcError> {
    for (number, simulation) in (1..).zip(simulations) {
        if let Some(error) = simulation.error() {
            let message = format!("{NOT_EXECUTED}: simulation failed for transaction {number}: {error}");
            return Err(RpcError::invalid_params(message));
        }
    }
    Ok(())
}
