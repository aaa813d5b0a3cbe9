//! Limits how many FEC sets the thread pool recovers at once. The others wait, and the one nearest to the root goes
//! first.

use crate::{RecoverError, config::SETS_MAX, recover, set_id::SetId, shredder::padding, small_map::SmallMap};
use sundog_types::{
    Hash, Slot,
    bounded::{BoundedMap, Evict},
    shred::{SHREDS_PER_KIND, Shred, Signed, variant::CODE_SHRED_SIZE},
};

/// The most recovery jobs in flight: about 7 ms of one core, and 5 MB.
pub(crate) const DECODING_MAX: usize = 64;
/// Estimates the memory of a job's input and output.
const JOB_BYTES: usize = 2 * SHREDS_PER_KIND * (CODE_SHRED_SIZE + size_of::<Shred<Signed>>());
/// Estimates the memory of a set's entry in the queue.
const WAITING_BYTES: usize = 32;
pub(crate) const BYTES_MAX: usize = DECODING_MAX * JOB_BYTES + SETS_MAX * WAITING_BYTES;

/// A job that recovers an FEC set on the thread pool, in about 100 microseconds. See [`crate::Effect::Recover`].
#[derive(Clone, Debug)]
pub struct RecoverJob {
    /// To be returned with the result.
    pub id: u64,
    /// At least 32 shreds of the set, or fewer if its padding makes up for the rest.
    pub shreds: Vec<Shred<Signed>>,
}

impl RecoverJob {
    /// Decodes the set. The result goes into [`crate::Input::Recovered`].
    ///
    /// # Errors
    /// See [`RecoverError`].
    pub fn run(self) -> (u64, Result<Vec<Shred<Signed>>, RecoverError>) {
        if self.shreds.len() < SHREDS_PER_KIND {
            return (self.id, padding::restore(&self.shreds));
        }
        (self.id, recover(&self.shreds))
    }
}

pub(crate) struct RecoveryQueue {
    next_id: u64,
    /// The jobs in flight, by id. The Merkle root shows whether the window's set was replaced in the meantime.
    jobs: SmallMap<u64, (SetId, Hash)>,
    waiting: BoundedMap<SetId, ()>,
}

impl RecoveryQueue {
    pub(crate) fn new() -> Self {
        Self {
            next_id: 0,
            jobs: SmallMap::default(),
            waiting: BoundedMap::new(SETS_MAX, Evict::Highest),
        }
    }

    /// Queues a set, unless it is already being recovered. When full, the highest set is dropped until its next shred.
    pub(crate) fn push(&mut self, set: SetId) {
        if !self.jobs.values().any(|(running, _)| *running == set) {
            self.waiting.insert(set, ());
        }
    }

    /// The next set to recover, if the pool has room.
    pub(crate) fn pop(&mut self) -> Option<SetId> {
        if self.jobs.len() >= DECODING_MAX {
            return None;
        }
        self.waiting.pop_first().map(|(set, ())| set)
    }

    /// Creates the job that recovers a set from these shreds.
    pub(crate) fn start(&mut self, set: SetId, shreds: Vec<Shred<Signed>>) -> RecoverJob {
        let id = self.next_id;
        self.next_id += 1;

        let root = shreds.first().map(Shred::<Signed>::merkle_root).unwrap_or_default();
        self.jobs.insert(id, (set, root));
        RecoverJob { id, shreds }
    }

    /// Ends a job, and returns its set and Merkle root.
    pub(crate) fn finish(&mut self, id: u64) -> Option<(SetId, Hash)> {
        self.jobs.remove(&id)
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.jobs.len()
    }

    /// Drops the waiting sets of rooted slots.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.waiting.keep_from(&SetId::first_of(root.next()));
    }

    pub(crate) fn check_invariants(&self) {
        assert!(
            self.jobs.len() <= DECODING_MAX,
            "turbine: too many FEC sets are being recovered"
        );
        let is_busy = self.jobs.len() == DECODING_MAX;
        assert!(
            is_busy || self.waiting.is_empty(),
            "turbine: a recoverable FEC set may wait only for a busy pool"
        );
    }

    pub(crate) fn held_bytes(&self) -> usize {
        JOB_BYTES * self.jobs.len() + WAITING_BYTES * self.waiting.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_in_flight_are_bounded_and_the_lowest_set_goes_first() {
        let mut queue = RecoveryQueue::new();
        let set = |number| SetId::first_of(Slot::new(number));
        for number in (1..=DECODING_MAX as u64 + 2).rev() {
            queue.push(set(number));
            queue.push(set(number));
        }
        let mut started = Vec::new();
        while let Some(key) = queue.pop() {
            started.push(key);
            queue.start(key, Vec::new());
        }
        assert_eq!(started.len(), DECODING_MAX);
        assert_eq!((started[0], queue.in_flight()), (set(1), DECODING_MAX));

        queue.push(set(1));
        assert_eq!(queue.finish(0).map(|(key, _)| key), Some(set(1)));
        assert_eq!(queue.finish(0), None, "once");
        assert_eq!(
            queue.pop(),
            Some(set(DECODING_MAX as u64 + 1)),
            "a set that is being recovered is not queued again"
        );
        assert!(queue.held_bytes() <= BYTES_MAX);
        queue.set_root(Slot::new(1_000));
        assert_eq!(queue.pop(), None);
        for number in 0..=SETS_MAX as u64 {
            queue.push(set(2_000 + number));
        }
        assert_eq!(queue.waiting.len(), SETS_MAX);
    }
}
