//! Decides where the short jobs of a round run: in batches on the pool, or on the node's own thread.
//!
//! Handing a job to the pool wakes a worker and then the node again, which costs more than checking a signature. So a
//! node that would otherwise sleep runs a few short jobs itself. A slot's votes arrive in a burst, so the node also runs
//! their checks while a few inputs wait. Once it falls behind, everything goes to the pool.

use std::sync::Arc;
use sundog_gossip::ValueCache;
use sundog_handles::lanes::Ends;
use sundog_node::{Input, Job};
use sundog_types::sign::Verifier;

/// Checks of one round go to the pool in batches of this size, about a millisecond of work each. So no thread is woken
/// for a single check, signatures are verified side by side, and several threads share a large round.
pub const CHECKS_AT_ONCE: usize = 16;

/// The most checks, and the most other jobs, that the node runs before it looks at its inputs again.
const INLINE_CHECKS_MAX: usize = 24;
const INLINE_OTHERS_MAX: usize = 4;
/// With more waiting inputs than this, the node is busy or flooded, and runs no check itself.
const WAITING_MAX: usize = 32;

/// The checks and short jobs of one round. It is emptied after each, so the lanes' inputs per round bound it.
#[derive(Default)]
pub(super) struct Dispatch {
    jobs: Vec<Job>,
    /// Set under `slow-cpu`, which only the pool carries out.
    pub avoids_inline: bool,
    values: Arc<ValueCache>,
}

impl Dispatch {
    /// `values` is the cache of the pool.
    pub(crate) fn new(values: Arc<ValueCache>) -> Self {
        Self {
            jobs: Vec::new(),
            avoids_inline: false,
            values,
        }
    }

    /// Holds a job until the end of the round, or returns it if a worker should start on it now.
    pub(crate) fn hold(&mut self, job: Job) -> Option<Job> {
        if !job.is_check() && !job.is_short() {
            return Some(job);
        }
        self.jobs.push(job);
        None
    }

    /// Runs the held jobs, or passes them to `pool`.
    pub(crate) fn flush(&mut self, ends: &Ends, verifier: &Verifier, mut pool: impl FnMut(Vec<Job>)) {
        if self.jobs.is_empty() {
            return;
        }

        let mut jobs = std::mem::take(&mut self.jobs);
        if !self.avoids_inline {
            for done in Job::run_all(take_inline(&mut jobs, ends.waiting()), verifier, &self.values) {
                ends.answer(Input::Done(done));
            }
        }

        // A batch is as urgent as its most urgent job, so the checks that can wait are kept apart.
        let mut checks: [Vec<Job>; 2] = Default::default();
        for job in jobs {
            if job.is_check() {
                checks[usize::from(job.can_wait())].push(job);
            } else {
                pool(vec![job]);
            }
        }
        for checks in &mut checks {
            while !checks.is_empty() {
                pool(checks.drain(..checks.len().min(CHECKS_AT_ONCE)).collect());
            }
        }
    }
}

/// Takes out the jobs that the node runs itself while so many inputs wait for it.
fn take_inline(jobs: &mut Vec<Job>, waiting: usize) -> Vec<Job> {
    let checks = jobs.iter().filter(|job| job.is_check()).count();
    if waiting > WAITING_MAX || checks > INLINE_CHECKS_MAX || !jobs.iter().all(Job::is_short) {
        return Vec::new();
    }

    if checks == jobs.len() || waiting == 0 && jobs.len() - checks <= INLINE_OTHERS_MAX {
        return std::mem::take(jobs);
    }
    jobs.extract_if(.., |job| job.is_check()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::time::Duration;
    use sundog_handles::lanes::Lanes;

    /// The sizes of the batches that reach the pool, and the number of results that the node got without it.
    fn dispatch(checks: usize, others: usize, waiting: usize) -> (Vec<usize>, usize) {
        let (lanes, ends) = Lanes::new();
        assert!(lanes.answer_all((0..waiting).map(|_| Input::Durable { id: 1 })));
        let mut dispatch = Dispatch::default();
        for _ in 0..others {
            assert!(
                dispatch
                    .hold(Job::CheckTransactions {
                        id: 1,
                        packets: Vec::new()
                    })
                    .is_none()
            );
        }
        for _ in 0..checks {
            assert!(
                dispatch
                    .hold(Job::CheckGossip {
                        from: ([127, 0, 0, 1], 1).into(),
                        bytes: Bytes::new()
                    })
                    .is_none()
            );
        }

        let (mut batches, mut inputs) = (Vec::new(), Vec::new());
        dispatch.flush(&ends, &Verifier::default(), |batch| batches.push(batch.len()));
        ends.take(Duration::ZERO, &mut inputs);
        (
            batches,
            inputs.iter().filter(|input| matches!(input, Input::Done(_))).count(),
        )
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
        assert!(Dispatch::default().hold(job).is_some());
    }
}
