//! Packs our completed slots into `EpochSlots` values (protocol/gossip.md#epoch-slots).
//!
//! A value holds several bitmaps, its *parts*. New slots go into the last part, and we republish the value at the same
//! index until it is full. Then we move on to the next index, and eventually wrap around to overwrite the oldest value.

use crate::{
    ingress::sanitize::EPOCH_SLOTS_INDEXES,
    wire::{
        codec::Wire as _,
        slots::{CompressedSlots, SLOTS_PER_PART},
    },
};
use std::time::Duration;
use sundog_types::{
    Now, Slot,
    bounded::{BoundedMap, Evict, held_by},
};

/// The largest encoded `EpochSlots`, in bytes: Agave's `MAX_CRDS_OBJECT_SIZE`.
pub(crate) const OBJECT_BYTES_MAX: usize = 928;

/// The bytes of an `EpochSlots` besides its parts: the origin, the number of parts and the wallclock.
const FRAME_BYTES: usize = 32 + 8 + 8;

/// How many slots may wait to be published: as many as one part holds, and far more than complete within
/// [`PUBLISH_INTERVAL`]. At capacity, the lowest is dropped, because higher slots matter more.
pub(crate) const PENDING_MAX: usize = SLOTS_PER_PART as usize;

/// Slots that complete within this time are published together, because each value is signed and sent to every node.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(200);

/// How long a voting node holds back a completed slot, because it expects to vote for it.
const WAIT_BEFORE_VOTE: Duration = Duration::from_millis(300);

/// How long a slot waits once we have voted for it. The vote tells leaders and repair that we have the block, so the
/// announcement matters only to nodes that are far behind.
const WAIT_AFTER_VOTE: Duration = Duration::from_secs(5);

/// How long a new instance waits before it publishes slots. Its first pulls bring any `EpochSlots` from an earlier run,
/// and so tell it at which index to continue.
const STARTUP_DELAY: Duration = Duration::from_secs(2);

/// An uncompressed bitmap under construction.
#[derive(Clone, Debug, Default)]
struct Part {
    /// A multiple of eight, so that the bitmap can grow downward by whole bytes.
    first_slot: u64,
    bits: Vec<u8>,
}

impl Part {
    /// How many of these ascending slots the bitmap can cover, together with the slots that it has.
    fn count_in_range(&self, slots: &[u64]) -> usize {
        let Some(lowest) = slots.first() else { return 0 };
        let mut first_slot = lowest / 8 * 8;
        let mut end_slot = 0;
        if !self.bits.is_empty() {
            first_slot = first_slot.min(self.first_slot);
            end_slot = self.first_slot + self.bits.len() as u64 * 8;
        }

        // Slots are counted in whole bytes, and a part must cover fewer than the maximum.
        let limit = first_slot + SLOTS_PER_PART - 8;
        if end_slot > limit {
            return 0;
        }
        slots.partition_point(|slot| *slot < limit)
    }

    /// A copy with these slots added. All of them must be [in range](Self::count_in_range).
    fn with(&self, slots: &[u64]) -> Self {
        let mut part = self.clone();
        for slot in slots {
            let aligned_slot = slot / 8 * 8;
            if part.bits.is_empty() {
                part.first_slot = aligned_slot;
            }
            if aligned_slot < part.first_slot {
                let new_bytes = usize::try_from((part.first_slot - aligned_slot) / 8).expect("within a part");
                part.bits.splice(0..0, std::iter::repeat_n(0, new_bytes));
                part.first_slot = aligned_slot;
            }

            let byte = usize::try_from((slot - part.first_slot) / 8).expect("within a part");
            if part.bits.len() <= byte {
                part.bits.resize(byte + 1, 0);
            }
            part.bits[byte] |= 1 << (slot % 8);
        }
        part
    }

    /// The wire form, which ends at the highest slot. Returns `None` if the bitmap is empty.
    fn pack(&self) -> Option<CompressedSlots> {
        let last_byte = *self.bits.last()?;
        let count = self.bits.len() as u64 * 8 - u64::from(last_byte.leading_zeros());
        Some(CompressedSlots::of_bitmap(self.first_slot, count, self.bits.clone()))
    }
}

/// The index of an `EpochSlots` value, and its parts.
pub(crate) type IndexedParts = (u8, Vec<CompressedSlots>);

