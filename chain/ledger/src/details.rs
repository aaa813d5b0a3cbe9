//! The header, the entries and the writes of a block.

use crate::{
    Block, FrozenBlock, Ledger, LedgerError, TRANSACTIONS_PER_BLOCK_MAX,
    block_data::BlockData,
    error::{decode, encode},
    index::put_tables,
    keys::{self, Detail, Family},
    large_data::{self, Digest, LARGE_BYTES},
    results::put_results,
    standalone::{put_rows, put_transactions},
    sweep::Sweep,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount as _};
use sundog_types::{
    Slot,
    block::{AccountWrite, BlockDetails, EntryOutline, ROLLING_SYSVARS},
    entry::{Entry, decode_batch},
    executed::ExecutedTransaction,
    header::Header,
    read::{ReadError, Reader},
    store::{Batch, Space, Write},
};

/// No account has more data.
const DATA_BYTES_MAX: usize = 10 << 20;
/// What the shreds of a block take for each entry, and for a usual transaction.
const ENTRY_BYTES: usize = 48;
const TRANSACTION_BYTES: usize = 300;
/// Stands for the position of a transaction where the bank itself wrote.
const NO_WRITER: u32 = u32::MAX;
/// Stands for the length of a write's stored bytes where the hash of [`large_data`] follows instead.
const BY_HASH: u32 = u32::MAX;

/// How much a block has. By this, a reader knows one that is stored only in part.
#[derive(Serialize, Deserialize)]
struct Size {
    entries: usize,
    transactions: usize,
    /// About what it takes in the ledger, before compression.
    bytes: usize,
}

/// Stores the header of a block.
pub fn put_header(batch: &mut Batch, slot: Slot, header: &Header) {
    batch.put(Space::Transactions, Detail::Header.key(slot), encode(header));
}

/// Stores what came of executing a block, so that it can be read without its shreds.
pub fn put_block(batch: &mut Batch, slot: Slot, transactions: &[ExecutedTransaction], details: &BlockDetails) {
    let earlier = batch.writes.len();
    put_transactions(batch, slot, transactions);
    let mut writes = Vec::new();
    for write in details.writes.iter().filter(|write| is_kept(write)) {
        encode_write(&mut writes, write, None);
    }
    batch.put(Space::Transactions, Detail::Writes.key(slot), writes);
    put_details(batch, earlier, slot, transactions.len(), details);
}

fn is_kept(write: &AccountWrite) -> bool {
    !ROLLING_SYSVARS.contains(&write.address)
}

/// Stores the header and the size. The writes of `batch` from `earlier` on count toward the size.
fn put_details(batch: &mut Batch, earlier: usize, slot: Slot, transactions: usize, details: &BlockDetails) {
    details.header.iter().for_each(|header| put_header(batch, slot, header));
    let length = |write: &Write| {
        if let Write::Put(_, key, value) = write {
            key.len() + value.len()
        } else {
            0
        }
    };
    let entries = details.entries.len();
    let shreds = entries * ENTRY_BYTES + transactions * TRANSACTION_BYTES;
    let bytes = shreds + batch.writes[earlier..].iter().map(length).sum::<usize>();
    batch.put(
        Space::Transactions,
        Detail::Size.key(slot),
        encode(&Size {
            entries,
            transactions,
            bytes,
        }),
    );
}

/// With a `digest`, the data are in a row of their own.
fn encode_write(row: &mut Vec<u8>, write: &AccountWrite, digest: Option<&Digest>) {
    let AccountWrite {
        address,
        account,
        writer,
    } = write;
    let data = account.data();
    let (used, stored) = match digest {
        Some(digest) => (BY_HASH, &digest[..]),
        None => {
            let used = data.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
            (used as u32, &data[..used])
        }
    };

    row.extend([address.to_bytes(), account.owner().to_bytes()].as_flattened());
    row.extend(
        [account.lamports(), account.rent_epoch()]
            .map(u64::to_le_bytes)
            .as_flattened(),
    );
    row.push(account.executable().into());
    row.extend(
        [writer.unwrap_or(NO_WRITER), data.len() as u32, used]
            .map(u32::to_le_bytes)
            .as_flattened(),
    );
    row.extend(stored);
}

