//! Tracks which slots our peers have, from their `EpochSlots` values (protocol/gossip.md#epoch-slots).
//!
//! A peer republishes the same `EpochSlots` with one or two more slots, up to several times a second. We report each
//! slot once per peer, and remember what we have reported in a bitmap of the [`SPAN`] slots above our root.
//!
//! A node that is far behind also receives slots beyond that span. Those values stay in the CRDS table, so we only
//! remember the peer, and read its values again as the root advances:
//!
//! ```text
//!  slots beyond the span --> postponed --(the root advances)--> rereading --(a batch per round)--> Effect::Slots
//! ```

use crate::{
    context::Context,
    ingress::sanitize::EPOCH_SLOTS_INDEXES,
    ports::Effect,
    table::Table,
    wire::{
        slots::{CompressedSlots, EpochSlots},
        value::{CrdsData, Kind, Label},
    },
};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Pubkey, Slot, bounded::held_by, compact::CompactSort};

/// How far above the root slots are reported, unless the root's window is smaller. This is nearly an hour of slots.
pub const SPAN: u64 = 8_192;

/// How many bytes of bitmaps we decompress for one value. Only a few bitmaps of an honest value overlap the span, but
/// a malicious one can repeat the same range many times. A bitmap that would exceed the limit is skipped.
const DECOMPRESSED_BYTES_MAX: usize = 16 * 1_024;

/// How many slots the root must advance before we read the postponed peers' values again.
const REREAD_AFTER_SLOTS: u64 = SPAN / 8;

/// The most values that one round reads again.
const VALUES_PER_ROUND: usize = 64;

/// The most table lookups in one round. Each peer costs a lookup per `EpochSlots` index, even if it uses only one.
const LOOKUPS_PER_ROUND: usize = 2_048;

/// The length of a [`ReportedSlots`] bitmap.
const BITMAP_WORDS: usize = SPAN as usize / 64;

/// Reports each slot that a peer advertises, once. Agave's `ClusterSlots` reads the same values.
#[doc(alias = "ClusterSlots")]
pub struct PeerSlots {
    /// Nothing is reported until the root is known.
    root: Option<u64>,
    /// How many slots above the root are of interest.
    window: u64,
    /// The most peers in each of `reported`, `postponed` and `rereading`.
    capacity: usize,
    /// The slots that we have reported for each peer. At capacity, we forget the peers that have left the table, and
    /// ignore new peers if that frees nothing.
    reported: BTreeMap<Pubkey, ReportedSlots>,
    /// Peers with slots that we could not report yet. At capacity, further peers' values are not read again.
    postponed: BTreeSet<Pubkey>,
    /// Peers whose `EpochSlots` we are reading again. At capacity, further peers stay in `postponed`.
    rereading: BTreeSet<Pubkey>,
    /// The next `EpochSlots` index to read for the first peer in `rereading`.
    next_index: u8,
    /// The root when we last moved peers from `postponed` to `rereading`.
    last_reread_root: u64,
    /// How many bitmaps were skipped because their value had reached the decompression limit.
    pub unread: u64,
    /// How many values of new peers were ignored because we track too many peers.
    pub ignored: u64,
}

