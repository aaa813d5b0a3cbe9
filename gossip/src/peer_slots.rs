//! Reports which slots others have, each new one once (protocol/gossip.md#epoch-slots).
//!
//! A node republishes its slots, with one or two more, several times a second. Of each value we read only the slots
//! shortly above our root, and report only those that this node had not published before. Slots farther above stay in
//! the table and are read when the root comes near, so that a node that is far behind learns in time who has what it
//! will need.

use crate::{
    context::Context,
    ports::Effect,
    table::Table,
    wire::{
        slots::{CompressedSlots, EpochSlots},
        value::{CrdsData, Kind, Label},
    },
};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Pubkey, Slot, bounded::held_by, compact::CompactSort};

/// Slots above the root that are reported, if the window of the root is not smaller: nearly an hour.
pub const SPAN: u64 = 8_192;

/// Bytes of bitmaps that are decompressed for one value. Few parts of an honest value overlap [`SPAN`]; if a value
/// repeats itself, the rest is not read.
pub(crate) const INFLATED_MAX: usize = 16 * 1_024;

/// How far the root must have moved before values left in the table are read again.
const REREAD_AFTER: u64 = SPAN / 8;

/// Values and places read again in one round; the rest has its turn in the next.
const VALUES_PER_ROUND: usize = 64;
const PLACES_PER_ROUND: usize = 2_048;

const WORDS: usize = SPAN as usize / 64;

/// The slots that one node has published, within [`SPAN`] above `root`; slot `s` has bit `s % SPAN`.
struct Marks {
    root: u64,
    words: Box<[u64; WORDS]>,
}

impl Marks {
    fn new(root: u64) -> Self {
        Self {
            root,
            words: Box::new([0; WORDS]),
        }
    }

    fn set_root(&mut self, root: u64) {
        if root.saturating_sub(self.root) >= SPAN {
            self.words.fill(0);
        } else {
            for slot in self.root + 1..=root {
                let place = slot % SPAN;
                self.words[(place / 64) as usize] &= !(1 << (place % 64));
            }
        }
        self.root = root.max(self.root);
    }

    /// Marks a slot above the root. Returns whether it is new.
    fn add(&mut self, slot: u64) -> bool {
        let place = slot % SPAN;
        let word = &mut self.words[(place / 64) as usize];
        let new = *word >> (place % 64) & 1 == 0;
        *word |= 1 << (place % 64);
        new
    }
}

/// Tracks which slots of which nodes were reported. Agave's `ClusterSlots` reads the same values.
#[doc(alias = "ClusterSlots")]
pub struct PeerSlots {
    /// `None`: nothing is reported yet.
    root: Option<u64>,
    window: u64,
    /// Full: nodes that have left the table are forgotten. If there are none, newcomers are ignored.
    origins: BTreeMap<Pubkey, Marks>,
    capacity: usize,
    /// Nodes with slots that were left in the table for later. Full: those of further nodes are not read again.
    postponed: BTreeSet<Pubkey>,
    /// Nodes taken from `postponed` whose values are being read again, the first one's from `place` on. Full: the others
    /// wait.
    rereading: BTreeSet<Pubkey>,
    place: u8,
    reread_at: u64,
    /// Parts of values that were not read because too much would have had to be decompressed.
    pub unread: u64,
    /// Values of newcomers that were ignored because too many nodes are remembered.
    pub ignored: u64,
}

