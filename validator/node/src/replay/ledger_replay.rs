//! After a restart, the node does not vote until it has replayed the blocks that its earlier run had replayed.
//!
//! The tower must know all of them before it decides anything. One of them is the block of the last vote: without it, a
//! block on a fork that the tower is locked out of could pass for one that it may switch to
//! (protocol/tower.md#switching). They also hold the earlier run's votes that landed. If those are newer than the tower
//! file, the file is stale, and none of them may be cast a second time.

use super::bank_forks::BankForks;
use crate::job::load::last_shred;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_ledger::{Ledger, LedgerError};
use sundog_types::{Now, Slot, compact::CompactCollect};

/// The most slots read back from the ledger after a restart. Repair brings the rest.
pub(crate) const STORED_SLOTS_MAX: usize = 4_096;
/// The node stops waiting after this long without progress. Each block was replayed once, so only a fault holds it up.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Tracks the earlier run's blocks until they are replayed. [`Self::block_done`], [`Self::prune`] and
/// [`Self::handle_timeout`] return true on the one call that ends the wait.
pub(crate) struct LedgerReplay {
    /// The blocks that are still to come, with their parents.
    pending: BTreeMap<Slot, Slot>,
    /// The parents of all the earlier run's blocks. It never grows.
    parents: BTreeSet<Slot>,
    /// When a block was last read or replayed. `None` once the wait is over.
    last_progress: Option<Now>,
}

impl LedgerReplay {
    pub(crate) fn new(now: Now, ledger: &Ledger, root: Slot) -> Result<Self, LedgerError> {
        let mut pending = BTreeMap::new();
        for slot in ledger.shred_slots(root.next(), STORED_SLOTS_MAX)? {
            let Some(meta) = ledger.slot_meta(slot)? else { continue };
            if !meta.executed() || meta.dead {
                continue;
            }
            let has_parent = meta.parent == root || pending.contains_key(&meta.parent);
            // Our block is frozen before its last shreds exist. A node that died in between has not voted for it.
            if has_parent && (meta.last_index.is_some() || last_shred(ledger, slot)?.is_some()) {
                pending.insert(slot, meta.parent);
            }
        }

        Ok(Self {
            last_progress: if pending.is_empty() { None } else { Some(now) },
            parents: pending.values().copied().collect_set(),
            pending,
        })
    }

    /// Whether the earlier run had replayed a child of this block. Confirmed blocks form one chain, so a confirmed
    /// block without such a child is at or after every block that the earlier run confirmed.
    pub(crate) fn had_child_of(&self, slot: Slot) -> bool {
        self.parents.contains(&slot)
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.last_progress.is_some()
    }

    /// Restarts the timeout, because a block can be late only after it was read.
    pub(crate) fn block_read(&mut self, now: Now) {
        if self.is_running() {
            self.last_progress = Some(now);
        }
    }

    /// Notes that a slot is frozen or dead.
    pub(crate) fn block_done(&mut self, now: Now, slot: Slot, forks: &BankForks) -> bool {
        if self.pending.remove(&slot).is_none() {
            return false;
        }
        self.last_progress = Some(now);
        self.prune(forks)
    }

    /// Gives up the blocks whose parent is neither frozen nor still to come.
    pub(crate) fn prune(&mut self, forks: &BankForks) -> bool {
        // Slots ascend, so giving up a block also gives up its descendants.
        for (slot, parent) in std::mem::take(&mut self.pending) {
            if forks.get(parent).is_some() || self.pending.contains_key(&parent) {
                self.pending.insert(slot, parent);
            }
        }

        let has_ended = self.is_running() && self.pending.is_empty();
        if has_ended {
            self.last_progress = None;
        }
        has_ended
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, forks: &BankForks) -> bool {
        if self.last_progress.is_none_or(|progress| now.since(progress) < TIMEOUT) {
            return false;
        }

        let first = self.pending.keys().next().copied().unwrap_or_default();
        let blocks = self.pending.len();
        tracing::warn!(%first, blocks, "blocks from an earlier run were not replayed; continuing without them");
        self.pending.clear();
        self.prune(forks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    fn waiting_for(blocks: &[(u64, u64)]) -> LedgerReplay {
        let pending = blocks
            .iter()
            .map(|(slot, parent)| (Slot::new(*slot), Slot::new(*parent)))
            .collect();
        LedgerReplay {
            pending,
            parents: BTreeSet::new(),
            last_progress: Some(Now::default()),
        }
    }

    fn pending(replay: &LedgerReplay) -> Vec<u64> {
        replay.pending.keys().map(|slot| slot.get()).collect()
    }

    /// If a dead block ended the wait for all others, the node could leave its fork without a switch proof.
    #[test]
    fn a_dead_block_ends_the_wait_for_its_descendants_only() {
        let forks = Fixture::new(&[1_000, 600]).forks;
        let mut replay = waiting_for(&[(10, 0), (11, 10), (12, 8), (13, 12), (14, 11), (15, 11), (16, 15)]);
        assert!(!replay.prune(&forks));
        assert_eq!(pending(&replay), [10, 11, 14, 15, 16], "12 has no parent");
        assert!(!replay.block_done(Now::default(), Slot::new(15), &forks));
        assert_eq!(pending(&replay), [10, 11, 14]);
    }

    #[test]
    fn the_wait_times_out_without_progress() {
        let forks = Fixture::new(&[1_000, 600]).forks;
        let mut replay = waiting_for(&[(8, 0), (9, 0)]);
        let start = Now::default().after(TIMEOUT);
        assert!(!replay.block_done(start, Slot::new(8), &forks));
        assert!(!replay.handle_timeout(start.after(TIMEOUT / 2), &forks) && !replay.prune(&forks));
        assert!(replay.is_running() && pending(&replay) == [9], "its parent is frozen");
        assert!(replay.handle_timeout(start.after(TIMEOUT), &forks));
        assert!(!replay.is_running() && pending(&replay).is_empty());
    }
}
