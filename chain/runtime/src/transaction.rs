//! The address lookup tables and the signatures of transactions.

use rayon::prelude::*;
use solana_message::v0::{LoadedAddresses, MessageAddressTableLookup};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::AddressLoaderError;
use sundog_types::{Pubkey, sign::Verifier};

/// Transactions whose signatures are verified together. A batch takes a few milliseconds at most, so that threads can share
/// the work of a block.
const VERIFIED_TOGETHER: usize = 128;
/// The offset of the addresses in a lookup table.
const TABLE_META_BYTES: usize = 56;
/// The first field of an initialised lookup table.
const TABLE_TAG: [u8; 4] = [1, 0, 0, 0];

/// Picks the addresses that a lookup refers to from a lookup table's data (protocol/transactions.md#lookups).
///
/// `slot` is the bank's slot. `in_slot_hashes` tells whether SlotHashes contains a slot.
pub(crate) fn pick(
    data: &[u8],
    lookup: &MessageAddressTableLookup,
    slot: u64,
    in_slot_hashes: &dyn Fn(u64) -> bool,
) -> Result<LoadedAddresses, AddressLoaderError> {
    let number = |at: usize| data.get(at..at + 8).and_then(|b| b.try_into().ok()).map(u64::from_le_bytes);
    let invalid = AddressLoaderError::InvalidAccountData;
    if data.get(..4) != Some(&TABLE_TAG) || data.len() < TABLE_META_BYTES {
        return Err(invalid);
    }
    let (Some(deactivated), Some(extended)) = (number(4), number(12)) else {
        return Err(invalid);
    };
    if deactivated != u64::MAX && deactivated != slot && !in_slot_hashes(deactivated) {
        return Err(AddressLoaderError::LookupTableAccountNotFound);
    }
    let (addresses, rest) = data[TABLE_META_BYTES..].as_chunks::<32>();
    if !rest.is_empty() {
        return Err(invalid);
    }
    let usable = if slot > extended { addresses.len() } else { usize::from(data[20]) };
    let usable = addresses.get(..usable).ok_or(invalid)?;
    let pick = |indexes: &[u8]| -> Result<Vec<Pubkey>, AddressLoaderError> {
        let pick = |index: &u8| usable.get(usize::from(*index)).copied().map(Pubkey::from);
        indexes.iter().map(|index| pick(index).ok_or(AddressLoaderError::InvalidLookupIndex)).collect()
    };
    Ok(LoadedAddresses { writable: pick(&lookup.writable_indexes)?, readonly: pick(&lookup.readonly_indexes)? })
}

/// Checks all signatures of the transactions, on as many threads as are free. The error is the index of the first
/// transaction that is not signed by all its signers. The verifier remembers transactions that this node already
/// verified, from a client or in another block.
///
/// # Errors
/// If a signature is invalid or missing.
pub fn verify_signatures(transactions: &[VersionedTransaction], verifier: &Verifier) -> Result<(), usize> {
    let bad = |(at, some): (usize, &[VersionedTransaction])| {
        verifier.first_unsigned(some).map(|index| at * VERIFIED_TOGETHER + index)
    };
    let chunks = transactions.par_chunks(VERIFIED_TOGETHER).enumerate();
    chunks.find_map_first(bad).map_or(Ok(()), Err)
}
