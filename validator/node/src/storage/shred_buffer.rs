//! Buffers shreds on their way into the ledger. A complete FEC set takes less space than its single shreds, a thirtieth
//! in an empty block, so the first shreds of a set wait a moment for the rest.
//!
//! No vote depends on a buffered shred. A block is flushed when it is complete, so it is never frozen, let alone voted
//! for, before its shreds are in the ledger's write queue.

use std::{collections::BTreeMap, time::Duration};
use sundog_types::{
    FecSetIndex, Now, ShredIndex, Slot,
    machine::earliest,
    shred::{Kind, SHREDS_PER_KIND, Shred, Signed},
};

/// How long the first shred of a set waits for the rest, which in a large cluster comes through dozens of Turbine
/// trees. Repair is served from the ledger, so this must be shorter than the time until others ask for a shred.
const FLUSH_DELAY: Duration = Duration::from_millis(150);
/// The most shreds that wait: 10 MB, some hundred milliseconds of the busiest leader. Beyond that, the whole buffer
/// is flushed.
pub(super) const SHRED_BUFFER_MAX: usize = 8_192;

type FecSetKey = (Slot, FecSetIndex);

struct PartialSet {
    since: Now,
    shreds: BTreeMap<ShredIndex, Shred<Signed>>,
}

/// The FEC sets whose data shreds are not complete yet.
#[derive(Default)]
pub(crate) struct ShredBuffer {
    partial_sets: BTreeMap<FecSetKey, PartialSet>,
    /// The number of shreds in all of them.
    len: usize,
}

impl ShredBuffer {
    /// Takes shreds, and returns those to be written now, each set in order. Coding shreds are ignored.
    pub(super) fn add(&mut self, now: Now, shreds: &[Shred<Signed>]) -> Vec<Shred<Signed>> {
        let mut ready = Vec::new();
        for shred in shreds.iter().filter(|shred| shred.kind() == Kind::Data) {
            let set = (shred.slot(), shred.fec_set_index());
            let partial = self.partial_sets.entry(set).or_insert_with(|| PartialSet {
                since: now,
                shreds: BTreeMap::new(),
            });
            if partial.shreds.insert(shred.index(), shred.clone()).is_none() {
                self.len += 1;
            }
            if partial.shreds.len() == SHREDS_PER_KIND {
                self.take(set, &mut ready);
            }
        }
        if self.len > SHRED_BUFFER_MAX {
            ready.append(&mut self.take_all());
        }
        ready
    }

    /// Takes the shreds that have waited long enough.
    pub(super) fn take_due(&mut self, now: Now) -> Vec<Shred<Signed>> {
        self.take_if(|_, partial| now.reached(partial.since.after(FLUSH_DELAY)))
    }

    /// Takes all shreds of a slot.
    pub(super) fn take_slot(&mut self, slot: Slot) -> Vec<Shred<Signed>> {
        self.take_if(|(set_slot, _), _| *set_slot == slot)
    }

    /// Takes all shreds.
    pub(super) fn take_all(&mut self) -> Vec<Shred<Signed>> {
        self.take_if(|_, _| true)
    }

    pub(super) fn poll_timeout(&self) -> Option<Now> {
        self.partial_sets
            .values()
            .map(|partial| Some(partial.since.after(FLUSH_DELAY)))
            .fold(None, earliest)
    }

    fn take_if(&mut self, is_selected: impl Fn(&FecSetKey, &PartialSet) -> bool) -> Vec<Shred<Signed>> {
        let sets: Vec<FecSetKey> = self
            .partial_sets
            .iter()
            .filter(|(set, partial)| is_selected(set, partial))
            .map(|(set, _)| *set)
            .collect();
        let mut taken = Vec::new();
        for set in sets {
            self.take(set, &mut taken);
        }
        taken
    }

    fn take(&mut self, set: FecSetKey, into: &mut Vec<Shred<Signed>>) {
        if let Some(partial) = self.partial_sets.remove(&set) {
            self.len -= partial.shreds.len();
            into.extend(partial.shreds.into_values());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_turbine::Shredder;
    use sundog_types::{Hash, sign::Identity};

    const T0: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 0,
    };

    fn sets(slot: u64, bytes: usize) -> Vec<Vec<Shred<Signed>>> {
        let leader = Identity::new(Keypair::new_from_array([1; 32]));
        let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).expect("near");
        let sets = shredder.shred(&vec![1; bytes], 0, true, &leader).expect("it fits");
        sets.into_iter().map(|set| [set.data, set.code].concat()).collect()
    }

    fn indexes(shreds: &[Shred<Signed>]) -> Vec<u32> {
        shreds.iter().map(|shred| shred.index().get()).collect()
    }

    #[test]
    fn a_complete_fec_set_is_released_in_index_order() {
        let set = sets(5, 9).swap_remove(0);
        let mut shred_buffer = ShredBuffer::default();
        assert!(shred_buffer.add(T0, &set[20..]).is_empty());
        assert_eq!(shred_buffer.poll_timeout(), Some(T0.after(FLUSH_DELAY)));
        assert_eq!(indexes(&shred_buffer.add(T0, &set[..20])), (0..32).collect::<Vec<_>>());
        assert_eq!((shred_buffer.poll_timeout(), shred_buffer.len), (None, 0));
    }

    #[test]
    fn a_partial_fec_set_is_released_after_a_wait_or_when_its_block_completes() {
        let one = sets(5, 9).swap_remove(0);
        let other = sets(6, 9).swap_remove(0);
        let mut shred_buffer = ShredBuffer::default();
        assert!(shred_buffer.add(T0, &one[3..5]).is_empty());
        let later = T0.after(FLUSH_DELAY / 2);
        assert!(shred_buffer.add(later, &other[..7]).is_empty() && shred_buffer.take_due(later).is_empty());
        assert_eq!(indexes(&shred_buffer.take_due(T0.after(FLUSH_DELAY))), [3, 4]);
        assert!(shred_buffer.take_slot(Slot::new(5)).is_empty());
        assert_eq!(shred_buffer.take_slot(Slot::new(6)).len(), 7);
        assert!(shred_buffer.take_all().is_empty());
    }

    #[test]
    fn a_full_buffer_is_flushed_without_losing_shreds() {
        let mut shred_buffer = ShredBuffer::default();
        let sets = sets(5, 9_000_000);
        let mut ready = 0;
        for set in &sets {
            ready += shred_buffer.add(T0, &set[..31]).len();
            assert!(shred_buffer.len <= SHRED_BUFFER_MAX);
        }
        assert!(ready > SHRED_BUFFER_MAX, "nothing is lost");
        assert_eq!(ready + shred_buffer.take_all().len(), 31 * sets.len());
    }
}
