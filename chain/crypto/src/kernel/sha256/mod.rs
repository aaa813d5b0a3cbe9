//! SHA-256 of many messages at once: each lane of a vector hashes its own message.
//!
//! A single message is not hashed any faster that way, but a block has hundreds of entries to verify, and an FEC set
//! has sixty-four leaves. The SHA instructions take two messages in turn, which counts as two lanes here: that beats the
//! eight of AVX2, and a third gains nothing on a Zen 3. With neither, the library hashes one message after the other.
//!
//! The crate `tape-sha256` does the same, but no faster, and takes 98 s to compile.

#![allow(unsafe_code)]

#[cfg(target_arch = "x86_64")]
mod interleaved;
#[cfg(target_arch = "x86_64")]
mod rounds;
#[cfg(target_arch = "x86_64")]
mod x86;

use sha2::{Digest as _, Sha256};
use std::sync::LazyLock;

/// Bytes of a digest.
pub const DIGEST: usize = 32;
#[cfg(target_arch = "x86_64")]
const BLOCK: usize = 64;

/// An implementation of SHA-256 with its number of lanes. Values exist only for those that this processor can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kernel {
    /// Sixteen with AVX-512F, eight with AVX2, two with SHA instructions, one with the library.
    lanes: usize,
    /// See [`Kernel::few`].
    few: usize,
}

impl Kernel {
    /// All implementations that this processor can run within the limit of the process, the fastest last.
    #[must_use]
    pub fn available() -> Vec<Self> {
        [Self { lanes: 1, few: 0 }]
            .into_iter()
            .chain(Self::with_lanes())
            .collect()
    }

    /// On ARM, `sha2` itself detects and uses the SHA-256 instructions.
    #[cfg(not(target_arch = "x86_64"))]
    fn with_lanes() -> Vec<Self> {
        Vec::new()
    }

    #[cfg(target_arch = "x86_64")]
    fn with_lanes() -> Vec<Self> {
        let mut kernels = Vec::new();
        if super::Cpu::Avx2.is_allowed() {
            // Measured on a Zen 5, where 12,500 hashes take 2.9 ms in sixteen lanes and 4.5 ms in eight. In one chain of
            // the library they take 0.64 ms with SHA instructions, and 3.0 ms without.
            let few = |with_sha| if has_sha() { with_sha } else { 1 };
            kernels.extend(is_x86_feature_detected!("avx2").then(|| Self { lanes: 8, few: few(6) }));
            kernels.extend(has_sha().then_some(Self { lanes: 2, few: 1 }));
            kernels.extend((super::Cpu::in_use() == super::Cpu::Avx512).then(|| Self { lanes: 16, few: few(4) }));
        }
        kernels
    }

    /// The fastest implementation.
    #[must_use]
    pub fn best() -> Self {
        static BEST: LazyLock<Kernel> =
            LazyLock::new(|| Kernel::available().pop().expect("the library is always there"));
        *BEST
    }

    /// The number of messages hashed side by side.
    #[must_use]
    pub fn lanes(&self) -> usize {
        self.lanes
    }

    /// The most chains that are finished sooner without the lanes than in lanes that are mostly idle. 0 for the library.
    #[must_use]
    pub fn few(&self) -> usize {
        self.few
    }

    /// Computes the digests of messages of equal length, each after the same prefix.
    ///
    /// # Panics
    /// If the messages differ in length, or if `digests` and `messages` do.
    pub fn digests(self, prefix: &[u8], messages: &[&[u8]], digests: &mut [[u8; DIGEST]]) {
        assert_eq!(messages.len(), digests.len(), "a digest for every message");
        let same = messages.windows(2).all(|pair| pair[0].len() == pair[1].len());
        assert!(same, "messages that are hashed side by side have one length");
        match self.lanes {
            #[cfg(target_arch = "x86_64")]
            2.. if has_sha() && (self.lanes == 2 || messages.len() <= self.few) => {
                in_pairs(messages.iter().map(|message| [prefix, message]), digests);
            }
            #[cfg(target_arch = "x86_64")]
            16 => many::<16>(prefix, messages, digests, |blocks, stage| {
                // SAFETY: this way is only taken where the processor has the features.
                unsafe { x86::digests_wide(blocks, stage) }
            }),
            #[cfg(target_arch = "x86_64")]
            8 => many::<8>(prefix, messages, digests, |blocks, stage| {
                // SAFETY: as above.
                unsafe { x86::digests_half(blocks, stage) }
            }),
            _ => {
                for (message, digest) in messages.iter().zip(digests) {
                    *digest = alone(&[prefix, message]);
                }
            }
        }
    }

