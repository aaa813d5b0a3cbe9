//! The Reed-Solomon code of 32 data and 32 code shards (protocol/shreds.md#erasure-code), as fast as it can be computed
//! on this processor.
//!
//! ```text
//!   shards      strips of them          columns                      what is computed of a column
//!   data 0  ---- 64 or 32 bytes ---+
//!   ...                            +--> 32 strips, one a shard --+-- all code of all data, all data of all code:
//!   data 31 ---- side by side -----+                             |   the Fourier transform
//!                                                                +-- some shards of any 32: a sum for each
//! ```
//!
//! That is how the SIMD backends work. Every other CPU uses `reed-solomon-erasure`.

#![allow(unsafe_code)]

#[cfg(target_arch = "x86_64")]
mod field;
mod portable;
#[cfg(target_arch = "x86_64")]
mod strip;
#[cfg(target_arch = "x86_64")]
mod transform;
#[cfg(target_arch = "x86_64")]
mod work;
#[cfg(target_arch = "x86_64")]
mod x86;

#[cfg(target_arch = "x86_64")]
use sundog_types::kernel::Cpu;
#[cfg(target_arch = "x86_64")]
use work::Work;

/// The number of data shards in a set, and of code shards.
pub const COUNT: usize = 32;

/// The shards to read and those to write, all of the same length.
struct Shards<'a, 'b> {
    from: [&'a [u8]; COUNT],
    into: &'a mut [&'b mut [u8]],
}

/// The instructions to use. Only kernels that this processor can run exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kernel(pub(crate) Backend);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Backend {
    Portable,
    #[cfg(target_arch = "x86_64")]
    Avx2,
    #[cfg(target_arch = "x86_64")]
    Avx512,
}

impl Kernel {
    /// All kernels that this processor can run within the limit of the process, the fastest last.
    #[must_use]
    pub fn available() -> Vec<Self> {
        let backends = [
            (Backend::Portable, true),
            #[cfg(target_arch = "x86_64")]
            (Backend::Avx2, Cpu::Avx2.is_allowed() && is_x86_feature_detected!("avx2")),
            #[cfg(target_arch = "x86_64")]
            (Backend::Avx512, Cpu::in_use() == Cpu::Avx512 && is_x86_feature_detected!("avx512bw")),
        ];
        backends.into_iter().filter_map(|(backend, runs)| runs.then_some(Self(backend))).collect()
    }

    /// Computes all code shards from all data shards.
    ///
    /// # Panics
    /// Unless there are 32 data and 32 code shards, all of one length.
    pub fn encode(self, data: &[&[u8]], code: &mut [&mut [u8]]) {
        let from = data.try_into().expect("32 data shards");
        assert_eq!(code.len(), COUNT, "32 code shards");
        let data_places = std::array::from_fn(|at| at as u8);
        self.run(&data_places, &data_places.map(|place| place + COUNT as u8), &mut Shards { from, into: code });
    }

    /// Computes missing shards from 32 known ones. Each has its place: data shards have 0 to 31, code shards 32 to 63.
    ///
    /// # Panics
    /// Unless there are 32 known shards, all shards have the same length, and all places are different.
    pub fn restore(self, known: &[(usize, &[u8])], missing: &mut [(usize, &mut [u8])]) {
        let known: &[(usize, &[u8]); COUNT] = known.try_into().expect("32 known shards");
        let places = known.map(|(place, _)| u8::try_from(place).expect("below 64"));
        let from = known.map(|(_, shard)| shard);
        let wanted: Vec<u8> = missing.iter().map(|(place, _)| u8::try_from(*place).expect("below 64")).collect();
        let each = |place: &u8| places.iter().chain(&wanted).filter(|other| *other == place).count() == 1;
        let alright = places.iter().chain(&wanted).all(|place| usize::from(*place) < 2 * COUNT && each(place));
        assert!(alright, "the places of a set, each once");
        let mut into: Vec<&mut [u8]> = missing.iter_mut().map(|(_, shard)| &mut **shard).collect();
        self.run(&places, &wanted, &mut Shards { from, into: &mut into });
    }

