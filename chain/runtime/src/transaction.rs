//! The address lookup tables, message hashes and signatures of transactions.

use rayon::prelude::*;
use solana_address_lookup_table_interface::state::{AddressLookupTable, LookupTableMeta};
use solana_message::v0::{LoadedAddresses, MessageAddressTableLookup};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::AddressLoaderError;
use sundog_types::{
    Hash, Pubkey,
    entry::WireTransaction,
    sign::{Verifier, impersonation},
};

/// Transactions whose signatures are verified together. A batch takes about a millisecond, so that many threads can share
/// the work of a block.
const VERIFIED_TOGETHER: usize = 32;
/// Hashing a message takes under a microsecond, and a thread should get at least this many.
const HASHED_TOGETHER_MIN: usize = 512;

/// Picks the addresses that a lookup refers to from a lookup table's data (protocol/banks.md#lookups).
///
/// `slot` is the bank's slot. `in_slot_hashes` tells whether SlotHashes contains a slot.
pub(crate) fn pick(
    data: &[u8],
    lookup: &MessageAddressTableLookup,
    slot: u64,
    in_slot_hashes: &dyn Fn(u64) -> bool,
) -> Result<LoadedAddresses, AddressLoaderError> {
    let table = AddressLookupTable::deserialize(data).map_err(|_| AddressLoaderError::InvalidAccountData)?;
    let LookupTableMeta {
        deactivation_slot,
        last_extended_slot,
        last_extended_slot_start_index,
        ..
    } = table.meta;
    if deactivation_slot != u64::MAX && deactivation_slot != slot && !in_slot_hashes(deactivation_slot) {
        return Err(AddressLoaderError::LookupTableAccountNotFound);
    }
    let usable = if slot > last_extended_slot {
        table.addresses.len()
    } else {
        last_extended_slot_start_index.into()
    };
    let usable = table
        .addresses
        .get(..usable)
        .ok_or(AddressLoaderError::InvalidAccountData)?;
    let pick = |indexes: &[u8]| -> Result<Vec<Pubkey>, AddressLoaderError> {
        let pick = |index: &u8| usable.get(usize::from(*index)).copied();
        indexes
            .iter()
            .map(|index| pick(index).ok_or(AddressLoaderError::InvalidLookupIndex))
            .collect()
    };
    Ok(LoadedAddresses {
        writable: pick(&lookup.writable_indexes)?,
        readonly: pick(&lookup.readonly_indexes)?,
    })
}

/// The hash of each transaction's message, on as many threads as are worth waking.
#[must_use]
pub fn message_hashes(transactions: &[WireTransaction<'_>]) -> Vec<Hash> {
    let transactions = transactions.par_iter().with_min_len(HASHED_TOGETHER_MIN);
    transactions.map(WireTransaction::message_hash).collect()
}

/// Checks all signatures of the transactions, on as many threads as are free. The error is the index of the first
/// transaction that is not signed by all its signers. The verifier remembers transactions that this node already
/// verified, from a client or in another block.
///
/// A genesis may name a cheat `authority`, which can sign for other accounts.
///
/// # Errors
/// If a signature is missing, or is neither its signer's nor the authority's.
pub fn verify_signatures(
    authority: Option<Pubkey>,
    transactions: &[VersionedTransaction],
    verifier: &Verifier,
) -> Result<(), usize> {
    let messages: Vec<Vec<u8>> = transactions
        .iter()
        .map(|transaction| transaction.message.serialize())
        .collect();
    verify_messages(
        authority,
        &Vec::from_iter(transactions),
        &messages.iter().map(Vec::as_slice).collect::<Vec<_>>(),
        verifier,
    )
}

/// Like [`verify_signatures`], for a caller that has the bytes of each message.
///
/// # Errors
/// As [`verify_signatures`].
pub fn verify_messages(
    authority: Option<Pubkey>,
    transactions: &[&VersionedTransaction],
    messages: &[&[u8]],
    verifier: &Verifier,
) -> Result<(), usize> {
    let mut start = 0;
    while let Some(index) = first_unsigned(&transactions[start..], &messages[start..], verifier) {
        start += index;
        if !authority.is_some_and(|authority| impersonation::is_authorized(&authority, transactions[start], verifier)) {
            return Err(start);
        }
        start += 1;
    }
    Ok(())
}

fn first_unsigned(transactions: &[&VersionedTransaction], messages: &[&[u8]], verifier: &Verifier) -> Option<usize> {
    if transactions.len() < 2 * VERIFIED_TOGETHER {
        return verifier.first_unsigned(transactions, messages);
    }
    transactions
        .par_chunks(VERIFIED_TOGETHER)
        .enumerate()
        .find_map_first(|(chunk, some)| {
            let start = chunk * VERIFIED_TOGETHER;
            Some(start + verifier.first_unsigned(some, &messages[start..][..some.len()])?)
        })
}
