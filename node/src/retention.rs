//! Which blocks the ledger keeps: those of the newest slots and, if there is a limit for shreds, no more than fit it.

use std::collections::VecDeque;
use sundog_ledger::{Ledger, LedgerError};
use sundog_types::Slot;

/// Slots below the root whose blocks stay whatever they hold: peers that are behind fetch them from here, and this node
/// executes them again after a restart.
pub const LEDGER_SLOTS_MIN: u64 = 512;

/// What the operator wants kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Retention {
    /// The most slots below the root.
    pub slots: u64,
    /// The most data shreds in rooted blocks, unless the last [`LEDGER_SLOTS_MIN`] slots have more, or those since the
    /// last two snapshots.
    pub shreds: Option<u64>,
}

/// The rooted blocks that are kept.
#[derive(Debug)]
pub(super) struct Kept {
    bounds: Retention,
    /// The lowest slot whose block stays.
    from: Slot,
    /// With a limit for shreds: the blocks from there on and how many data shreds each has, the oldest first. One for
    /// each slot that is kept at most.
    blocks: VecDeque<(Slot, u64)>,
    /// The sum of these.
    shreds: u64,
    /// The last two snapshots that this node served. Whoever starts from one of them needs the blocks after it.
    snapshots: [Option<Slot>; 2],
}

impl Kept {
    /// What a ledger with this root keeps. It reads no more blocks than that.
    pub(super) fn new(bounds: Retention, ledger: &Ledger, root: Slot) -> Result<Self, LedgerError> {
        let mut kept = Self { bounds, from: Slot::ZERO, blocks: VecDeque::new(), shreds: 0, snapshots: [None; 2] };
        let lowest = root.saturating_sub(bounds.slots).max(ledger.lowest_slot()?.unwrap_or_default());
        let mut next = bounds.shreds.and(Some(root));
        while let Some(slot) = next.filter(|_| !kept.is_too_much(root)) {
            let count = ledger.shred_count(slot)?;
            kept.blocks.push_front((slot, count));
            kept.shreds += count;
            next = slot.previous().filter(|slot| *slot >= lowest);
        }
        kept.cut(root);
        Ok(kept)
    }

    /// The lowest slot whose block stays.
    pub(super) const fn from(&self) -> Slot {
        self.from
    }

    /// Notes a new snapshot.
    pub(super) const fn snapshot(&mut self, slot: Slot) {
        self.snapshots = [self.snapshots[1], Some(slot)];
    }

    /// Counts the blocks up to a new root, and gives up the oldest ones that are too much. Shreds that were not written
    /// by now are not counted.
    pub(super) fn root(&mut self, chain: &[Slot], ledger: &Ledger) -> Result<(), LedgerError> {
        let Some(root) = chain.last() else { return Ok(()) };
        for slot in chain.iter().filter(|_| self.bounds.shreds.is_some()) {
            let count = ledger.shred_count(*slot)?;
            self.blocks.push_back((*slot, count));
            self.shreds += count;
        }
        self.cut(*root);
        Ok(())
    }

    /// Whether the oldest block must go for the shreds' sake.
    fn is_too_much(&self, root: Slot) -> bool {
        let recent = root.saturating_sub(LEDGER_SLOTS_MIN);
        let needed = self.snapshots.iter().flatten().fold(recent, |needed, snapshot| needed.min(*snapshot));
        let old = self.blocks.front().is_some_and(|(slot, _)| *slot < needed);
        old && self.bounds.shreds.is_some_and(|most| self.shreds > most)
    }

    fn cut(&mut self, root: Slot) {
        self.from = self.from.max(root.saturating_sub(self.bounds.slots));
        while self.is_too_much(root) || self.blocks.front().is_some_and(|(slot, _)| *slot < self.from) {
            let Some((slot, count)) = self.blocks.pop_front() else { return };
            self.shreds -= count;
            self.from = self.from.max(slot.next());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use std::sync::Arc;
    use sundog_ledger::{MemoryStore, put_shreds};
    use sundog_turbine::Shredder;
    use sundog_types::{
        Hash,
        sign::Identity,
        store::{Batch, Store as _},
    };

    /// A ledger with a block of 32 data shreds in each slot up to 700, apart from slot 300.
    fn ledger() -> Ledger {
        let store = Arc::new(MemoryStore::default());
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        for slot in (1..=700).filter(|slot| *slot != 300) {
            let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).expect("near");
            let sets = shredder.shred(&[7; 9], 0, true, &leader).expect("room");
            let mut batch = Batch::default();
            sets.iter().for_each(|set| put_shreds(&mut batch, &set.data));
            store.commit(&batch, false).expect("memory");
        }
        Ledger::new(store)
    }

    #[test]
    fn the_oldest_blocks_go_for_the_limit_and_those_of_the_last_slots_stay() {
        let ledger = ledger();
        let from = |slots, shreds, root| {
            let kept = Kept::new(Retention { slots, shreds }, &ledger, Slot::new(root)).expect("memory");
            kept.from().get()
        };
        assert_eq!([from(600, None, 700), from(800, None, 700)], [100, 0]);
        // 625 blocks, and the slot without one.
        assert_eq!(from(800, Some(20_000), 700), 75);
        assert_eq!([from(800, Some(699 * 32), 700), from(800, Some(698 * 32), 700)], [0, 2]);
        assert_eq!([from(600, Some(20_000), 700), from(800, Some(10), 700), from(800, Some(0), 400)], [100, 188, 0]);
    }

    #[test]
    fn the_blocks_after_the_last_two_snapshots_stay() {
        let ledger = ledger();
        let mut kept = Kept::new(Retention { slots: 800, shreds: Some(0) }, &ledger, Slot::new(520)).expect("memory");
        for (snapshot, root, from) in [(None, 530, 18), (Some(20), 600, 20), (Some(90), 610, 20), (Some(300), 690, 90)]
        {
            snapshot.map(Slot::new).into_iter().for_each(|slot| kept.snapshot(slot));
            kept.root(&[Slot::new(root)], &ledger).expect("memory");
            assert_eq!(kept.from().get(), from, "root {root}");
        }
    }

    #[test]
    fn a_node_that_runs_keeps_what_it_would_keep_after_a_start() {
        let ledger = ledger();
        for shreds in [None, Some(0), Some(17_000), Some(20_000), Some(u64::MAX)] {
            let bounds = Retention { slots: 650, shreds };
            let mut kept = Kept::new(bounds, &ledger, Slot::new(250)).expect("memory");
            for root in [251, 270, 299, 302, 699, 700] {
                let first = kept.blocks.back().map_or(251, |(slot, _)| slot.get() + 1);
                let chain: Vec<Slot> = (first..=root).filter(|slot| *slot != 300).map(Slot::new).collect();
                kept.root(&chain, &ledger).expect("memory");
                let started = Kept::new(bounds, &ledger, Slot::new(root)).expect("memory");
                assert_eq!(kept.from(), started.from(), "{shreds:?}, root {root}");
                assert_eq!(kept.shreds, kept.blocks.iter().map(|(_, count)| count).sum::<u64>());
            }
        }
    }
}
