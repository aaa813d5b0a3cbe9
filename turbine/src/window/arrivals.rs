//! Records each shred's arrival, and turns a slot's record into a [`ShredTimeline`].
//!
//! A timeline is reported when its block is complete. If more shreds arrive after that, it is reported again at the
//! root.

use super::timeline::{ARRIVALS_MAX, Arrival, ArrivalPath, ShredTimeline, read_arrival, write_arrival};
use crate::Sender;
use std::collections::BTreeMap;
use sundog_types::{
    Now, Pubkey, Slot,
    read::Reader,
    shred::{Shred, Signed},
};

/// The most memory for all records: enough for 300 full slots, or 16,000 small ones. When full, higher slots lose their
/// records. If no higher slot has one, the new shred is only counted.
pub(crate) const ARRIVALS_BYTES_MAX: usize = 16 << 20;
/// The most bytes of an encoded arrival: its time, index, tag, layer and sender.
const ENTRY_BYTES: usize = 5 + 3 + 1 + 1 + 2;
/// Each sender is stored in two tables.
const SENDER_BYTES: usize = 2 * size_of::<Sender>() + 32;
const RECORD_BYTES: usize = size_of::<Record>() + 64;

#[derive(Debug, Default)]
struct Record {
    first_shred_at: Now,
    leader: Pubkey,
    parent: Option<Slot>,
    complete_ms: Option<u32>,
    /// The arrivals in their ledger encoding, which is far smaller. Each names its sender by an index into `senders`.
    arrivals: Vec<u8>,
    count: usize,
    senders: Vec<Sender>,
    sender_indexes: BTreeMap<Sender, usize>,
    /// Arrivals that there was no room for.
    left_out: u32,
    /// Whether the timeline has changed since we reported it. Shreds from our ledger do not count, because the
    /// ledger already has their timeline.
    has_unreported: bool,
}

/// The records of the slots above the root.
pub(crate) struct Arrivals {
    slots: BTreeMap<Slot, Record>,
    bytes: usize,
    bytes_max: usize,
}

impl Arrivals {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            slots: BTreeMap::new(),
            bytes: 0,
            bytes_max,
        }
    }

    /// Records a shred that the window accepted.
    pub(crate) fn record(&mut self, now: Now, leader: Pubkey, shred: &Shred<Signed>, how: ArrivalPath) {
        let slot = shred.slot();
        if !self.slots.contains_key(&slot) {
            if !self.make_room(slot, RECORD_BYTES) {
                return;
            }
            self.bytes += RECORD_BYTES;
            self.slots.insert(
                slot,
                Record {
                    first_shred_at: now,
                    leader,
                    ..Record::default()
                },
            );
        }

        let record = &self.slots[&slot];
        let is_new_sender = how
            .sender()
            .is_some_and(|sender| !record.sender_indexes.contains_key(&sender));
        let cost = if is_new_sender {
            ENTRY_BYTES + SENDER_BYTES
        } else {
            ENTRY_BYTES
        };
        let has_room = record.count < ARRIVALS_MAX && self.make_room(slot, cost);

        let Some(record) = self.slots.get_mut(&slot) else {
            return;
        };
        record.parent = record.parent.or(shred.parent());
        if how != ArrivalPath::Stored {
            record.has_unreported = true;
        }

        if has_room {
            record.push(now, shred, how);
            self.bytes += cost;
        } else {
            record.left_out = record.left_out.saturating_add(1);
        }
    }

    /// Evicts the records of higher slots until `bytes` are free. Returns whether that succeeded.
    fn make_room(&mut self, slot: Slot, bytes: usize) -> bool {
        while self.bytes + bytes > self.bytes_max {
            match self.slots.last_key_value() {
                Some((&highest, _)) if highest > slot => self.remove(highest),
                _ => return false,
            }
        }
        true
    }

    /// Marks a slot as complete, and returns its timeline the first time.
    pub(crate) fn complete(&mut self, now: Now, slot: Slot) -> Option<ShredTimeline> {
        let record = self.slots.get_mut(&slot)?;
        if record.complete_ms.is_some() {
            return None;
        }
        record.complete_ms = Some(record.elapsed_ms(now));

        if !record.has_unreported {
            return None;
        }
        record.has_unreported = false;
        Some(record.timeline(slot))
    }

    /// Drops the records of rooted slots, and returns the timelines that have unreported arrivals.
    pub(crate) fn set_root(&mut self, root: Slot) -> Vec<ShredTimeline> {
        let above = self.slots.split_off(&root.next());
        let rooted = std::mem::replace(&mut self.slots, above);
        self.bytes -= rooted.values().map(Record::bytes).sum::<usize>();

        let changed = rooted.iter().filter(|(_, record)| record.has_unreported);
        changed.map(|(slot, record)| record.timeline(*slot)).collect()
    }

    pub(crate) fn remove(&mut self, slot: Slot) {
        if let Some(record) = self.slots.remove(&slot) {
            self.bytes -= record.bytes();
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.bytes
    }
}

