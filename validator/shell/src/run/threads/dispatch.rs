//! Decides where the short jobs of a round run: in batches on the pool, or on the node's own thread.
//!
//! A *check* is a job that verifies input from a peer. A job is *short* if it typically takes well under a millisecond.
//!
//! Handing a job to the pool wakes a worker and then the node again, which costs more than checking a signature. So a
//! node that would otherwise sleep runs a few short jobs itself. A slot's votes arrive in a burst, so the node also runs
//! their checks while a few inputs wait. Once it falls behind, everything goes to the pool.

use std::sync::Arc;
use sundog_backend::handles::lanes::Ends;
use sundog_gossip::ValueCache;
use sundog_node::{Input, Job};
use sundog_types::sign::Verifier;

/// Checks of one round go to the pool in batches of this size, about a millisecond of work each. So no thread is woken
/// for a single check, signatures are verified in batches, and several threads share a large round.
pub const CHECKS_AT_ONCE: usize = 16;

/// The most checks that the node runs before it looks at its inputs again.
const INLINE_CHECKS_MAX: usize = 24;
/// The same limit for short jobs that are not checks.
const INLINE_OTHERS_MAX: usize = 4;
/// With more waiting inputs than this, the node is busy or flooded, and runs no check itself.
const WAITING_MAX: usize = 32;

/// The checks and short jobs of one round. It is emptied after every round, so the limit on a round's inputs bounds it.
#[derive(Default)]
pub(super) struct Dispatch {
    jobs: Vec<Job>,
    /// Set under the `slow-cpu` fault, because jobs on the node's thread are not throttled.
    pub pool_only: bool,
    gossip_cache: Arc<ValueCache>,
}

impl Dispatch {
    /// `gossip_cache` is the pool's cache of verified gossip values.
    pub(crate) fn new(gossip_cache: Arc<ValueCache>) -> Self {
        Self {
            jobs: Vec::new(),
            pool_only: false,
            gossip_cache,
        }
    }

    /// Defers a job until the end of the round, or returns it if a worker should start on it now.
    pub(crate) fn defer_if_short(&mut self, job: Job) -> Option<Job> {
        if !job.is_check() && !job.is_short() {
            return Some(job);
        }
        self.jobs.push(job);
        None
    }

    /// Runs the deferred jobs, or passes them to `pool`.
    pub(crate) fn flush(&mut self, input_receiver: &Ends, verifier: &Verifier, mut pool: impl FnMut(Vec<Job>)) {
        if self.jobs.is_empty() {
            return;
        }

        let mut jobs = std::mem::take(&mut self.jobs);
        if !self.pool_only {
            let inline = take_inline(&mut jobs, input_receiver.waiting());
            for done in Job::run_all(inline, verifier, &self.gossip_cache) {
                input_receiver.answer(Input::Done(done));
            }
        }

        // A batch is as urgent as its most urgent job, so the checks that can wait are kept apart.
        let mut urgent_checks = Vec::new();
        let mut background_checks = Vec::new();
        for job in jobs {
            if !job.is_check() {
                pool(vec![job]);
            } else if job.can_wait() {
                background_checks.push(job);
            } else {
                urgent_checks.push(job);
            }
        }

        for checks in [&mut urgent_checks, &mut background_checks] {
            while !checks.is_empty() {
                let batch_len = checks.len().min(CHECKS_AT_ONCE);
                pool(checks.drain(..batch_len).collect());
            }
        }
    }
}

/// Removes and returns the jobs that the node runs itself, given that `waiting` inputs are queued for it.
fn take_inline(jobs: &mut Vec<Job>, waiting: usize) -> Vec<Job> {
    let checks = jobs.iter().filter(|job| job.is_check()).count();
    if waiting > WAITING_MAX || checks > INLINE_CHECKS_MAX || !jobs.iter().all(Job::is_short) {
        return Vec::new();
    }

    // Jobs other than checks run inline only if the node would otherwise sleep.
    let others = jobs.len() - checks;
    if others == 0 || (waiting == 0 && others <= INLINE_OTHERS_MAX) {
        return std::mem::take(jobs);
    }
    jobs.extract_if(.., |job| job.is_check()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::time::Duration;
    use sundog_backend::handles::lanes::Lanes;

    /// The sizes of the batches that reach the pool, and the number of results that the node got without it.
    fn dispatch(checks: usize, others: usize, waiting: usize) -> (Vec<usize>, usize) {
        let (lanes, input_receiver) = Lanes::new();
        assert!(lanes.answer_all((0..waiting).map(|_| Input::Durable { id: 1 })));
        let mut dispatch = Dispatch::default();
        for _ in 0..others {
            let job = Job::CheckTransactions {
                id: 1,
                packets: Vec::new(),
            };
            assert!(dispatch.defer_if_short(job).is_none());
        }
        for _ in 0..checks {
            let job = Job::CheckGossip {
                from: ([127, 0, 0, 1], 1).into(),
                bytes: Bytes::new(),
            };
            assert!(dispatch.defer_if_short(job).is_none());
        }

        let mut batches = Vec::new();
        let mut inputs = Vec::new();
        dispatch.flush(&input_receiver, &Verifier::default(), |batch| batches.push(batch.len()));
        input_receiver.take(Duration::ZERO, &mut inputs);
        let inline_results = inputs.iter().filter(|input| matches!(input, Input::Done(_))).count();
        (batches, inline_results)
    }

    #[test]
    fn only_an_idle_node_runs_jobs_itself_and_only_a_few() {
        assert_eq!(dispatch(1, INLINE_OTHERS_MAX, 0), (vec![], INLINE_OTHERS_MAX + 1));
        assert_eq!(dispatch(0, 1, 1), (vec![1], 0));
        assert_eq!(
            dispatch(0, INLINE_OTHERS_MAX + 1, 0),
            (vec![1; INLINE_OTHERS_MAX + 1], 0)
        );
    }

    #[test]
    fn a_node_runs_a_burst_of_checks_itself_but_not_a_flood() {
        assert_eq!(
            dispatch(INLINE_CHECKS_MAX, 1, WAITING_MAX),
            (vec![1], INLINE_CHECKS_MAX)
        );
        assert_eq!(dispatch(1, 0, WAITING_MAX + 1), (vec![1], 0));
        let rest = INLINE_CHECKS_MAX + 1 - CHECKS_AT_ONCE;
        assert_eq!(dispatch(INLINE_CHECKS_MAX + 1, 0, 0), (vec![CHECKS_AT_ONCE, rest], 0));
    }

    #[test]
    fn a_long_job_goes_to_the_pool_at_once() {
        let job = Job::CheckTransactions {
            id: 1,
            packets: vec![Bytes::from(vec![0; 200]); 64],
        };
        assert!(Dispatch::default().defer_if_short(job).is_some());
    }
}
