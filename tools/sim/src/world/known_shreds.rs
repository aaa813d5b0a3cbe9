//! Remembers the shreds that leaders have made, so that a node does not hash a shred that arrives unchanged.
//!
//! This stands in for a real validator's network thread, which also hands the node each shred with its Merkle root. A
//! shred that is forged, damaged or no longer remembered is hashed by the node itself.

use bytes::Bytes;
use std::collections::BTreeMap;
use sundog_turbine::FecSet;
use sundog_types::{
    FecSetIndex, Slot,
    shred::{Parsed, Shred},
};

/// The most FEC sets remembered, about 80 kB each. The one with the lowest slot is evicted first.
const SETS_MAX: usize = 256;

#[derive(Default)]
pub(super) struct KnownShreds {
    sets: BTreeMap<(Slot, FecSetIndex), FecSet>,
}

impl KnownShreds {
    pub(super) fn insert(&mut self, set: &FecSet) {
        self.sets
            .insert((set.data[0].slot(), set.data[0].fec_set_index()), set.clone());
        if self.sets.len() > SETS_MAX {
            self.sets.pop_first();
        }
    }

    /// The shred in a datagram with its Merkle root, if it is a copy of a known one.
    pub(super) fn prehash(&self, datagram: &Bytes) -> Option<Shred<Parsed>> {
        let shred = Shred::raw(datagram.clone()).parse().ok()?;
        let set = self.sets.get(&(shred.slot(), shred.fec_set_index()))?;
        let original = set.data.iter().chain(&set.code).nth(shred.leaf_index())?;
        shred.reuse_root_of(original).then_some(shred)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_turbine::Shredder;
    use sundog_types::{Hash, sign::Identity};

    fn set(slot: u64, entries: &[u8]) -> FecSet {
        let leader = Identity::new(solana_keypair::Keypair::new_from_array([1; 32]));
        let mut shredder = Shredder::new(Slot::new(slot), Slot::ZERO, 1, Hash::default()).unwrap();
        shredder.shred(entries, 0, false, &leader).unwrap().remove(0)
    }

    #[test]
    fn only_copies_of_the_newest_sets_are_prehashed() {
        let mut known = KnownShreds::default();
        for slot in 1..=SETS_MAX as u64 + 1 {
            known.insert(&set(slot, b"entries"));
        }

        let root = |set: FecSet| known.prehash(set.code[5].payload())?.merkle_root().ok();
        assert_eq!(root(set(2, b"entries")), Some(set(2, b"entries").root));
        assert_eq!(root(set(2, b"a duplicate block")), None);
        assert_eq!(root(set(1, b"entries")), None);
    }
}
