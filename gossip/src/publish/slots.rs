//! Publishes the slots that we have complete, in a ring of places (protocol/gossip.md#epoch-slots).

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

/// Bytes of the epoch slots in one value (Agave's `MAX_CRDS_OBJECT_SIZE`).
pub(crate) const OBJECT_BYTES_MAX: usize = 928;

/// Bytes of epoch slots around their parts: origin, number of parts, wallclock.
const FRAME_BYTES: usize = 32 + 8 + 8;

/// Slots that wait to be published: as many as one part holds, far more than complete within [`EVERY`]. Full: the
/// lowest is dropped, since higher ones matter more.
pub(crate) const PENDING_MAX: usize = SLOTS_PER_PART as usize;

/// Slots that complete within this time are published together: each value must be signed and travels to everybody.
pub(crate) const EVERY: Duration = Duration::from_millis(200);

/// How long a voting node expects to vote for a slot that it has completed, and so does not announce it.
const VOTE_WAIT: Duration = Duration::from_millis(300);

/// How long a slot waits once we have voted for it. The vote tells leaders and repair that we have the block, so the
/// announcement matters only to nodes that are far behind.
const VOTED_WAIT: Duration = Duration::from_secs(5);

/// How long a new instance listens before it publishes slots. Others may hold epoch slots of an earlier run, after
/// which it continues. They come with the first pulls.
pub(crate) const LISTEN_FIRST: Duration = Duration::from_secs(2);

/// A bitmap under construction. Its first slot is a multiple of eight.
#[derive(Clone, Debug, Default)]
struct Part {
    first: u64,
    bits: Vec<u8>,
}

impl Part {
    /// How many of these ascending slots the bitmap can cover together with its own.
    fn reaches(&self, slots: &[u64]) -> usize {
        let Some(least) = slots.first() else { return 0 };
        let (first, end) = match self.bits.len() {
            0 => (least / 8 * 8, 0),
            bytes => (self.first.min(least / 8 * 8), self.first + bytes as u64 * 8),
        };
        // Slots are counted in whole bytes, and a part must cover fewer than the maximum.
        let limit = first + SLOTS_PER_PART - 8;
        if end > limit {
            0
        } else {
            slots.partition_point(|slot| *slot < limit)
        }
    }

    /// A copy with these slots added, all of which must be within reach.
    fn with(&self, slots: &[u64]) -> Self {
        let mut part = self.clone();
        for slot in slots {
            let floor = slot / 8 * 8;
            if part.bits.is_empty() {
                part.first = floor;
            }
            if floor < part.first {
                let more = usize::try_from((part.first - floor) / 8).expect("within a part");
                part.bits.splice(0..0, std::iter::repeat_n(0, more));
                part.first = floor;
            }
            let byte = usize::try_from((slot - part.first) / 8).expect("within a part");
            if part.bits.len() <= byte {
                part.bits.resize(byte + 1, 0);
            }
            part.bits[byte] |= 1 << (slot % 8);
        }
        part
    }

    fn pack(&self) -> Option<CompressedSlots> {
        let last = *self.bits.last()?;
        let count = self.bits.len() as u64 * 8 - u64::from(last.leading_zeros());
        Some(CompressedSlots::of_bitmap(self.first, count, self.bits.clone()))
    }
}

/// A place, and what is published in it.
pub(crate) type Page = (u8, Vec<CompressedSlots>);

/// Our slots that wait to be published, and the place where the newest ones go.
#[derive(Debug)]
pub(crate) struct OwnSlots {
    /// Each slot with the time by which it must be published.
    pub pending: BoundedMap<u64, Now>,
    due: Now,
    last_vote: Option<Now>,
    place: u8,
    /// Full parts of the current place, and their bytes.
    closed: Vec<CompressedSlots>,
    closed_bytes: usize,
    open: Part,
    /// The wallclock and place of the newest value received from an earlier run.
    earlier: Option<(u64, u8)>,
    published: bool,
    /// Slots that were not published because too many were waiting.
    pub forgotten: u64,
}

impl OwnSlots {
    /// The state at the start of an instance, with nothing published.
    #[must_use]
    pub(crate) fn new(now: Now) -> Self {
        Self {
            pending: BoundedMap::new(PENDING_MAX, Evict::Lowest),
            due: now.after(LISTEN_FIRST),
            last_vote: None,
            place: 0,
            closed: Vec::new(),
            closed_bytes: 0,
            open: Part::default(),
            earlier: None,
            published: false,
            forgotten: 0,
        }
    }