    /// Computes chains to their ends: side by side, and the last [few](Self::few) in pairs or alone.
    pub fn chains(self, chains: &mut [Chain]) {
        #[cfg(target_arch = "x86_64")]
        match self.lanes {
            16 => side_by_side::<16>(chains, self.few, |hashes, times| {
                // SAFETY: this way is only taken where the processor has the features.
                unsafe { x86::chains_wide(hashes, times) }
            }),
            8 => side_by_side::<8>(chains, self.few, |hashes, times| {
                // SAFETY: as above.
                unsafe { x86::chains_half(hashes, times) }
            }),
            _ => {}
        }
        #[cfg(target_arch = "x86_64")]
        if self.lanes > 1 && has_sha() {
            side_by_side::<2>(chains, 1, |hashes, times| {
                // SAFETY: the processor has the features, as was just asked.
                unsafe { interleaved::chains(hashes, times) }
            });
            for chain in chains.iter_mut().filter(|chain| chain.times > 0) {
                let mut hash = [[0]; 8];
                put(&mut hash, 0, &chain.hash);
                // SAFETY: as above.
                unsafe { interleaved::chains(&mut hash, std::mem::take(&mut chain.times)) };
                take_out(&hash, 0, &mut chain.hash);
            }
        }
        chains.iter_mut().for_each(finish);
    }
}

/// Whether the processor has the SHA instructions, and the limit allows them.
#[cfg(target_arch = "x86_64")]
fn has_sha() -> bool {
    super::Cpu::Avx2.is_allowed() && is_x86_feature_detected!("sha") && is_x86_feature_detected!("sse4.1")
}

/// The digests of messages of any lengths, each given in parts: two at a time where the processor has SHA instructions.
#[must_use]
pub(crate) fn digests_of_parts<'a, const PARTS: usize>(
    messages: impl ExactSizeIterator<Item = [&'a [u8]; PARTS]>,
) -> Vec<[u8; DIGEST]> {
    #[cfg(target_arch = "x86_64")]
    if has_sha() {
        let mut digests = vec![[0; DIGEST]; messages.len()];
        in_pairs(messages, &mut digests);
        return digests;
    }
    messages.map(|parts| alone(&parts)).collect()
}

fn alone(parts: &[&[u8]]) -> [u8; DIGEST] {
    parts.iter().fold(Sha256::new(), Sha256::chain_update).finalize().into()
}

#[cfg(target_arch = "x86_64")]
fn in_pairs<'a, const PARTS: usize>(
    mut messages: impl Iterator<Item = [&'a [u8]; PARTS]>,
    digests: &mut [[u8; DIGEST]],
) {
    assert!(has_sha(), "pairs are hashed with the SHA instructions");
    let (pairs, last) = digests.as_chunks_mut::<2>();
    let mut padded = [Vec::new(), Vec::new()];
    for pair in pairs {
        for (blocks, parts) in padded.iter_mut().zip(&mut messages) {
            pad_whole(blocks, &parts);
        }
        // SAFETY: the processor has the features, as was just asked.
        *pair = unsafe { interleaved::digests([&padded[0], &padded[1]]) };
    }
    for (digest, parts) in last.iter_mut().zip(messages) {
        *digest = alone(&parts);
    }
}

/// Writes a message and its padding over whatever the blocks held.
#[cfg(target_arch = "x86_64")]
#[inline]
fn pad_whole(blocks: &mut Vec<[u8; BLOCK]>, parts: &[&[u8]]) {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    let last = (length + 8) / BLOCK;
    blocks.resize(last + 1, [0; BLOCK]);
    (blocks[length / BLOCK], blocks[last]) = ([0; BLOCK], [0; BLOCK]);
    blocks[last][BLOCK - 8..].copy_from_slice(&(length as u64 * 8).to_be_bytes());
    let (bytes, mut at) = (blocks.as_flattened_mut(), 0);
    for part in parts {
        bytes[at..][..part.len()].copy_from_slice(part);
        at += part.len();
    }
    bytes[length] = 0x80;
}

#[cfg(target_arch = "x86_64")]
type Words<const LANES: usize> = [[u32; LANES]; 16];

