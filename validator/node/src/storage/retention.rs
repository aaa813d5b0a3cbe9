//! Which blocks the ledger keeps: the newest ones that fit its limits for slots, shreds and bytes.

use std::{collections::VecDeque, fmt};
use sundog_ledger::{Ledger, LedgerError};
use sundog_types::Slot;

/// Slots below the root whose blocks stay whatever they hold: peers that are behind fetch them from here, and this node
/// executes them again after a restart.
pub const LEDGER_SLOTS_MIN: u64 = 512;

/// What the operator wants kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// The most slots below the root. `u64::MAX` keeps blocks of any age.
    pub slots: u64,
    /// The most data shreds in rooted blocks, unless the last [`LEDGER_SLOTS_MIN`] slots have more, or those since the
    /// oldest root that is served.
    pub shreds: Option<u64>,
    /// The same for their bytes.
    pub bytes: Option<u64>,
}

impl Default for Retention {
    fn default() -> Self {
        Self {
            slots: u64::MAX,
            shreds: None,
            bytes: None,
        }
    }
}

/// The limit that made a node give up a block, with its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    Slots(u64),
    Shreds(u64),
    Bytes(u64),
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slots(slots) => write!(f, "they are more than {slots} slots old (--ledger-slots)"),
            Self::Shreds(shreds) => write!(f, "the ledger has reached {shreds} data shreds (--limit-ledger-size)"),
            Self::Bytes(bytes) => write!(f, "the ledger has reached {} MiB (--ledger-mib)", bytes >> 20),
        }
    }
}

/// A block, and what it counts towards the limits that are set.
#[derive(Debug)]
struct Counted {
    slot: Slot,
    shreds: u64,
    bytes: u64,
}

/// The rooted blocks that are kept.
#[derive(Debug)]
pub(crate) struct Kept {
    bounds: Retention,
    /// The lowest slot whose block stays.
    from: Slot,
    /// With a limit: the blocks from there on, the oldest first. One for each slot that is kept at most.
    blocks: VecDeque<Counted>,
    /// The sums of these.
    shreds: u64,
    bytes: u64,
    /// The oldest root that this node serves.
    served: Option<Slot>,
    /// The limit that last moved `from`.
    reached: Option<Limit>,
}

impl Kept {
    /// What a ledger with this root keeps. It reads no more blocks than that.
    pub(crate) fn new(bounds: Retention, ledger: &Ledger, root: Slot) -> Result<Self, LedgerError> {
        let mut kept = Self {
            bounds,
            from: Slot::ZERO,
            blocks: VecDeque::new(),
            shreds: 0,
            bytes: 0,
            served: None,
            reached: None,
        };

        // A node that has just synced its state has no blocks, and its root can be millions of slots above 0.
        let oldest = match ledger.lowest_slot()? {
            Some(slot) => slot,
            None => ledger.shred_slots(Slot::ZERO, 1)?.pop().unwrap_or(root),
        };
        let lowest = root.saturating_sub(bounds.slots).max(oldest);

        let mut next = bounds.shreds.or(bounds.bytes).and(Some(root));
        while let Some(slot) = next.filter(|_| kept.exceeded(root).is_none()) {
            let counted = kept.count(slot, ledger)?;
            kept.blocks.push_front(counted);
            next = slot.previous().filter(|slot| *slot >= lowest);
        }
        kept.cut(root);
        Ok(kept)
    }

    /// The lowest slot whose block stays.
    pub(crate) const fn from(&self) -> Slot {
        self.from
    }

    /// The limit that last made it give up a block.
    pub(crate) const fn reached(&self) -> Option<Limit> {
        self.reached
    }

    /// Keeps the blocks after this root whatever their size.
    pub(crate) const fn serve_from(&mut self, oldest: Slot) {
        self.served = Some(oldest);
    }

    fn count(&mut self, slot: Slot, ledger: &Ledger) -> Result<Counted, LedgerError> {
        let shreds = self.bounds.shreds.map_or(Ok(0), |_| ledger.shred_count(slot))?;
        let bytes = self.bounds.bytes.map_or(Ok(0), |_| ledger.block_bytes(slot))?;
        self.shreds += shreds;
        self.bytes += bytes;
        Ok(Counted { slot, shreds, bytes })
    }

    /// Counts the blocks up to a new root, and gives up the oldest ones that are too much. Shreds that were not written
    /// by now are not counted.
    pub(crate) fn root(&mut self, chain: &[Slot], ledger: &Ledger) -> Result<(), LedgerError> {
        let Some(root) = chain.last() else { return Ok(()) };
        let has_limit = self.bounds.shreds.or(self.bounds.bytes).is_some();
        for slot in chain.iter().filter(|_| has_limit) {
            let counted = self.count(*slot, ledger)?;
            self.blocks.push_back(counted);
        }
        self.cut(*root);
        Ok(())
    }

    /// The limit on size for which the oldest block must go.
    fn exceeded(&self, root: Slot) -> Option<Limit> {
        let recent = root.saturating_sub(LEDGER_SLOTS_MIN);
        let needed = self.served.map_or(recent, |served| served.min(recent));
        if self.blocks.front().is_none_or(|block| block.slot >= needed) {
            return None;
        }

        let shreds = self.bounds.shreds.filter(|most| self.shreds > *most).map(Limit::Shreds);
        shreds.or(self.bounds.bytes.filter(|most| self.bytes > *most).map(Limit::Bytes))
    }