impl PeerSlots {
    /// Remembers at most `capacity` nodes. Each costs 1 KiB.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self {
            root: None,
            window: 0,
            origins: BTreeMap::new(),
            capacity,
            postponed: BTreeSet::new(),
            rereading: BTreeSet::new(),
            place: 0,
            reread_at: 0,
            unread: 0,
            ignored: 0,
        }
    }

    /// Reports the new slots of a value that was just inserted.
    pub(crate) fn handle_epoch_slots(&mut self, cx: &mut Context, value: &EpochSlots, table: &Table) {
        let slots = self.read(table, value);
        cx.metrics.slots_unread = self.unread;
        cx.metrics.slots_ignored = self.ignored;

        if !slots.is_empty() {
            cx.metrics.slots_reported += slots.len() as u64;
            cx.effects.push(Effect::Slots {
                from: value.from,
                slots,
            });
        }
    }

    /// Reports slots that were too far above the root when they arrived.
    pub(crate) fn report_deferred(&mut self, cx: &mut Context, table: &Table) {
        for (from, slots) in self.reread(table) {
            cx.metrics.slots_reported += slots.len() as u64;
            cx.effects.push(Effect::Slots { from, slots });
        }
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        held_bytes_at(self.origins.len(), self.postponed.len() + self.rereading.len())
    }

    /// Forgets nodes without stake, once stakes are known: they are ignored.
    pub(crate) fn forget_unstaked(&mut self, table: &Table) {
        let staked = |node: &Pubkey| !table.is_unstaked(node);
        self.origins.retain(|node, _| staked(node));
        self.postponed.retain(staked);
        self.rereading.retain(staked);
        self.place = 0;
    }

    /// Sets the root. Only slots within `window` above it are of interest.
    pub fn set_root(&mut self, root: Slot, window: u64) {
        let first = self.root.is_none();
        self.root = Some(root.get());
        self.window = window;
        if first || root.get().saturating_sub(self.reread_at) >= REREAD_AFTER {
            self.reread_at = root.get();
            while self.rereading.len() < self.capacity
                && let Some(node) = self.postponed.pop_first()
            {
                self.rereading.insert(node);
            }
            // Another node may come first now, and all of its places must be read.
            self.place = 0;
        }
    }

    /// Reads a value that is in the table. Returns the slots that its node had not published before, ascending.
    pub fn read(&mut self, table: &Table, value: &EpochSlots) -> Vec<Slot> {
        let origin = value.from;
        if table.is_unstaked(&origin) {
            return Vec::new();
        }
        let Some(root) = self.root else {
            self.postpone(table, origin);
            return Vec::new();
        };
        let range = root + 1..=root.saturating_add(self.window.min(SPAN));
        let end = |part: &CompressedSlots| part.first_slot.saturating_add(part.count);
        if value.parts.iter().any(|part| end(part) > *range.end()) {
            self.postpone(table, origin);
        }
        if !value
            .parts
            .iter()
            .any(|part| end(part) > *range.start() && part.first_slot <= *range.end())
        {
            return Vec::new();
        }
        if !self.origins.contains_key(&origin) && !self.make_room(table) {
            return Vec::new();
        }
        let marks = self.origins.entry(origin).or_insert_with(|| Marks::new(root));
        marks.set_root(root);
        let (mut room, mut new) = (INFLATED_MAX, Vec::new());
        for part in &value.parts {
            match part.slots_within(&range, &mut room) {
                Some(slots) => new.extend(slots.into_iter().filter(|slot| marks.add(*slot)).map(Slot::new)),
                None => self.unread += 1,
            }
        }
        new.compact_sort();
        new
    }

    /// Notes that a node's values in the table are to be read later.
    fn postpone(&mut self, table: &Table, origin: Pubkey) {
        if self.postponed.len() >= self.capacity {
            self.postponed.retain(|node| table.seen(node).is_some());
        }
        if self.postponed.len() < self.capacity {
            self.postponed.insert(origin);
        }
    }

    fn make_room(&mut self, table: &Table) -> bool {
        if self.origins.len() >= self.capacity {
            self.origins.retain(|node, _| table.seen(node).is_some());
        }
        let room = self.origins.len() < self.capacity;
        self.ignored += u64::from(!room);
        room
    }

    /// Reads some of the values that were left in the table. Returns the new slots by node.
    pub(crate) fn reread(&mut self, table: &Table) -> Vec<(Pubkey, Vec<Slot>)> {
        let mut found = Vec::new();
        let (mut values, mut places) = (VALUES_PER_ROUND, PLACES_PER_ROUND);
        while let Some(origin) = self.rereading.first().copied().filter(|_| values > 0 && places > 0) {
            places -= 1;
            let label = Label {
                origin,
                kind: Kind::EpochSlots,
                index: u16::from(self.place),
            };
            if let Some(CrdsData::EpochSlots(_, value)) = table.get(&label).map(|stored| stored.value.data()) {
                values -= 1;
                let new = self.read(table, value);
                if !new.is_empty() {
                    found.push((origin, new));
                }
            }
            self.place = (self.place + 1) % crate::ingress::sanitize::EPOCH_SLOTS_INDEXES;
            if self.place == 0 {
                self.rereading.pop_first();
            }
        }
        found
    }
}

const fn held_bytes_at(origins: usize, left: usize) -> usize {
    held_by::<Pubkey, Marks>(origins) + origins * WORDS * size_of::<u64>() + 2 * held_by::<Pubkey, ()>(left)
}

