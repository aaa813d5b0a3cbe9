//! Reads blocks from the ledger for a bulk sync peer, off the node's thread.

use sundog_ledger::{Ledger, LedgerError};
use sundog_turbine::sync::{Load, LoadTarget, Loaded, StoredBlock};
use sundog_types::{
    Hash, Slot,
    shred::{Parsed, Shred},
};

/// The lowest slot whose block the ledger has. A ledger that began with a snapshot has no blocks at first, so the slot
/// after its root stands in.
pub(crate) fn lowest(ledger: &Ledger) -> Slot {
    let after_root = || ledger.root().ok().flatten().map_or(Slot::ZERO, Slot::next);
    ledger.lowest_slot().ok().flatten().unwrap_or_else(after_root)
}

/// Reads the blocks that a peer requested. A block that cannot be read counts as missing.
///
/// `unwritten` holds the rooted slots that the ledger has not marked as rooted yet. They include the root that we
/// announce to peers.
pub(super) fn load(ledger: &Ledger, unwritten: &[Slot], load: Load) -> Loaded {
    let stored = |slot, shreds| StoredBlock { slot, shreds };
    let (blocks, next) = match load.what {
        LoadTarget::Range { from, count, bytes_max } => match ledger.rooted_blocks(from, count, bytes_max, unwritten) {
            Ok(range) => {
                let blocks = range.blocks.into_iter().map(|block| stored(block.slot, block.shreds));
                (blocks.collect(), range.next)
            }
            Err(LedgerError::CleanedUp { .. }) => (Vec::new(), from),
            Err(error) => {
                tracing::error!(%error, %from, "cannot read the blocks that a peer requested");
                (Vec::new(), from)
            }
        },
        LoadTarget::Block { slot, block_id } => {
            let blocks = if may_be_final(ledger, unwritten, slot)
                && let Some(shreds) = complete_block(ledger, slot, block_id)
            {
                vec![stored(slot, shreds)]
            } else {
                Vec::new()
            };
            (blocks, slot.saturating_add(1))
        }
    };
    Loaded {
        id: load.id,
        blocks,
        next,
        // A purge may have overtaken the read.
        lowest: lowest(ledger),
    }
}

/// Whether the block of a slot is on the rooted chain, or beyond it. Serving a block that was abandoned
/// below the root would vouch for a peer that serves blocks built on it.
fn may_be_final(ledger: &Ledger, unwritten: &[Slot], slot: Slot) -> bool {
    let root = match unwritten.last() {
        Some(root) => *root,
        None => ledger.root().ok().flatten().unwrap_or_default(),
    };
    slot > root || unwritten.contains(&slot) || ledger.is_rooted(slot).unwrap_or(false)
}

/// The data shreds of the block with this id, if the ledger has all of them.
fn complete_block(ledger: &Ledger, slot: Slot, block_id: Hash) -> Option<Vec<bytes::Bytes>> {
    // Check the last shred before reading the others, so that a request for an unknown block costs little.
    let last = last_shred(ledger, slot).ok()??;
    if last.merkle_root().ok()? != block_id {
        return None;
    }

    let shreds = ledger.data_shreds(slot).ok()?;
    let expected = u64::from(last.index().get()) + 1;
    if shreds.len() as u64 == expected {
        Some(shreds)
    } else {
        None
    }
}

