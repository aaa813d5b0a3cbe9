//! What duplicate repair needs to know about our blocks, and what it asks the caller to do with them.

use sundog_types::{Hash, Slot};

/// The cluster's votes, and the state of our own blocks.
pub trait SlotStates {
    /// Our tower's root.
    fn root(&self) -> Slot;
    /// The bank hash that more than 52% of the stake voted for, and its block id if enough of those votes carry one.
    /// See [`crate::Consensus::duplicate_confirmed_version`] and
    /// [`crate::Consensus::duplicate_confirmed_version_of_stored`].
    fn duplicate_confirmed(&self, slot: Slot) -> Option<(Hash, Option<Hash>)>;
    /// Whether one of our frozen blocks is duplicate-confirmed, directly or through its descendants.
    /// See [`crate::ForkChoice::is_confirmed`].
    fn is_duplicate_confirmed(&self, slot: Slot, bank_hash: Hash) -> bool;
    /// The latest duplicate-confirmed block that we have replayed on top of `slot`.
    /// See [`crate::Consensus::latest_duplicate_confirmed_descendant`].
    fn latest_confirmed_descendant(&self, slot: Slot) -> Option<Slot>;
    /// What we have of a slot. The default value means that we have nothing.
    fn our_block(&self, slot: Slot) -> OurBlock;
}

/// How far our version of a slot has come. Start from the default, and fill in what is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OurBlock {
    /// Known once the block is replayed and frozen.
    pub bank_hash: Option<Hash>,
    /// Known once all its shreds have arrived.
    pub block_id: Option<Hash>,
    /// The slot and block id that it names as its parent, once all its shreds have arrived.
    pub parent: Option<(Slot, Hash)>,
    /// Whether replay failed.
    pub is_dead: bool,
    /// Whether it is incomplete, and has shreds of several versions. Those that came first may keep out the only
    /// version that peers can complete, so we treat it like a dead block.
    pub is_mixed: bool,
}

/// What the caller must do with a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairAction {
    /// Dump our block and its descendants, and repair another version.
    Replace {
        slot: Slot,
        /// The block to repair. If it is unknown, any but the dumped one will do.
        block_id: Option<Hash>,
        /// Whether signed votes prove that ours lost. Otherwise we only have our peers' word for it.
        is_proven: bool,
    },
    /// Dump a block that was never frozen, and repair any version. Ours may have been the right one on the wrong
    /// parent.
    Refetch(Slot),
}

/// What to do with a block from bulk sync that differs from ours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncVerdict {
    /// Ours is not frozen, so the caller can simply discard it.
    Accept,
    /// Ours is frozen, but no votes back it.
    Replace(RepairAction),
    /// The cluster voted for ours.
    PeerIsWrong,
    /// We have rooted ours, so it has to stay.
    AlreadyRooted,
}
