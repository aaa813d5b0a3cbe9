//! Entries, the records of Proof of History, and their batches on the wire.

use crate::{
    Hash, Slot,
    read::{ReadError, Reader},
    transaction::{DecodeError, append_transaction, decode_transaction, encoded_length},
};
use bytes::Bytes;
use serde::Serialize;
use solana_message::VersionedMessage;
use solana_transaction::versioned::VersionedTransaction;
use std::ops::Range;

/// The bytes of an entry before its transactions: the number of hashes, the hash and a count.
const HEADER_BYTES: usize = 48;

/// A record of Proof of History (protocol/poh.md#entries): how far the hash chain ran, and what was mixed in.
///
/// Use [`encode_batch`] and [`decode_batch`] for the wire: bincode gives other bytes for version 1 transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// Hashes since the previous entry.
    pub num_hashes: u64,
    /// State of the chain after this entry.
    pub hash: Hash,
    /// The recorded transactions; empty if the entry is a tick.
    pub transactions: Vec<VersionedTransaction>,
}

impl Entry {
    /// Whether it marks time instead of recording transactions.
    #[must_use]
    pub fn is_tick(&self) -> bool {
        self.transactions.is_empty()
    }

    /// The bytes that it adds to a batch.
    #[must_use]
    pub fn encoded_length(&self) -> usize {
        HEADER_BYTES + self.transactions.iter().map(encoded_length).sum::<usize>()
    }
}

/// The payload of one completed range of data shreds. [`decode_batch`] reads its entries, if it has any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeshreddedBatch {
    pub slot: Slot,
    /// The indexes of its data shreds.
    pub shreds: Range<u32>,
    pub bytes: Bytes,
}

/// Why bytes are not a batch of entries. The block that contains them can never become valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryError {
    /// The bytes end inside the entry at this place of the batch.
    #[error("entry {0} is truncated; the block is invalid")]
    Cut(u64),
    /// In the entry at this place of the batch, the transaction at this place does not decode.
    #[error("entry {0}, transaction {1}: {2}; the block is invalid")]
    Transaction(u64, u64, #[source] DecodeError),
}

/// The wire form of a batch: what one range of data shreds carries.
///
/// # Panics
/// If a transaction holds a list longer than 65,535, which no decoded transaction does.
#[must_use]
pub fn encode_batch(entries: &[Entry]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(size_of::<u64>() + entries.iter().map(Entry::encoded_length).sum::<usize>());
    bytes.extend((entries.len() as u64).to_le_bytes());
    for entry in entries {
        bytes.extend(entry.num_hashes.to_le_bytes());
        bytes.extend(entry.hash.to_bytes());
        bytes.extend((entry.transactions.len() as u64).to_le_bytes());
        entry
            .transactions
            .iter()
            .for_each(|transaction| append_transaction(&mut bytes, transaction));
    }
    bytes
}

/// Decodes a batch. Bytes after it are ignored, and empty input gives zero entries, as Agave reads a completed
/// range of shreds (protocol/poh.md#entries). Memory grows with what is really read.
///
/// # Errors
/// When the bytes are not a batch, or when a transaction in it does not decode.
pub fn decode_batch(bytes: &[u8]) -> Result<Vec<Entry>, EntryError> {
    decode_batch_with_wire(bytes).map(|(entries, _)| entries)
}

/// The bytes that a transaction was decoded from.
#[derive(Clone, Copy, Debug)]
pub struct WireTransaction<'a> {
    pub bytes: &'a [u8],
    /// The signed part of them.
    pub message: &'a [u8],
}

impl WireTransaction<'_> {
    /// The hash by which a bank recognizes a repeated transaction.
    #[must_use]
    pub fn message_hash(&self) -> Hash {
        VersionedMessage::hash_raw_message(self.message)
    }
}

/// Like [`decode_batch`], and also returns the bytes of every transaction in order, so that none is encoded again to be
/// measured, verified or hashed.
///
/// # Errors
/// As [`decode_batch`].
pub fn decode_batch_with_wire(bytes: &[u8]) -> Result<(Vec<Entry>, Vec<WireTransaction<'_>>), EntryError> {
    let (mut entries, mut wire) = (Vec::new(), Vec::new());
    let mut reader = Reader::new(bytes);
    let count = if bytes.is_empty() {
        0
    } else {
        reader.u64().map_err(|_| EntryError::Cut(0))?
    };
    for entry in 0..count {
        entries.push(decode_entry(&mut reader, entry, &mut wire)?);
    }
    Ok((entries, wire))
}

