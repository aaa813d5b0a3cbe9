//! Repairs a ledger whose segments are damaged. Accounts are never in a segment, so only blocks are lost.

use super::{FjallStore, OpenError};
use crate::{
    durability::Durability,
    ledger_files::{backup, dirty},
    segments::OnDamage,
};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_ledger::{Ledger, remove_row, slots_of_row};
use sundog_types::{
    Slot,
    compact::CompactCollect,
    store::{Batch, Space, Store},
};

/// Rows that are removed at once.
const PURGE_ROWS: usize = 4_096;

/// A ledger that is open although some of its values are missing or corrupt.
pub struct Salvage {
    store: Arc<FjallStore>,
}

impl Salvage {
    /// Reads every value in the segments.
    ///
    /// # Errors
    /// As [`FjallStore::open`], except for damage in a segment.
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        Ok(Self {
            store: Arc::new(FjallStore::open_as(path, Durability::PowerCut, OnDamage::List)?),
        })
    }

    /// The store, in which damaged rows read as absent.
    #[must_use]
    pub fn store(&self) -> Arc<dyn Store> {
        Arc::<FjallStore>::clone(&self.store)
    }

    /// The slots that have a damaged row.
    #[must_use]
    pub fn damaged_slots(&self) -> BTreeSet<Slot> {
        self.store
            .damaged
            .iter()
            .flat_map(|(space, key)| slots_of_row(*space, key))
            .collect_set()
    }

    /// Removes all blocks up to `through`, which must cover the damage at or below the root, and then the remaining
    /// damaged rows. Returns the unrooted blocks that were removed because they had lost shreds.
    ///
    /// # Errors
    /// If the disk fails. Running it again finishes the job.
    pub fn repair(self, through: Option<Slot>) -> anyhow::Result<BTreeSet<Slot>> {
        let ledger = Ledger::new(self.store());
        ledger.clean_up_below(through.map_or(Slot::ZERO, Slot::next))?;
        while self.purge_some(&ledger, PURGE_ROWS)? {}

        // Replay restores everything about an unrooted block except its shreds.
        let (mut batch, mut lost) = (Batch::default(), BTreeSet::new());
        for (space, key) in &self.store.damaged {
            remove_row(&mut batch, &ledger, *space, key)?;
            if matches!(space, Space::DataShreds | Space::FecSets) {
                lost.extend(
                    slots_of_row(*space, key)
                        .into_iter()
                        .filter(|slot| Some(*slot) > through),
                );
            }
        }
        for slot in &lost {
            batch.writes.extend(ledger.forget(*slot, 0)?.writes);
        }

        // The tower may now name a block that no node has, as after a power cut.
        if !lost.is_empty() {
            dirty::mark(self.store.path())?;
        }
        self.store.commit(&batch, true)?;
        // An older record of what is on disk would make the damage look like a torn write.
        self.store.synced.sync_all()?;
        Ok(lost)
    }

    /// Removes about `rows` rows of the blocks that are cleaned up. Returns whether there were any.
    fn purge_some(&self, ledger: &Ledger, rows: usize) -> anyhow::Result<bool> {
        let purge = ledger.purge(rows)?;
        if purge.is_empty() {
            return Ok(false);
        }
        self.store.commit(&purge, true)?;
        Ok(true)
    }
}

/// Puts every block of a stopped node that is not damaged into a backup that commands can read, and returns its path.
///
/// # Errors
/// If the disk refuses. The ledger is unchanged in any case.
pub fn back_up_intact_blocks(ledger: &Path) -> anyhow::Result<PathBuf> {
    backup::keep_copy(ledger, &|copy| Salvage::open(copy)?.repair(None).map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ledger_files::blank, segments::Pointer};
    use std::fs;

    const ROOT: Slot = Slot::new(3);

    fn key(slot: u64) -> Vec<u8> {
        [&slot.to_be_bytes()[..], &[0; 4]].concat()
    }

    /// Flips a bit in one of five blocks, or removes their segment.
    fn create_damaged(path: &Path, flipped: Option<u64>) {
        let mut batch = Batch::default();
        blank::install(path).unwrap();
        (1..=5).for_each(|slot| batch.put(Space::FecSets, key(slot), vec![7; 100]));
        batch.put(Space::Accounts, vec![1], vec![1; 100]);
        let store = FjallStore::open(path).unwrap();
        store.commit(&batch, true).unwrap();

        let segment = path.join("segments/0");
        if let Some(slot) = flipped {
            let row = store.row(Space::FecSets, &key(slot)).unwrap().unwrap();
            let mut bytes = fs::read(&segment).unwrap();
            bytes[Pointer::decode(Space::FecSets, &row).unwrap().offset as usize] ^= 1;
            fs::write(&segment, bytes).unwrap();
        } else {
            fs::remove_file(&segment).unwrap();
        }
        drop(store);
        assert!(FjallStore::open(path).is_err());
    }

    /// Checks which blocks a repair keeps.
    #[track_caller]
    fn check(flipped: Option<u64>, kept: &[u64], is_dirty: bool) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ledger");
        create_damaged(&path, flipped);

        let backup = back_up_intact_blocks(&path).unwrap();
        let salvage = Salvage::open(&path).unwrap();
        let through = salvage.damaged_slots().range(..=ROOT).next_back().copied();
        salvage.repair(through).unwrap();
        let store = FjallStore::open(&path).unwrap();
        assert_eq!(
            store.keys(Space::FecSets, &[], &[9], 9).unwrap(),
            Vec::from_iter(kept.iter().copied().map(key))
        );
        assert!(store.get(Space::Accounts, &[1]).unwrap().is_some());
        assert_eq!(dirty::is_marked(&path), is_dirty);

        let intact = (1..=5)
            .filter(|slot| flipped.is_some_and(|damaged| damaged != *slot))
            .map(key);
        assert_eq!(
            FjallStore::open(&backup)
                .unwrap()
                .keys(Space::FecSets, &[], &[9], 9)
                .unwrap(),
            Vec::from_iter(intact)
        );
    }

    #[test]
    fn a_damaged_segment_costs_blocks_but_no_accounts() {
        check(Some(2), &[3, 4, 5], false);
        check(Some(4), &[1, 2, 3, 5], true);
        check(None, &[], true);
    }

    #[test]
    fn a_repair_that_is_killed_at_any_step_has_cleaned_up_its_blocks_and_can_be_finished() {
        let mut rows_left = BTreeSet::new();
        for steps in 0..=3 {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("ledger");
            create_damaged(&path, Some(ROOT.get()));
            {
                let killed = Salvage::open(&path).unwrap();
                let ledger = Ledger::new(killed.store());
                ledger.clean_up_below(ROOT.next()).unwrap();
                for _ in 0..steps {
                    assert!(killed.purge_some(&ledger, 1).unwrap());
                }
            }

            let salvage = Salvage::open(&path).unwrap();
            assert_eq!(Ledger::new(salvage.store()).available_from().unwrap(), ROOT.next());
            rows_left.insert(salvage.store().keys(Space::FecSets, &[], &[9], 9).unwrap().len());

            let through = salvage.damaged_slots().last().copied();
            assert_eq!(salvage.repair(through).unwrap(), [].into());
            let kept = FjallStore::open(&path).unwrap().keys(Space::FecSets, &[], &[9], 9);
            assert_eq!(kept.unwrap(), [key(4), key(5)]);
        }
        assert!(rows_left.len() > 2, "some kills were in the middle of the purge");
    }
}