/// Our slots that wait to be published, and the `EpochSlots` value that they go into.
#[derive(Debug)]
pub(crate) struct OwnSlots {
    /// Each slot with the time by which it must be published.
    pub pending: BoundedMap<u64, Now>,
    /// The earliest time at which we may publish again.
    next_publish: Now,
    last_vote: Option<Now>,
    /// The index of the current value.
    index: u8,
    /// The current value's finished parts.
    closed: Vec<CompressedSlots>,
    /// The encoded size of `closed`.
    closed_bytes: usize,
    /// The current value's last part, which takes new slots.
    open: Part,
    /// The wallclock and index of the newest value from an earlier run.
    earlier: Option<(u64, u8)>,
    has_published: bool,
    /// How many slots were never published, because too many were waiting.
    pub dropped: u64,
}

impl OwnSlots {
    /// The state at the start of an instance, with nothing published.
    #[must_use]
    pub(crate) fn new(now: Now) -> Self {
        Self {
            pending: BoundedMap::new(PENDING_MAX, Evict::Lowest),
            next_publish: now.after(STARTUP_DELAY),
            last_vote: None,
            index: 0,
            closed: Vec::new(),
            closed_bytes: 0,
            open: Part::default(),
            earlier: None,
            has_published: false,
            dropped: 0,
        }
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let closed = self.closed.capacity() * size_of::<CompressedSlots>() + 2 * self.closed_bytes;
        self.pending.held_bytes() + closed + self.open.bits.capacity()
    }

    /// Queues these slots to be published.
    pub(crate) fn queue(&mut self, now: Now, slots: &[Slot]) {
        let is_voting = self.last_vote.is_some_and(|at| now.since(at) < WAIT_AFTER_VOTE);
        let deadline = if is_voting { now.after(WAIT_BEFORE_VOTE) } else { now };
        for slot in slots {
            let evicted = self.pending.insert(slot.get(), deadline);
            self.dropped += u64::from(evicted.is_some());
        }
    }

    /// Notes that we have published a vote for this slot.
    pub(crate) fn note_vote(&mut self, now: Now, slot: Slot) {
        self.last_vote = Some(now);
        if let Some(deadline) = self.pending.get_mut(&slot.get()) {
            *deadline = now.after(WAIT_AFTER_VOTE);
        }
    }

    /// Records that peers hold an `EpochSlots` from an earlier run at this index. We start after the newest of those,
    /// so that they stay available until the index wraps around.
    pub(crate) fn note_earlier(&mut self, index: u8, wallclock: u64) {
        let is_newest = self.earlier.is_none_or(|earlier| earlier < (wallclock, index));
        if is_newest && !self.has_published {
            self.earlier = Some((wallclock, index));
            self.index = next_index(index);
        }
    }

    /// The values to publish now. Once any slot is due, all pending slots go out with it.
    pub(crate) fn due(&mut self, now: Now) -> Vec<IndexedParts> {
        if !now.reached(self.next_publish) || !self.pending.values().any(|deadline| now.reached(*deadline)) {
            return Vec::new();
        }
        self.next_publish = now.after(PUBLISH_INTERVAL);
        self.has_published = true;

        let slots: Vec<u64> = self.pending.keys().copied().collect();
        self.pending.clear();
        self.add(&slots)
    }

    /// Adds ascending slots, and returns every value that changed.
    fn add(&mut self, mut slots: &[u64]) -> Vec<IndexedParts> {
        let mut values = Vec::new();
        let mut has_changed = false;
        while !slots.is_empty() {
            let in_range = self.open.count_in_range(slots);
            let fitting = self.count_fitting(&slots[..in_range]);
            if fitting > 0 {
                self.open = self.open.with(&slots[..fitting]);
                slots = &slots[fitting..];
                has_changed = true;
            } else if in_range == 0 {
                // The next slot is too far from the open part, so it needs a new one.
                self.close_part();
            } else {
                // The value is full.
                if has_changed {
                    values.push(self.current_value());
                }
                has_changed = false;
                self.advance_index();
            }
        }

        if has_changed {
            values.push(self.current_value());
        }
        values
    }

    /// How many of the slots fit into the current value. A compressed bitmap can shrink as it gains slots, so this may
    /// be slightly less than the most that would fit.
    fn count_fitting(&self, slots: &[u64]) -> usize {
        let fits = |count: usize| {
            let part = self.open.with(&slots[..count]).pack();
            let bytes = FRAME_BYTES + self.closed_bytes + part.map_or(0, |part| encoded_len(&part));
            bytes <= OBJECT_BYTES_MAX
        };
        if slots.is_empty() || fits(slots.len()) {
            return slots.len();
        }

        let mut fitting = 0;
        let mut too_many = slots.len();
        while too_many - fitting > 1 {
            let middle = usize::midpoint(fitting, too_many);
            if fits(middle) {
                fitting = middle;
            } else {
                too_many = middle;
            }
        }
        fitting
    }