    /// Bytes held, at most.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let closed = self.closed.capacity() * size_of::<CompressedSlots>() + 2 * self.closed_bytes;
        self.pending.held_bytes() + closed + self.open.bits.capacity()
    }

    /// Queues these slots to be published.
    pub(crate) fn complete(&mut self, now: Now, slots: &[Slot]) {
        let is_voting = self.last_vote.is_some_and(|at| now.since(at) < VOTED_WAIT);
        let deadline = if is_voting { now.after(VOTE_WAIT) } else { now };
        for slot in slots {
            let dropped = self.pending.insert(slot.get(), deadline);
            self.forgotten += u64::from(dropped.is_some());
        }
    }

    /// Notes that we have published a vote for this slot.
    pub(crate) fn voted(&mut self, now: Now, slot: Slot) {
        self.last_vote = Some(now);
        if let Some(deadline) = self.pending.get_mut(&slot.get()) {
            *deadline = now.after(VOTED_WAIT);
        }
    }

    /// Notes that others hold epoch slots of an earlier run in this place. We start after the newest of them, so that
    /// they stay available until the ring comes round.
    pub(crate) fn note_earlier(&mut self, place: u8, wallclock: u64) {
        if !self.published && self.earlier.is_none_or(|earlier| earlier < (wallclock, place)) {
            self.earlier = Some((wallclock, place));
            self.place = next(place);
        }
    }

    /// The values to publish now; none if it is too soon.
    pub(crate) fn due(&mut self, now: Now) -> Vec<Page> {
        if !now.reached(self.due) || !self.pending.values().any(|deadline| now.reached(*deadline)) {
            return Vec::new();
        }
        self.due = now.after(EVERY);
        self.published = true;
        let slots: Vec<u64> = self.pending.keys().copied().collect();
        self.pending.clear();
        self.add(&slots)
    }

    fn add(&mut self, mut slots: &[u64]) -> Vec<Page> {
        let mut pages = Vec::new();
        let mut changed = false;
        while !slots.is_empty() {
            let reached = self.open.reaches(slots);
            let fit = self.fit(&slots[..reached]);
            if fit > 0 {
                self.open = self.open.with(&slots[..fit]);
                slots = &slots[fit..];
                changed = true;
            } else if reached == 0 {
                self.close_part();
            } else {
                if changed {
                    pages.push(self.page());
                }
                changed = false;
                self.turn_page();
            }
        }
        if changed {
            pages.push(self.page());
        }
        pages
    }

    /// How many of the slots fit in the current place. If not all fit, this is close to the largest possible number.
    fn fit(&self, slots: &[u64]) -> usize {
        let fits = |count: usize| {
            let part = self.open.with(&slots[..count]).pack();
            let bytes = FRAME_BYTES + self.closed_bytes + part.map_or(0, |part| encoded_len(&part));
            bytes <= OBJECT_BYTES_MAX
        };
        if slots.is_empty() || fits(slots.len()) {
            return slots.len();
        }
        let (mut good, mut bad) = (0, slots.len());
        while bad - good > 1 {
            let middle = usize::midpoint(good, bad);
            if fits(middle) {
                good = middle;
            } else {
                bad = middle;
            }
        }
        good
    }

    fn close_part(&mut self) {
        if let Some(part) = std::mem::take(&mut self.open).pack() {
            self.closed_bytes += encoded_len(&part);
            self.closed.push(part);
        }
    }

    /// Moves on to the next place.
    pub(crate) fn turn_page(&mut self) {
        self.closed.clear();
        self.closed_bytes = 0;
        self.open = Part::default();
        self.place = next(self.place);
    }

    fn page(&self) -> Page {
        (
            self.place,
            self.closed.iter().cloned().chain(self.open.pack()).collect(),
        )
    }
}

fn encoded_len(part: &CompressedSlots) -> usize {
    let mut bytes = Vec::new();
    part.write(&mut bytes);
    bytes.len()
}

/// Bytes of the shortest part: its form, first slot, count, length and one byte of bitmap.
const PART_BYTES_MIN: usize = 4 + 8 + 8 + 8 + 1;

/// What [`OwnSlots::held_bytes`] never exceeds. A growing list may have room for twice its content.
pub(crate) const OWN_SLOTS_BYTES_MAX: usize = held_by::<u64, Now>(PENDING_MAX)
    + 2 * (OBJECT_BYTES_MAX / PART_BYTES_MIN + 1) * size_of::<CompressedSlots>()
    + 2 * OBJECT_BYTES_MAX
    + SLOTS_PER_PART as usize / 8 * 2;

