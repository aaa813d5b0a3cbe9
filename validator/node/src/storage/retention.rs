//! Which blocks the ledger keeps: the newest ones that fit its limits for slots, shreds and bytes.

use std::{collections::VecDeque, fmt};
use sundog_ledger::{Ledger, LedgerError};
use sundog_types::Slot;

/// Blocks in this many slots below the root are exempt from the size limits. Peers that are behind fetch them from
/// here, and this node replays them after a restart.
pub const LEDGER_SLOTS_MIN: u64 = 512;

/// The operator's limits on the ledger.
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

impl Retention {
    const fn limits_size(&self) -> bool {
        self.shreds.is_some() || self.bytes.is_some()
    }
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

/// The limit that made a node purge a block, with its value.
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

/// The size of a block. A measure that has no limit is left at 0.
#[derive(Debug)]
struct BlockSize {
    slot: Slot,
    shreds: u64,
    bytes: u64,
}

/// The rooted blocks that are kept.
#[derive(Debug)]
pub(crate) struct RetainedBlocks {
    bounds: Retention,
    /// The lowest slot whose block stays.
    from: Slot,
    /// The blocks from `from` on, oldest first, and at most one for each slot. Empty unless there is a size limit.
    blocks: VecDeque<BlockSize>,
    /// The totals of `blocks`.
    shreds: u64,
    bytes: u64,
    /// The oldest root whose state this node serves to joining nodes. They need the blocks after it too.
    served: Option<Slot>,
    /// The limit that last moved `from`.
    reached: Option<Limit>,
}

impl RetainedBlocks {
    /// Measures the blocks from the root downward, and stops reading once a limit is exceeded.
    pub(crate) fn new(bounds: Retention, ledger: &Ledger, root: Slot) -> Result<Self, LedgerError> {
        let mut retained = Self {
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

        if bounds.limits_size() {
            let mut next = Some(root);
            while let Some(slot) = next
                && retained.exceeded_limit(root).is_none()
            {
                let size = retained.count(slot, ledger)?;
                retained.blocks.push_front(size);
                next = slot.previous().filter(|slot| *slot >= lowest);
            }
        }
        retained.enforce_limits(root);
        Ok(retained)
    }

    /// The lowest slot whose block stays.
    pub(crate) const fn from(&self) -> Slot {
        self.from
    }

    /// The limit that last caused a block to be purged.
    pub(crate) const fn reached(&self) -> Option<Limit> {
        self.reached
    }

    /// Keeps the blocks after this root whatever their size.
    pub(crate) const fn serve_from(&mut self, oldest: Slot) {
        self.served = Some(oldest);
    }

    /// Measures a block, and adds it to the totals.
    fn count(&mut self, slot: Slot, ledger: &Ledger) -> Result<BlockSize, LedgerError> {
        let shreds = if self.bounds.shreds.is_some() {
            ledger.shred_count(slot)?
        } else {
            0
        };
        let bytes = if self.bounds.bytes.is_some() {
            ledger.block_bytes(slot)?
        } else {
            0
        };
        self.shreds += shreds;
        self.bytes += bytes;
        Ok(BlockSize { slot, shreds, bytes })
    }

    /// Counts the blocks up to a new root, and stops retaining the oldest ones if a limit is exceeded. Shreds that are
    /// not written yet are not counted.
    pub(crate) fn root(&mut self, chain: &[Slot], ledger: &Ledger) -> Result<(), LedgerError> {
        let Some(root) = chain.last() else { return Ok(()) };
        if self.bounds.limits_size() {
            for slot in chain {
                let size = self.count(*slot, ledger)?;
                self.blocks.push_back(size);
            }
        }
        self.enforce_limits(*root);
        Ok(())
    }

    /// The limit on size for which the oldest block must go.
    fn exceeded_limit(&self, root: Slot) -> Option<Limit> {
        let recent = root.saturating_sub(LEDGER_SLOTS_MIN);
        let needed = self.served.map_or(recent, |served| served.min(recent));
        if self.blocks.front().is_none_or(|block| block.slot >= needed) {
            return None;
        }

        if let Some(limit) = self.bounds.shreds
            && self.shreds > limit
        {
            return Some(Limit::Shreds(limit));
        }
        if let Some(limit) = self.bounds.bytes
            && self.bytes > limit
        {
            return Some(Limit::Bytes(limit));
        }
        None
    }

    /// Advances `from` past the blocks that are too old, then past those that exceed a size limit.
    fn enforce_limits(&mut self, root: Slot) {
        let oldest_allowed = root.saturating_sub(self.bounds.slots);
        if oldest_allowed > self.from {
            self.from = oldest_allowed;
            self.reached = Some(Limit::Slots(self.bounds.slots));
        }

        while let Some(&BlockSize { slot, shreds, bytes }) = self.blocks.front() {
            if slot >= self.from {
                let Some(limit) = self.exceeded_limit(root) else { return };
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
            for set in &sets {
                put_shreds(&mut batch, &set.data);
            }
            sundog_ledger::put_block(&mut batch, Slot::new(slot), &[], &Default::default());
            store.commit(&batch, false).expect("memory");
        }
        Ledger::new(store)
    }

    #[test]
    fn the_shred_limit_purges_the_oldest_blocks_but_keeps_the_last_slots() {
        let ledger = ledger();
        let from = |slots, shreds, root| {
            let retained = RetainedBlocks::new(
                Retention {
                    slots,
                    shreds,
                    bytes: None,
                },
                &ledger,
                Slot::new(root),
            )
            .expect("memory");
            retained.from().get()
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
            let retained = RetainedBlocks::new(
                Retention {
                    slots: u64::MAX,
                    shreds,
                    bytes,
                },
                &empty,
                root,
            )
            .expect("memory");
            let slots: Vec<Slot> = retained.blocks.iter().map(|block| block.slot).collect();
            assert_eq!(slots, [root]);
        }
    }

    #[test]
    fn blocks_after_a_served_snapshot_are_not_purged() {
        let ledger = ledger();
        let mut retained = RetainedBlocks::new(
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
            if let Some(slot) = snapshot {
                retained.serve_from(Slot::new(slot));
            }
            retained.root(&[Slot::new(root)], &ledger).expect("memory");
            assert_eq!(retained.from().get(), from, "root {root}");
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
            let mut retained = RetainedBlocks::new(bounds, &ledger, Slot::new(250)).expect("memory");
            for root in [251, 270, 299, 302, 699, 700] {
                let first = retained.blocks.back().map_or(251, |block| block.slot.get() + 1);
                let chain: Vec<Slot> = (first..=root).filter(|slot| *slot != 300).map(Slot::new).collect();
                retained.root(&chain, &ledger).expect("memory");
                let started = RetainedBlocks::new(bounds, &ledger, Slot::new(root)).expect("memory");
                assert_eq!(retained.from(), started.from(), "{shreds:?}, root {root}");
                assert_eq!(
                    retained.shreds,
                    retained.blocks.iter().map(|block| block.shreds).sum::<u64>()
                );
            }
        }
    }

    #[test]
    fn the_byte_limit_purges_the_oldest_blocks() {
        let ledger = ledger();
        let bytes = Some(625 * ledger.block_bytes(Slot::new(1)).expect("memory"));
        let mut retained = RetainedBlocks::new(
            Retention {
                bytes,
                ..Retention::default()
            },
            &ledger,
            Slot::new(699),
        )
        .expect("memory");
        assert_eq!(retained.from().get(), 74);
        retained.root(&[Slot::new(700)], &ledger).expect("memory");
        assert_eq!(retained.from().get(), 75);
    }

    #[test]
    fn only_a_configured_limit_purges_blocks_and_is_reported() {
        let empty = Ledger::new(std::sync::Arc::new(sundog_ledger::MemoryStore::new()));
        let root = Slot::new(100_000_000);
        let retained = |bounds| RetainedBlocks::new(bounds, &empty, root).expect("memory");

        let roomy = retained(Retention {
            bytes: Some(1 << 30),
            ..Retention::default()
        });
        assert_eq!((roomy.from(), roomy.reached()), (Slot::ZERO, None));
        let aging = retained(Retention {
            slots: 600,
            ..Retention::default()
        });
        assert_eq!(
            (aging.from(), aging.reached()),
            (root.saturating_sub(600), Some(Limit::Slots(600)))
        );
    }
}
