//! What this node knows of each slot from its root on: one record a slot, so that a new root is one cut.
//!
//! ```text
//!   Unknown --first batch--> Replaying --last batch, all shreds--> Frozen --> root, or left behind by it
//!      ^                      |     |
//!      |       no room for it |     +--wrong--> Dead
//!      +-- its parent is here-+-- PutOff
//! ```

use super::replaying::Replaying;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_runtime::Bank;
use sundog_types::{Hash, Now, Pubkey, Signature, Slot, executed::ExecutedTransaction};

/// The most slots with a record, far more than the cluster needs to move the root. Full: the slot farthest from the
/// root that is not executed is forgotten; Turbine brings it again.
pub(super) const SLOTS_MAX: usize = 32_768;

/// The most frozen blocks. The cluster stops rooting long before: a validator votes no further than 512 slots from its
/// root, and each bank holds only what it changed.
const FROZEN_MAX: usize = 8_192;

/// Frozen blocks that may still be added when this node stops making its own, so that there is room for the chain that
/// moves the root at last.
const FROZEN_RESERVE: usize = 1_024;

/// The most bytes of batches that wait for their parent: one full block, or an hour of blocks without traffic. Full:
/// blocks are put off, those farthest from the root first.
pub(super) const WAITING_BYTES_MAX: usize = 32 << 20;

/// A block that is whole, executed and frozen.
#[derive(Clone)]
pub struct Frozen {
    pub bank: Arc<Bank>,
    /// Whether this node made it.
    pub mine: bool,
    /// The Merkle root of its last FEC set, once known.
    pub block_id: Option<Hash>,
    pub transactions: u64,
}

/// How far a slot's block has got.
#[derive(Default)]
pub(super) enum Block {
    /// Nothing of it was executed.
    #[default]
    Unknown,
    /// It is being executed, or waits for its parent or for more of itself.
    Replaying(Box<Replaying>),
    /// There was no room for what came of it. Once its parent, of this slot, is frozen, it is read from the ledger.
    PutOff(Slot),
    /// It can never become valid.
    Dead,
    /// It is executed.
    Frozen(Frozen),
}

/// What is known of a slot.
#[derive(Default)]
pub(super) struct Record {
    pub(super) block: Block,
    /// Its transactions, executed so far, until the block is frozen.
    pub(super) executed: Vec<ExecutedTransaction>,
    /// The same for its entries.
    pub(super) entries: Vec<sundog_types::block::EntryOutline>,
    /// The signatures of its transactions, until the block is confirmed.
    pub(super) unsettled: Vec<Signature>,
    /// When its last shred arrived, or this node made its last tick.
    pub(super) ended: Option<Now>,
    /// For an own block, until it is confirmed: when it was frozen, and how many of its transactions are not votes.
    pub(super) awaits_votes: Option<(Now, u32)>,
    /// Whether this node made a block here that gave way to another version.
    pub(super) own_was_replaced: bool,
    /// Whether its leader provably made two versions.
    pub(super) has_two_versions: bool,
    /// Proofs of that from gossip that are being checked.
    pub(super) proofs_checked: usize,
    /// Why others voted for another bank hash in this slot, if any did. The votes themselves are soon evicted.
    pub(super) dispute: Option<sundog_telemetry::Cause>,
    /// Who served the block in bulk sync, until it is executed.
    pub(super) synced_from: Option<Pubkey>,
    /// The parent of a block that an earlier run executed, until it is executed again.
    pub(super) reexecute_on: Option<Slot>,
}

impl Record {
    pub(super) const fn frozen(&self) -> Option<&Frozen> {
        if let Block::Frozen(frozen) = &self.block { Some(frozen) } else { None }
    }
}

/// The slots from the root on.
pub struct Slots {
    root: Slot,
    records: BTreeMap<Slot, Record>,
    /// How many blocks are frozen.
    frozen: usize,
    /// How many are put off.
    put_off: usize,
    /// Bytes of all batches that wait.
    pub(super) waiting_bytes: usize,
}

