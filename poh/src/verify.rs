//! Checks of a block's entries: tick counts, hash counts, and the hashes themselves.

use crate::{Chain, mixin, mixin::mixins};
use rayon::prelude::*;
use sundog_types::{
    Hash, TickHeight,
    entry::Entry,
    kernel::sha256::{self, DIGEST, Kernel},
};

/// The most hashes that a tick may claim in low-power mode. An honest leader makes one per tick and one per record, so
/// this only bounds the work that a Byzantine leader can cause its followers.
pub(crate) const LOW_POWER_HASHES_PER_TICK_MAX: u64 = 100_000;

/// Below this many hashes, about a millisecond of work, waking other threads costs more than it saves.
const PARALLEL_HASHES_MIN: u64 = 50_000;

/// Why a chain of entries is wrong. The block can never become valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryFault {
    /// The hash of an entry does not follow from the one before it.
    #[error("entry {index} does not follow from the one before it; the block is invalid")]
    InvalidEntryHash {
        /// The entry's index among those checked.
        index: usize,
    },
    /// The entries claim more hashes than allowed; none was computed.
    #[error("{claimed} hashes are claimed but only {allowed} are allowed; the block is invalid")]
    TooManyHashes {
        /// The sum over the entries.
        claimed: u64,
        /// The budget given.
        allowed: u64,
    },
}

/// Why the ticks of a block are wrong (protocol/poh.md#ticks). The block can never become valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TickFault {
    /// More ticks than the block's slots have.
    #[error("more ticks than the slot has; the block is invalid")]
    TooManyTicks,
    /// The last shred was read, but ticks are missing.
    #[error("the block ended before its last tick; the block is invalid")]
    TooFewTicks,
    /// An entry follows the last tick.
    #[error("an entry follows the last tick; the block is invalid")]
    TrailingEntry,
    /// The last tick is not in the slot's last shreds.
    #[error("the last tick came before the last shred; the block is invalid")]
    InvalidLastTick,
    /// The number of hashes between two ticks differs from the cluster's hashes per tick.
    #[error("a tick has the wrong number of hashes; the block is invalid")]
    InvalidTickHashCount,
}

/// How far the ticks of a block have been checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TickPosition {
    /// Height of the last tick seen, which starts as the parent's last tick.
    pub height: TickHeight,
    /// Height at which the block is complete.
    pub end: TickHeight,
    /// Hashes since the last tick.
    pub hashes: u64,
}

/// The hash that `entry` must have if it follows `start` (protocol/poh.md#hash-chain).
#[must_use]
pub fn next_hash(start: Hash, entry: &Entry) -> Hash {
    if entry.num_hashes == 0 && entry.is_tick() {
        return start;
    }

    let mut chain = Chain::new(start, None);
    chain.advance(entry.num_hashes.saturating_sub(1));
    let step = if entry.is_tick() {
        chain.tick()
    } else {
        chain.record(&mixin(&entry.transactions))
    };
    step.expect("a chain without a tick length takes everything").hash
}

/// The hashes that a block of `ticks` ticks may claim, to be given to [`verify_entries`].
#[must_use]
pub fn hash_budget(ticks: u64, hashes_per_tick: Option<u64>) -> u64 {
    ticks.saturating_mul(hashes_per_tick.unwrap_or(LOW_POWER_HASHES_PER_TICK_MAX))
}

/// Recomputes the hash of every entry. `start` is the hash before the first one.
///
/// Each entry starts from the hash that its predecessor claims, so entries are verified in parallel, on the caller's
/// rayon pool.
///
/// # Errors
/// The first invalid entry, or a claim of more than `budget` hashes in total.
pub fn verify_entries(start: Hash, entries: &[Entry], budget: u64) -> Result<(), EntryFault> {
    let claimed = entries
        .iter()
        .fold(0, |sum: u64, entry| sum.saturating_add(entry.num_hashes));
    if claimed > budget {
        return Err(EntryFault::TooManyHashes {
            claimed,
            allowed: budget,
        });
    }

    let chunk_len = entries_per_thread(entries.len(), rayon::current_num_threads(), Kernel::best());
    let invalid = if chunk_len >= entries.len() || claimed < PARALLEL_HASHES_MIN {
        first_invalid(start, entries)
    } else {
        first_invalid_in_parallel(start, entries, chunk_len)
    };
    match invalid {
        Some(index) => Err(EntryFault::InvalidEntryHash { index }),
        None => Ok(()),
    }
}

