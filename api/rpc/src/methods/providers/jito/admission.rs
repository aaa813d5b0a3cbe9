//! The well-formed bundles that Jito's block engine refuses. Senders match on its wording.

use super::{engine, invalid_transaction};
use crate::{
    block_engine::BlockEngine,
    chain::{BankView, Chain, Simulation},
    commitment::Commitment,
    encoding::wire::DecodedTransaction,
    error::RpcError,
    methods::send::sanitize,
};
use solana_account::ReadableAccount as _;
use solana_sdk_ids::vote;
use solana_transaction_error::TransactionError;
use std::collections::BTreeSet;
use sundog_types::Pubkey;

/// A transaction that names an address with this prefix must not be front-run.
const DONT_FRONT: &str = "jitodontfront";

/// Checks a sanitized bundle that was simulated on this bank.
pub(super) fn check(
    chain: &dyn Chain,
    bank: &dyn BankView,
    bundle: &[DecodedTransaction],
    simulations: &[Simulation],
) -> Result<(), RpcError> {
    let mut addresses = Vec::with_capacity(bundle.len());
    for decoded in bundle {
        let (_, loaded) = sanitize(bank, &decoded.transaction)?;
        addresses.push(
            [
                decoded.transaction.message.static_account_keys(),
                &loaded.writable,
                &loaded.readonly,
            ]
            .concat(),
        );
    }

    check_unprocessed(chain, bundle)?;
    check_unexpired(chain, bank, bundle, simulations)?;
    check_vote_accounts(bank, &addresses)?;
    check_dont_front(bundle, &addresses)?;
    check_tip_accounts(engine(chain)?, bundle, simulations)
}

fn check_unprocessed(chain: &dyn Chain, bundle: &[DecodedTransaction]) -> Result<(), RpcError> {
    let mut statuses = bundle
        .iter()
        .filter_map(|decoded| chain.signature_status(&decoded.transaction.signatures[0], false));
    if statuses.any(|status| status.commitment >= Commitment::Confirmed) {
        return Err(RpcError::invalid_params(
            "bundle contains an already processed transaction",
        ));
    }
    Ok(())
}

/// Senders sign again after this error, so a transaction that may still be confirmed must not get it.
fn check_unexpired(
    chain: &dyn Chain,
    bank: &dyn BankView,
    bundle: &[DecodedTransaction],
    simulations: &[Simulation],
) -> Result<(), RpcError> {
    for (DecodedTransaction { transaction, .. }, simulation) in bundle.iter().zip(simulations) {
        // Only the simulation recognizes a durable nonce, but it also refuses one that this very transaction has used.
        let is_expired = matches!(simulation.error(), Some(TransactionError::BlockhashNotFound))
            && bank
                .last_valid_block_height(transaction.message.recent_blockhash())
                .is_none()
            && chain.signature_status(&transaction.signatures[0], false).is_none();
        if is_expired {
            return Err(RpcError::invalid_params("bundle contains an expired blockhash"));
        }
    }
    Ok(())
}

/// Even a read lock would hold up that validator's votes.
fn check_vote_accounts(bank: &dyn BankView, addresses: &[Vec<Pubkey>]) -> Result<(), RpcError> {
    for address in addresses.iter().flatten() {
        if bank
            .account(address)?
            .is_some_and(|account| vote::check_id(account.owner()))
        {
            return Err(RpcError::invalid_params("bundles cannot lock any vote accounts"));
        }
    }
    Ok(())
}

/// Protected transactions must lead the bundle together, and each must share a signer with the first.
fn check_dont_front(bundle: &[DecodedTransaction], addresses: &[Vec<Pubkey>]) -> Result<(), RpcError> {
    let mut is_leading = true;
    for (index, decoded) in bundle.iter().enumerate() {
        let is_protected = addresses[index]
            .iter()
            .any(|key| key.to_string().starts_with(DONT_FRONT));
        is_leading &= is_protected
            && signers(decoded)
                .iter()
                .any(|signer| signers(&bundle[0]).contains(signer));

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

/// The block engine does not see a tip account that comes from a lookup table.
fn check_tip_accounts(
    engine: &dyn BlockEngine,
    bundle: &[DecodedTransaction],
    simulations: &[Simulation],
) -> Result<(), RpcError> {
    let mut locks_one = false;
    for (decoded, simulation) in bundle.iter().zip(simulations) {
        let message = &decoded.transaction.message;
        let keys = message.static_account_keys().iter().enumerate();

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
    if locks_one {
        Ok(())
    } else {
        Err(RpcError::invalid_params(none))
    }
}