    fn run(self, known: &[u8; COUNT], wanted: &[u8], shards: &mut Shards<'_, '_>) {
        let length = shards.from[0].len();
        let same = shards.from.iter().all(|s| s.len() == length) && shards.into.iter().all(|s| s.len() == length);
        assert!(same, "shards of a set have one length");
        match self.0 {
            Backend::Portable => portable::run(known, wanted, shards),
            // SAFETY: this backend exists only where the CPU has the feature.
            #[cfg(target_arch = "x86_64")]
            Backend::Avx2 => unsafe { x86::run_half(&Work::of(known, wanted), shards) },
            // SAFETY: as above.
            #[cfg(target_arch = "x86_64")]
            Backend::Avx512 => unsafe { x86::run_wide(&Work::of(known, wanted), shards) },
        }
    }
}

impl Default for Kernel {
    /// The fastest kernel that this processor can run.
    fn default() -> Self {
        Self::available().pop().expect("the portable one")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
    use rand_chacha::ChaCha8Rng;
    use reed_solomon_erasure::galois_8::ReedSolomon;

    /// A set encoded by the library, data first.
    fn set(rng: &mut ChaCha8Rng, length: usize) -> Vec<Vec<u8>> {
        let mut shards = vec![vec![0; length]; 2 * COUNT];
        for shard in &mut shards[..COUNT] {
            // Some shards end in padding, or are nothing else.
            let used = [0, rng.gen_range(0..length), length, length][rng.gen_range(0..4)];
            shard[..used].fill_with(|| rng.r#gen());
        }
        ReedSolomon::new(COUNT, COUNT).expect("32 and 32").encode(&mut shards).expect("one length");
        shards
    }

    fn restored(kernel: Kernel, set: &[Vec<u8>], known: &[usize], missing: &[usize]) -> Vec<Vec<u8>> {
        let known: Vec<(usize, &[u8])> = known.iter().map(|place| (*place, &set[*place][..])).collect();
        let mut shards = vec![vec![0; set[0].len()]; missing.len()];
        let mut wanted: Vec<(usize, &mut [u8])> =
            missing.iter().copied().zip(shards.iter_mut().map(Vec::as_mut_slice)).collect();
        kernel.restore(&known, &mut wanted);
        shards
    }

    #[test]
    fn every_kernel_encodes_as_the_library_does() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for length in (1..140).chain([995, 1_003, 1_024]) {
            let set = set(&mut rng, length);
            let data: Vec<&[u8]> = set[..COUNT].iter().map(Vec::as_slice).collect();
            for kernel in Kernel::available() {
                let mut code = vec![vec![0; length]; COUNT];
                kernel.encode(&data, &mut code.iter_mut().map(Vec::as_mut_slice).collect::<Vec<_>>());
                assert_eq!(code, set[COUNT..], "{kernel:?}: {length} bytes");
            }
        }
    }

    #[test]
    fn every_kernel_restores_any_shards_of_any_32() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let mut places: Vec<usize> = (0..2 * COUNT).collect();
        for round in 0..200 {
            let length = rng.gen_range(1..200);
            let set = set(&mut rng, length);
            places.shuffle(&mut rng);
            let (known, missing) = places.split_at(COUNT);
            let missing = &missing[..rng.gen_range(0..=COUNT)];
            for kernel in Kernel::available() {
                for (place, shard) in missing.iter().zip(restored(kernel, &set, known, missing)) {
                    assert_eq!(shard, set[*place], "{kernel:?}, round {round}: shard {place}");
                }
            }
        }
    }

    #[test]
    fn all_data_come_of_all_code_and_the_other_way_round() {
        let set = set(&mut ChaCha8Rng::seed_from_u64(3), 77);
        let (data, code): (Vec<usize>, Vec<usize>) = ((0..COUNT).collect(), (COUNT..2 * COUNT).collect());
        for kernel in Kernel::available() {
            assert_eq!(restored(kernel, &set, &data, &code), set[COUNT..]);
            assert_eq!(restored(kernel, &set, &code, &data), set[..COUNT]);
        }
    }

    #[test]
    #[should_panic(expected = "each once")]
    fn a_shard_that_is_known_is_not_restored() {
        let set = set(&mut ChaCha8Rng::seed_from_u64(4), 8);
        restored(Kernel::default(), &set, &(0..COUNT).collect::<Vec<_>>(), &[5]);
    }
}