    fn cut(&mut self, root: Slot) {
        if root.saturating_sub(self.bounds.slots) > self.from {
            self.from = root.saturating_sub(self.bounds.slots);
            self.reached = Some(Limit::Slots(self.bounds.slots));
        }

        while let Some(&Counted { slot, shreds, bytes }) = self.blocks.front() {
            if slot >= self.from {
                let Some(limit) = self.exceeded(root) else { return };
                self.from = slot.next();
                self.reached = Some(limit);
            }
            self.blocks.pop_front();
            self.shreds -= shreds;
            self.bytes -= bytes;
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
            sundog_ledger::put_block(&mut batch, Slot::new(slot), &[], &Default::default());
            store.commit(&batch, false).expect("memory");
        }
        Ledger::new(store)
    }

    #[test]
    fn the_shred_limit_purges_the_oldest_blocks_but_keeps_the_last_slots() {
        let ledger = ledger();
        let from = |slots, shreds, root| {
            let kept = Kept::new(
                Retention {
                    slots,
                    shreds,
                    bytes: None,
                },
                &ledger,
                Slot::new(root),
            )
            .expect("memory");
            kept.from().get()
        };
        assert_eq!([from(600, None, 700), from(800, None, 700)], [100, 0]);
        // 625 blocks, and the slot without one.
        assert_eq!(from(800, Some(20_000), 700), 75);
        assert_eq!([from(800, Some(699 * 32), 700), from(800, Some(698 * 32), 700)], [0, 2]);
        assert_eq!(
            [
                from(600, Some(20_000), 700),
                from(800, Some(10), 700),
                from(800, Some(0), 400)
            ],
            [100, 188, 0]
        );
    }

    #[test]
    fn a_node_without_blocks_reads_no_slot_below_its_root() {
        let empty = Ledger::new(Arc::new(MemoryStore::default()));
        let root = Slot::new(100_000);
        for (shreds, bytes) in [(Some(10_000), None), (None, Some(10_000))] {
            let kept = Kept::new(
                Retention {
                    slots: u64::MAX,
                    shreds,
                    bytes,
                },
                &empty,
                root,
            )
            .expect("memory");
            assert_eq!(Vec::from_iter(kept.blocks.iter().map(|block| block.slot)), [root]);
        }
    }

    #[test]
    fn blocks_after_a_served_snapshot_are_not_purged() {
        let ledger = ledger();
        let mut kept = Kept::new(
            Retention {
                slots: 800,
                shreds: Some(0),
                bytes: None,
            },
            &ledger,
            Slot::new(520),
        )
        .expect("memory");
        for (snapshot, root, from) in [
            (None, 530, 18),
            (Some(20), 600, 20),
            (None, 610, 20),
            (Some(90), 690, 90),
        ] {
            snapshot
                .map(Slot::new)
                .into_iter()
                .for_each(|slot| kept.serve_from(slot));
            kept.root(&[Slot::new(root)], &ledger).expect("memory");
            assert_eq!(kept.from().get(), from, "root {root}");
        }
    }

    #[test]
    fn a_running_node_retains_the_same_blocks_as_a_restarted_one() {
        let ledger = ledger();
        for shreds in [None, Some(0), Some(17_000), Some(20_000), Some(u64::MAX)] {
            let bounds = Retention {
                slots: 650,
                shreds,
                bytes: None,
            };
            let mut kept = Kept::new(bounds, &ledger, Slot::new(250)).expect("memory");
            for root in [251, 270, 299, 302, 699, 700] {
                let first = kept.blocks.back().map_or(251, |block| block.slot.get() + 1);
                let chain: Vec<Slot> = (first..=root).filter(|slot| *slot != 300).map(Slot::new).collect();
                kept.root(&chain, &ledger).expect("memory");
                let started = Kept::new(bounds, &ledger, Slot::new(root)).expect("memory");
                assert_eq!(kept.from(), started.from(), "{shreds:?}, root {root}");
                assert_eq!(kept.shreds, kept.blocks.iter().map(|block| block.shreds).sum::<u64>());
            }
        }
    }

    #[test]
    fn the_byte_limit_purges_the_oldest_blocks() {
        let ledger = ledger();
        let bytes = Some(625 * ledger.block_bytes(Slot::new(1)).expect("memory"));
        let mut kept = Kept::new(
            Retention {
                bytes,
                ..Retention::default()
            },
            &ledger,
            Slot::new(699),
        )
        .expect("memory");
        assert_eq!(kept.from().get(), 74);
        kept.root(&[Slot::new(700)], &ledger).expect("memory");
        assert_eq!(kept.from().get(), 75);
    }

    #[test]
    fn only_a_limit_that_was_set_gives_up_blocks_and_it_is_named() {
        let empty = Ledger::new(std::sync::Arc::new(sundog_ledger::MemoryStore::new()));
        let root = Slot::new(100_000_000);
        let kept = |bounds| Kept::new(bounds, &empty, root).expect("memory");

        let roomy = kept(Retention {
            bytes: Some(1 << 30),
            ..Retention::default()
        });
        assert_eq!((roomy.from(), roomy.reached()), (Slot::ZERO, None));
        let aging = kept(Retention {
            slots: 600,
            ..Retention::default()
        });
        assert_eq!(
            (aging.from(), aging.reached()),
            (root.saturating_sub(600), Some(Limit::Slots(600)))
        );
    }
}
