//! Work that Tower BFT leaves for itself, because it must see the outcome of its earlier effects.

use sundog_types::Slot;

pub(crate) enum TowerStep {
    Input(sundog_tower::Input),
    Effect(sundog_tower::Effect),
    /// A block and its descendants have left the forks. `proven`: votes chose another version.
    Dumped {
        slot: Slot,
        proven: bool,
    },
    /// Look for a duplicate among the ancestors of a block that others voted for.
    Trace(Slot),
    /// Stop fetching versions that no peer has.
    GiveUp,
    /// The rest of the periodic work.
    Review,
}
