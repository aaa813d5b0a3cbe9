//! Runs: the merged tables of consecutive rooted blocks.
//!
//! Nothing is stored for a slot once the root has passed it. So runs never overlap, and merging does not race with the
//! node's writes.

use super::{
    Index, Indexes, POSITION_BITS, bucket,
    table::{self, Posting, Table},
};
use crate::{
    LedgerError,
    error::{decode, encode},
    history::Order,
    keys::{self, Family},
    sweep::Sweep,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use sundog_types::{
    Slot,
    store::{Batch, Space},
};

/// A run ends with this many blocks that have transactions, or with the block that reaches this many transactions.
/// Longer runs are cheaper to write and to search, but leave more recent tables to search.
pub const RUN_BLOCKS: usize = 256;
const RUN_TRANSACTIONS: usize = 32_768;
/// Keeps a place within 64 bits however far a chain has warped.
const RUN_SLOTS_MAX: u64 = 1 << (u64::BITS - POSITION_BITS);

/// The rows of a run, stored under its last slot so that they are purged with that slot.
#[derive(Serialize, Deserialize)]
struct Run {
    first: Slot,
    /// For each index, the buckets that have a row.
    buckets: [Vec<u16>; 2],
}

impl Indexes<'_> {
    /// See [`crate::Ledger::merge_indexes`].
    pub(crate) fn merge(&self, run_blocks: usize) -> Result<Batch, LedgerError> {
        let mut batch = Batch::default();
        let Some((first, last)) = self.next_run(run_blocks.min(RUN_BLOCKS))? else {
            return Ok(batch);
        };
        let mut run = Run {
            first,
            buckets: Default::default(),
        };
        let mut merged = Vec::new();
        for (index, buckets) in Index::ALL.into_iter().zip(&mut run.buckets) {
            let mut postings = Vec::new();
            for (key, row) in self.recent_tables(index, first, last)? {
                let distance = keys::slot_at_end(&key, 9)?.get() - first.get();
                Table::parse(&row)?.append_to(&mut postings, distance << POSITION_BITS)?;
                merged.push(key);
            }
            postings.sort_unstable();
            for same in postings.chunk_by(|one, other| bucket(one.fingerprint()) == bucket(other.fingerprint())) {
                let bucket = bucket(same[0].fingerprint());
                batch.put(index.space(), keys::bucket(bucket, first).to_vec(), table::encode(same));
                buckets.push(bucket);
            }
        }
        batch.put(Space::Slots, Family::Run.key(last).to_vec(), encode(&run));
        batch.put(Space::Singles, keys::MERGED, keys::slot(last.next()).to_vec());
        for key in merged {
            batch.delete(Space::Slots, key);
        }
        Ok(batch)
    }

    /// Visits all postings of each table and run that overlaps these slots, newest first, each with its first slot.
    /// Tables come first, so a block that is merged meanwhile is seen twice and never missed.
    pub(super) fn visit_postings(
        &self,
        index: Index,
        slots: RangeInclusive<Slot>,
        visit: &mut dyn FnMut(Slot, &[Posting]) -> bool,
    ) -> Result<(), LedgerError> {
        let store = &*self.ledger.store;
        let tables = [self.first_recent()?.max(*slots.start()), slots.end().next()];
        let runs = [*slots.start(), Slot::new(u64::MAX)];

        for (family, ends) in [(index.recent(), tables), (Family::Run, runs)] {
            let [mut from, mut to] = ends.map(|slot| family.key(slot).to_vec());
            loop {
                let rows = Order::NewestFirst.read(store, Space::Slots, &mut from, &mut to, RUN_BLOCKS)?;
                for (key, row) in &rows {
                    let mut postings = Vec::new();
                    let first = if family == Family::Run {
                        self.read_run(index, row, &mut postings)?
                    } else {
                        Table::parse(row)?.append_to(&mut postings, 0)?;
                        keys::slot_at_end(key, 9)?
                    };
                    if !visit(first, &postings) {
                        return Ok(());
                    }
                }
                if rows.len() < RUN_BLOCKS {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Appends the postings of a run, and returns its first slot.
    fn read_run(&self, index: Index, row: &[u8], postings: &mut Vec<Posting>) -> Result<Slot, LedgerError> {
        let run: Run = decode(row, "an index")?;
        for bucket in &run.buckets[index as usize] {
            // The run may be purged meanwhile.
            if let Some(row) = self
                .ledger
                .store
                .get(index.space(), &keys::bucket(*bucket, run.first))?
            {
                Table::parse(&row)?.append_to(postings, 0)?;
            }
        }
        Ok(run.first)
    }

    /// The first and the last slot of the next run, if it is full.
    fn next_run(&self, run_blocks: usize) -> Result<Option<(Slot, Slot)>, LedgerError> {
        let Some(root) = self.ledger.root()? else {
            return Ok(None);
        };
        let (mut run, mut transactions) = (None, 0);
        for (blocks, (key, row)) in (1..).zip(self.recent_tables(Index::Signatures, self.first_recent()?, root)?) {
            let slot = keys::slot_at_end(&key, 9)?;
            let first = run.map_or(slot, |(first, _)| first);
            if slot.get() - first.get() >= RUN_SLOTS_MAX {
                return Ok(run);
            }
            run = Some((first, slot));
            transactions += Table::parse(&row)?.fingerprints();
            if blocks == run_blocks || transactions >= RUN_TRANSACTIONS {
                return Ok(run);
            }
        }
        Ok(None)
    }

    fn recent_tables(&self, index: Index, first: Slot, last: Slot) -> Result<Vec<(Bytes, Bytes)>, LedgerError> {
        let (from, to) = (index.recent().key(first), index.recent().key(last.saturating_add(1)));
        Ok(self.ledger.store.range(Space::Slots, &from, &to, RUN_BLOCKS)?)
    }
}

impl Sweep<'_> {
    /// Removes the runs that end below a slot. A run goes whole, even if it has more rows than there is room for.
    pub(crate) fn runs(&mut self, below: Slot) -> Result<(), LedgerError> {
        // The scan starts at slot 0, because a run may be committed after a purge has passed its slots.
        let (from, to) = (Family::Run.key(Slot::ZERO), Family::Run.key(below));
        for key in self.store.keys(Space::Slots, &from, &to, self.room)? {
            if self.room == 0 {
                break;
            }
            let row = self.store.get(Space::Slots, &key)?.unwrap_or_default();
            if let Ok(run) = decode::<Run>(&row, "an index") {
                for (index, buckets) in Index::ALL.into_iter().zip(run.buckets) {
                    self.room = self.room.saturating_sub(buckets.len());
                    for bucket in buckets {
                        self.batch
                            .delete(index.space(), keys::bucket(bucket, run.first).to_vec());
                    }
                }
            }
            self.batch.delete(Space::Slots, key);
            self.room = self.room.saturating_sub(1);
        }
        Ok(())
    }
}
