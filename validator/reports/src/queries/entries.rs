//! A block's entries, with their positions in the PoH chain.

use serde::{Deserialize, Serialize};
use sundog_types::{Hash, entry::Entry, vote::is_simple_vote};

/// The most entries that are listed, the last ones. A block after a long halt begins with up to 200,000 ticks.
const ENTRIES_MAX: usize = 2_048;

/// A tick, or a batch of transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PohEntry {
    /// Its index in the block, from 0.
    pub index: u64,
    /// The block's ticks so far, including this entry if it is one.
    pub tick: u64,
    /// Hashes since the previous entry.
    pub num_hashes: u64,
    /// Hashes since the parent block.
    pub hash_count: u64,
    pub hash: String,
    /// Transactions other than votes.
    pub transactions: u64,
    pub votes: u64,
}

impl PohEntry {
    /// Whether it only marks time.
    #[must_use]
    pub const fn is_tick(&self) -> bool {
        self.transactions == 0 && self.votes == 0
    }
}

/// One block's part of the chain. It includes the ticks of any skipped slots before it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PohSlot {
    /// The parent's blockhash.
    pub start_hash: String,
    pub ticks: u64,
    pub hashes: u64,
    pub entries: Vec<PohEntry>,
}

/// The entry that holds a transaction, with what it takes to recompute its hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PohPosition {
    pub entry: PohEntry,
    pub previous_hash: String,
    pub block_ticks: u64,
    pub block_hashes: u64,
}

impl PohSlot {
    /// Numbers the entries that follow the hash `start`.
    #[must_use]
    pub fn new(start: Hash, entries: &[Entry]) -> Self {
        Self::around(start, entries, None)
    }

    /// The same, but the list includes the entry with index `marked` however long the block is.
    #[must_use]
    pub fn around(start: Hash, entries: &[Entry], marked: Option<u64>) -> Self {
        Self::listing(start, entries, |index| {
            index + ENTRIES_MAX >= entries.len() || marked == Some(index as u64)
        })
    }

    fn listing(start: Hash, entries: &[Entry], is_listed: impl Fn(usize) -> bool) -> Self {
        let mut slot = Self {
            start_hash: start.to_string(),
            ..Self::default()
        };
        for (index, entry) in entries.iter().enumerate() {
            slot.ticks += u64::from(entry.is_tick());
            slot.hashes = slot.hashes.saturating_add(entry.num_hashes);
            if !is_listed(index) {
                continue;
            }

            let votes = entry
                .transactions
                .iter()
                .filter(|transaction| is_simple_vote(transaction))
                .count() as u64;
            slot.entries.push(PohEntry {
                index: index as u64,
                tick: slot.ticks,
                num_hashes: entry.num_hashes,
                hash_count: slot.hashes,
                hash: entry.hash.to_string(),
                transactions: entry.transactions.len() as u64 - votes,
                votes,
            });
        }
        slot
    }
}

impl PohPosition {
    /// Finds the block's transaction with this index.
    #[must_use]
    pub fn find(start: Hash, entries: &[Entry], transaction: usize) -> Option<Self> {
        let mut passed = 0;
        let found = entries.iter().position(|entry| {
            passed += entry.transactions.len();
            passed > transaction
        })?;

        let mut slot = PohSlot::listing(start, entries, |index| index == found);
        let previous_hash = entries[..found].last().map_or(start, |entry| entry.hash).to_string();
        Some(Self {
            entry: slot.entries.pop()?,
            previous_hash,
            block_ticks: slot.ticks,
            block_hashes: slot.hashes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_very_long_block_lists_its_last_entries_and_counts_all() {
        let ticks = vec![
            Entry {
                num_hashes: 2,
                ..Entry::default()
            };
            3_000
        ];
        let slot = PohSlot::new(Hash::default(), &ticks);
        assert_eq!(
            (slot.ticks, slot.hashes, slot.entries.len()),
            (3_000, 6_000, ENTRIES_MAX)
        );
        assert_eq!(
            slot.entries.last().map(|last| (last.index, last.hash_count)),
            Some((2_999, 6_000))
        );
        assert_eq!(PohSlot::around(Hash::default(), &ticks, Some(7)).entries[0].index, 7);
    }
}
