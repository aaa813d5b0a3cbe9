//! `sendBundle`, and `sendTransaction` as the block engine serves it.

use super::statuses::{Outcome, outcome_of};
use super::{
    TRANSACTIONS_MAX, decode, engine, follows_surfpool, invalid_transaction, sanitize_and_simulate, verify_signatures,
};
use crate::{
    block_engine::{BlockEngine, Receipt, id_of},
    chain::{BankView, Chain, Simulation},
    commitment::Commitment,
    encoding::wire::DecodedTransaction,
    error::RpcError,
    methods::send::{impersonate, landing, newest, sanitize},
    params::{Params, bank_at},
    request::Call,
};
use serde_json::Value;
use solana_rpc_client_types::config::{RpcSendTransactionConfig, UiTransactionEncoding};
use solana_transaction_error::TransactionError;
use std::collections::BTreeSet;
use sundog_types::{Pubkey, Signature, vote::is_simple_vote};

/// A transaction that names an address with this prefix must not be front-run.
const DONT_FRONT: &str = "jitodontfront";
/// How Surfpool's error for a failing bundle begins.
const NOT_EXECUTED: &str = "Jito bundle couldn't be executed";

/// Applies a request's URL to its `sendTransaction` calls. Returns whether they are to be sent as bundles.
pub(crate) fn apply_url(calls: &mut [Call], path: &str, query: &str) -> bool {
    let option = query.split('&').find_map(|pair| pair.strip_prefix("bundleOnly")).unwrap_or("=false");
    let is_bundle_only = option.eq_ignore_ascii_case("=true");
    let is_valid = is_bundle_only || option.eq_ignore_ascii_case("=false");
    let skips_preflight = is_bundle_only || path.trim_end_matches('/').ends_with("/api/v1/transactions");

    for call in calls {
        let Call::Method { id, method, params: Some(Value::Array(params)) } = call else { continue };
        if method != "sendTransaction" || params.is_empty() {
            continue;
        }
        if !is_valid {
            *call =
                Call::Invalid { id: id.take(), error: RpcError::invalid_params("bundleOnly must be true or false") };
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
    let mut bundle = decode(chain, texts, config.encoding.unwrap_or(UiTransactionEncoding::Base58), TRANSACTIONS_MAX)?;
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
        check_unprocessed(chain, &receipt.signatures)?;
        check_dont_front(&bundle)?;
        check_tip_accounts(engine, &*bank, &bundle, &simulations)?;
        receipt.tip_lamports = bid(engine, &receipt)?;
    }

    let packets = bundle.into_iter().map(|decoded| decoded.bytes).collect();
    engine.submit_bundle(receipt.clone(), packets).map_err(|refusal| RpcError::busy(refusal.to_string()))?;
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
    let blockhashes = bundle.iter().map(|decoded| decoded.transaction.message.recent_blockhash());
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
        return Err(RpcError::invalid_params(format!("Bundle must tip at least {minimum} lamports")));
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

fn check_unprocessed(chain: &dyn Chain, signatures: &[Signature]) -> Result<(), RpcError> {
    let mut statuses = signatures.iter().filter_map(|signature| chain.signature_status(signature, false));
    if statuses.any(|status| status.commitment >= Commitment::Confirmed) {
        return Err(RpcError::invalid_params("bundle contains an already processed transaction"));
    }
    Ok(())
}

/// Protected transactions must lead the bundle together, and each must share a signer with the first.
fn check_dont_front(bundle: &[DecodedTransaction]) -> Result<(), RpcError> {
    let mut is_leading = true;
    for (index, decoded) in bundle.iter().enumerate() {
        let keys = decoded.transaction.message.static_account_keys();
        let is_protected = keys.iter().any(|key| key.to_string().starts_with(DONT_FRONT));
        is_leading &= is_protected && signers(decoded).iter().any(|signer| signers(&bundle[0]).contains(signer));

        if is_protected && !is_leading {
            let why = "it names a jitodontfront address, so it must come first, or follow only such transactions and \
                       share a signer with the first";
            return Err(invalid_transaction(index, why));
        }
    }
    Ok(())
}

fn signers(decoded: &DecodedTransaction) -> &[Pubkey] {
    &decoded.transaction.message.static_account_keys()[..decoded.transaction.signatures.len()]
}

fn check_tip_accounts(
    engine: &dyn BlockEngine,
    bank: &dyn BankView,
    bundle: &[DecodedTransaction],
    simulations: &[Simulation],
) -> Result<(), RpcError> {
    let mut locks_one = false;
    for (decoded, simulation) in bundle.iter().zip(simulations) {
        let message = &decoded.transaction.message;
        let (_, loaded) = sanitize(bank, &decoded.transaction)?;
        let keys = message.static_account_keys().iter().chain(&loaded.writable).enumerate();

        for (index, address) in keys.filter(|(_, key)| engine.tip_accounts().contains(key)) {
            locks_one |= message.is_maybe_writable_with_reserved_addresses(index, None::<&BTreeSet<Pubkey>>);

            // Older ledgers and hand-made clusters have no tip accounts in their genesis.
            if let Some(TransactionError::InsufficientFundsForRent { account_index }) = simulation.error()
                && usize::from(*account_index) == index
            {
                return Err(RpcError::invalid_params(format!(
                    "The tip account {address} does not exist on this chain, and the tip does not cover its rent; \
                     airdrop 0.001 SOL to each tip account, or start a new localnet"
                )));
            }
        }
    }

    let none = "Bundles must write lock at least one tip account to be eligible for the auction.";
    if locks_one { Ok(()) } else { Err(RpcError::invalid_params(none)) }
}