#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn many<const LANES: usize>(
    prefix: &[u8],
    messages: &[&[u8]],
    digests: &mut [[u8; DIGEST]],
    run: impl Fn(usize, &mut dyn FnMut(usize, &mut Words<LANES>)) -> [[u32; LANES]; 8],
) {
    let Some(first) = messages.first() else { return };
    let length = prefix.len() + first.len();
    // The padded message: the message, a one bit, zeros, and the length in eight bytes.
    let blocks = (length + 9).div_ceil(BLOCK);
    for (messages, digests) in messages.chunks(LANES).zip(digests.chunks_mut(LANES)) {
        let mut stage = |block: usize, words: &mut Words<LANES>| {
            for (lane, message) in messages.iter().enumerate() {
                let start = block * BLOCK;
                let inside = start
                    .checked_sub(prefix.len())
                    .and_then(|at| message.get(at..at + BLOCK));
                let mut padded = [0; BLOCK];
                let bytes: &[u8] = inside.unwrap_or_else(|| {
                    pad(&mut padded, start, [prefix, message], block + 1 == blocks);
                    &padded
                });
                put(words, lane, bytes);
            }
        };
        let state = run(blocks, &mut stage);
        for (lane, digest) in digests.iter_mut().enumerate() {
            take_out(&state, lane, digest);
        }
    }
}

/// Writes the block that starts at byte `start` of a message in two parts and its padding.
#[cfg(target_arch = "x86_64")]
fn pad(into: &mut [u8; BLOCK], start: usize, [prefix, message]: [&[u8]; 2], last: bool) {
    let length = prefix.len() + message.len();
    let mut at = 0;
    for part in [prefix, message, &[0x80]] {
        let (from, to) = (at.max(start), (at + part.len()).min(start + BLOCK));
        if from < to {
            into[from - start..to - start].copy_from_slice(&part[from - at..to - at]);
        }
        at += part.len();
    }
    if last {
        into[BLOCK - 8..].copy_from_slice(&(length as u64 * 8).to_be_bytes());
    }
}

/// A chain of hashes, each the hash of the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chain {
    /// The last hash so far.
    pub hash: [u8; DIGEST],
    /// How many hashes are left to compute.
    pub times: u64,
}

fn finish(chain: &mut Chain) {
    for _ in 0..std::mem::take(&mut chain.times) {
        chain.hash = Sha256::digest(chain.hash).into();
    }
}

/// The longest chains start first, and a lane whose chain ends takes the next one. When at most `few` lanes are busy,
/// which is fewer than all, no chain is waiting any more, and the rest is left to the caller.
#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn side_by_side<const LANES: usize>(chains: &mut [Chain], few: usize, run: impl Fn(&mut [[u32; LANES]; 8], u64)) {
    if chains.len() <= few {
        return;
    }
    let mut waiting: Vec<usize> = (0..chains.len()).filter(|at| chains[*at].times > 0).collect();
    waiting.sort_by_key(|at| chains[*at].times);
    let mut lanes: [Option<usize>; LANES] = [None; LANES];
    let mut hashes = [[0_u32; LANES]; 8];
    loop {
        for (lane, place) in lanes.iter_mut().enumerate() {
            if let Some(at) = *place
                && chains[at].times > 0
            {
                continue;
            }
            if let Some(at) = place.take() {
                take_out(&hashes, lane, &mut chains[at].hash);
            }
            *place = waiting.pop();
            if let Some(at) = *place {
                put(&mut hashes, lane, &chains[at].hash);
            }
        }
        let busy = || {
            lanes
                .iter()
                .enumerate()
                .filter_map(|(lane, place)| Some((lane, (*place)?)))
        };
        let shortest = busy().map(|(_, at)| chains[at].times).min();
        let Some(times) = shortest.filter(|_| busy().count() > few) else {
            for (lane, at) in busy() {
                take_out(&hashes, lane, &mut chains[at].hash);
            }
            return;
        };
        run(&mut hashes, times);
        busy().for_each(|(_, at)| chains[at].times -= times);
    }
}

#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn put<const LANES: usize>(words: &mut [[u32; LANES]], lane: usize, bytes: &[u8]) {
    for (word, bytes) in words.iter_mut().zip(bytes.as_chunks::<4>().0) {
        word[lane] = u32::from_be_bytes(*bytes);
    }
}