/// How many entries each thread verifies.
///
/// A partly filled SIMD pass takes as long as a full one, so this is normally a multiple of the kernel's lanes. The
/// exception is when all entries do not fill one pass, and each thread gets so few that the kernel does not use SIMD.
fn entries_per_thread(entries: usize, threads: usize, kernel: Kernel) -> usize {
    let even_share = entries.div_ceil(threads);
    if entries < kernel.lanes() && even_share <= kernel.few() {
        even_share
    } else {
        even_share.next_multiple_of(kernel.lanes())
    }
}

/// Like [`first_invalid`], with one rayon task for each `chunk_len` entries.
fn first_invalid_in_parallel(start: Hash, entries: &[Entry], chunk_len: usize) -> Option<usize> {
    let check_chunk = |(chunk_index, chunk): (usize, &[Entry])| {
        let offset = chunk_index * chunk_len;
        let chunk_start = if offset == 0 { start } else { entries[offset - 1].hash };
        first_invalid(chunk_start, chunk).map(|index| offset + index)
    };
    entries.par_chunks(chunk_len).enumerate().filter_map(check_chunk).min()
}

/// The index of the first entry whose hash does not follow from its predecessor's.
///
/// Each step is done for all entries at once, so that the kernel can fill its SIMD lanes.
fn first_invalid(start: Hash, entries: &[Entry]) -> Option<usize> {
    let kernel = Kernel::best();

    let start_hashes = std::iter::once(start).chain(entries.iter().map(|entry| entry.hash));
    let mut chains: Vec<sha256::Chain> = start_hashes
        .zip(entries)
        .map(|(start_hash, entry)| sha256::Chain {
            hash: start_hash.to_bytes(),
            times: plain_hashes(entry),
        })
        .collect();
    kernel.chains(&mut chains);

    // Ticks are now complete. The other entries still need their last hash, `sha256(hash ‖ mixin)`.
    let record_indexes: Vec<usize> = (0..entries.len()).filter(|index| !entries[*index].is_tick()).collect();
    let batches: Vec<_> = record_indexes
        .iter()
        .map(|index| entries[*index].transactions.as_slice())
        .collect();
    let pairs: Vec<[[u8; DIGEST]; 2]> = record_indexes
        .iter()
        .zip(mixins(&batches))
        .map(|(index, mixin)| [chains[*index].hash, mixin.to_bytes()])
        .collect();

    let mut digests = vec![[0; DIGEST]; record_indexes.len()];
    let messages: Vec<&[u8]> = pairs.iter().map(|pair| pair.as_flattened()).collect();
    kernel.digests(&[], &messages, &mut digests);
    for (index, digest) in record_indexes.into_iter().zip(digests) {
        chains[index].hash = digest;
    }

    chains
        .iter()
        .zip(entries)
        .position(|(chain, entry)| chain.hash != entry.hash.to_bytes())
}

/// How many of an entry's hashes mix nothing in. If it has transactions, its last hash mixes them in.
fn plain_hashes(entry: &Entry) -> u64 {
    if entry.is_tick() {
        entry.num_hashes
    } else {
        entry.num_hashes.saturating_sub(1)
    }
}

/// Whether every tick took `hashes_per_tick` hashes.
///
/// `carried` counts the hashes since the last tick, from one call to the next. In low-power mode, nothing is checked or
/// counted.
pub fn verify_tick_hash_count(entries: &[Entry], hashes_per_tick: Option<u64>, carried: &mut u64) -> bool {
    let hashes_per_tick = match hashes_per_tick {
        None | Some(0) => return true,
        Some(hashes) => hashes,
    };

    for entry in entries {
        *carried = carried.saturating_add(entry.num_hashes);
        if entry.is_tick() {
            if *carried != hashes_per_tick {
                return false;
            }
            *carried = 0;
        }
    }

    // Trailing records must leave at least one hash for the next tick.
    *carried < hashes_per_tick
}

