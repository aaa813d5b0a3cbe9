//! Jito's JSON-RPC for bundles, and Surfpool's variant of it (protocol/rpc.md#bundles).

mod admission;
pub(crate) mod send;
pub(crate) mod simulate;
pub(crate) mod statuses;
pub(crate) mod tips;

use crate::{
    block_engine::{BlockEngine, TRANSACTIONS_MAX},
    chain::{BankView, Chain, Simulation},
    cheater::Landing,
    encoding::wire::{DecodedTransaction, decode_transaction},
    error::{INVALID_PARAMS, RpcError},
    methods::send::{landing, sanitize},
};
use solana_rpc_client_types::config::UiTransactionEncoding;
use std::collections::BTreeSet;

/// What all paths of the block engine have in common.
pub(crate) const PATH: &str = "/api/v1/";
/// The HTTP status with which the block engine reports invalid parameters. Its clients throw on it.
pub(crate) const BAD_REQUEST: u16 = 400;

/// Whose rules apply. Surfpool executes whatever is sent before it responds, and so does a chain that stands in for it.
pub(crate) fn follows_surfpool(chain: &dyn Chain) -> bool {
    landing(chain).is_some_and(Landing::confirms_sends)
}

fn engine(chain: &dyn Chain) -> Result<&dyn BlockEngine, RpcError> {
    chain.block_engine().ok_or_else(RpcError::method_not_found)
}

/// Reads at most `max` transactions.
fn decode(
    chain: &dyn Chain,
    texts: &[String],
    encoding: UiTransactionEncoding,
    max: usize,
) -> Result<Vec<DecodedTransaction>, RpcError> {
    if texts.is_empty() {
        return Err(RpcError::invalid_params("Bundle cannot be empty"));
    }
    if texts.len() > max {
        return Err(RpcError::invalid_params(format!(
            "Bundle exceeds maximum size of {max} transactions"
        )));
    }

    let mut bundle = Vec::with_capacity(texts.len());
    for (number, text) in (1..).zip(texts) {
        let decoded = decode_transaction(chain.node(), text, encoding).map_err(|error| {
            RpcError::invalid_params(format!(
                "Failed to decode bundle transaction {number}: {}",
                error.message
            ))
        })?;
        bundle.push(decoded);
    }
    Ok(bundle)
}

/// Refuses malformed or repeated transactions, and simulates the bundle. It runs on past a failure.
fn sanitize_and_simulate(bank: &dyn BankView, bundle: &[DecodedTransaction]) -> Result<Vec<Simulation>, RpcError> {
    let mut messages = BTreeSet::new();
    for (index, decoded) in bundle.iter().enumerate() {
        sanitize(bank, &decoded.transaction).map_err(|error| match error.code {
            INVALID_PARAMS => invalid_transaction(index, &error.message),
            _ => error,
        })?;
        if !messages.insert(decoded.transaction.message.serialize()) {
            return Err(RpcError::invalid_params("Bundle contains duplicate transactions"));
        }
    }

    let transactions = bundle.iter().map(|decoded| decoded.transaction.clone()).collect();
    bank.simulate_bundle(transactions)?
        .ok_or_else(RpcError::method_not_found)
}

fn verify_signatures(chain: &dyn Chain, bundle: &[DecodedTransaction]) -> Result<(), RpcError> {
    match bundle.iter().position(|decoded| !chain.is_signed(&decoded.transaction)) {
        Some(index) => Err(invalid_transaction(index, "signature verification failed")),
        None => Ok(()),
    }
}

fn invalid_transaction(index: usize, why: &str) -> RpcError {
    RpcError::invalid_params(format!("Bundle transaction {}: {why}", index + 1))
}
