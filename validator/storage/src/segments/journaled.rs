//! Checks the values that the journals point to, before the database opens and changes anything.

use super::{OnDamage, Pointer, Survey};
use crate::ledger_files::Problem;
use std::{collections::BTreeMap, path::Path};
use sundog_types::{compact::CompactSort, store::Space};

/// A change in a journal: the space and key of a row, and its pointer if it now has one.
pub(crate) type Item<'a> = (Space, &'a [u8], Option<Pointer>);

/// Follows the batches of the journals, oldest first.
pub(crate) struct Journaled<'a> {
    survey: Survey<'a>,
    /// The newest batch that is known to be on disk with its values; 0 if that was not recorded.
    synced: u64,
    /// For each space, the pointers that no later batch has replaced. The size of the journals bounds them.
    live: [BTreeMap<Vec<u8>, Pointer>; Space::COUNT],
}

impl<'a> Journaled<'a> {
    pub(crate) fn new(ledger: &'a Path, synced: u64, on_damage: OnDamage) -> Result<Self, Problem> {
        Ok(Self {
            survey: Survey::new(ledger, on_damage)?,
            synced,
            live: Default::default(),
        })
    }

    /// Takes the next batch. Returns false if it never reached the disk whole, because a power cut took its values.
    pub(crate) fn take(&mut self, batch: u64, items: &[Item<'_>]) -> Result<bool, Problem> {
        // A repair checks all values once the database is open.
        if self.survey.on_damage == OnDamage::List {
            return Ok(true);
        }
        // Without a record, a value may also be missing because it was purged.
        if self.synced > 0 && batch > self.synced {
            for pointer in items.iter().filter_map(|(_, _, pointer)| *pointer) {
                match self.survey.check(pointer) {
                    Err(Problem::Damage(_)) => return Ok(false),
                    checked => checked?,
                }
            }
        }
        for (space, key, pointer) in items {
            let live = &mut self.live[*space as usize];
            match pointer {
                Some(pointer) => live.insert(key.to_vec(), *pointer),
                None => live.remove(*key),
            };
        }
        Ok(true)
    }

    /// Checks the live values. Returns a survey for all pointers of the database, which will not read these again.
    pub(crate) fn finish(mut self) -> Result<Survey<'a>, Problem> {
        // So far, only the unsynced batches were checked. The database may write them into tables once it opens.
        self.survey.sync()?;
        let mut live: Vec<Pointer> = self.live.into_iter().flat_map(BTreeMap::into_values).collect();
        live.compact_sort();
        live.iter().try_for_each(|pointer| self.survey.check(*pointer))?;
        self.survey.restart(live.first().copied());
        Ok(self.survey)
    }
}
