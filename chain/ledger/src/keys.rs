//! The keys. Integers are big-endian, so that the order of keys is the order of slots.

use crate::LedgerError;
use sundog_types::{Pubkey, Signature, Slot};

/// The version of the layout of keys and values. Any change to either increments it; a new kind of row does not.
pub(crate) const FORMAT: u64 = 6;

/// Results in a row. They compress well together, and reading one of them decompresses all.
pub(crate) const ROW_RESULTS: usize = 32;

/// The slot of a transaction, and its position in the block.
pub type Place = (Slot, u32);

pub(crate) const ROOT: &[u8] = b"ledger/root";
pub(crate) const LED: &[u8] = b"ledger/led";
pub(crate) const RESTARTS: &[u8] = b"ledger/restarts";
pub(crate) const GENESIS: &[u8] = b"ledger/genesis";
pub(crate) const FORMAT_NAME: &[u8] = b"ledger/format";
pub(crate) const AVAILABLE: &[u8] = b"ledger/available";
pub(crate) const PURGED: &[u8] = b"ledger/purged";
pub(crate) const MERGED: &[u8] = b"ledger/merged";

/// What is stored of a slot in the space of slots, by the prefix of its key.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Family {
    Meta = b'm',
    Rooted = b'r',
    Timeline = b't',
    Duplicate = b'd',
    Settled = b's',
    Outline = b'o',
    Alternate = b'a',
    SignatureTable = b'i',
    AddressTable = b'j',
    Run = b'k',
    LargeData = b'l',
}

impl Family {
    pub(crate) fn key(self, slot: Slot) -> [u8; 9] {
        let mut key = [self as u8; 9];
        key[1..].copy_from_slice(&slot.get().to_be_bytes());
        key
    }
}

/// The slots that share their rows of large data. Each such window stores an account whole once.
pub(crate) const DATA_WINDOW_SLOTS: u64 = 256;
const _: () = assert!(DATA_WINDOW_SLOTS.is_power_of_two());

/// The last slot of a slot's window. The window's rows are stored under it, so that they are purged with it.
pub(crate) fn data_window(slot: Slot) -> Slot {
    Slot::new(slot.get() | (DATA_WINDOW_SLOTS - 1))
}

pub(crate) fn large_data(slot: Slot, digest: &[u8; 32]) -> Vec<u8> {
    [&Family::LargeData.key(data_window(slot))[..], digest].concat()
}

/// The first key of a slot in the spaces that are ordered by slot.
pub(crate) fn slot(slot: Slot) -> [u8; 8] {
    slot.get().to_be_bytes()
}

/// The length of an [`indexed`] key.
pub(crate) const INDEXED_BYTES: usize = 12;

/// A numbered item of a slot: the index of a shred or of an FEC set, or a transaction's number.
pub(crate) fn indexed(slot: Slot, index: u32) -> [u8; 12] {
    let mut key = [0; 12];
    key[..8].copy_from_slice(&slot.get().to_be_bytes());
    key[8..].copy_from_slice(&index.to_be_bytes());
    key
}

/// The rows that follow a block's transactions. That space is written in order of slots, which costs the database least.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Detail {
    Header = b'h',
    Size = b's',
    Writes = b'w',
}

impl Detail {
    pub(crate) fn key(self, of: Slot) -> Vec<u8> {
        [&slot(of)[..], &[u8::MAX, self as u8]].concat()
    }
}

/// A row of a block's results. It sorts among the block's details.
pub(crate) fn results(slot: Slot, row: u32) -> [u8; 14] {
    let mut key = [0; 14];
    key[..8].copy_from_slice(&slot.get().to_be_bytes());
    key[8..10].copy_from_slice(&[u8::MAX, b'r']);
    key[10..].copy_from_slice(&row.to_be_bytes());
    key
}

/// A bucket of the run that starts at `first`. The leading ones keep runs apart from the rows of standalone
/// transactions.
pub(crate) fn bucket(bucket: u16, first: Slot) -> [u8; 18] {
    let mut key = [u8::MAX; 18];
    key[8..10].copy_from_slice(&bucket.to_be_bytes());
    key[10..].copy_from_slice(&first.get().to_be_bytes());
    key
}