    fn close_part(&mut self) {
        if let Some(part) = std::mem::take(&mut self.open).pack() {
            self.closed_bytes += encoded_len(&part);
            self.closed.push(part);
        }
    }

    /// Starts an empty value at the next index.
    pub(crate) fn advance_index(&mut self) {
        self.closed.clear();
        self.closed_bytes = 0;
        self.open = Part::default();
        self.index = next_index(self.index);
    }

    fn current_value(&self) -> IndexedParts {
        let parts = self.closed.iter().cloned().chain(self.open.pack()).collect();
        (self.index, parts)
    }
}

fn encoded_len(part: &CompressedSlots) -> usize {
    let mut bytes = Vec::new();
    part.write(&mut bytes);
    bytes.len()
}

/// The size of the shortest part: its tag, first slot, count, length and one byte of bitmap.
const PART_BYTES_MIN: usize = 4 + 8 + 8 + 8 + 1;

/// The maximum of [`OwnSlots::held_bytes`]. A `Vec` may have twice the capacity that it needs.
pub(crate) const OWN_SLOTS_BYTES_MAX: usize = held_by::<u64, Now>(PENDING_MAX)
    + 2 * (OBJECT_BYTES_MAX / PART_BYTES_MIN + 1) * size_of::<CompressedSlots>()
    + 2 * OBJECT_BYTES_MAX
    + SLOTS_PER_PART as usize / 8 * 2;

