//! Released items that Sundog itself no longer uses.

mod ping;
pub(crate) mod shred;
pub(crate) mod transaction;

use crate::{
    Hash, Now, Pubkey,
    rate::{Buckets, Rate},
    schedule::LeaderSchedule,
    shred::{View, merkle},
};

#[doc(hidden)]
impl LeaderSchedule {
    /// The indexes of a node's leader slots within the epoch.
    pub fn slots_of(&self, node: &Pubkey) -> Vec<u64> {
        (0..self.len()).filter(|index| self.leader_at(*index) == *node).collect()
    }
}

#[doc(hidden)]
impl<K: Ord + Copy> Buckets<K> {
    /// Takes several tokens from a key's bucket, or none if it has too few.
    pub fn take_many(&mut self, now: Now, key: K, (rate, uses): (Rate, u32)) -> bool {
        self.bucket(now, key).take_many(now, rate, uses)
    }
}

/// The Merkle leaf of a shred.
pub fn leaf(shred: View<'_>) -> Hash {
    merkle::leaves(&[shred])[0]
}