/// Checks the ticks of a block's next entries, and advances `position` past them. `last` says that these entries end
/// the slot.
///
/// # Errors
/// The first rule that is broken. `position` is then meaningless.
pub fn verify_ticks(
    position: &mut TickPosition,
    entries: &[Entry],
    hashes_per_tick: Option<u64>,
    last: bool,
) -> Result<(), TickFault> {
    let ticks = entries.iter().filter(|entry| entry.is_tick()).count() as u64;
    position.height = position.height.saturating_add(ticks);

    if position.height > position.end {
        return Err(TickFault::TooManyTicks);
    }
    if position.height < position.end && last {
        return Err(TickFault::TooFewTicks);
    }
    if position.height == position.end {
        if entries.last().is_some_and(|entry| !entry.is_tick()) {
            return Err(TickFault::TrailingEntry);
        }
        if !last {
            return Err(TickFault::InvalidLastTick);
        }
    }

    if !verify_tick_hash_count(entries, hashes_per_tick, &mut position.hashes) {
        return Err(TickFault::InvalidTickHashCount);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_transaction::versioned::VersionedTransaction;

    fn tick(num_hashes: u64) -> Entry {
        Entry {
            num_hashes,
            ..Entry::default()
        }
    }

    fn record(num_hashes: u64) -> Entry {
        Entry {
            transactions: vec![VersionedTransaction::default()],
            ..tick(num_hashes)
        }
    }

    #[track_caller]
    fn check(entries: &[Entry], last: bool, expected: Result<(), TickFault>) {
        let end = TickHeight::new(12);
        let mut position = TickPosition {
            height: TickHeight::new(10),
            end,
            hashes: 0,
        };
        assert_eq!(verify_ticks(&mut position, entries, Some(4), last), expected);
    }

    #[test]
    fn a_block_ends_with_its_last_tick() {
        check(&[tick(4), record(1), tick(3)], true, Ok(()));
        check(&[tick(4), record(1)], false, Ok(()));
        check(&[tick(4), tick(4), tick(4)], true, Err(TickFault::TooManyTicks));
        check(&[tick(4)], true, Err(TickFault::TooFewTicks));
        check(&[tick(4), tick(4), record(1)], true, Err(TickFault::TrailingEntry));
        check(&[tick(4), tick(4)], false, Err(TickFault::InvalidLastTick));
    }

    #[test]
    fn a_tick_with_the_wrong_hash_count_is_rejected() {
        check(&[tick(3)], false, Err(TickFault::InvalidTickHashCount));
        check(&[record(2), tick(3)], false, Err(TickFault::InvalidTickHashCount));
        check(&[record(4)], false, Err(TickFault::InvalidTickHashCount));
    }

    #[test]
    fn hashes_are_carried_from_batch_to_batch() {
        let end = TickHeight::new(12);
        let mut position = TickPosition {
            height: TickHeight::new(10),
            end,
            hashes: 0,
        };
        assert_eq!(verify_ticks(&mut position, &[record(3)], Some(4), false), Ok(()));
        assert_eq!(verify_ticks(&mut position, &[tick(1), tick(4)], Some(4), true), Ok(()));
        assert_eq!(
            position,
            TickPosition {
                height: end,
                end,
                hashes: 0
            }
        );
    }

    #[test]
    fn entries_over_the_hash_budget_are_rejected_without_hashing() {
        let entries = [tick(u64::MAX), tick(2)];
        let fault = verify_entries(Hash::default(), &entries, hash_budget(64, None));
        let allowed = 6_400_000;
        assert_eq!(
            fault,
            Err(EntryFault::TooManyHashes {
                claimed: u64::MAX,
                allowed
            })
        );
    }

    #[test]
    fn the_first_invalid_entry_is_reported() {
        let mut hash = Hash::default();
        let mut entries: Vec<Entry> = (1..100)
            .map(|num_hashes| {
                hash = next_hash(hash, &tick(num_hashes));
                Entry {
                    hash,
                    ..tick(num_hashes)
                }
            })
            .collect();
        assert_eq!(verify_entries(Hash::default(), &entries, 10_000), Ok(()));
        entries[70].num_hashes += 1;
        entries[40].num_hashes += 1;
        let fault = verify_entries(Hash::default(), &entries, 10_000);
        assert_eq!(fault, Err(EntryFault::InvalidEntryHash { index: 40 }));
        assert_eq!(verify_entries(Hash::default(), &[], 0), Ok(()));
    }

    #[test]
    fn batch_verification_agrees_with_next_hash_for_every_kind_of_entry() {
        let mut hash = Hash::default();
        let entry_at = |index: u64| match index % 5 {
            0 => record(0),
            1 => record(1),
            2 => tick(0),
            3 => Entry {
                transactions: vec![VersionedTransaction::default(); index as usize],
                ..record(index)
            },
            _ => tick(index),
        };
        let entries: Vec<Entry> = (0..200)
            .map(|index| {
                let entry = entry_at(index);
                hash = next_hash(hash, &entry);
                Entry { hash, ..entry }
            })
            .collect();

        for count in [1, 15, 16, 17, 200] {
            assert_eq!(verify_entries(Hash::default(), &entries[..count], 100_000), Ok(()));
            for wrong in [0, count / 2, count - 1] {
                let mut entries = entries[..count].to_vec();
                entries[wrong].hash = Hash::new_from_array([7; 32]);
                let fault = verify_entries(Hash::default(), &entries, 100_000);
                assert_eq!(fault, Err(EntryFault::InvalidEntryHash { index: wrong }));
            }
        }
    }

    /// A valid chain of `count` ticks that starts from the default hash.
    fn ticks(count: usize, num_hashes: u64) -> Vec<Entry> {
        let mut hash = Hash::default();
        let next = |_| {
            hash = next_hash(hash, &tick(num_hashes));
            Entry {
                hash,
                ..tick(num_hashes)
            }
        };
        (0..count).map(next).collect()
    }

    /// Verifies entries on two threads. They must have enough hashes to be verified in parallel.
    fn on_two_threads(entries: &[Entry]) -> Result<(), EntryFault> {
        assert!(entries.iter().map(|entry| entry.num_hashes).sum::<u64>() >= PARALLEL_HASHES_MIN);
        let pool = rayon::ThreadPoolBuilder::new()
            .num_threads(2)
            .build()
            .expect("two threads");
        pool.install(|| verify_entries(Hash::default(), entries, u64::MAX))
    }

    #[test]
    fn the_first_invalid_entry_is_reported_across_threads() {
        let good = ticks(64, 1_000);
        assert_eq!(on_two_threads(&good), Ok(()));
        for wrong in [&[0][..], &[31], &[32], &[33], &[63], &[40, 20]] {
            let mut entries = good.clone();
            // Corrupt the count and not the hash, so that the next entry stays valid.
            for index in wrong {
                entries[*index].num_hashes += 1;
            }
            let index = *wrong.iter().min().expect("one is wrong");
            assert_eq!(
                on_two_threads(&entries),
                Err(EntryFault::InvalidEntryHash { index }),
                "{wrong:?}"
            );
        }
    }

    #[test]
    fn a_few_long_entries_are_verified_on_two_threads() {
        for count in [1, 2, 3, 5] {
            let good = ticks(count, 60_000);
            assert_eq!(on_two_threads(&good), Ok(()));
            for index in 0..count {
                let mut entries = good.clone();
                entries[index].num_hashes -= 1;
                assert_eq!(
                    on_two_threads(&entries),
                    Err(EntryFault::InvalidEntryHash { index }),
                    "of {count}"
                );
            }
        }
    }

    #[test]
    fn each_thread_gets_full_simd_passes_or_too_few_entries_for_simd() {
        for kernel in Kernel::available() {
            let lanes = kernel.lanes();
            let few = kernel.few();
            for threads in 1..=20 {
                for entries in 0..200 {
                    let share = entries_per_thread(entries, threads, kernel);
                    assert!(share * threads >= entries, "all are taken");
                    assert!(
                        share.is_multiple_of(lanes) || (entries < lanes && share <= few),
                        "{kernel:?}"
                    );
                }
                assert_eq!(
                    entries_per_thread(threads, threads, kernel),
                    if threads < lanes && few > 0 { 1 } else { lanes }
                );
                assert_eq!(entries_per_thread(lanes * threads, threads, kernel), lanes);
            }
        }
    }
}