const fn next_index(index: u8) -> u8 {
    (index + 1) % EPOCH_SLOTS_INDEXES
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::slots::{Bitmap, EpochSlots};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;
    use std::collections::{BTreeMap, BTreeSet};
    use sundog_types::Pubkey;

    const START: Now = Now { mono_us: 1, unix_ms: 1 };

    fn after_startup() -> Now {
        START.after(STARTUP_DELAY)
    }

    fn slots(numbers: impl IntoIterator<Item = u64>) -> Vec<Slot> {
        numbers.into_iter().map(Slot::new).collect()
    }

    fn value(parts: &[CompressedSlots]) -> EpochSlots {
        EpochSlots {
            from: Pubkey::default(),
            parts: parts.to_vec(),
            wallclock: 0,
        }
    }

    fn length(parts: &[CompressedSlots]) -> usize {
        let mut bytes = Vec::new();
        value(parts).write(&mut bytes);
        bytes.len()
    }

    #[test]
    fn epoch_slots_are_batched_and_rate_limited() {
        let mut own = OwnSlots::new(START);
        own.queue(START, &slots([5, 3]));
        assert!(own.due(START).is_empty(), "a new instance waits first");
        let published = own.due(after_startup());
        assert_eq!(published.len(), 1);
        assert_eq!((published[0].0, value(&published[0].1).slots()), (0, vec![3, 5]));
        own.queue(START, &slots([6]));
        assert!(own.due(after_startup().after(PUBLISH_INTERVAL / 2)).is_empty());
        let published = own.due(after_startup().after(PUBLISH_INTERVAL));
        assert_eq!((published[0].0, value(&published[0].1).slots()), (0, vec![3, 5, 6]));
        assert!(
            own.due(after_startup().after(PUBLISH_INTERVAL * 2)).is_empty(),
            "nothing new"
        );
    }

    #[test]
    fn values_fit_the_size_limit_and_cover_every_completed_slot() {
        for seed in 0..12 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut own = OwnSlots::new(START);
            let mut now = after_startup();
            let mut slot = 1_000u64;
            let mut completed = BTreeSet::new();
            let mut held = BTreeMap::new();
            for _ in 0..300 {
                let batch: Vec<u64> = (0..rng.gen_range(1..60))
                    .map(|_| {
                        slot += rng.gen_range(1..=1 + seed * 3) + if rng.gen_bool(0.001) { 40_000 } else { 0 };
                        if rng.gen_bool(0.05) {
                            slot - rng.gen_range(0..900)
                        } else {
                            slot
                        }
                    })
                    .collect();
                completed.extend(batch.iter().copied());
                own.queue(START, &slots(batch));
                assert!(own.held_bytes() <= OWN_SLOTS_BYTES_MAX);
                now = now.after(PUBLISH_INTERVAL);
                for (index, parts) in own.due(now) {
                    assert!(length(&parts) <= OBJECT_BYTES_MAX);
                    held.insert(index, parts);
                }
            }
            assert!(
                held.len() < usize::from(EPOCH_SLOTS_INDEXES),
                "the index did not wrap around"
            );
            let advertised: BTreeSet<u64> = held.values().flat_map(|parts| value(parts).slots()).collect();
            assert_eq!(advertised, completed, "seed {seed}");
        }
    }

    #[test]
    fn a_whole_epoch_compresses_into_a_few_values() {
        let mut own = OwnSlots::new(START);
        let mut indexes = BTreeSet::new();
        let mut now = after_startup();
        for first in (0..432_000).step_by(8_000) {
            own.queue(START, &slots((first..first + 8_000).filter(|slot| slot % 32 != 7)));
            for (index, parts) in own.due(now) {
                assert!(parts.iter().all(|part| matches!(part.bitmap, Bitmap::Deflated(_))));
                indexes.insert(index);
            }
            now = now.after(PUBLISH_INTERVAL);
        }
        assert!(indexes.len() <= 8, "{indexes:?}");
    }

    #[test]
    fn new_slots_overwrite_the_oldest_value_when_all_indexes_are_used() {
        let mut own = OwnSlots::new(START);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut now = after_startup();
        let mut slot = 0;
        let mut held = BTreeMap::new();
        let mut wraps = 0;
        while wraps < 2 {
            // Random bits, half of them set: the worst case for compression.
            let batch: Vec<u64> = (slot..slot + 5_000).filter(|_| rng.r#gen()).collect();
            slot += 5_000;
            own.queue(START, &slots(batch));
            for (index, parts) in own.due(now) {
                wraps += usize::from(index == 0 && held.len() == usize::from(EPOCH_SLOTS_INDEXES));
                held.insert(index, parts);
            }
            now = now.after(PUBLISH_INTERVAL);
        }
        assert_eq!(held.len(), usize::from(EPOCH_SLOTS_INDEXES));
        assert!(
            held.values()
                .flat_map(|parts| value(parts).slots())
                .any(|published_slot| published_slot > slot - 5_000)
        );
    }

    #[test]
    fn a_full_queue_drops_the_lowest_slots() {
        let mut own = OwnSlots::new(START);
        own.queue(START, &slots((0..PENDING_MAX as u64 + 10).rev()));
        assert_eq!((own.pending.len(), own.dropped), (PENDING_MAX, 10));
        assert_eq!(own.pending.first_key_value(), Some((&10, &START)));
        assert!(own.held_bytes() <= OWN_SLOTS_BYTES_MAX && own.held_bytes() > OWN_SLOTS_BYTES_MAX / 2);
        own.pending.clear();
        assert!(own.due(after_startup()).is_empty());
    }

    #[test]
    fn a_restarted_node_continues_after_the_newest_index_of_its_earlier_run() {
        let mut own = OwnSlots::new(START);
        for (index, wallclock) in [(3, 30), (254, 90), (253, 80)] {
            own.note_earlier(index, wallclock);
        }
        own.queue(START, &slots([1]));
        assert_eq!(own.due(after_startup())[0].0, 0, "the index wraps around after 254");
        own.note_earlier(9, 100);
        own.queue(START, &slots([2]));
        assert_eq!(
            own.due(after_startup().after(PUBLISH_INTERVAL))[0].0,
            0,
            "this run has already published"
        );
    }

    /// Completes a slot every 400 ms for 20 s. Returns how many values were published, and each slot's delay.
    fn delays_ms(is_voted: impl Fn(u64) -> bool) -> (usize, Vec<u64>) {
        let mut own = OwnSlots::new(START);
        let mut values = 0;
        let mut delays = Vec::new();
        for round in 0..200 {
            let now = after_startup().after(Duration::from_millis(100 * round));
            let slot = round / 4;
            if round % 4 == 0 {
                own.queue(now, &slots([slot]));
            }
            for (_, parts) in own.due(now) {
                values += 1;
                let new = value(&parts).slots().split_off(delays.len());
                delays.extend(new.into_iter().map(|slot| 100 * round - 400 * slot));
            }
            if round % 4 == 0 && is_voted(slot) {
                own.note_vote(now, Slot::new(slot));
            }
        }
        (values, delays)
    }

    #[test]
    fn a_voter_announces_rarely_but_a_slot_without_its_vote_goes_out_promptly() {
        let (values, delays) = delays_ms(|_| true);
        assert_eq!((values, delays.iter().max()), (4, Some(&5_000)));

        let (_, delays) = delays_ms(|slot| slot != 20);
        assert_eq!(delays[20], 300);

        let (values, delays) = delays_ms(|_| false);
        assert_eq!((values, delays.iter().max()), (50, Some(&0)));
    }
}
