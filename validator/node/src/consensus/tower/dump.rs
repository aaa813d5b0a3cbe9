//! Dumps the version of a slot that lost, and tells Turbine which version to repair.

use crate::{
    consensus::{
        chain_view::ChainView,
        ports::{Dump, Out},
    },
    producer::ports::Input as Produce,
    replay::{Input as Replay, bank_forks::SLOTS_MAX},
};
use sundog_turbine::Input as Turbine;
use sundog_types::{Hash, Slot, compact::CompactCollect};

/// The blocks that a dump has removed.
pub(crate) struct Dumped {
    pub(super) slot: Slot,
    /// Whether votes prove that the cluster chose another version.
    pub(super) is_proven: bool,
    /// Dead children, which may be valid on the other version.
    pub(super) dead_orphans: Vec<Slot>,
}

pub(crate) fn dump(order: Dump, chain: &ChainView<'_>, out: &mut Out) -> Dumped {
    match order {
        Dump::Replace {
            slot,
            block_id,
            is_proven,
        } => Dumped {
            slot,
            is_proven,
            dead_orphans: dump_subtree(slot, block_id, chain, out),
        },
        Dump::Refetch(slot) => {
            out.replay(Replay::Dump(slot));
            out.turbine(Turbine::Forget(slot));
            Dumped {
                slot,
                is_proven: false,
                dead_orphans: Vec::new(),
            }
        }
    }
}

/// Dumps a block and its descendants, and repairs the version with this block id, or any other if the id is unknown. A
/// descendant is repaired at once if a block that stays was built on it, and otherwise when such a block arrives.
///
/// Returns the dead children.
fn dump_subtree(slot: Slot, block_id: Option<Hash>, chain: &ChainView<'_>, out: &mut Out) -> Vec<Slot> {
    let subtree = chain.forks.subtree(slot);
    let orphans = chain.orphans(slot, &subtree);
    let mut dead_orphans = Vec::new();
    for orphan in &orphans {
        out.replay(Replay::Defer {
            slot: orphan.slot,
            parent: orphan.parent,
        });
        if orphan.is_dead {
            dead_orphans.push(orphan.slot);
        }
    }

    let mut needed = orphans.iter().map(|orphan| orphan.parent).collect_set();
    // Turbine asks for a block's parent only once, at its first shred, which may be long before replay sees the block.
    for ahead in 1..=SLOTS_MAX as u64 {
        let child = slot.saturating_add(ahead);
        if !subtree.contains(&child)
            && let Some(parent) = chain.turbine.parent(child)
        {
            needed.insert(parent);
        }
    }

    for &descendant in subtree.range(slot.next()..) {
        let fetch = needed.contains(&descendant);
        out.replay(Replay::Dump(descendant));
        out.turbine(Turbine::Choose {
            slot: descendant,
            block_id: None,
            lost: None,
            fetch,
        });
    }
    out.replay(Replay::Dump(slot));
    out.turbine(Turbine::Choose {
        slot,
        block_id,
        lost: chain.last_merkle_root(slot),
        fetch: true,
    });
    out.produce(Produce::Pruned);
    dead_orphans
}
