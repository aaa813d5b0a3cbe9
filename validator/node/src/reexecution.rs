//! After a restart, the node votes for nothing until it has executed again what an earlier run had executed.
//!
//! The blocks above the root come out of the ledger in the order of their slots, but are executed as soon as their
//! parents are, several at a time. The tower must know all of them before it decides anything. One of them is the block
//! of the last vote: without it, a block on a fork that the tower is locked out of could pass for one that it may
//! switch to (protocol/votes.md#switching). They also hold the votes of the earlier run that landed: if these are newer
//! than the tower file, the file is an old one, and none of them may be cast a second time.

use super::{Node, slots::Slots};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_ledger::{Ledger, LedgerError};
use sundog_types::Slot;

/// The most slots read back from the ledger after a restart; what is missing is repaired.
pub(super) const STORED_SLOTS_MAX: usize = 4_096;

/// A node stops waiting when no block was executed again for this long. Each was executed once, so only a fault keeps
/// one away.
const PATIENCE: Duration = Duration::from_secs(20);

/// The blocks above the root that an earlier run executed, with their parents, if these are here too; at most as many as
/// are read back from the ledger.
pub(super) fn executed_before(ledger: &Ledger, root: Slot) -> Result<BTreeMap<Slot, Slot>, LedgerError> {
    let mut blocks = BTreeMap::new();
    for slot in ledger.shred_slots(root.next(), STORED_SLOTS_MAX)? {
        let meta = ledger.slot_meta(slot)?.filter(|meta| meta.executed() && !meta.dead);
        // An own block is executed before its last shreds are made. If the node died between the two, it has not voted for it.
        if let Some(meta) = meta.filter(|meta| meta.parent == root || blocks.contains_key(&meta.parent))
            && (meta.last_index.is_some() || super::sync::last_shred(ledger, slot)?.is_some())
        {
            blocks.insert(slot, meta.parent);
        }
    }
    Ok(blocks)
}

impl Slots {
    /// Notes the blocks that are to be executed again, with their parents.
    pub(super) fn reexecute(&mut self, blocks: BTreeMap<Slot, Slot>) {
        blocks.into_iter().for_each(|(slot, parent)| self.record_mut(slot).reexecute_on = Some(parent));
    }

    /// The blocks that are still to be executed again. Those that never will be are forgotten: their parent is neither
    /// here nor to come.
    fn blocks_to_reexecute(&mut self) -> BTreeSet<Slot> {
        let reexecuted = |(slot, record): (Slot, &super::slots::Record)| Some((slot, record.reexecute_on?));
        let all: Vec<(Slot, Slot)> = self.from(self.root()).filter_map(reexecuted).collect();
        let mut to_come = BTreeSet::new();
        for (slot, parent) in all {
            if self.get(parent).is_some() || to_come.contains(&parent) {
                to_come.insert(slot);
            } else {
                self.record_mut(slot).reexecute_on = None;
            }
        }
        to_come
    }
}

impl Node {
    /// Notes that the block of a slot is executed again, or given up.
    pub(super) fn reexecuted(&mut self, slot: Slot) {
        if self.startup.reexecuting.is_some() && self.slots.record_mut(slot).reexecute_on.take().is_some() {
            self.startup.reexecuting = Some(self.now);
            self.check_reexecution();
        }
    }

    /// Tells consensus once all blocks are executed again that ever will be.
    pub(super) fn check_reexecution(&mut self) {
        if self.startup.reexecuting.is_some() && self.slots.blocks_to_reexecute().is_empty() {
            self.startup.reexecuting = None;
            self.protocol.reexecuted(self);
        }
    }

    /// Stops waiting if no block was executed again for too long.
    pub(super) fn reexecution_timeout(&mut self) {
        if self.startup.reexecuting.is_some_and(|progress| self.now.since(progress) >= PATIENCE) {
            let left = self.slots.blocks_to_reexecute();
            let (first, blocks) = (left.first().copied().unwrap_or_default(), left.len());
            tracing::warn!(%first, blocks, "blocks from an earlier run were not replayed; continuing without them");
            left.into_iter().for_each(|slot| self.slots.record_mut(slot).reexecute_on = None);
            self.check_reexecution();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rig::Rig;

    fn reexecuted(blocks: &[(u64, u64)]) -> BTreeMap<Slot, Slot> {
        blocks.iter().map(|(slot, parent)| (Slot::new(*slot), Slot::new(*parent))).collect()
    }

    fn left(slots: &mut Slots) -> Vec<u64> {
        slots.blocks_to_reexecute().into_iter().map(Slot::get).collect()
    }

    /// If a dead block ended the wait for all others, the node could leave its fork without a switch proof.
    #[test]
    fn what_never_will_be_executed_takes_along_what_stands_on_it_and_nothing_else() {
        let mut rig = Rig::new(&[1_000, 600]);
        let slots = &mut rig.node.slots;
        slots.reexecute(reexecuted(&[(10, 0), (11, 10), (12, 8), (13, 12), (14, 11), (15, 11), (16, 15)]));
        assert_eq!(left(slots), [10, 11, 14, 15, 16], "12 stands on nothing");
        slots.record_mut(Slot::new(15)).reexecute_on = None;
        assert_eq!(left(slots), [10, 11, 14]);
    }

    #[test]
    fn what_does_not_come_is_waited_for_only_so_long() {
        let mut rig = Rig::new(&[1_000, 600]);
        let node = &mut rig.node;
        node.slots.reexecute(reexecuted(&[(8, 0), (9, 0)]));
        node.startup.reexecuting = Some(node.now);
        node.reexecuted(Slot::new(8));
        node.now = node.now.after(PATIENCE / 2);
        node.reexecution_timeout();
        node.check_reexecution();
        assert!(node.startup.reexecuting.is_some() && left(&mut node.slots) == [9], "its parent is here");
        node.now = node.now.after(PATIENCE / 2);
        node.reexecution_timeout();
        assert!(node.startup.reexecuting.is_none() && left(&mut node.slots).is_empty());
    }
}
