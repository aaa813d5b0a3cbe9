//! Names an FEC set.

use std::ops::Range;
use sundog_types::{FecSetIndex, Slot, shred::View};

/// An FEC set, identified by its slot and the index of its first data shred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SetId {
    pub(crate) slot: Slot,
    pub(crate) index: FecSetIndex,
}

impl SetId {
    /// The set to which a shred belongs.
    pub(crate) fn of(shred: View<'_>) -> Self {
        Self {
            slot: shred.slot(),
            index: shred.fec_set_index(),
        }
    }

    pub(crate) const fn first_of(slot: Slot) -> Self {
        Self {
            slot,
            index: FecSetIndex::ZERO,
        }
    }

    pub(crate) const fn all_of(slot: Slot) -> Range<Self> {
        Self::first_of(slot)..Self::first_of(slot.next())
    }
}