/// Each write, with the hash of its data if those are in a row of their own.
fn decode_writes(row: &[u8]) -> Result<Vec<(AccountWrite, Option<Digest>)>, ReadError> {
    let (mut row, mut writes) = (Reader::new(row), Vec::new());
    while !row.rest().is_empty() {
        let (address, owner, lamports, rent_epoch) = (row.pubkey()?, row.pubkey()?, row.u64()?, row.u64()?);
        let (executable, writer, length, used) = (row.flag()?, row.u32()?, row.u32()? as usize, row.u32()?);
        let mut data = Vec::new();
        let mut digest = None;
        if used == BY_HASH {
            digest = Some(row.hash()?.to_bytes());
        } else if (used as usize..=DATA_BYTES_MAX).contains(&length) {
            data = row.bytes(used as usize)?.to_vec();
            data.resize(length, 0);
        } else {
            return Err(ReadError::Truncated);
        }

        let account = Account {
            lamports,
            data,
            owner,
            executable,
            rent_epoch,
        }
        .into();
        let write = AccountWrite {
            address,
            account,
            writer: (writer != NO_WRITER).then_some(writer),
        };
        writes.push((write, digest));
    }
    Ok(writes)
}

impl Ledger {
    /// The changes that store what came of executing a block, in place of any earlier version. The results refer to
    /// the block's shreds, so commit those first; without them, this stores the transactions too.
    ///
    /// # Errors
    /// If the store fails.
    pub fn block_batch(&self, block: &FrozenBlock) -> Result<Batch, LedgerError> {
        let (slot, transactions, mut batch) = (block.slot, &block.transactions, Batch::default());
        let mut sweep = Sweep {
            store: &*self.store,
            room: usize::MAX,
            batch: &mut batch,
        };
        sweep.rows(Space::Transactions, &keys::slot(slot), &Detail::Size.key(slot))?;
        if !batch.is_empty() {
            for family in [Family::SignatureTable, Family::AddressTable] {
                batch.delete(Space::Slots, family.key(slot).to_vec());
            }
        }
        if transactions.len() > TRANSACTIONS_PER_BLOCK_MAX {
            // A table cannot name their positions.
            put_transactions(&mut batch, slot, transactions);
        } else if !transactions.is_empty() {
            let spans = match BlockData::read(self, slot) {
                Ok(data) => data.locate(block),
                Err(LedgerError::Corrupt { .. }) => None,
                Err(error) => return Err(error),
            };
            match spans {
                Some(spans) => put_results(&mut batch, slot, transactions, &spans),
                None => put_rows(&mut batch, slot, transactions),
            }
            put_tables(&mut batch, slot, transactions);
        }
        self.put_writes(&mut batch, slot, &block.details)?;
        put_details(&mut batch, 0, slot, transactions.len(), &block.details);
        Ok(batch)
    }

    fn put_writes(&self, batch: &mut Batch, slot: Slot, details: &BlockDetails) -> Result<(), LedgerError> {
        let mut row = Vec::new();
        for (index, write) in details.writes.iter().enumerate().filter(|(_, write)| is_kept(write)) {
            let data = write.account.data();
            if data.len() < LARGE_BYTES {
                encode_write(&mut row, write, None);
                continue;
            }
            let before = details.before.get(index).and_then(Option::as_ref);
            let digest = large_data::put(&*self.store, batch, slot, before.map(|before| before.data()), data)?;
            encode_write(&mut row, write, Some(&digest));
        }
        batch.put(Space::Transactions, Detail::Writes.key(slot), row);
        Ok(())
    }