/// The length of a key in the index of signatures.
pub(crate) const SIGNATURE_BYTES: usize = 20;

/// Eight bytes of a signature's scalar, and where its transaction is. A signer can repeat the other half at will.
pub(crate) fn signature(signature: &Signature, slot: Slot, index: u32) -> [u8; SIGNATURE_BYTES] {
    let mut key = [0; SIGNATURE_BYTES];
    key[..8].copy_from_slice(&signature.as_ref()[32..40]);
    key[8..].copy_from_slice(&indexed(slot, index));
    key
}

pub(crate) fn address(address: &Pubkey, slot: Slot) -> [u8; 40] {
    let mut key = [0; 40];
    key[..32].copy_from_slice(address.as_ref());
    key[32..].copy_from_slice(&slot.get().to_be_bytes());
    key
}

/// The keys of the indexes in format 3.
pub(crate) mod format_3 {
    use super::{Pubkey, Signature, Slot};

    pub(crate) fn signature(signature: &Signature, slot: Slot) -> Vec<u8> {
        [signature.as_ref(), &super::slot(slot)].concat()
    }

    pub(crate) fn address(address: &Pubkey, slot: Slot, index: u32) -> Vec<u8> {
        [address.as_ref(), &super::indexed(slot, index)].concat()
    }
}

fn tail<const N: usize>(key: &[u8], length: usize) -> Result<[u8; N], LedgerError> {
    let bytes = (key.len() == length).then(|| key.last_chunk::<N>()).flatten();
    bytes.copied().ok_or(LedgerError::Corrupt { what: "a key" })
}

/// The slot at the end of a key in the space of slots or of addresses.
pub(crate) fn slot_at_end(key: &[u8], length: usize) -> Result<Slot, LedgerError> {
    Ok(Slot::new(u64::from_be_bytes(tail(key, length)?)))
}

/// The slot and position at the end of a key of this length.
pub(crate) fn index_at_end(key: &[u8], length: usize) -> Result<(Slot, u32), LedgerError> {
    let [slot @ .., a, b, c, d]: [u8; 12] = tail(key, length)?;
    Ok((Slot::new(u64::from_be_bytes(slot)), u32::from_be_bytes([a, b, c, d])))
}

/// A stored number.
pub(crate) fn number(bytes: &[u8], what: &'static str) -> Result<u64, LedgerError> {
    let bytes = <[u8; 8]>::try_from(bytes).map_err(|_| LedgerError::Corrupt { what })?;
    Ok(u64::from_be_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn places_read_back_and_keep_their_order(a in any::<(u64, u32)>(), b in any::<(u64, u32)>()) {
            let key = |(slot, index)| indexed(Slot::new(slot), index);
            prop_assert_eq!(index_at_end(&key(a), 12).unwrap(), (Slot::new(a.0), a.1));
            prop_assert_eq!(key(a).cmp(&key(b)), a.cmp(&b));
            let addressed = |(slot, index)| format_3::address(&Pubkey::default(), Slot::new(slot), index);
            prop_assert_eq!(addressed(a).cmp(&addressed(b)), a.cmp(&b));
            prop_assert_eq!(index_at_end(&addressed(a), 44).unwrap(), (Slot::new(a.0), a.1));
            prop_assert_eq!(slot_at_end(&Family::Rooted.key(Slot::new(a.0)), 9).unwrap(), Slot::new(a.0));
        }

        #[test]
        fn keys_of_another_length_are_refused(key in proptest::collection::vec(any::<u8>(), 0..100)) {
            prop_assert_eq!(index_at_end(&key, 12).is_ok(), key.len() == 12);
            prop_assert_eq!(slot_at_end(&key, 72).is_ok(), key.len() == 72);
            prop_assert_eq!(number(&key, "a number").is_ok(), key.len() == 8);
        }
    }
}