fn decode_entry<'a>(
    reader: &mut Reader<'a>,
    entry: u64,
    wire: &mut Vec<WireTransaction<'a>>,
) -> Result<Entry, EntryError> {
    let cut = |_: ReadError| EntryError::Cut(entry);
    let (num_hashes, hash) = (reader.u64().map_err(cut)?, reader.hash().map_err(cut)?);
    let count = reader.u64().map_err(cut)?;
    // The sender claims the count, so no more memory is reserved than the batch itself has.
    let reserved = count.min((reader.rest().len() / size_of::<VersionedTransaction>()) as u64);
    let mut transactions = Vec::with_capacity(reserved as usize);
    for transaction in 0..count {
        let decoded = decode_transaction(reader.rest());
        let decoded = decoded.map_err(|source| EntryError::Transaction(entry, transaction, source))?;
        let bytes = reader.bytes(decoded.length).map_err(cut)?;
        wire.push(WireTransaction {
            bytes,
            message: decoded.message_bytes(bytes),
        });
        transactions.push(decoded.transaction);
    }
    Ok(Entry {
        num_hashes,
        hash,
        transactions,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Pubkey, Signature, transaction::encode_transaction};
    use proptest::{collection::vec, prelude::*};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;
    use solana_message::{Message, MessageHeader, compiled_instruction::CompiledInstruction, v0};

    fn message() -> impl Strategy<Value = VersionedMessage> {
        let keys = vec(any::<[u8; 32]>().prop_map(Pubkey::from), 0..140);
        let instruction = (any::<u8>(), vec(any::<u8>(), 0..4), vec(any::<u8>(), 0..200)).prop_map(
            |(program_id_index, accounts, data)| CompiledInstruction {
                program_id_index,
                accounts,
                data,
            },
        );
        let lookup = (any::<[u8; 32]>(), vec(any::<u8>(), 0..3), vec(any::<u8>(), 0..3));
        let lookups = vec(lookup, 0..3);
        (0..0x80u8, keys, vec(instruction, 0..4), proptest::option::of(lookups)).prop_map(
            |(signers, account_keys, instructions, lookups)| {
                let header = MessageHeader {
                    num_required_signatures: signers,
                    num_readonly_signed_accounts: 1,
                    num_readonly_unsigned_accounts: 2,
                };
                let recent_blockhash = Hash::new_from_array([signers; 32]);
                let Some(lookups) = lookups else {
                    return VersionedMessage::Legacy(Message {
                        header,
                        account_keys,
                        recent_blockhash,
                        instructions,
                    });
                };
                let lookups = lookups.into_iter();
                let address_table_lookups = lookups
                    .map(
                        |(key, writable_indexes, readonly_indexes)| v0::MessageAddressTableLookup {
                            account_key: Pubkey::from(key),
                            writable_indexes,
                            readonly_indexes,
                        },
                    )
                    .collect();
                VersionedMessage::V0(v0::Message {
                    header,
                    account_keys,
                    recent_blockhash,
                    instructions,
                    address_table_lookups,
                })
            },
        )
    }

    fn entries() -> impl Strategy<Value = Vec<Entry>> {
        // The count of 129 starts with the byte that marks version 1.
        let signatures = vec(any::<u8>().prop_map(|byte| Signature::from([byte; 64])), 0..129);
        let transaction =
            (signatures, message()).prop_map(|(signatures, message)| VersionedTransaction { signatures, message });
        let entry =
            (any::<u64>(), any::<[u8; 32]>(), vec(transaction, 0..3)).prop_map(|(num_hashes, hash, transactions)| {
                Entry {
                    num_hashes,
                    hash: Hash::new_from_array(hash),
                    transactions,
                }
            });
        vec(entry, 0..4)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn a_batch_decodes_to_what_was_encoded(entries in entries()) {
            let bytes = encode_batch(&entries);
            prop_assert_eq!(decode_batch(&bytes), Ok(entries));
        }

        #[test]
        fn the_wire_bytes_of_each_transaction_are_its_encoding(entries in entries()) {
            let bytes = encode_batch(&entries);
            let (_, wire) = decode_batch_with_wire(&bytes).expect("it was just encoded");
            let found: Vec<_> = wire.iter().map(|wire| (wire.bytes.to_vec(), wire.message_hash())).collect();
            let transactions = entries.iter().flat_map(|entry| &entry.transactions);
            let encoded = transactions.map(|each| (encode_transaction(each), each.message.hash()));
            prop_assert_eq!(found, encoded.collect::<Vec<_>>());
        }

        #[test]
        fn a_shortened_batch_is_refused(entries in entries(), cut in any::<prop::sample::Index>()) {
            let bytes = encode_batch(&entries);
            let length = cut.index(bytes.len()).max(1);
            prop_assert!(decode_batch(&bytes[..length]).is_err());
        }

        #[test]
        fn an_altered_batch_is_refused_or_encodes_to_its_own_bytes(
            entries in entries(), place in any::<prop::sample::Index>(), byte in any::<u8>(),
        ) {
            let mut bytes = encode_batch(&entries);
            let place = place.index(bytes.len());
            bytes[place] = byte;
            if let Ok(decoded) = decode_batch(&bytes) {
                prop_assert!(bytes.starts_with(&encode_batch(&decoded)));
            }
        }
    }

    #[test]
    fn random_bytes_neither_panic_nor_reserve_what_they_claim() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..20_000 {
            let mut bytes = vec![0; rng.gen_range(0..300)];
            rng.fill(bytes.as_mut_slice());
            if bytes.len() > 2 && rng.r#gen() {
                // Small counts get further into the decoder than random ones.
                let end = bytes.len().min(8);
                bytes[1..end].fill(0);
            }
            if let Ok(entries) = decode_batch(&bytes) {
                assert!(entries.capacity() <= bytes.len());
            }
        }
    }
}