    /// The accounts that a block wrote. `None` if it is cleaned up, or if the data of one have been removed.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn writes(&self, slot: Slot) -> Result<Option<Vec<AccountWrite>>, LedgerError> {
        self.read_slot(slot, || self.stored_writes(slot))
    }

    fn stored_writes(&self, slot: Slot) -> Result<Option<Vec<AccountWrite>>, LedgerError> {
        let row = self.store.get(Space::Transactions, &Detail::Writes.key(slot))?;
        let stored = decode_writes(&row.unwrap_or_default()).or(Err(LedgerError::Corrupt { what: "an account" }))?;

        let mut writes = Vec::with_capacity(stored.len());
        for (mut write, digest) in stored {
            if let Some(digest) = digest {
                let Some(data) = large_data::get(&*self.store, slot, &digest, DATA_BYTES_MAX)? else {
                    return Ok(None);
                };
                write.account = Account {
                    data,
                    ..write.account.into()
                }
                .into();
            }
            writes.push(write);
        }
        Ok(Some(writes))
    }

    /// The header of a block.
    ///
    /// # Errors
    /// If the store fails or the value does not decode.
    pub fn header(&self, slot: Slot) -> Result<Option<Header>, LedgerError> {
        self.read_slot(slot, || self.stored_header(slot))
    }

    fn stored_header(&self, slot: Slot) -> Result<Option<Header>, LedgerError> {
        self.store
            .get(Space::Transactions, &Detail::Header.key(slot))?
            .map(|row| decode(&row, "a header"))
            .transpose()
    }

    fn size(&self, slot: Slot) -> Result<Option<Size>, LedgerError> {
        self.store
            .get(Space::Transactions, &Detail::Size.key(slot))?
            .map(|row| decode(&row, "a size"))
            .transpose()
    }

    /// About how many bytes a block takes, before compression; 0 if that is not known.
    ///
    /// # Errors
    /// If the store fails or the value does not decode.
    pub fn block_bytes(&self, slot: Slot) -> Result<u64, LedgerError> {
        Ok(self.size(slot)?.map_or(0, |size| size.bytes as u64))
    }

    /// The entry batches of a block, up to its first missing shred.
    ///
    /// # Errors
    /// If the store fails or a shred does not decode.
    pub fn batches(&self, slot: Slot) -> Result<Vec<Bytes>, LedgerError> {
        self.read_slot(slot, || Ok(BlockData::read(self, slot)?.batches()))
    }

    /// The entries in those batches.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn entries(&self, slot: Slot) -> Result<Vec<Entry>, LedgerError> {
        let mut entries = Vec::new();
        for batch in self.batches(slot)? {
            entries.extend(decode_batch(&batch).map_err(|_| LedgerError::Corrupt { what: "an entry" })?);
        }
        Ok(entries)
    }

    /// A block with its details. `None` if a part of it is not written yet, or removed already.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn whole_block(&self, slot: Slot) -> Result<Option<(Block, BlockDetails)>, LedgerError> {
        self.read_slot(slot, || {
            let Some(block) = self.unchecked_block(slot)? else {
                return Ok(None);
            };
            let Some(writes) = self.stored_writes(slot)? else {
                return Ok(None);
            };
            let details = BlockDetails {
                header: self.stored_header(slot)?,
                entries: self.outlines(slot)?,
                writes,
                before: Vec::new(),
            };

            let has_entries = self
                .size(slot)?
                .is_none_or(|size| size.entries == details.entries.len());
            let is_whole = has_entries && self.has_whole_results(&block)?;
            Ok(is_whole.then_some((block, details)))
        })
    }

    /// Whether a block that has just been read has all of its results, and none of another block.
    ///
    /// A node stores the metadata before the results, and can dump a duplicate block between two reads. A kill can
    /// also leave a block half removed above the root.
    pub(crate) fn has_whole_results(&self, block: &Block) -> Result<bool, LedgerError> {
        let Block {
            slot,
            meta,
            transactions,
        } = block;

        // The header and the size are written together with the results.
        if self
            .stored_header(*slot)?
            .is_some_and(|header| header.blockhash != meta.blockhash)
        {
            return Ok(false);
        }
        if let Some(size) = self.size(*slot)? {
            return Ok(size.transactions == transactions.len());
        }

        // The first block of a chain has no shreds.
        if meta.previous_blockhash == Default::default() {
            return Ok(true);
        }
        // Early releases stored no size, so the shreds have to tell.
        let entries = self.outlines(*slot)?;
        let recorded: usize = entries.iter().map(|entry| entry.transactions).sum();
        Ok(entries.last().is_some_and(|last| last.hash == meta.blockhash) && recorded == transactions.len())
    }

    fn outlines(&self, slot: Slot) -> Result<Vec<EntryOutline>, LedgerError> {
        Ok(self.entries(slot)?.iter().map(EntryOutline::from).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use sundog_types::Pubkey;

    proptest! {
        #[test]
        fn a_write_comes_back_with_the_zeros_at_its_end(data: Vec<u8>, zeros in 0..99_usize, writer: Option<u8>, cut: usize) {
            let (address, data) = (Pubkey::new_from_array([1; 32]), [data, vec![0; zeros]].concat());
            let account = Account { lamports: 5, data, rent_epoch: 7, ..Account::default() }.into();
            let (write, mut row) = (AccountWrite { address, account, writer: writer.map(u32::from) }, Vec::new());
            encode_write(&mut row, &write, None);
            prop_assert_eq!(decode_writes(&row), Ok(vec![(write, None)]));
            prop_assert!(decode_writes(&row[..1 + cut % (row.len() - 1)]).is_err());
        }
    }
}
