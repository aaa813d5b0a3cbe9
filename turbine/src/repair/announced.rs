//! The peers that have announced a slot as complete. Repair asks them first (protocol/turbine.md#repair-timing).

use std::collections::BTreeMap;
use sundog_types::{Pubkey, Slot};

/// How many slots above the root we track: as many as gossip announces. Slots farther ahead are ignored.
pub(crate) const SLOTS_MAX: u64 = 8_192;

/// The most peers for one slot: enough to spread the load, and few enough to sample for each request. When full, the
/// peer with the least stake is evicted, even if it is the new one, so that unstaked nodes cannot crowd out honest
/// peers.
pub(crate) const PEERS_PER_SLOT: usize = 32;

/// Peers by the slots that they announced, above the root.
#[derive(Debug, Default)]
pub(crate) struct Announced {
    root: Slot,
    /// Stake and identity of each peer, the least stake first.
    slots: BTreeMap<Slot, Vec<(u64, Pubkey)>>,
}

impl Announced {
    /// Records that a peer has announced these slots.
    pub(crate) fn insert(&mut self, peer: Pubkey, stake: u64, slots: &[Slot]) {
        let last = self.root.saturating_add(SLOTS_MAX);
        for &slot in slots {
            if slot <= self.root || slot > last {
                continue;
            }

            // The peer's stake, and so its position, may have changed since it last announced this slot.
            let peers = self.slots.entry(slot).or_default();
            peers.retain(|(_, other)| *other != peer);
            let index = peers.partition_point(|other| *other < (stake, peer));
            peers.insert(index, (stake, peer));

            if peers.len() > PEERS_PER_SLOT {
                peers.remove(0);
            }
        }
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.root = self.root.max(root);
        self.slots = self.slots.split_off(&self.root.next());
    }

    /// The peers that announced a slot, the least stake first.
    pub(crate) fn peers(&self, slot: Slot) -> impl Iterator<Item = &Pubkey> {
        self.slots.get(&slot).into_iter().flatten().map(|(_, peer)| peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    #[test]
    fn only_a_window_of_slots_above_the_root_is_tracked() {
        let mut announced = Announced::default();
        announced.set_root(Slot::new(10));
        let slots: Vec<Slot> = (0..SLOTS_MAX + 100).map(Slot::new).collect();
        announced.insert(node(1), 5, &slots);
        announced.insert(node(1), 5, &[Slot::new(11)]);
        assert_eq!(announced.slots.len() as u64, SLOTS_MAX);
        assert_eq!(announced.peers(Slot::new(11)).collect::<Vec<_>>(), [&node(1)], "once");
        assert!(
            [10, 11 + SLOTS_MAX]
                .iter()
                .all(|slot| announced.peers(Slot::new(*slot)).next().is_none())
        );
        announced.set_root(Slot::new(8_000));
        announced.set_root(Slot::new(7));
        assert_eq!(
            announced.slots.first_key_value().map(|(slot, _)| *slot),
            Some(Slot::new(8_001))
        );
    }

    #[test]
    fn full_slot_evicts_the_peer_with_the_least_stake() {
        let mut announced = Announced::default();
        let slot = Slot::new(3);
        for number in 0..200 {
            announced.insert(node(number), u64::from(number % 100), &[slot]);
        }
        let peers: Vec<&Pubkey> = announced.peers(slot).collect();
        assert_eq!(peers.len(), PEERS_PER_SLOT);
        assert!(peers.contains(&&node(99)) && peers.contains(&&node(199)) && !peers.contains(&&node(50)));
    }
}
