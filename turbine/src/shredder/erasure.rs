//! The Reed-Solomon code of 32 data and 32 coding shards (protocol/turbine.md#erasure-code), computed by
//! `reed-solomon-erasure` as in Agave.
//!
//! The library's SIMD code uses NEON on ARM64. On x86-64 it is compiled for Haswell and does not check the CPU, so we
//! do. An older CPU runs the same encoder and decoder over [`ScalarField`].

use reed_solomon_erasure::{Field, ReedSolomon, galois_8};
use std::sync::LazyLock;
use sundog_types::shred::{SHREDS_PER_KIND, seal::SHREDS_PER_SET};

/// A shard, with the number of its leaf: 0 to 31 for data, and 32 to 63 for code.
pub(super) type Shard<'a> = (usize, &'a [u8]);
pub(super) type OwnedShard = (usize, Vec<u8>);

/// The bytes that the library's SIMD code handles at once. It multiplies the rest of a shard byte by byte, which is
/// slow, so we pad shards with zeros.
const VECTOR_BYTES: usize = 32;
/// A chained shred's shard has 987 bytes, or 923 if the shred is resigned.
const SHARD_BYTES_MAX: usize = 1_024;

/// Room for a padded shard, aligned so that no vector spans two cache lines.
#[derive(Clone, Copy)]
#[repr(align(64))]
struct Buffer([u8; SHARD_BYTES_MAX]);

impl Buffer {
    const ZERO: Self = Self([0; SHARD_BYTES_MAX]);
}

// All threads share a codec, because building one inverts a matrix, and it caches the inverses for recent loss
// patterns.
static SIMD: LazyLock<ReedSolomon<galois_8::Field>> = LazyLock::new(new_codec);
static SCALAR: LazyLock<ReedSolomon<ScalarField>> = LazyLock::new(new_codec);

fn new_codec<F: Field>() -> ReedSolomon<F> {
    ReedSolomon::new(SHREDS_PER_KIND, SHREDS_PER_KIND).expect("GF(256) has room for 64 shards")
}

/// Whether this CPU can run the library's SIMD code. A C compiler may use any of these extensions for Haswell.
#[cfg(target_arch = "x86_64")]
fn has_simd() -> bool {
    sundog_types::kernel::Cpu::Avx2.is_allowed()
        && is_x86_feature_detected!("avx2")
        && is_x86_feature_detected!("bmi1")
        && is_x86_feature_detected!("bmi2")
        && is_x86_feature_detected!("fma")
        && is_x86_feature_detected!("lzcnt")
        && is_x86_feature_detected!("movbe")
}

/// Every ARM64 CPU has NEON. On other architectures, the library itself falls back to scalar code.
#[cfg(not(target_arch = "x86_64"))]
fn has_simd() -> bool {
    true
}

/// Computes the 32 coding shards from the 32 data shards. All have the same length.
pub(super) fn encode(data: &[&[u8]], code: &mut [&mut [u8]]) {
    if has_simd() {
        encode_in(&SIMD, data, code)
    } else {
        encode_in(&SCALAR, data, code)
    }
}

/// Fills in `missing` from at least 32 `known` shards. All have the same length.
pub(super) fn decode<'a>(known: impl Iterator<Item = Shard<'a>>, missing: &mut [OwnedShard]) {
    if has_simd() {
        decode_in(&SIMD, known, missing)
    } else {
        decode_in(&SCALAR, known, missing)
    }
}

fn encode_in<F: Field<Elem = u8>>(codec: &ReedSolomon<F>, data: &[&[u8]], code: &mut [&mut [u8]]) {
    let mut parity = [Buffer::ZERO; SHREDS_PER_KIND];
    for (leaf, shard) in data.iter().enumerate() {
        let mut padded = Buffer::ZERO;
        padded.0[..shard.len()].copy_from_slice(shard);

        // Trailing zeros add nothing to the parity, and the empty shreds of a small set have only a header.
        let (vectors, _) = padded.0.as_chunks::<VECTOR_BYTES>();
        let Some(last) = vectors.iter().rposition(|vector| *vector != [0; VECTOR_BYTES]) else {
            continue;
        };
        let length = (last + 1) * VECTOR_BYTES;

        let mut sums = parity.each_mut().map(|sum| &mut sum.0[..length]);
        codec
            .encode_single_sep(leaf, &padded.0[..length], &mut sums)
            .expect("a set has 32 data shards");
    }

    for (shard, sum) in code.iter_mut().zip(&parity) {
        shard.copy_from_slice(&sum.0[..shard.len()]);
    }
}

