//! FEC sets that are being decoded on the pool, and those that wait for that.

use crate::{config::SETS_MAX, recover::RecoverJob, set_id::SetId, small_map::SmallMap};
use sundog_types::{
    Hash, Slot,
    bounded::{BoundedMap, Evict},
    shred::{SHREDS_PER_KIND, Shred, Signed, variant::CODE_SHRED_SIZE},
};

/// Sets that may be on the pool: some 7 ms of one core, and 5 MB. Others wait, and the nearest to the root goes first.
/// Waiting sets hold bytes, so there are never more of them than of sets that do.
pub const DECODING_MAX: usize = 64;
/// Bytes of a set on the pool: its input and output.
const JOB_BYTES: usize = 2 * SHREDS_PER_KIND * (CODE_SHRED_SIZE + size_of::<Shred<Signed>>());
pub(crate) const DECODING_BYTES_MAX: usize = DECODING_MAX * JOB_BYTES + SETS_MAX * 32;

/// Which sets are being decoded.
#[derive(Debug)]
pub(crate) struct Decoding {
    next_id: u64,
    /// Each with the Merkle root of the version that is decoded.
    jobs: SmallMap<u64, (SetId, Hash)>,
    waiting: BoundedMap<SetId, ()>,
}

impl Decoding {
    pub(crate) fn new() -> Self {
        let waiting = BoundedMap::new(SETS_MAX, Evict::Highest);
        Self { next_id: 0, jobs: SmallMap::default(), waiting }
    }

    /// Notes that a set can be decoded. Full: the set farthest from the root is dropped, and noted again with its next
    /// shred.
    pub(crate) fn want(&mut self, set: SetId) {
        if !self.jobs.values().any(|(busy, _)| *busy == set) {
            self.waiting.insert(set, ());
        }
    }

    /// The next set to decode, if there is room on the pool.
    pub(crate) fn next(&mut self) -> Option<SetId> {
        if self.jobs.len() < DECODING_MAX { self.waiting.pop_first().map(|(set, ())| set) } else { None }
    }

    /// Creates the job that decodes a set.
    pub(crate) fn start(&mut self, set: SetId, shreds: Vec<Shred<Signed>>) -> RecoverJob {
        let id = self.next_id;
        self.next_id += 1;
        let root = shreds.first().map(Shred::<Signed>::merkle_root).unwrap_or_default();
        self.jobs.insert(id, (set, root));
        RecoverJob { id, shreds }
    }

    /// The set that a finished job was for, and its Merkle root. `None`: there is no such job.
    pub(crate) fn finish(&mut self, id: u64) -> Option<(SetId, Hash)> {
        self.jobs.remove(&id)
    }

    pub(crate) fn under_way(&self) -> usize {
        self.jobs.len()
    }

    /// Drops waiting sets of the root slot and of those below it.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.waiting.keep_from(&SetId::first_of(root.next()));
    }

    pub(crate) fn check_invariants(&self) {
        assert!(self.jobs.len() <= DECODING_MAX, "turbine: too many FEC sets are being recovered");
        let is_busy = self.jobs.len() == DECODING_MAX;
        assert!(is_busy || self.waiting.is_empty(), "turbine: a recoverable FEC set may wait only for a busy pool");
    }

    pub(crate) fn held_bytes(&self) -> usize {
        JOB_BYTES * self.jobs.len() + 32 * self.waiting.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pool_is_not_flooded_and_the_nearest_set_goes_first() {
        let mut decoding = Decoding::new();
        let set = |number| SetId::first_of(Slot::new(number));
        for number in (1..=DECODING_MAX as u64 + 2).rev() {
            decoding.want(set(number));
            decoding.want(set(number));
        }
        let mut started = Vec::new();
        while let Some(key) = decoding.next() {
            started.push(key);
            decoding.start(key, Vec::new());
        }
        assert_eq!(started.len(), DECODING_MAX);
        assert_eq!((started[0], decoding.under_way()), (set(1), DECODING_MAX));
        decoding.want(set(1));
        assert_eq!(decoding.finish(0).map(|(key, _)| key), Some(set(1)));
        assert_eq!(decoding.finish(0), None, "once");
        assert_eq!(decoding.next(), Some(set(DECODING_MAX as u64 + 1)), "what is on the pool does not wait, too");
        assert!(decoding.held_bytes() <= DECODING_BYTES_MAX);
        decoding.set_root(Slot::new(1_000));
        assert_eq!(decoding.next(), None);
        for number in 0..=SETS_MAX as u64 {
            decoding.want(set(2_000 + number));
        }
        assert_eq!(decoding.waiting.len(), SETS_MAX);
    }
}