impl Slots {
    /// The slots of a node that has nothing but its root.
    pub(super) fn new(root: Frozen) -> Self {
        let slot = root.bank.slot();
        let record = Record { block: Block::Frozen(root), ..Record::default() };
        Self { root: slot, records: BTreeMap::from([(slot, record)]), frozen: 1, put_off: 0, waiting_bytes: 0 }
    }

    /// The root's slot.
    #[must_use]
    pub const fn root(&self) -> Slot {
        self.root
    }

    /// The root's bank.
    #[must_use]
    pub fn root_bank(&self) -> &Arc<Bank> {
        &self.get(self.root).expect("the root is frozen").bank
    }

    /// The frozen block of `slot`.
    #[must_use]
    pub fn get(&self, slot: Slot) -> Option<&Frozen> {
        self.records.get(&slot).and_then(Record::frozen)
    }

    /// Notes the block id of a frozen block.
    pub(super) fn set_block_id(&mut self, slot: Slot, block_id: Hash) {
        if let Some(Record { block: Block::Frozen(frozen), .. }) = self.records.get_mut(&slot) {
            frozen.block_id = Some(block_id);
            frozen.bank.set_block_id(block_id);
        }
    }

    /// What is known of a slot.
    pub(super) fn record(&self, slot: Slot) -> Option<&Record> {
        self.records.get(&slot)
    }

    /// The block of a slot while it is executed.
    pub(super) fn replaying(&mut self, slot: Slot) -> Option<&mut Replaying> {
        if let Block::Replaying(replaying) = &mut self.records.get_mut(&slot)?.block { Some(replaying) } else { None }
    }

    /// What is known of a slot, to add to it.
    pub(super) fn record_mut(&mut self, slot: Slot) -> &mut Record {
        if self.records.len() >= SLOTS_MAX && !self.records.contains_key(&slot) {
            let farthest = self.records.iter().rev().find(|(_, record)| record.frozen().is_none());
            if let Some(farthest) = farthest.map(|(slot, _)| *slot) {
                self.set(farthest, Block::Unknown);
                self.records.remove(&farthest);
            }
        }
        self.records.entry(slot).or_default()
    }

    /// What is known of the slots from `first` on.
    pub(super) fn from(&self, first: Slot) -> impl DoubleEndedIterator<Item = (Slot, &Record)> {
        self.records.range(first..).map(|(slot, record)| (*slot, record))
    }

    /// Records how far a block has got, and returns what held before.
    pub(super) fn set(&mut self, slot: Slot, block: Block) -> Block {
        let record = self.record_mut(slot);
        let before = std::mem::replace(&mut record.block, block);
        let (frozen, put_off, waiting) = weigh(&before);
        let (frozen_now, put_off_now, waiting_now) = weigh(&self.records[&slot].block);
        self.frozen = self.frozen + frozen_now - frozen;
        self.put_off = self.put_off + put_off_now - put_off;
        self.waiting_bytes = self.waiting_bytes + waiting_now - waiting;
        before
    }

    /// Forgets what was gathered and executed of a slot so far, dead or not, because it comes afresh. A frozen block
    /// stays.
    pub(super) fn renew(&mut self, slot: Slot) {
        let Some(record) = self.records.get_mut(&slot) else { return };
        (record.executed, record.entries, record.unsettled, record.awaits_votes) = Default::default();
        if record.frozen().is_none() {
            self.set(slot, Block::Unknown);
        }
    }

    /// Forgets who served blocks in bulk sync.
    pub(super) fn forget_servers(&mut self) {
        self.records.values_mut().for_each(|record| record.synced_from = None);
    }

    /// Whether a slot is dead.
    pub(super) fn is_dead(&self, slot: Slot) -> bool {
        matches!(self.records.get(&slot), Some(Record { block: Block::Dead, .. }))
    }