impl PeerSlots {
    /// Tracks at most `capacity` peers. Each costs 1 KiB.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self {
            root: None,
            window: 0,
            capacity,
            reported: BTreeMap::new(),
            postponed: BTreeSet::new(),
            rereading: BTreeSet::new(),
            next_index: 0,
            last_reread_root: 0,
            unread: 0,
            ignored: 0,
        }
    }

    /// Reports the new slots in a value that was just inserted.
    pub(crate) fn handle_epoch_slots(&mut self, cx: &mut Context, value: &EpochSlots, table: &Table) {
        let slots = self.read(table, value);
        cx.metrics.slots_unread = self.unread;
        cx.metrics.slots_ignored = self.ignored;

        if !slots.is_empty() {
            report(cx, value.from, slots);
        }
    }

    /// Reports slots that were too far above the root when they arrived.
    pub(crate) fn report_postponed(&mut self, cx: &mut Context, table: &Table) {
        for (peer, slots) in self.reread(table) {
            report(cx, peer, slots);
        }
    }

    /// Sets the root. Only slots within `window` above it are of interest.
    pub fn set_root(&mut self, root: Slot, window: u64) {
        let root = root.get();
        let is_first_root = self.root.is_none();
        self.root = Some(root);
        self.window = window;

        if is_first_root || root.saturating_sub(self.last_reread_root) >= REREAD_AFTER_SLOTS {
            self.last_reread_root = root;
            self.start_rereading();
        }
    }

    /// Forgets the unstaked peers, because [`Self::read`] ignores their values.
    pub(crate) fn forget_unstaked(&mut self, table: &Table) {
        let is_staked = |peer: &Pubkey| !table.is_unstaked(peer);
        self.reported.retain(|peer, _| is_staked(peer));
        self.postponed.retain(is_staked);
        self.rereading.retain(is_staked);

        // The peer that we were in the middle of may be gone.
        self.next_index = 0;
    }

    /// Reads a value that is in the table. Returns the slots that are new for its origin, in ascending order.
    pub fn read(&mut self, table: &Table, value: &EpochSlots) -> Vec<Slot> {
        let peer = value.from;
        if table.is_unstaked(&peer) {
            return Vec::new();
        }
        let Some(root) = self.root else {
            self.postpone(table, peer);
            return Vec::new();
        };

        let span = root + 1..=root.saturating_add(self.window.min(SPAN));
        let reaches_beyond_span = |part: &CompressedSlots| end_slot(part) > *span.end();
        if value.parts.iter().any(reaches_beyond_span) {
            self.postpone(table, peer);
        }

        // A peer gets a bitmap only once it has advertised a range that overlaps the span.
        let overlaps_span = |part: &CompressedSlots| end_slot(part) > *span.start() && part.first_slot <= *span.end();
        if !value.parts.iter().any(overlaps_span) {
            return Vec::new();
        }
        if !self.reported.contains_key(&peer) && !self.make_room(table) {
            self.ignored += 1;
            return Vec::new();
        }
        let reported = self.reported.entry(peer).or_insert_with(|| ReportedSlots::new(root));
        reported.set_root(root);

        let mut budget_bytes = DECOMPRESSED_BYTES_MAX;
        let mut new_slots = Vec::new();
        for part in &value.parts {
            let Some(slots) = part.slots_within(&span, &mut budget_bytes) else {
                self.unread += 1;
                continue;
            };
            for slot in slots {
                if reported.insert(slot) {
                    new_slots.push(Slot::new(slot));
                }
            }
        }

        // A value's bitmaps can be in any order.
        new_slots.compact_sort();
        new_slots
    }

    /// Returns whether `reported` has room for another peer. If it is full, forgets the peers that have left the table.
    fn make_room(&mut self, table: &Table) -> bool {
        if self.reported.len() >= self.capacity {
            self.reported.retain(|peer, _| table.seen(peer).is_some());
        }
        self.reported.len() < self.capacity
    }

    /// Remembers to read a peer's values again once the root has advanced.
    fn postpone(&mut self, table: &Table, peer: Pubkey) {
        if self.postponed.len() >= self.capacity {
            self.postponed.retain(|peer| table.seen(peer).is_some());
        }
        if self.postponed.len() < self.capacity {
            self.postponed.insert(peer);
        }
    }

    fn start_rereading(&mut self) {
        while self.rereading.len() < self.capacity
            && let Some(peer) = self.postponed.pop_first()
        {
            self.rereading.insert(peer);
        }

        // Another peer may sort first now, and none of its indexes may be skipped.
        self.next_index = 0;
    }

    /// Reads one round's batch of the values of the peers in `rereading`. Returns the new slots in each value, with
    /// its origin. A peer with slots that are still beyond the span is postponed again.
    fn reread(&mut self, table: &Table) -> Vec<(Pubkey, Vec<Slot>)> {
        let mut found = Vec::new();
        let mut values_read = 0;

        for _ in 0..LOOKUPS_PER_ROUND {
            if values_read == VALUES_PER_ROUND {
                break;
            }
            let Some(&peer) = self.rereading.first() else { break };

            if let Some(value) = epoch_slots_at(table, peer, self.next_index) {
                values_read += 1;
                let new_slots = self.read(table, value);
                if !new_slots.is_empty() {
                    found.push((peer, new_slots));
                }
            }

            self.next_index = (self.next_index + 1) % EPOCH_SLOTS_INDEXES;
            if self.next_index == 0 {
                self.rereading.pop_first();
            }
        }
        found
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        held_bytes_at(self.reported.len(), self.postponed.len() + self.rereading.len())
    }
}