fn decode_in<'a, F: Field<Elem = u8>>(
    codec: &ReedSolomon<F>,
    known: impl Iterator<Item = Shard<'a>>,
    missing: &mut [OwnedShard],
) {
    let Some(length) = missing.first().map(|(_, shard)| shard.len()) else {
        return;
    };

    // The library takes a buffer for each leaf, and whether it holds a shard.
    let mut buffers = [Buffer::ZERO; SHREDS_PER_SET];
    let mut set = buffers
        .each_mut()
        .map(|buffer| (&mut buffer.0[..length.next_multiple_of(VECTOR_BYTES)], false));
    for (leaf, shard) in known {
        let (buffer, is_present) = &mut set[leaf];
        buffer[..length].copy_from_slice(shard);
        *is_present = true;
    }

    let needs_code = missing.iter().any(|(leaf, _)| *leaf >= SHREDS_PER_KIND);
    let decoded = if needs_code {
        codec.reconstruct(&mut set)
    } else {
        codec.reconstruct_data(&mut set)
    };
    decoded.expect("any 32 shards determine the others");

    for (leaf, shard) in missing {
        shard.copy_from_slice(&buffers[*leaf].0[..length]);
    }
}

/// The library's GF(256), but with the trait's default methods for slices in place of its SIMD code.
struct ScalarField;

impl Field for ScalarField {
    const ORDER: usize = galois_8::Field::ORDER;
    type Elem = u8;

    fn add(a: u8, b: u8) -> u8 {
        galois_8::add(a, b)
    }

    fn mul(a: u8, b: u8) -> u8 {
        galois_8::mul(a, b)
    }

    fn div(a: u8, b: u8) -> u8 {
        galois_8::div(a, b)
    }

    fn exp(a: u8, n: usize) -> u8 {
        galois_8::exp(a, n)
    }

    fn zero() -> u8 {
        galois_8::Field::zero()
    }

    fn one() -> u8 {
        galois_8::Field::one()
    }

    fn nth_internal(n: usize) -> u8 {
        galois_8::Field::nth_internal(n)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
    use rand_chacha::ChaCha8Rng;

    /// A set that the library encoded in one plain call, data first.
    fn random_set(rng: &mut ChaCha8Rng, length: usize) -> Vec<Vec<u8>> {
        let mut shards = vec![vec![0; length]; SHREDS_PER_SET];
        for shard in &mut shards[..SHREDS_PER_KIND] {
            // Some shards end in zeros, or have nothing else.
            let used = [0, rng.gen_range(0..length), length, length][rng.gen_range(0..4)];
            rng.fill(&mut shard[..used]);
        }
        SCALAR.encode(&mut shards).expect("the shards have one length");
        shards
    }

    #[test]
    fn padding_and_skipped_zeros_do_not_change_the_parity() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for length in [1, 31, 32, 33, 64, 100, 923, 987, SHARD_BYTES_MAX] {
            let set = random_set(&mut rng, length);
            let data: Vec<&[u8]> = set[..SHREDS_PER_KIND].iter().map(Vec::as_slice).collect();

            let mut fastest = vec![vec![0xff; length]; SHREDS_PER_KIND];
            let mut scalar = fastest.clone();
            let mut fastest_shards: Vec<_> = fastest.iter_mut().map(Vec::as_mut_slice).collect();
            let mut scalar_shards: Vec<_> = scalar.iter_mut().map(Vec::as_mut_slice).collect();
            encode(&data, &mut fastest_shards);
            encode_in(&SCALAR, &data, &mut scalar_shards);

            assert_eq!(fastest, set[SHREDS_PER_KIND..], "{length} bytes");
            assert_eq!(scalar, fastest, "{length} bytes");
        }
    }

    #[test]
    fn any_32_shards_restore_the_others_with_and_without_simd() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let mut leaves: Vec<usize> = (0..SHREDS_PER_SET).collect();
        for round in 0..100 {
            let length = rng.gen_range(1..100);
            let set = random_set(&mut rng, length);
            leaves.shuffle(&mut rng);
            let (known, lost) = leaves.split_at(SHREDS_PER_KIND);
            let known = known.iter().map(|leaf| (*leaf, &set[*leaf][..]));
            let wanted = &lost[..round % (SHREDS_PER_KIND + 1)];

            let mut fastest: Vec<OwnedShard> = wanted.iter().map(|leaf| (*leaf, vec![0; length])).collect();
            let mut scalar = fastest.clone();
            decode(known.clone(), &mut fastest);
            decode_in(&SCALAR, known, &mut scalar);

            assert!(
                fastest.iter().all(|(leaf, shard)| *shard == set[*leaf]),
                "round {round}"
            );
            assert_eq!(scalar, fastest, "round {round}");
        }
    }
}