    /// Puts off blocks that wait for their parent until the rest fits.
    pub(super) fn make_room(&mut self) {
        while self.waiting_bytes > WAITING_BYTES_MAX {
            let waits = |record: &Record| match &record.block {
                Block::Replaying(replaying) if replaying.waits() => Some(replaying.parent),
                _ => None,
            };
            let farthest = self.records.iter().rev().find_map(|(slot, record)| Some((*slot, waits(record)?)));
            let Some((slot, parent)) = farthest else { return };
            self.set(slot, Block::PutOff(parent));
        }
    }

    /// The blocks that were put off and whose parent is frozen.
    pub(super) fn put_off_ready(&self) -> Vec<Slot> {
        let ready = |(slot, record): (&Slot, &Record)| match record.block {
            Block::PutOff(parent) if self.get(parent).is_some() => Some(*slot),
            _ => None,
        };
        if self.put_off == 0 { Vec::new() } else { self.records.iter().filter_map(ready).collect() }
    }

    /// Whether only reserved places are left: then this node makes no blocks until the root has moved.
    pub(super) const fn is_nearly_full(&self) -> bool {
        self.frozen + FROZEN_RESERVE >= FROZEN_MAX
    }

    /// The slot of the newest frozen block.
    #[must_use]
    pub fn highest(&self) -> Slot {
        self.iter().next_back().map_or(self.root, |(slot, _)| slot)
    }

    /// The frozen blocks, by slot.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (Slot, &Frozen)> {
        self.records.iter().filter_map(|(slot, record)| Some((*slot, record.frozen()?)))
    }

    /// Adds a frozen block. Returns false if it is not above the root, its parent is not here, or there is no room: the
    /// block is then replayed from the ledger when the root has moved.
    pub(super) fn insert(&mut self, frozen: Frozen) -> bool {
        let slot = frozen.bank.slot();
        let fits = slot > self.root && self.frozen < FROZEN_MAX && self.get(frozen.bank.parent_slot()).is_some();
        if fits {
            self.set(slot, Block::Frozen(frozen));
        }
        fits
    }

    /// The slots from just above the root to `slot`, ascending; empty if `slot` does not descend from the root.
    #[must_use]
    pub fn chain_to(&self, slot: Slot) -> Vec<Slot> {
        let parent = |slot: &Slot| self.get(*slot).map(|frozen| frozen.bank.parent_slot());
        let above = std::iter::successors(Some(slot), parent).take_while(|slot| *slot > self.root);
        let mut chain: Vec<Slot> = above.collect();
        if chain.last().map_or(Some(slot), parent) != Some(self.root) {
            return Vec::new();
        }
        chain.reverse();
        chain
    }

    /// The highest frozen block that is not above `slot` on the way from `tip` to the root.
    pub(super) fn ancestor_not_above(&self, tip: Slot, slot: Slot) -> Option<Slot> {
        let mut at = tip;
        while at > slot {
            at = self.get(at)?.bank.parent_slot();
        }
        self.get(at).map(|_| at)
    }

    /// Moves the root to a frozen block. All that is not above it is forgotten, and so are the blocks that do not
    /// descend from it.
    pub(super) fn set_root(&mut self, root: Slot) {
        assert!(self.get(root).is_some(), "the root {root} is a frozen block");
        self.root = root;
        let slots: Vec<Slot> = self.records.keys().copied().filter(|slot| *slot != root).collect();
        for slot in slots {
            let left = match &self.records[&slot].block {
                _ if slot < root => true,
                Block::Frozen(frozen) => self.get(frozen.bank.parent_slot()).is_none(),
                Block::Replaying(replaying) => replaying.parent < root,
                Block::PutOff(parent) => *parent < root,
                Block::Unknown | Block::Dead => false,
            };
            if left {
                self.set(slot, Block::Unknown);
            }
        }
        self.records = self.records.split_off(&root);
    }

    /// A frozen block and all that is built on it; empty if it is not there.
    pub(super) fn subtree(&self, slot: Slot) -> BTreeSet<Slot> {
        let mut found = BTreeSet::new();
        for (at, record) in self.records.range(slot..) {
            let Some(frozen) = record.frozen() else { continue };
            if *at == slot || found.contains(&frozen.bank.parent_slot()) {
                found.insert(*at);
            }
        }
        if self.get(slot).is_some() { found } else { BTreeSet::new() }
    }

    /// Removes a frozen block, unless it is the root. What is built on it must be removed as well, just before or after.
    pub(super) fn remove(&mut self, slot: Slot) -> Option<Frozen> {
        if slot == self.root || self.get(slot).is_none() {
            return None;
        }
        if let Block::Frozen(frozen) = self.set(slot, Block::Unknown) { Some(frozen) } else { None }
    }
}