/// The slots that we have reported for one peer: a ring of [`SPAN`] bits, in which slot `s` has bit `s % SPAN`.
struct ReportedSlots {
    /// The root when we last read a value of this peer. The ring covers the slots above it.
    root: u64,
    words: Box<[u64; BITMAP_WORDS]>,
}

impl ReportedSlots {
    fn new(root: u64) -> Self {
        Self {
            root,
            words: Box::new([0; BITMAP_WORDS]),
        }
    }

    /// Clears the bits of the slots up to `root`, because the slots that enter the span reuse them.
    fn set_root(&mut self, root: u64) {
        if root.saturating_sub(self.root) >= SPAN {
            self.words.fill(0);
        } else {
            for slot in self.root + 1..=root {
                let (word, mask) = self.word_and_mask(slot);
                *word &= !mask;
            }
        }
        self.root = root.max(self.root);
    }

    /// Adds a slot within the span. Returns whether it is new.
    fn insert(&mut self, slot: u64) -> bool {
        let (word, mask) = self.word_and_mask(slot);
        let is_new = *word & mask == 0;
        *word |= mask;
        is_new
    }

    fn word_and_mask(&mut self, slot: u64) -> (&mut u64, u64) {
        let bit = slot % SPAN;
        (&mut self.words[(bit / 64) as usize], 1 << (bit % 64))
    }
}

fn report(cx: &mut Context, from: Pubkey, slots: Vec<Slot>) {
    cx.metrics.slots_reported += slots.len() as u64;
    cx.effects.push(Effect::Slots { from, slots });
}

/// The first slot after the range that a bitmap covers.
fn end_slot(part: &CompressedSlots) -> u64 {
    part.first_slot.saturating_add(part.count)
}

fn epoch_slots_at(table: &Table, origin: Pubkey, index: u8) -> Option<&EpochSlots> {
    let label = Label {
        origin,
        kind: Kind::EpochSlots,
        index: u16::from(index),
    };
    match table.get(&label)?.value.data() {
        CrdsData::EpochSlots(_, value) => Some(value),
        _ => None,
    }
}

const fn held_bytes_at(tracked_peers: usize, waiting_peers: usize) -> usize {
    let bitmap_bytes = tracked_peers * BITMAP_WORDS * size_of::<u64>();
    held_by::<Pubkey, ReportedSlots>(tracked_peers) + bitmap_bytes + 2 * held_by::<Pubkey, ()>(waiting_peers)
}