#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn take_out<const LANES: usize>(hashes: &[[u32; LANES]; 8], lane: usize, hash: &mut [u8; DIGEST]) {
    for (word, bytes) in hashes.iter().zip(hash.as_chunks_mut::<4>().0) {
        *bytes = word[lane].to_be_bytes();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    fn bytes(rng: &mut ChaCha8Rng, count: usize) -> Vec<u8> {
        (0..count).map(|_| rng.r#gen()).collect()
    }

    #[test]
    fn every_kernel_digests_as_the_library_does() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for round in 0..600 {
            // All lengths around one, two and three blocks, and message counts that fill some or all lanes.
            let length = if round < 200 { round } else { rng.gen_range(0..1_300) };
            let count = rng.gen_range(0..40);
            let prefix = rng.gen_range(0..70);
            let prefix = bytes(&mut rng, prefix);
            let messages: Vec<Vec<u8>> = (0..count).map(|_| bytes(&mut rng, length)).collect();
            let slices: Vec<&[u8]> = messages.iter().map(Vec::as_slice).collect();
            for kernel in Kernel::available() {
                let mut digests = vec![[0; DIGEST]; count];
                kernel.digests(&prefix, &slices, &mut digests);
                for (message, digest) in messages.iter().zip(digests) {
                    let expected: [u8; DIGEST] = Sha256::digest([&prefix[..], message].concat()).into();
                    assert_eq!(digest, expected, "{kernel:?}: {length} bytes after {}", prefix.len());
                }
            }
        }
    }

    #[test]
    fn messages_of_any_lengths_in_parts_get_the_librarys_digests() {
        let mut rng = ChaCha8Rng::seed_from_u64(4);
        let all = bytes(&mut rng, 120);
        for count in 0..60 {
            let messages: Vec<[&[u8]; 3]> = (0..count)
                .map(|_| [(); 3].map(|()| &all[rng.gen_range(0..=120)..]))
                .collect();
            let expected: Vec<[u8; DIGEST]> = messages
                .iter()
                .map(|parts| Sha256::digest(parts.concat()).into())
                .collect();
            assert_eq!(digests_of_parts(messages.into_iter()), expected);
        }
    }

    /// Every kernel with every possible value of `few`; 0 keeps all chains in the lanes.
    fn kernels_for_chains() -> impl Iterator<Item = Kernel> {
        Kernel::available()
            .into_iter()
            .flat_map(|kernel| (0..kernel.lanes()).map(move |few| Kernel { few, ..kernel }))
    }

    #[track_caller]
    fn end_as_in_the_library(chains: &[Chain]) {
        let ends = |chain: &Chain| {
            let hash = (0..chain.times).fold(chain.hash, |hash, _| Sha256::digest(hash).into());
            Chain { hash, times: 0 }
        };
        let expected: Vec<Chain> = chains.iter().map(ends).collect();
        for kernel in kernels_for_chains() {
            let mut found = chains.to_vec();
            kernel.chains(&mut found);
            assert_eq!(found, expected, "{kernel:?} from {chains:?}");
        }
    }

    #[test]
    fn every_kernel_brings_chains_of_any_lengths_to_the_same_ends() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        for _ in 0..200 {
            let count = rng.gen_range(0..50);
            let longest = [1, 3, 100][rng.gen_range(0..3)];
            let chains: Vec<Chain> = (0..count)
                .map(|_| Chain {
                    hash: rng.r#gen(),
                    times: rng.gen_range(0..=longest),
                })
                .collect();
            end_as_in_the_library(&chains);
        }
    }

    #[test]
    fn long_chains_that_are_left_over_come_to_the_same_ends() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        for long in 0..=5 {
            for short in [0, 1, 4, 7, 8, 15, 16, 17, 40] {
                let times = (0..long).map(|at| 300 + at).chain((0..short).map(|at| at % 4));
                let mut chains: Vec<Chain> = times
                    .map(|times| Chain {
                        hash: rng.r#gen(),
                        times,
                    })
                    .collect();
                end_as_in_the_library(&chains);
                chains.reverse();
                end_as_in_the_library(&chains);
            }
        }
    }

    #[test]
    fn a_few_chains_leave_lanes_idle() {
        for kernel in Kernel::available() {
            assert!(kernel.few() < kernel.lanes(), "{kernel:?}");
        }
    }

    #[test]
    #[should_panic(expected = "have one length")]
    fn messages_of_two_lengths_are_refused() {
        Kernel::best().digests(&[], &[&[1], &[1, 2]], &mut [[0; DIGEST]; 2]);
    }
}