/// What [`PeerSlots::held_bytes`] never exceeds with this capacity.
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

    fn says(number: u64, slots: impl IntoIterator<Item = u64>) -> EpochSlots {
        let slots: Vec<u64> = slots.into_iter().collect();
        value(number, vec![CompressedSlots::pack(&slots).unwrap()], 0)
    }

    fn file(table: &mut Table, place: u8, value: EpochSlots, number: u64) {
        table.offer(NOW, CrdsValue::sign(CrdsData::EpochSlots(place, value), &node(number)));
    }

    fn numbers(slots: &[Slot]) -> Vec<u64> {
        slots.iter().map(|slot| slot.get()).collect()
    }

    #[test]
    fn each_slot_is_told_once_for_each_node_and_only_above_the_root() {
        let (mut tracker, table) = (tracker(100), table());
        assert_eq!(numbers(&tracker.read(&table, &says(1, 95..=103))), [101, 102, 103]);
        assert_eq!(numbers(&tracker.read(&table, &says(1, 95..=105))), [104, 105]);
        assert_eq!(numbers(&tracker.read(&table, &says(2, [101, 105]))), [101, 105]);
        tracker.set_root(Slot::new(104), WINDOW);
        assert_eq!(numbers(&tracker.read(&table, &says(2, 95..=106))), [106]);
        assert!(tracker.read(&table, &says(1, 1..=104)).is_empty());
        tracker.set_root(Slot::new(104), 2);
        assert_eq!(
            numbers(&tracker.read(&table, &says(1, 90..=200))),
            [106],
            "the window is small"
        );
    }

    #[test]
    fn nothing_is_told_before_there_is_a_root_or_of_nodes_without_stake() {
        let mut table = table();
        let mut tracker = PeerSlots::new(100);
        let value = says(1, [5]);
        file(&mut table, 0, value.clone(), 1);
        assert!(tracker.read(&table, &value).is_empty());
        tracker.set_root(Slot::ZERO, WINDOW);
        let found = tracker.reread(&table);
        assert_eq!(
            found,
            [(node(1).identity(), vec![Slot::new(5)])],
            "what came too early is not lost"
        );
        assert!(tracker.reread(&table).is_empty());
        table.set_stakes(Arc::new(BTreeMap::from([(node(2).identity(), 1)])));
        tracker.forget_unstaked(&table);
        assert!(tracker.read(&table, &says(1, [6])).is_empty() && tracker.origins.is_empty());
        assert_eq!(tracker.read(&table, &says(2, [6])), [Slot::new(6)]);
    }

    #[test]
    fn what_lies_far_above_the_root_is_told_when_the_root_comes_near() {
        let (mut tracker, mut table) = (tracker(0), table());
        let (mut found, mut root) = (BTreeSet::new(), 0);
        for place in 0..30u64 {
            let slots = (place * 1_000 + 1..=place * 1_000 + 1_000).filter(|slot| slot % 7 != 3);
            let value = says(1, slots);
            file(&mut table, place as u8, value.clone(), 1);
            found.extend(tracker.read(&table, &value));
        }
        assert_eq!(found.last(), Some(&Slot::new(SPAN)), "no farther than the span");
        while root < 30_000 {
            root += 100;
            tracker.set_root(Slot::new(root), WINDOW);
            for (_, news) in tracker.reread(&table) {
                for slot in news {
                    assert!(slot.get() > root && found.insert(slot), "{slot} once");
                }
            }
        }
        let all: Vec<u64> = (1..=30_000).filter(|slot| slot % 7 != 3).collect();
        assert_eq!(found.iter().map(|slot| slot.get()).collect::<Vec<_>>(), all);
    }

    #[test]
    fn a_node_that_comes_between_is_looked_at_from_its_first_place_on() {
        let (mut tracker, mut table) = (tracker(0), table());
        let mut numbers = [1, 2];
        numbers.sort_by_key(|number| node(*number).identity());
        let [first, second] = numbers;
        let slot = SPAN + 5;
        file(&mut table, 0, says(second, [slot]), second);
        file(&mut table, 200, says(second, [slot + 1]), second);
        file(&mut table, 0, says(first, [slot]), first);
        assert!(tracker.read(&table, &says(second, [slot])).is_empty());
        tracker.set_root(Slot::new(REREAD_AFTER), WINDOW);
        // As if the round had ended here.
        tracker.place = 100;
        assert!(tracker.read(&table, &says(first, [REREAD_AFTER + SPAN + 1])).is_empty());
        tracker.set_root(Slot::new(2 * REREAD_AFTER), WINDOW);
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
    fn overlapping_parts_in_any_order_tell_each_slot_once() {
        let (mut tracker, table) = (tracker(10), table());
        let part = |slots: &[u64]| CompressedSlots::pack(slots).unwrap();
        let parts = vec![part(&[40, 50]), part(&[11, 40, 60]), part(&[5, 11, 12]), part(&[1, 2])];
        assert_eq!(
            numbers(&tracker.read(&table, &value(1, parts, 0))),
            [11, 12, 40, 50, 60]
        );
    }

    #[test]
    fn of_one_value_no_more_is_inflated_than_the_limit_and_nothing_that_is_not_needed() {
        let (mut tracker, table) = (tracker(1_000), table());
        let all = |first_slot| {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
            encoder.write_all(&vec![0xff; 10_000_000]).unwrap();
            let bitmap = Bitmap::Deflated(encoder.finish().unwrap());
            CompressedSlots {
                first_slot,
                count: 16_383,
                bitmap,
            }
        };
        let below = value(1, vec![all(0); 30], 0);
        let slots = tracker.read(&table, &below);
        assert_eq!(slots.len() as u64, SPAN);
        let reach = (1_000 + SPAN as usize).div_ceil(8) + 1;
        assert_eq!(
            tracker.unread as usize,
            30 - INFLATED_MAX / reach,
            "repeated parts are left"
        );
        let mut room = INFLATED_MAX;
        assert_eq!(all(0).slots_within(&(20_000..=30_000), &mut room), Some(Vec::new()));
        assert_eq!(
            all(50_000).slots_within(&(20_000..=30_000), &mut room),
            Some(Vec::new())
        );
        assert_eq!(room, INFLATED_MAX, "parts elsewhere cost nothing");
        assert_eq!(all(0).slots_within(&(1..=3), &mut room), Some(vec![1, 2, 3]));
        assert_eq!(room, INFLATED_MAX - 1);
        assert_eq!(all(0).slots_within(&(1..=16_000), &mut 1_999), None);
    }

    #[test]
    fn bits_beyond_the_count_and_garbage_are_no_slots() {
        let (mut tracker, table) = (tracker(0), table());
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
    fn when_as_many_nodes_are_remembered_as_may_be_those_gone_from_the_table_make_room() {
        let mut table = table();
        let mut tracker = PeerSlots::new(3);
        tracker.set_root(Slot::ZERO, WINDOW);
        for number in 0..3 {
            file(&mut table, 0, says(number, [1]), number);
            assert_eq!(tracker.read(&table, &says(number, [1])).len(), 1);
        }
        assert!(
            tracker.read(&table, &says(3, [1])).is_empty(),
            "all are known to the table"
        );
        assert_eq!((tracker.origins.len(), tracker.ignored), (3, 1));
        assert_eq!(tracker.read(&table, &says(1, [2])).len(), 1, "a known node is read");
        let mut smaller = Table::new(Pubkey::default(), Limits::default());
        file(&mut smaller, 0, says(2, [1]), 2);
        assert_eq!(tracker.read(&smaller, &says(3, [1])).len(), 1);
        assert_eq!(tracker.origins.len(), 2);
        for number in 0..20 {
            tracker.read(&table, &says(number, [100_000]));
        }
        assert!(tracker.postponed.len() <= 3);
        for root in 1..20 {
            tracker.set_root(Slot::new(root * REREAD_AFTER), WINDOW);
            for number in 0..20 {
                tracker.read(&table, &says(20 * root + number, [1_000_000]));
            }
        }
        assert!(tracker.postponed.len() <= 3 && tracker.rereading.len() == 3);
        assert!(tracker.held_bytes() <= peer_slots_bytes_max(3));
    }

    #[test]
    fn a_root_that_leaps_clears_the_marks() {
        let mut marks = Marks::new(0);
        for slot in 1..=SPAN {
            assert!(marks.add(slot));
        }
        marks.set_root(5);
        assert!(
            marks.add(SPAN + 5) && !marks.add(SPAN),
            "the places of what is below are free again"
        );
        marks.set_root(1_000_000);
        assert!(marks.words.iter().all(|word| *word == 0) && marks.add(1_000_001));
    }
}