/// The maximum of [`PeerSlots::held_bytes`] at this capacity.
#[must_use]
pub(crate) const fn peer_slots_bytes_max(capacity: usize) -> usize {
    held_bytes_at(capacity, 2 * capacity)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        table::Limits,
        wire::{
            slots::{Bitmap, CompressedSlots},
            value::CrdsValue,
        },
    };
    use flate2::{Compression, write::DeflateEncoder};
    use solana_keypair::Keypair;
    use std::{io::Write as _, sync::Arc};
    use sundog_types::{
        Now,
        sign::{Identity, Sign as _},
    };

    const NOW: Now = Now {
        mono_us: 1,
        unix_ms: 1_000,
    };
    const WINDOW: u64 = 432_000;

    fn node(number: u64) -> Identity {
        let mut secret = [5; 32];
        secret[..8].copy_from_slice(&number.to_le_bytes());
        Identity::new(Keypair::new_from_array(secret))
    }

    fn table() -> Table {
        Table::new(Pubkey::default(), Limits::default())
    }

    fn tracker(root: u64) -> PeerSlots {
        let mut tracker = PeerSlots::new(100);
        tracker.set_root(Slot::new(root), WINDOW);
        tracker
    }

    fn value(number: u64, parts: Vec<CompressedSlots>, wallclock: u64) -> EpochSlots {
        EpochSlots {
            from: node(number).identity(),
            parts,
            wallclock,
        }
    }

    fn epoch_slots(number: u64, slots: impl IntoIterator<Item = u64>) -> EpochSlots {
        let slots: Vec<u64> = slots.into_iter().collect();
        value(number, vec![CompressedSlots::pack(&slots).unwrap()], 0)
    }

    fn insert(table: &mut Table, index: u8, value: EpochSlots, number: u64) {
        table.insert(NOW, CrdsValue::sign(CrdsData::EpochSlots(index, value), &node(number)));
    }

    fn numbers(slots: &[Slot]) -> Vec<u64> {
        slots.iter().map(|slot| slot.get()).collect()
    }

    #[test]
    fn slots_above_the_root_are_reported_once_per_peer() {
        let mut tracker = tracker(100);
        let table = table();
        assert_eq!(
            numbers(&tracker.read(&table, &epoch_slots(1, 95..=103))),
            [101, 102, 103]
        );
        assert_eq!(numbers(&tracker.read(&table, &epoch_slots(1, 95..=105))), [104, 105]);
        assert_eq!(numbers(&tracker.read(&table, &epoch_slots(2, [101, 105]))), [101, 105]);
        tracker.set_root(Slot::new(104), WINDOW);
        assert_eq!(numbers(&tracker.read(&table, &epoch_slots(2, 95..=106))), [106]);
        assert!(tracker.read(&table, &epoch_slots(1, 1..=104)).is_empty());
        tracker.set_root(Slot::new(104), 2);
        assert_eq!(
            numbers(&tracker.read(&table, &epoch_slots(1, 90..=200))),
            [106],
            "the window is small"
        );
    }

    #[test]
    fn nothing_is_reported_before_the_first_root_or_for_unstaked_peers() {
        let mut table = table();
        let mut tracker = PeerSlots::new(100);
        let value = epoch_slots(1, [5]);
        insert(&mut table, 0, value.clone(), 1);
        assert!(tracker.read(&table, &value).is_empty());
        tracker.set_root(Slot::ZERO, WINDOW);
        let found = tracker.reread(&table);
        assert_eq!(
            found,
            [(node(1).identity(), vec![Slot::new(5)])],
            "a value that arrived before the root is not lost"
        );
        assert!(tracker.reread(&table).is_empty());
        table.set_stakes(Arc::new(BTreeMap::from([(node(2).identity(), 1)])));
        tracker.forget_unstaked(&table);
        assert!(tracker.read(&table, &epoch_slots(1, [6])).is_empty() && tracker.reported.is_empty());
        assert_eq!(tracker.read(&table, &epoch_slots(2, [6])), [Slot::new(6)]);
    }

    #[test]
    fn slots_beyond_the_span_are_reported_once_the_root_advances() {
        let mut tracker = tracker(0);
        let mut table = table();
        let mut found = BTreeSet::new();
        for index in 0..30u64 {
            let slots = (index * 1_000 + 1..=index * 1_000 + 1_000).filter(|slot| slot % 7 != 3);
            let value = epoch_slots(1, slots);
            insert(&mut table, index as u8, value.clone(), 1);
            found.extend(tracker.read(&table, &value));
        }
        assert_eq!(found.last(), Some(&Slot::new(SPAN)), "no farther than the span");

        let mut root = 0;
        while root < 30_000 {
            root += 100;
            tracker.set_root(Slot::new(root), WINDOW);
            for (_, new_slots) in tracker.reread(&table) {
                for slot in new_slots {
                    assert!(slot.get() > root && found.insert(slot), "{slot} once");
                }
            }
        }
        let all: Vec<u64> = (1..=30_000).filter(|slot| slot % 7 != 3).collect();
        assert_eq!(found.iter().map(|slot| slot.get()).collect::<Vec<_>>(), all);
    }

    #[test]
    fn a_peer_that_joins_a_reread_in_progress_is_read_from_index_zero() {
        let mut tracker = tracker(0);
        let mut table = table();
        let mut numbers = [1, 2];
        numbers.sort_by_key(|number| node(*number).identity());
        let [first, second] = numbers;
        let slot = SPAN + 5;
        insert(&mut table, 0, epoch_slots(second, [slot]), second);
        insert(&mut table, 200, epoch_slots(second, [slot + 1]), second);
        insert(&mut table, 0, epoch_slots(first, [slot]), first);
        assert!(tracker.read(&table, &epoch_slots(second, [slot])).is_empty());
        tracker.set_root(Slot::new(REREAD_AFTER_SLOTS), WINDOW);
        // As if the round had ended here.
        tracker.next_index = 100;
        assert!(
            tracker
                .read(&table, &epoch_slots(first, [REREAD_AFTER_SLOTS + SPAN + 1]))
                .is_empty()
        );
        tracker.set_root(Slot::new(2 * REREAD_AFTER_SLOTS), WINDOW);
        let found: BTreeSet<(Pubkey, Slot)> = tracker
            .reread(&table)
            .into_iter()
            .flat_map(|(from, slots)| slots.into_iter().map(move |s| (from, s)))
            .collect();
        let expected = [(first, slot), (second, slot), (second, slot + 1)];
        assert_eq!(
            found,
            expected
                .map(|(number, slot)| (node(number).identity(), Slot::new(slot)))
                .into()
        );
    }

    #[test]
    fn overlapping_bitmaps_in_any_order_report_each_slot_once() {
        let mut tracker = tracker(10);
        let table = table();
        let part = |slots: &[u64]| CompressedSlots::pack(slots).unwrap();
        let parts = vec![part(&[40, 50]), part(&[11, 40, 60]), part(&[5, 11, 12]), part(&[1, 2])];
        assert_eq!(
            numbers(&tracker.read(&table, &value(1, parts, 0))),
            [11, 12, 40, 50, 60]
        );
    }

    #[test]
    fn decompression_is_limited_per_value_and_to_the_span() {
        let mut tracker = tracker(1_000);
        let table = table();
        let oversized = |first_slot| {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
            encoder.write_all(&vec![0xff; 10_000_000]).unwrap();
            let bitmap = Bitmap::Deflated(encoder.finish().unwrap());
            CompressedSlots {
                first_slot,
                count: 16_383,
                bitmap,
            }
        };
        let below = value(1, vec![oversized(0); 30], 0);
        let slots = tracker.read(&table, &below);
        assert_eq!(slots.len() as u64, SPAN);
        let bytes_per_bitmap = (1_000 + SPAN as usize).div_ceil(8) + 1;
        assert_eq!(
            tracker.unread as usize,
            30 - DECOMPRESSED_BYTES_MAX / bytes_per_bitmap,
            "repeated bitmaps are skipped"
        );
        let mut budget_bytes = DECOMPRESSED_BYTES_MAX;
        assert_eq!(
            oversized(0).slots_within(&(20_000..=30_000), &mut budget_bytes),
            Some(Vec::new())
        );
        assert_eq!(
            oversized(50_000).slots_within(&(20_000..=30_000), &mut budget_bytes),
            Some(Vec::new())
        );
        assert_eq!(
            budget_bytes, DECOMPRESSED_BYTES_MAX,
            "bitmaps outside the range cost nothing"
        );
        assert_eq!(
            oversized(0).slots_within(&(1..=3), &mut budget_bytes),
            Some(vec![1, 2, 3])
        );
        assert_eq!(budget_bytes, DECOMPRESSED_BYTES_MAX - 1);
        assert_eq!(oversized(0).slots_within(&(1..=16_000), &mut 1_999), None);
    }

    #[test]
    fn bits_beyond_the_count_and_corrupt_bitmaps_yield_no_slots() {
        let mut tracker = tracker(0);
        let table = table();
        let plain = CompressedSlots::of_bitmap(8, 3, vec![0xff]);
        assert_eq!(numbers(&tracker.read(&table, &value(1, vec![plain], 0))), [8, 9, 10]);
        for bitmap in [Bitmap::Deflated(vec![0xff; 40]), Bitmap::Deflated(Vec::new())] {
            let part = CompressedSlots {
                first_slot: 20,
                count: 100,
                bitmap,
            };
            assert!(tracker.read(&table, &value(1, vec![part], 0)).is_empty());
        }
        let end = CompressedSlots {
            first_slot: u64::MAX - 1,
            count: u64::MAX,
            bitmap: Bitmap::Deflated(vec![3, 0]),
        };
        assert!(tracker.read(&table, &value(1, vec![end], 0)).is_empty());
    }

    #[test]
    fn at_capacity_only_peers_that_left_the_table_are_evicted() {
        let mut table = table();
        let mut tracker = PeerSlots::new(3);
        tracker.set_root(Slot::ZERO, WINDOW);
        for number in 0..3 {
            insert(&mut table, 0, epoch_slots(number, [1]), number);
            assert_eq!(tracker.read(&table, &epoch_slots(number, [1])).len(), 1);
        }
        assert!(
            tracker.read(&table, &epoch_slots(3, [1])).is_empty(),
            "all are known to the table"
        );
        assert_eq!((tracker.reported.len(), tracker.ignored), (3, 1));
        assert_eq!(
            tracker.read(&table, &epoch_slots(1, [2])).len(),
            1,
            "a known node is read"
        );
        let mut smaller = Table::new(Pubkey::default(), Limits::default());
        insert(&mut smaller, 0, epoch_slots(2, [1]), 2);
        assert_eq!(tracker.read(&smaller, &epoch_slots(3, [1])).len(), 1);
        assert_eq!(tracker.reported.len(), 2);
        for number in 0..20 {
            tracker.read(&table, &epoch_slots(number, [100_000]));
        }
        assert!(tracker.postponed.len() <= 3);
        for root in 1..20 {
            tracker.set_root(Slot::new(root * REREAD_AFTER_SLOTS), WINDOW);
            for number in 0..20 {
                tracker.read(&table, &epoch_slots(20 * root + number, [1_000_000]));
            }
        }
        assert!(tracker.postponed.len() <= 3 && tracker.rereading.len() == 3);
        assert!(tracker.held_bytes() <= peer_slots_bytes_max(3));
    }

    #[test]
    fn advancing_the_root_clears_the_bits_of_rooted_slots() {
        let mut reported = ReportedSlots::new(0);
        for slot in 1..=SPAN {
            assert!(reported.insert(slot));
        }
        reported.set_root(5);
        assert!(
            reported.insert(SPAN + 5) && !reported.insert(SPAN),
            "the bits of rooted slots are free again"
        );
        reported.set_root(1_000_000);
        assert!(reported.words.iter().all(|word| *word == 0) && reported.insert(1_000_001));
    }
}
