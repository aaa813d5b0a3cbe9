//! Builds the Bloom filters that tell a peer which values we already have (protocol/gossip.md#filters).
//!
//! A filter of a large table does not fit into a datagram. So we partition the hashes by their leading bits, and each
//! request covers one partition. A round asks for a random sample of the partitions, and later rounds get to the rest.

use crate::table::Table;
use crate::wire::{CrdsFilter, PACKET_BYTES, bloom::Bloom, hash_prefix};
use rand::seq::index;
use rand_chacha::ChaCha8Rng;

/// A round samples one in this many partitions.
const SAMPLE_RATE: usize = 8;

/// A round samples at least this many partitions, so a small table is covered at once. Agave never sends fewer.
const FILTERS_MIN: usize = 8;

/// The most filters in a round: one in eight of a full table's 512 partitions. Agave allows 1,024.
pub(crate) const FILTERS_MAX: usize = 64;

/// The smallest filter has room for this many hashes, which keeps the requests of a new node small.
const ITEMS_MIN: usize = 100;

/// Agave 4 and Firedancer reject filters that are sized for a table with fewer hashes than this.
pub(crate) const AGAVE_ITEMS_MIN: usize = 65_536;

/// The constraints on the size of a round's filters.
#[derive(Clone, Copy, Debug)]
pub struct FilterSize {
    /// A smaller table is partitioned as if it had this many hashes.
    pub items_min: usize,
    /// The size of our contact info, which shares the datagram with the filter.
    pub caller_bytes: usize,
}

/// Builds the filters for one round, in random order.
///
/// # Panics
/// If the contact info leaves no room for a filter. Ours is never that large.
#[must_use]
pub fn build(table: &Table, size: FilterSize, rng: &mut ChaCha8Rng) -> Vec<CrdsFilter> {
    let items = table.hashes_len().max(size.items_min).max(ITEMS_MIN);
    let capacity = Bloom::capacity(available_bits(size.caller_bytes));
    assert!(
        capacity > 0,
        "a contact info of {} bytes leaves no room for a filter",
        size.caller_bytes
    );

    // The first `mask_bits` bits of a hash are the number of its partition.
    let partitions = items.div_ceil(capacity).next_power_of_two();
    let mask_bits = partitions.trailing_zeros();
    let sample_size = partitions
        .div_ceil(SAMPLE_RATE)
        .clamp(FILTERS_MIN, FILTERS_MAX)
        .min(partitions);

    let mut filters = Vec::with_capacity(sample_size);
    let mut filter_index_by_partition = vec![None; partitions];
    for partition in index::sample(rng, partitions, sample_size) {
        let mask = CrdsFilter::mask_of(partition as u64, mask_bits);
        let mut filter = CrdsFilter {
            bloom: Bloom::random(items.min(capacity), rng),
            mask,
            mask_bits,
        };
        let (low, high) = filter.range();
        for value in table.by_prefix(low..=high) {
            filter.bloom.add(value.hash());
        }

        filter_index_by_partition[partition] = Some(filters.len());
        filters.push(filter);
    }

    // Add the values that we recently purged or rejected, or peers would keep sending them back.
    for hash in table.purged_and_refused() {
        let partition = hash_prefix(hash).checked_shr(u64::BITS - mask_bits).unwrap_or(0) as usize;
        if let Some(index) = filter_index_by_partition[partition] {
            filters[index].bloom.add(hash);
        }
    }
    filters
}

/// How many bits of Bloom filter fit into a request. They are encoded in whole 64-bit words.
fn available_bits(caller_bytes: usize) -> u32 {
    // These are the message's tag, an empty Bloom filter, `mask` and `mask_bits`.
    let overhead_bytes = size_of::<u32>() + Bloom::wire_len(0) + size_of::<u64>() + size_of::<u32>();
    let words = PACKET_BYTES.saturating_sub(overhead_bytes + caller_bytes) / size_of::<u64>();
    u32::try_from(words).expect("a datagram is small") * u64::BITS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        table::{
            Limits,
            tests::{START, value},
        },
        wire::{Protocol, value::Kind},
    };
    use rand::SeedableRng as _;
    use std::collections::BTreeSet;
    use sundog_types::Pubkey;

    fn table(values: u32) -> Table {
        let mut table = Table::new(Pubkey::default(), Limits::default());
        for number in 0..values {
            table.insert(START, value(number / 10, (Kind::Vote, number % 10), 1));
        }
        for number in 0..50 {
            table.insert(START, value(number, (Kind::Vote, 3), 2));
            table.refuse(START, *value(number, (Kind::Vote, 20), 1).hash());
        }
        table
    }

    #[test]
    fn a_round_samples_an_eighth_of_the_partitions_and_all_get_their_turn() {
        let table = table(10_000);
        let mut rng = ChaCha8Rng::from_seed([3; 32]);
        let size = FilterSize {
            items_min: 65_536,
            caller_bytes: 180,
        };
        let mut asked = BTreeSet::new();
        for round in 0..80 {
            let filters = build(&table, size, &mut rng);
            assert_eq!((filters.len(), filters[0].mask_bits), (8, 6), "Agave's figures");
            let covered = table
                .hashes()
                .filter(|hash| filters.iter().any(|filter| filter.covers(hash)));
            assert!(covered.count() < table.hashes_len() / 6, "round {round}");
            for filter in &filters {
                asked.insert(filter.mask);
                let held: Vec<_> = table.hashes().filter(|hash| filter.covers(hash)).collect();
                assert!(held.len() > 100 && held.iter().all(|hash| filter.bloom.contains(hash)));
            }
        }
        assert_eq!(asked.len(), 64);
    }

    #[test]
    fn a_request_fills_a_datagram_unless_the_table_is_small() {
        let table = table(5_000);
        let mut rng = ChaCha8Rng::from_seed([3; 32]);
        let caller = value(1, (Kind::ContactInfo, 0), 1);
        let caller_bytes = caller.bytes().len();
        let request = |filter| Protocol::PullRequest(filter, Box::new(caller.clone())).encode().len();
        let size = FilterSize {
            items_min: 512,
            caller_bytes,
        };
        for filter in build(&table, size, &mut rng) {
            assert!((PACKET_BYTES - 8..=PACKET_BYTES).contains(&request(filter)));
        }

        let empty = Table::new(Pubkey::default(), Limits::default());
        let size = FilterSize {
            items_min: 1,
            caller_bytes,
        };
        for filter in build(&empty, size, &mut rng) {
            assert!(filter.mask_bits == 0 && request(filter) < 400);
        }
    }
}