impl Record {
    fn bytes(&self) -> usize {
        RECORD_BYTES + ENTRY_BYTES * self.count + SENDER_BYTES * self.senders.len()
    }

    fn elapsed_ms(&self, now: Now) -> u32 {
        u32::try_from(now.since(self.first_shred_at).as_millis()).unwrap_or(u32::MAX)
    }

    fn push(&mut self, now: Now, shred: &Shred<Signed>, how: ArrivalPath) {
        let arrival = Arrival {
            at_ms: self.elapsed_ms(now),
            kind: shred.kind(),
            index: shred.index().get(),
            how,
        };
        write_arrival(&mut self.arrivals, &arrival, |sender| {
            *self.sender_indexes.entry(sender).or_insert_with(|| {
                self.senders.push(sender);
                self.senders.len() - 1
            })
        });
        self.count += 1;
    }

    fn timeline(&self, slot: Slot) -> ShredTimeline {
        let mut input = Reader::new(&self.arrivals);
        let arrivals = std::iter::repeat_with(|| read_arrival(&mut input, &self.senders).expect("its own bytes"));
        ShredTimeline {
            slot,
            parent: self.parent,
            leader: self.leader,
            first_unix_ms: self.first_shred_at.unix_ms,
            complete_ms: self.complete_ms,
            arrivals: arrivals.take(self.count).collect(),
            left_out: self.left_out,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shredder;
    use solana_keypair::Keypair;
    use sundog_types::{Hash, sign::Identity};

    fn shred(slot: u64) -> Shred<Signed> {
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).unwrap();
        shredder.shred(&[1], 0, true, &leader).unwrap()[0].data[0].clone()
    }

    fn at(ms: u64) -> Now {
        Now {
            mono_us: ms * 1_000,
            unix_ms: 1_700_000_000_000 + ms,
        }
    }

    const PEER: Pubkey = Pubkey::new_from_array([3; 32]);

    #[test]
    fn timeline_is_reported_on_completion_and_again_at_the_root_if_changed() {
        let mut arrivals = Arrivals::new(ARRIVALS_BYTES_MAX);
        let leader = Pubkey::new_from_array([9; 32]);
        let how = ArrivalPath::Turbine {
            layer: 2,
            from: Sender::Peer(PEER),
        };
        arrivals.record(at(10), leader, &shred(5), how);
        arrivals.record(at(25), leader, &shred(5), ArrivalPath::Recovered);
        let timeline = arrivals.complete(at(30), Slot::new(5)).expect("complete");
        let seen = timeline
            .arrivals
            .iter()
            .map(|arrival| (arrival.at_ms, arrival.how))
            .collect::<Vec<_>>();
        assert_eq!(seen, [(0, how), (15, ArrivalPath::Recovered)]);
        assert_eq!((timeline.parent, timeline.leader), (Some(Slot::new(4)), leader));
        assert_eq!(
            (timeline.first_unix_ms, timeline.complete_ms),
            (1_700_000_000_010, Some(20))
        );
        assert!(arrivals.complete(at(31), Slot::new(5)).is_none(), "once");

        arrivals.record(at(40), leader, &shred(5), ArrivalPath::Repair { from: PEER });
        arrivals.record(at(41), leader, &shred(6), ArrivalPath::Stored);
        let rooted = arrivals.set_root(Slot::new(7));
        assert_eq!(
            rooted.len(),
            1,
            "a slot from the ledger already has its timeline stored"
        );
        assert_eq!(rooted[0].arrivals.len(), 3);
        assert_eq!(arrivals.held_bytes(), 0);
    }

    #[test]
    fn at_capacity_the_highest_slot_is_evicted_and_extra_arrivals_are_counted() {
        let one = RECORD_BYTES + SENDER_BYTES + ENTRY_BYTES;
        let mut arrivals = Arrivals::new(2 * one);
        let how = ArrivalPath::Repair { from: PEER };
        for slot in [8, 9, 7] {
            arrivals.record(at(0), PEER, &shred(slot), how);
        }
        assert_eq!(arrivals.slots.keys().map(|slot| slot.get()).collect::<Vec<_>>(), [7, 8]);
        assert_eq!(arrivals.held_bytes(), 2 * one);

        arrivals.record(at(1), PEER, &shred(8), how);
        arrivals.record(at(1), PEER, &shred(9), how);
        let timelines = arrivals.set_root(Slot::new(9));
        assert_eq!(
            timelines.iter().map(|timeline| timeline.left_out).collect::<Vec<_>>(),
            [0, 1]
        );

        let mut arrivals = Arrivals::new(ARRIVALS_BYTES_MAX);
        let own = shred(5);
        for _ in 0..ARRIVALS_MAX + 3 {
            arrivals.record(at(0), PEER, &own, ArrivalPath::Own);
        }
        let timeline = arrivals.complete(at(1), Slot::new(5)).unwrap();
        assert_eq!((timeline.arrivals.len(), timeline.left_out), (ARRIVALS_MAX, 3));
    }
}
