//! The hash chain, and where ticks and records fit in it.

use sha2::{Digest as _, Sha256};
use sundog_types::{Hash, kernel::sha256};

/// A SHA-256 backend for a single chain, where latency matters and throughput does not.
///
/// The kernel uses the CPU's SHA extensions, and keeps the hash in registers. Without those extensions, ring's assembly
/// is faster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hasher {
    Kernel,
    Ring,
}

impl Hasher {
    fn best() -> Self {
        #[cfg(target_arch = "x86_64")]
        let has_sha = is_x86_feature_detected!("sha");
        #[cfg(target_arch = "aarch64")]
        let has_sha = std::arch::is_aarch64_feature_detected!("sha2");
        #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
        let has_sha = false;
        if has_sha { Self::Kernel } else { Self::Ring }
    }

    /// Applies SHA-256 to `hash` repeatedly, `times` times.
    fn repeat(self, mut hash: [u8; 32], times: u64) -> [u8; 32] {
        if self == Self::Kernel {
            let mut chain = [sha256::Chain { hash, times }];
            sha256::Kernel::best().chains(&mut chain);
            return chain[0].hash;
        }
        for _ in 0..times {
            let digest = ring::digest::digest(&ring::digest::SHA256, &hash);
            hash.copy_from_slice(digest.as_ref());
        }
        hash
    }
}

/// An entry's part of the chain, without its transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// Hashes since the previous step, including this step's last hash.
    pub num_hashes: u64,
    /// The chain's state after it.
    pub hash: Hash,
}

/// A hash chain that ticks (protocol/poh.md#hash-chain): Agave's `Poh`.
///
/// If the hashes per tick are fixed, the last one is reserved for the tick: plain hashing stops before it, and records
/// are refused. In low-power mode, the caller may tick at any time.
#[derive(Clone, Debug)]
pub struct Chain {
    hash: [u8; 32],
    /// Hashes since the last tick or record.
    num_hashes: u64,
    hashes_per_tick: Option<u64>,
    /// Hashes until the next tick, including the tick's own.
    remaining: u64,
}

impl Chain {
    /// A chain that continues from the tick whose hash is `start`. `hashes_per_tick` is `None` in low-power mode.
    ///
    /// # Panics
    /// If there is no room for a record before a tick, i.e. fewer than 2 hashes per tick.
    #[must_use]
    pub fn new(start: Hash, hashes_per_tick: Option<u64>) -> Self {
        assert!(
            hashes_per_tick.is_none_or(|hashes| hashes > 1),
            "a tick takes at least 2 hashes, or the configuration says none"
        );
        Self {
            hash: start.to_bytes(),
            num_hashes: 0,
            hashes_per_tick,
            remaining: hashes_per_tick.unwrap_or(u64::MAX),
        }
    }

    /// The state of the chain.
    #[must_use]
    pub fn hash(&self) -> Hash {
        Hash::new_from_array(self.hash)
    }

    /// Hashes made since the last tick or record.
    #[must_use]
    pub fn num_hashes(&self) -> u64 {
        self.num_hashes
    }

    /// Hashes until the next tick, including the tick's own. In low-power mode, this counts down from `u64::MAX`.
    #[must_use]
    pub fn remaining(&self) -> u64 {
        self.remaining
    }

    /// Checks the hash counts of a chain that should have this many hashes per tick.
    pub(crate) fn check_invariants(&self, hashes_per_tick: Option<u64>) {
        assert_eq!(
            self.hashes_per_tick, hashes_per_tick,
            "poh: the chain must have the recorder's hashes per tick"
        );
        assert!(self.remaining > 0, "poh: one hash must be left for the tick");
        let per_tick = hashes_per_tick.unwrap_or(u64::MAX);
        let counted = self.num_hashes.checked_add(self.remaining);
        assert!(
            counted.is_some_and(|hashes| hashes <= per_tick),
            "poh: an entry must not span a tick"
        );
    }

    /// Makes up to `count` plain hashes, but leaves the last one before a tick. Returns whether the tick must come
    /// next.
    pub fn advance(&mut self, count: u64) -> bool {
        let count = count.min(self.remaining - 1);
        self.hash = Hasher::best().repeat(self.hash, count);
        self.num_hashes += count;
        self.remaining -= count;
        self.remaining == 1
    }

    /// Mixes in a batch of transactions, given as its [`mixin`](crate::mixin()): Agave's `Poh::record`.
    ///
    /// Returns `None`, and changes nothing, if the tick must come first.
    pub fn record(&mut self, mixin: &Hash) -> Option<Step> {
        // Verifiers require an exact number of hashes per tick, and the last of them is the tick itself.
        if self.remaining == 1 {
            return None;
        }

        // Every later hash now depends on these transactions, which proves that they came first.
        self.hash = Sha256::new()
            .chain_update(self.hash)
            .chain_update(mixin)
            .finalize()
            .into();
        self.remaining -= 1;
        Some(self.finish_entry())
    }

    /// Mixes in several batches, as one entry each.
    ///
    /// Returns `None`, and changes nothing, unless all of them fit before the tick.
    pub fn record_batches(&mut self, mixins: &[Hash]) -> Option<Vec<Step>> {
        if !self.has_room(mixins.len()) {
            return None;
        }
        Some(mixins.iter().filter_map(|mixin| self.record(mixin)).collect())
    }

    /// Whether this many records fit before the tick.
    #[must_use]
    pub fn has_room(&self, records: usize) -> bool {
        self.remaining > records as u64
    }

    /// Makes one hash, and returns the tick if that hash completes it. In low-power mode, it always does.
    pub fn tick(&mut self) -> Option<Step> {
        self.hash = Sha256::digest(self.hash).into();
        self.remaining -= 1;
        if self.hashes_per_tick.is_some() && self.remaining > 0 {
            self.num_hashes += 1;
            return None;
        }
        self.remaining = self.hashes_per_tick.unwrap_or(u64::MAX);
        Some(self.finish_entry())
    }

    /// Ends the entry whose last hash was just made.
    fn finish_entry(&mut self) -> Step {
        let num_hashes = self.num_hashes + 1;
        self.num_hashes = 0;
        Step {
            num_hashes,
            hash: self.hash(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_hashers_make_the_same_chain() {
        let start = [5; 32];
        assert_eq!(Hasher::Ring.repeat(start, 1_000), Hasher::Kernel.repeat(start, 1_000));
        assert_eq!(Hasher::best().repeat(start, 0), start);
    }

    #[test]
    fn the_last_hash_is_reserved_for_the_tick() {
        let mut chain = Chain::new(Hash::default(), Some(3));
        assert!(chain.advance(100));
        assert_eq!(chain.record(&Hash::default()), None);
        assert_eq!(chain.tick().map(|step| step.num_hashes), Some(3));
    }

    #[test]
    fn records_that_do_not_all_fit_change_nothing() {
        let mut chain = Chain::new(Hash::default(), Some(4));
        let before = chain.hash();
        assert_eq!(chain.record_batches(&[Hash::default(); 4]), None);
        assert_eq!((chain.hash(), chain.remaining()), (before, 4));
        assert_eq!(
            chain.record_batches(&[Hash::default(); 3]).map(|steps| steps.len()),
            Some(3)
        );
    }

    #[test]
    #[should_panic(expected = "at least 2 hashes")]
    fn one_hash_per_tick_leaves_no_room_for_records() {
        let _ = Chain::new(Hash::default(), Some(1));
    }
}
