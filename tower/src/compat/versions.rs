//! The released interface of [`DuplicateRepair`]. Its fields and methods have other names, which a re-export cannot
//! keep.

pub use crate::consensus::duplicate_repair::SLOTS_MAX;
use crate::consensus::duplicate_repair::{DuplicateRepair, OurBlock, RepairAction, SlotStates, SyncVerdict};
use sundog_types::{Hash, Now, Slot};

/// The earlier form of [`OurBlock`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Here {
    pub executed: Option<Hash>,
    pub block_id: Option<Hash>,
    pub parent: Option<(Slot, Hash)>,
    pub dead: bool,
    pub mixed: bool,
}

/// The earlier form of [`SlotStates`].
pub trait Facts {
    /// See [`SlotStates::root`].
    fn root(&self) -> Slot;
    /// See [`SlotStates::duplicate_confirmed`].
    fn chosen(&self, slot: Slot) -> Option<(Hash, Option<Hash>)>;
    /// See [`SlotStates::is_duplicate_confirmed`].
    fn is_confirmed(&self, slot: Slot, hash: Hash) -> bool;
    /// See [`SlotStates::latest_confirmed_descendant`].
    fn newest_chosen_on(&self, slot: Slot) -> Option<Slot>;
    /// See [`SlotStates::our_block`].
    fn here(&self, slot: Slot) -> Here;
}

struct Adapter<'a>(&'a dyn Facts);

impl SlotStates for Adapter<'_> {
    fn root(&self) -> Slot {
        self.0.root()
    }

    fn duplicate_confirmed(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
        self.0.chosen(slot)
    }

    fn is_duplicate_confirmed(&self, slot: Slot, bank_hash: Hash) -> bool {
        self.0.is_confirmed(slot, bank_hash)
    }

    fn latest_confirmed_descendant(&self, slot: Slot) -> Option<Slot> {
        self.0.newest_chosen_on(slot)
    }

    fn our_block(&self, slot: Slot) -> OurBlock {
        let Here { executed, block_id, parent, dead, mixed } = self.0.here(slot);
        OurBlock { bank_hash: executed, block_id, parent, is_dead: dead, is_mixed: mixed }
    }
}

/// The fields of [`RepairAction::Replace`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replace {
    pub slot: Slot,
    pub block_id: Option<Hash>,
    pub proven: bool,
}

/// The earlier form of [`RepairAction`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    Replace(Replace),
    FetchAgain(Slot),
}

fn order(action: RepairAction) -> Order {
    match action {
        RepairAction::Replace { slot, block_id, is_proven: proven } => {
            Order::Replace(Replace { slot, block_id, proven })
        }
        RepairAction::Refetch(slot) => Order::FetchAgain(slot),
    }
}

/// The earlier form of [`SyncVerdict`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Synced {
    MakeRoom,
    Replace(Order),
    PeerIsWrong,
    TooLate,
}

/// The earlier form of [`DuplicateRepair`].
#[derive(Clone, Debug, Default)]
pub struct Versions {
    repair: DuplicateRepair,
}

impl Versions {
    /// See [`DuplicateRepair::on_duplicate_confirmed`].
    pub fn other_version(&mut self, now: Now, slot: Slot, hash: Hash, facts: &impl Facts) -> Option<Order> {
        self.repair.on_duplicate_confirmed(now, slot, hash, &Adapter(facts)).map(order)
    }

    /// See [`DuplicateRepair::trace_ancestors`].
    pub fn trace(&mut self, now: Now, voted: Slot, facts: &impl Facts) -> Option<Order> {
        self.repair.trace_ancestors(now, voted, &Adapter(facts)).map(order)
    }

    /// See [`DuplicateRepair::on_synced_block`].
    pub fn synced(&mut self, now: Now, slot: Slot, block_id: Option<Hash>, facts: &impl Facts) -> Synced {
        match self.repair.on_synced_block(now, slot, block_id, &Adapter(facts)) {
            SyncVerdict::Accept => Synced::MakeRoom,
            SyncVerdict::Replace(action) => Synced::Replace(order(action)),
            SyncVerdict::PeerIsWrong => Synced::PeerIsWrong,
            SyncVerdict::AlreadyRooted => Synced::TooLate,
        }
    }

    /// See [`DuplicateRepair::next_ancestor_request`].
    pub fn ask(&mut self, now: Now, stuck: impl IntoIterator<Item = Slot>) -> Option<Slot> {
        self.repair.next_ancestor_request(now, stuck)
    }

    /// See [`DuplicateRepair::on_ancestor_hashes`].
    pub fn ancestors(&mut self, now: Now, hashes: &[(Slot, Hash)], facts: &impl Facts) -> Option<Order> {
        self.repair.on_ancestor_hashes(now, hashes, &Adapter(facts)).map(order)
    }

    /// See [`DuplicateRepair::expire_repairs`].
    pub fn give_up(&mut self, now: Now, facts: &impl Facts) -> Vec<Slot> {
        self.repair.expire_repairs(now, &Adapter(facts))
    }

    /// See [`DuplicateRepair::set_root`].
    pub fn set_root(&mut self, root: Slot) {
        self.repair.set_root(root);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: Hash = Hash::new_from_array([1; 32]);
    const THEIRS: Hash = Hash::new_from_array([2; 32]);
    const SLOT: Slot = Slot::new(4);

    /// Every slot holds this block, and the cluster has confirmed another.
    impl Facts for Here {
        fn root(&self) -> Slot {
            Slot::ZERO
        }

        fn chosen(&self, _: Slot) -> Option<(Hash, Option<Hash>)> {
            Some((THEIRS, Some(THEIRS)))
        }

        fn is_confirmed(&self, _: Slot, _: Hash) -> bool {
            false
        }

        fn newest_chosen_on(&self, _: Slot) -> Option<Slot> {
            None
        }

        fn here(&self, _: Slot) -> Here {
            *self
        }
    }

    #[test]
    fn the_released_interface_gets_the_live_decisions() {
        let now = Now::default();
        let frozen = Here { executed: Some(OURS), block_id: Some(OURS), ..Here::default() };
        let dead = Here { dead: true, ..Here::default() };
        let replace = |proven| Order::Replace(Replace { slot: SLOT, block_id: Some(THEIRS), proven });

        let mut versions = Versions::default();
        assert_eq!(versions.other_version(now, SLOT, THEIRS, &frozen), Some(replace(true)));
        assert_eq!(versions.trace(now, SLOT, &frozen), Some(replace(true)));
        assert_eq!(versions.synced(now, SLOT, Some(THEIRS), &frozen), Synced::Replace(replace(false)));
        assert_eq!(versions.synced(now, Slot::ZERO, None, &frozen), Synced::TooLate);
        assert_eq!(versions.synced(now, SLOT, None, &dead), Synced::MakeRoom);
        assert_eq!(versions.ancestors(now, &[(SLOT, THEIRS)], &dead), Some(Order::FetchAgain(SLOT)));
    }
}