/// What a block adds to the counts of [`Slots`]: frozen blocks, blocks put off, bytes that wait.
fn weigh(block: &Block) -> (usize, usize, usize) {
    match block {
        Block::Frozen(_) => (1, 0, 0),
        Block::PutOff(_) => (0, 1, 0),
        Block::Replaying(replaying) => (0, 0, replaying.waiting_bytes()),
        Block::Unknown | Block::Dead => (0, 0, 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rig::Rig;

    fn child(slots: &Slots, slot: u64, parent: u64) -> Frozen {
        let parent = &slots.get(Slot::new(parent)).expect("added before").bank;
        let mut bank = Bank::child(parent, Slot::new(slot), Pubkey::default());
        while bank.tick_height() < bank.max_tick_height() {
            bank.register_tick(&Hash::default());
        }
        bank.freeze();
        Frozen { bank: Arc::new(bank), mine: false, block_id: None, transactions: 0 }
    }

    /// Two forks on slot 1.
    fn forks() -> Slots {
        let mut slots = Rig::new(&[1_000, 600]).node.slots;
        for (slot, parent) in [(1, 0), (2, 1), (3, 2), (4, 1), (5, 3), (6, 4)] {
            let block = child(&slots, slot, parent);
            assert!(slots.insert(block));
        }
        slots
    }

    fn frozen(slots: &Slots) -> Vec<u64> {
        slots.iter().map(|(slot, _)| slot.get()).collect()
    }

    #[test]
    fn a_block_goes_with_all_that_is_built_on_it_and_nothing_else() {
        let mut slots = forks();
        let gone = slots.subtree(Slot::new(2));
        assert_eq!(gone.iter().map(|slot| slot.get()).collect::<Vec<_>>(), [2, 3, 5]);
        assert!(slots.subtree(Slot::new(9)).is_empty());
        assert!(gone.iter().rev().all(|slot| slots.remove(*slot).is_some()));
        assert_eq!(frozen(&slots), [0, 1, 4, 6]);
        assert!(slots.remove(Slot::ZERO).is_none(), "the root stays");
    }

    #[test]
    fn a_new_root_is_one_cut() {
        let mut slots = forks();
        for slot in 7..=9 {
            slots.record_mut(Slot::new(slot)).has_two_versions = true;
        }
        slots.set(Slot::new(7), Block::Dead);
        slots.set(Slot::new(8), Block::PutOff(Slot::new(3)));
        slots.set_root(Slot::new(4));
        assert_eq!((frozen(&slots), slots.frozen, slots.put_off), (vec![4, 6], 2, 0));
        assert!(slots.record(Slot::new(3)).is_none() && slots.is_dead(Slot::new(7)));
        assert!(slots.record(Slot::new(8)).is_some_and(|record| record.has_two_versions), "what is above stays known");
    }

    #[test]
    fn a_full_map_forgets_the_farthest_slot_that_is_not_executed() {
        let mut slots = forks();
        for slot in 0..2 * SLOTS_MAX as u64 {
            slots.record_mut(Slot::new(slot)).has_two_versions = true;
            assert!(slots.records.len() <= SLOTS_MAX);
        }
        assert_eq!(frozen(&slots), [0, 1, 2, 3, 4, 5, 6]);
        assert!(slots.record(Slot::new(SLOTS_MAX as u64 - 2)).is_some_and(|record| record.has_two_versions));
    }
}