const fn next(place: u8) -> u8 {
    (place + 1) % EPOCH_SLOTS_INDEXES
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

    fn listening_over() -> Now {
        START.after(LISTEN_FIRST)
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
    fn slots_are_said_together_at_most_once_in_so_long() {
        let mut own = OwnSlots::new(START);
        own.complete(START, &slots([5, 3]));
        assert!(own.due(START).is_empty(), "it listens first");
        let said = own.due(listening_over());
        assert_eq!(said.len(), 1);
        assert_eq!((said[0].0, value(&said[0].1).slots()), (0, vec![3, 5]));
        own.complete(START, &slots([6]));
        assert!(own.due(listening_over().after(EVERY / 2)).is_empty());
        let said = own.due(listening_over().after(EVERY));
        assert_eq!((said[0].0, value(&said[0].1).slots()), (0, vec![3, 5, 6]));
        assert!(own.due(listening_over().after(EVERY * 2)).is_empty(), "nothing new");
    }

    #[test]
    fn whatever_the_slots_each_value_fits_and_together_they_say_all() {
        for seed in 0..12 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut own = OwnSlots::new(START);
            let (mut now, mut slot, mut told) = (listening_over(), 1_000u64, BTreeSet::new());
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
                told.extend(batch.iter().copied());
                own.complete(START, &slots(batch));
                assert!(own.held_bytes() <= OWN_SLOTS_BYTES_MAX);
                now = now.after(EVERY);
                for (place, parts) in own.due(now) {
                    assert!(length(&parts) <= OBJECT_BYTES_MAX);
                    held.insert(place, parts);
                }
            }
            assert!(
                held.len() < usize::from(EPOCH_SLOTS_INDEXES),
                "the ring did not come round"
            );
            let heard: BTreeSet<u64> = held.values().flat_map(|parts| value(parts).slots()).collect();
            assert_eq!(heard, told, "seed {seed}");
        }
    }

    #[test]
    fn a_run_of_slots_is_deflated_and_a_whole_epoch_fits_few_places() {
        let mut own = OwnSlots::new(START);
        let mut places = BTreeSet::new();
        let mut now = listening_over();
        for first in (0..432_000).step_by(8_000) {
            own.complete(START, &slots((first..first + 8_000).filter(|slot| slot % 32 != 7)));
            for (place, parts) in own.due(now) {
                assert!(parts.iter().all(|part| matches!(part.bitmap, Bitmap::Deflated(_))));
                places.insert(place);
            }
            now = now.after(EVERY);
        }
        assert!(places.len() <= 8, "{places:?}");
    }

    #[test]
    fn when_the_ring_is_full_the_newest_slots_take_the_place_of_the_oldest() {
        let mut own = OwnSlots::new(START);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (mut now, mut slot, mut held, mut turns) = (listening_over(), 0, BTreeMap::new(), 0);
        while turns < 2 {
            // Random bits, half of them set: the worst case for compression.
            let batch: Vec<u64> = (slot..slot + 5_000).filter(|_| rng.r#gen()).collect();
            slot += 5_000;
            own.complete(START, &slots(batch));
            for (place, parts) in own.due(now) {
                turns += usize::from(place == 0 && held.len() == usize::from(EPOCH_SLOTS_INDEXES));
                held.insert(place, parts);
            }
            now = now.after(EVERY);
        }
        assert_eq!(held.len(), usize::from(EPOCH_SLOTS_INDEXES));
        assert!(
            held.values()
                .flat_map(|parts| value(parts).slots())
                .any(|said| said > slot - 5_000)
        );
    }

    #[test]
    fn more_slots_than_may_wait_lose_the_lowest() {
        let mut own = OwnSlots::new(START);
        own.complete(START, &slots((0..PENDING_MAX as u64 + 10).rev()));
        assert_eq!((own.pending.len(), own.forgotten), (PENDING_MAX, 10));
        assert_eq!(own.pending.first_key_value(), Some((&10, &START)));
        assert!(own.held_bytes() <= OWN_SLOTS_BYTES_MAX && own.held_bytes() > OWN_SLOTS_BYTES_MAX / 2);
        own.pending.clear();
        assert!(own.due(listening_over()).is_empty());
    }

    #[test]
    fn a_new_life_goes_on_behind_the_newest_place_of_the_earlier_one() {
        let mut own = OwnSlots::new(START);
        for (place, wallclock) in [(3, 30), (254, 90), (253, 80)] {
            own.note_earlier(place, wallclock);
        }
        own.complete(START, &slots([1]));
        assert_eq!(own.due(listening_over())[0].0, 0, "behind 254 the ring begins anew");
        own.note_earlier(9, 100);
        own.complete(START, &slots([2]));
        assert_eq!(own.due(listening_over().after(EVERY))[0].0, 0, "it has begun");
    }

    /// Completes a slot every 400 ms for 20 s, and returns the milliseconds until each was published.
    fn delays_ms(is_voted: impl Fn(u64) -> bool) -> (usize, Vec<u64>) {
        let mut own = OwnSlots::new(START);
        let (mut values, mut delays) = (0, Vec::new());
        for round in 0..200 {
            let now = listening_over().after(Duration::from_millis(100 * round));
            let slot = round / 4;
            if round % 4 == 0 {
                own.complete(now, &slots([slot]));
            }
            for (_, parts) in own.due(now) {
                values += 1;
                let new = value(&parts).slots().split_off(delays.len());
                delays.extend(new.into_iter().map(|slot| 100 * round - 400 * slot));
            }
            if round % 4 == 0 && is_voted(slot) {
                own.voted(now, Slot::new(slot));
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
