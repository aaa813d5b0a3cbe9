//! Bloom filters over value hashes, as pull requests carry them (protocol/gossip.md#filters).

use super::{bits::BitVec, codec::layout};
use rand::RngCore;
use sundog_types::Hash;

/// How many keys a new filter has. Agave sizes a filter for its false positive rate, and then rounds the optimal number
/// of keys for that size, which is 3.3 for any number of items. The 8 in its sources only decides how many items it
/// puts into a datagram.
pub const KEYS: usize = 3;

/// The rate of false positives that a filter may have.
pub(crate) const FALSE_POSITIVES: f64 = 0.1;

const FNV_PRIME: u64 = 1_099_511_628_211;

/// A set of hashes that may have false positives, but no false negatives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bloom {
    keys: Vec<u64>,
    bits: BitVec<8>,
    ones: u64,
}

layout!(struct Bloom { keys, bits, ones });

/// FNV-1a of 64 bits with `key` in place of the offset basis.
#[must_use]
pub fn fnv(key: u64, hash: &Hash) -> u64 {
    let [state] = fnv_of([key], hash);
    state
}

/// [`fnv`] for several keys. Each step depends on the previous one, so interleaving the keys lets the CPU overlap them.
fn fnv_of<const N: usize>(mut states: [u64; N], hash: &Hash) -> [u64; N] {
    for byte in hash.as_bytes() {
        for state in &mut states {
            *state = (*state ^ u64::from(*byte)).wrapping_mul(FNV_PRIME);
        }
    }
    states
}

/// Bits for each hash in the shortest filter that meets [`FALSE_POSITIVES`]: 4.8.
fn bits_per_item() -> f64 {
    let ln2 = std::f64::consts::LN_2;
    -FALSE_POSITIVES.ln() / (ln2 * ln2)
}

impl Bloom {
    /// An empty filter of `bits` bits with the given keys.
    #[must_use]
    pub fn new(bits: u32, keys: Vec<u64>) -> Self {
        Self {
            keys,
            bits: BitVec::zeros(bits.max(1)),
            ones: 0,
        }
    }

    /// An empty filter for `items` hashes at `FALSE_POSITIVES`, with random keys.
    #[must_use]
    pub fn random(items: usize, rng: &mut impl RngCore) -> Self {
        let bits = (items as f64 * bits_per_item()).ceil() as u32;
        Self::new(bits, (0..KEYS).map(|_| rng.next_u64()).collect())
    }

    /// How many hashes a filter of at most `bits` bits can hold at `FALSE_POSITIVES`.
    #[must_use]
    pub fn capacity(bits: u32) -> usize {
        (f64::from(bits) / bits_per_item()).floor() as usize
    }

    /// The bit for `hash` under `key`.
    ///
    /// # Panics
    /// On a filter without bits, which [`crate::check()`] never lets through.
    #[must_use]
    pub fn position(&self, key: u64, hash: &Hash) -> u64 {
        fnv(key, hash) % self.bits.len()
    }

    /// Adds a hash.
    pub fn add(&mut self, hash: &Hash) {
        let Self { keys, bits, ones } = self;
        let mut set_bit = |state: u64| *ones += u64::from(bits.set(state % bits.len()));
        let (key_groups, other_keys) = keys.as_chunks::<KEYS>();
        for group in key_groups {
            for state in fnv_of(*group, hash) {
                set_bit(state);
            }
        }
        for key in other_keys {
            set_bit(fnv(*key, hash));
        }
    }

    /// Whether the filter contains the hash, or seems to. Without keys it contains every hash.
    #[must_use]
    pub fn contains(&self, hash: &Hash) -> bool {
        let is_set = |state: &u64| self.bits.get(state % self.bits.len());
        let (key_groups, other_keys) = self.keys.as_chunks::<KEYS>();
        key_groups.iter().all(|group| fnv_of(*group, hash).iter().all(is_set))
            && other_keys.iter().all(|key| is_set(&fnv(*key, hash)))
    }

    /// The keys.
    #[must_use]
    pub fn keys(&self) -> &[u64] {
        &self.keys
    }

    /// The bits.
    #[must_use]
    pub const fn bits(&self) -> &BitVec<8> {
        &self.bits
    }

    /// Bytes that a fresh filter takes on the wire.
    #[must_use]
    pub(crate) fn wire_len(bits: u32) -> usize {
        let words = usize::try_from(bits.div_ceil(64)).expect("small");
        let keys_bytes = 8 + KEYS * 8;
        // A flag, the number of words, the words and the number of bits.
        let bit_vector_bytes = 1 + 8 + 8 * words + 8;
        let ones_bytes = 8;
        keys_bytes + bit_vector_bytes + ones_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;
    use rand_chacha::ChaCha8Rng;

    #[test]
    fn a_full_filter_has_ten_percent_false_positives_and_no_false_negatives() {
        let mut rng = ChaCha8Rng::from_seed([7; 32]);
        let hash = |number: u64| {
            let mut bytes = [0; 32];
            bytes[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes());
            Hash::new_from_array(bytes)
        };
        let items = Bloom::capacity(7_000);
        let mut bloom = Bloom::random(items, &mut rng);
        assert!(bloom.bits().len() <= 7_000 && bloom.bits().len() > 6_990);
        for number in 0..items as u64 {
            bloom.add(&hash(number));
        }
        assert!((0..items as u64).all(|number| bloom.contains(&hash(number))));
        let false_positives = (1 << 40..(1 << 40) + 10_000)
            .filter(|number| bloom.contains(&hash(*number)))
            .count();
        assert!((800..1_200).contains(&false_positives), "{false_positives} of 10000");
    }
}
