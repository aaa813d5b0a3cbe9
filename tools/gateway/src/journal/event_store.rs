//! Keeps a run's events within a memory budget.
//!
//! A short run keeps everything, for its timeline. A long one keeps only what a verdict can rest on: faults, sends,
//! each call's first request of a kind, and news about the app's own transactions and the accounts that they write.

use super::{Event, Fact};
use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher as _},
};

/// Every event is kept until they take this many bytes.
const VERBATIM_BYTES_MAX: usize = 6 << 20;
/// Beyond this, events are lost and the record is incomplete. The runner holds up to three records at once.
const BYTES_MAX: usize = 40 << 20;
/// Faults may use this much more, so that an incomplete run can still be repeated.
const FAULT_BYTES_MAX: usize = 4 << 20;
/// What the allocator and the indexes add to each text, roughly.
const TEXT_OVERHEAD_BYTES: usize = 64;
/// For how many slots after a send the slot of a read matters: a blockhash's life, and the longest lag.
const UNSETTLED_SLOTS: u64 = 350;

#[derive(Default)]
pub(super) struct EventStore {
    pub events: Vec<Event>,
    /// Whether an event that matters was lost.
    pub has_overflowed: bool,
    bytes: usize,
    /// Hashes of the app's signatures, and of the accounts that they write. The budget covers both sets.
    app_subjects: BTreeSet<u64>,
    /// Hashes of what was kept since the last send or fault.
    seen: BTreeSet<u64>,
    last_send_slot: u64,
}

impl EventStore {
    /// Returns the event if it was kept.
    pub(crate) fn add(&mut self, mut event: Event) -> Option<&Event> {
        // Once the record is large, an event without a fault is kept only for what is new in it.
        let is_thinning = self.bytes > VERBATIM_BYTES_MAX;
        if is_thinning && event.fault.is_none() {
            event
                .facts
                .retain(|fact| self.fact_key(fact).is_some_and(|key| !self.seen.contains(&key)));
            event.facts.shrink_to_fit();
            if event.facts.is_empty() && self.seen.contains(&request_key(&event)) {
                return None;
            }
        }

        let capacity = if event.fault.is_some() {
            BYTES_MAX + FAULT_BYTES_MAX
        } else {
            BYTES_MAX
        };
        let bytes = self.bytes + bytes_of(&event);
        if bytes > capacity {
            self.has_overflowed = true;
            return None;
        }

        self.bytes = bytes;
        self.index(&event);
        self.events.push(event);
        self.events.last()
    }

    /// Updates what counts as already seen, for an event that is kept.
    fn index(&mut self, event: &Event) {
        if event.fault.is_some() {
            // The app's retry must be kept, or it would seem to have given up.
            self.seen.clear();
        }
        if let Some(transaction) = event.transaction() {
            self.app_subjects.extend(transaction.writes.iter().map(hash));
            self.last_send_slot = event.began.slot;
            let is_new_transaction = self.app_subjects.insert(hash(&transaction.signature));
            if is_new_transaction {
                self.seen.clear();
            }
        }

        // After a subscription begins or ends, a read that repeats an earlier one may be the app catching up.
        let changes_subscription = |fact| matches!(fact, &Fact::Subscribed { .. } | &Fact::Unsubscribed { .. });
        if event.facts.iter().any(changes_subscription) {
            self.seen.clear();
        } else if event.fault.is_none() {
            self.seen.insert(request_key(event));
            for fact in &event.facts {
                self.seen.extend(self.fact_key(fact));
            }
        }
    }

    /// A hash that is equal for equivalent facts. `None` if the fact is about something that the app did not change.
    fn fact_key(&self, fact: &Fact) -> Option<u64> {
        let kind = std::mem::discriminant(fact);
        let (subject, slot, commitment) = match fact {
            Fact::Sent {
                transaction,
                is_acknowledged,
            } => {
                return Some(hash((&transaction.signature, is_acknowledged)));
            }
            Fact::Subscribed { address } | Fact::Unsubscribed { address } => return Some(hash((kind, address))),
            Fact::Polled { signature } | Fact::NotFound { signature, .. } => (signature, 0, ""),
            Fact::SawLanded {
                signature,
                slot,
                commitment,
            } => (signature, *slot, commitment.name()),
            Fact::Read {
                address,
                slot,
                commitment,
            }
            | Fact::Notified {
                address,
                slot,
                commitment,
            } => {
                // Reads long after the last send count as equivalent, so that endless polling takes no more memory.
                let last_distinct_slot = self.last_send_slot.saturating_add(UNSETTLED_SLOTS);
                (address, last_distinct_slot.min(*slot), commitment.name())
            }
        };

        if !self.app_subjects.contains(&hash(subject)) {
            return None;
        }
        Some(hash((kind, subject, slot, commitment)))
    }
}

/// A hash that is equal for requests of the same method from the same test and call site.
fn request_key(event: &Event) -> u64 {
    let origin = event.origin.as_deref();
    let call_site = origin.map(|origin| (&origin.test, &origin.site, &origin.entry));
    hash((&event.method, call_site))
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn bytes_of(event: &Event) -> usize {
    // A fact has one signature or address. The event's other texts are about as short.
    const TEXT_BYTES: usize = 88 + TEXT_OVERHEAD_BYTES;
    let writes = event.transaction().map_or(0, |transaction| transaction.writes.len());
    size_of::<Event>()
        + event.response.capacity()
        + (2 + writes + event.facts.len()) * TEXT_BYTES
        + event.facts.capacity() * size_of::<Fact>()
        + size_of_val(event.contents.effects.as_slice())
        + event
            .origin
            .as_ref()
            .map_or(0, |origin| origin.bytes() + TEXT_OVERHEAD_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Commitment, Transaction};

    fn send(number: usize) -> Event {
        let writes = vec!["shop".to_owned()];
        let transaction = Transaction {
            signature: number.to_string(),
            intent: 0,
            writes,
            lookups: Vec::new(),
        };
        Event {
            facts: vec![Fact::Sent {
                transaction,
                is_acknowledged: true,
            }],
            ..Event::default()
        }
    }

    fn read(slot: u64) -> Event {
        let addresses = ["shop".to_owned(), format!("stranger {slot}")];
        let facts = addresses.map(|address| Fact::Read {
            address,
            slot,
            commitment: Commitment::Confirmed,
        });
        Event {
            facts: facts.to_vec(),
            ..Event::default()
        }
    }

    #[test]
    fn endless_polling_stops_taking_memory_and_later_sends_are_kept() {
        let mut store = EventStore::default();
        store.add(send(0));
        for slot in 0..100_000 {
            store.add(read(slot));
        }
        assert!(store.bytes < VERBATIM_BYTES_MAX + 4_096 && !store.has_overflowed);
        assert!(store.add(send(1)).is_some());
        assert_eq!(store.add(read(7)).expect("news").facts, read(7).facts[..1]);
    }

    #[test]
    fn a_full_record_keeps_faults_and_says_that_it_is_incomplete() {
        let mut store = EventStore::default();
        let kept = (0..).take_while(|number| store.add(send(*number)).is_some()).count();
        assert!(
            store.has_overflowed && kept > 25_000 && store.bytes <= BYTES_MAX,
            "{kept}"
        );

        let faulted = Event {
            fault: "drop@sendTransaction:1".parse().ok(),
            ..send(kept)
        };
        assert!(store.add(faulted).is_some());
    }
}