/// The last shred of a block, if the ledger has it.
pub(crate) fn last_shred(ledger: &Ledger, slot: Slot) -> Result<Option<Shred<Parsed>>, sundog_ledger::LedgerError> {
    let highest = ledger
        .highest_data_shred(slot)?
        .and_then(|bytes| Shred::raw(bytes).parse().ok());
    Ok(highest.filter(|shred| shred.last_in_slot()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use std::{collections::BTreeMap, sync::Arc};
    use sundog_ledger::MemoryStore;
    use sundog_turbine::Shredder;
    use sundog_types::{
        sign::Identity,
        store::{Batch, Store as _},
    };

    /// A ledger with blocks in slots 5 to 8, of which 6 and 7 are rooted, and the id of each block.
    fn ledger() -> (Ledger, BTreeMap<u64, Hash>) {
        let store = Arc::new(MemoryStore::default());
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let mut batch = Batch::default();
        let mut ids = BTreeMap::new();
        for slot in 5..9 {
            let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).expect("near");
            let sets = shredder.shred(&[1], 0, true, &leader).expect("short");
            for set in &sets {
                sundog_ledger::put_shreds(&mut batch, &set.data);
            }
            ids.insert(slot, shredder.chained_root());
        }
        sundog_ledger::set_root(&mut batch, Slot::new(7), &[Slot::new(6)]);
        store.commit(&batch, true).expect("memory");
        (Ledger::new(store), ids)
    }

    fn served_count(ledger: &Ledger, slot: u64, block_id: Hash) -> usize {
        let what = LoadTarget::Block {
            slot: Slot::new(slot),
            block_id,
        };
        let Loaded { blocks, .. } = load(ledger, &[], Load { id: 1, what });
        blocks.len()
    }

    #[test]
    fn a_rooted_block_is_served_before_its_root_is_written() {
        let (ledger, ids) = ledger();
        let unwritten = [Slot::new(8)];
        let served_slots = |what| {
            let Loaded { blocks, .. } = load(&ledger, &unwritten, Load { id: 1, what });
            blocks.iter().map(|block| block.slot.get()).collect::<Vec<_>>()
        };
        assert_eq!(
            served_slots(LoadTarget::Range {
                from: Slot::new(5),
                count: 9,
                bytes_max: usize::MAX
            }),
            [6, 7, 8]
        );
        assert_eq!(
            served_slots(LoadTarget::Range {
                from: Slot::new(5),
                count: 3,
                bytes_max: usize::MAX
            }),
            [6, 7]
        );
        assert_eq!(
            served_slots(LoadTarget::Block {
                slot: Slot::new(8),
                block_id: ids[&8]
            }),
            [8]
        );
        assert_eq!(
            served_slots(LoadTarget::Block {
                slot: Slot::new(5),
                block_id: ids[&5]
            }),
            [0; 0]
        );
        // Abandoned by a root that is not written: it is no more final than one abandoned by a written root.
        assert!(!may_be_final(&ledger, &[Slot::new(12)], Slot::new(8)));
    }

    #[test]
    fn a_block_is_served_by_its_id_unless_it_was_abandoned_below_the_root() {
        let (ledger, ids) = ledger();
        let served: Vec<usize> = ids.iter().map(|(slot, id)| served_count(&ledger, *slot, *id)).collect();
        assert_eq!(served, [0, 1, 1, 1], "5 was left, 8 is beyond the root");
        assert_eq!(served_count(&ledger, 6, ids[&7]), 0);
    }

    #[test]
    fn a_block_with_a_missing_shred_is_not_served() {
        let store = Arc::new(MemoryStore::default());
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 7, Hash::default()).expect("near");
        let sets = shredder.shred(&[1; 60_000], 0, true, &leader).expect("short");
        let shreds: Vec<_> = sets.iter().flat_map(|set| set.data.clone()).collect();
        let ledger = Ledger::new(Arc::clone(&store) as _);
        let served = [&shreds[1..], &shreds[..1]].map(|part| {
            let mut batch = Batch::default();
            sundog_ledger::put_shreds(&mut batch, part);
            store.commit(&batch, true).expect("memory");
            served_count(&ledger, 5, shredder.chained_root())
        });
        assert_eq!(served, [0, 1]);
    }

    #[test]
    fn a_range_that_begins_with_a_cleaned_up_block_is_refused_and_not_served_with_a_gap() {
        let (ledger, ids) = ledger();
        ledger.clean_up_below(Slot::new(7)).expect("memory");
        let served = [6, 7].map(|from| {
            let what = LoadTarget::Range {
                from: Slot::new(from),
                count: 2,
                bytes_max: usize::MAX,
            };
            let Loaded { blocks, next, .. } = load(&ledger, &[], Load { id: 1, what });
            (blocks.len(), next.get())
        });
        // A read that does not advance is answered with `NotHeld`.
        assert_eq!(served, [(0, 6), (1, 9)]);
        assert_eq!(served_count(&ledger, 6, ids[&6]), 0);
    }

    #[test]
    fn a_request_for_the_highest_slot_returns_nothing() {
        let (ledger, ids) = ledger();
        assert_eq!(served_count(&ledger, u64::MAX, ids[&6]), 0);
        let what = LoadTarget::Range {
            from: Slot::new(u64::MAX),
            count: u64::MAX,
            bytes_max: usize::MAX,
        };
        assert!(load(&ledger, &[], Load { id: 1, what }).blocks.is_empty());
    }
}
