//! The earlier form of [`crate::peer_slots`].

pub use crate::peer_slots::{INFLATED_MAX, SPAN, peer_slots_bytes_max as slots_heard_bytes_max};
use crate::{
    peer_slots::PeerSlots,
    table::{Stakes, Table},
    wire::slots::EpochSlots,
};
use sundog_types::{Pubkey, Slot};

/// A [`PeerSlots`] that also filters by stakes of its own.
pub struct SlotsHeard {
    slots: PeerSlots,
    stakes: Stakes,
    /// Parts of values that were not inflated.
    pub unread: u64,
    /// Values that were ignored because too many nodes are tracked.
    pub unheard: u64,
}

impl SlotsHeard {
    /// Tracks at most `capacity` nodes.
    pub fn new(capacity: usize) -> Self {
        Self { slots: PeerSlots::new(capacity), stakes: Stakes::default(), unread: 0, unheard: 0 }
    }

    /// How many nodes are tracked.
    pub fn len(&self) -> usize {
        self.slots.origins_len()
    }

    /// Whether no node is tracked.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// An estimate of the memory in use.
    pub fn held_bytes(&self) -> usize {
        self.slots.held_bytes()
    }

    /// Sets the stakes, and forgets unstaked nodes.
    pub fn set_stakes(&mut self, stakes: Stakes) {
        self.stakes = stakes;
        self.slots.retain_origins(|node| is_staked(&self.stakes, node));
    }

    /// Limits reports to `window` slots above the root.
    pub fn set_root(&mut self, root: Slot, window: u64) {
        self.slots.set_root(root, window);
    }

    /// The slots that a value announces for the first time.
    pub fn hear(&mut self, table: &Table, value: &EpochSlots) -> Vec<Slot> {
        if !is_staked(&self.stakes, &value.from) {
            return Vec::new();
        }
        let slots = self.slots.read(table, value);
        (self.unread, self.unheard) = (self.slots.unread, self.slots.ignored);
        slots
    }

    /// The announced slots that have since come into the window.
    pub fn look_again(&mut self, table: &Table) -> Vec<(Pubkey, Vec<Slot>)> {
        let mut found = self.slots.reread(table);
        found.retain(|(node, _)| is_staked(&self.stakes, node));
        (self.unread, self.unheard) = (self.slots.unread, self.slots.ignored);
        found
    }
}

/// Every node counts until stakes are known.
fn is_staked(stakes: &Stakes, node: &Pubkey) -> bool {
    stakes.is_empty() || stakes.get(node).is_some_and(|stake| *stake > 0)
}
