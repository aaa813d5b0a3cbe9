//! Decides where the short jobs of a round run: in batches on the pool, or on the node's own thread.
//!
//! Handing a job to the pool wakes a worker and then the node again, which costs more than checking a signature. So a
//! node that would otherwise sleep runs a few short jobs itself. As soon as inputs wait, everything goes to the pool.

use sundog_handles::lanes::Ends;
use sundog_node::{Input, Job};
use sundog_types::sign::Verifier;

/// Checks of one round go to the pool in batches of this size, about a millisecond of work each. So no thread is woken
/// for a single check, signatures are verified side by side, and several threads share a large round.
pub const CHECKS_AT_ONCE: usize = 16;

/// The most jobs that the node runs before it looks at its inputs again.
const INLINE_MAX: usize = 4;

/// The checks and short jobs of one round. It is emptied after each, so the lanes' inputs per round bound it.
#[derive(Default)]
pub(super) struct Dispatch {
    jobs: Vec<Job>,
    /// Set under `slow-cpu`, which only the pool carries out.
    pub avoids_inline: bool,
}

impl Dispatch {
    /// Holds a job until the end of the round, or returns it if a worker should start on it now.
    pub fn hold(&mut self, job: Job) -> Option<Job> {
        if !job.is_check() && !job.is_short() {
            return Some(job);
        }
        self.jobs.push(job);
        None
    }

    /// Runs the held jobs, or passes them to `pool`.
    pub fn flush(&mut self, ends: &Ends, verifier: &Verifier, mut pool: impl FnMut(Vec<Job>)) {
        let jobs = std::mem::take(&mut self.jobs);
        let is_little = (1..=INLINE_MAX).contains(&jobs.len()) && jobs.iter().all(Job::is_short);
        if is_little && ends.is_empty() && !self.avoids_inline {
            for done in Job::run_all(jobs, verifier) {
                ends.answer(Input::Done(done));
            }
            return;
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

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::time::Duration;
    use sundog_handles::lanes::Lanes;

    /// The sizes of the batches that reach the pool, and the number of results that the node got without it.
    fn dispatch(checks: usize, is_busy: bool) -> (Vec<usize>, usize) {
        let (lanes, ends) = Lanes::new();
        assert!(!is_busy || lanes.answer(Input::Durable { id: 1 }));
        let mut dispatch = Dispatch::default();
        for _ in 0..checks {
            assert!(
                dispatch.hold(Job::CheckGossip { from: ([127, 0, 0, 1], 1).into(), bytes: Bytes::new() }).is_none()
            );
        }

        let (mut batches, mut inputs) = (Vec::new(), Vec::new());
        dispatch.flush(&ends, &Verifier::default(), |batch| batches.push(batch.len()));
        ends.take(Duration::ZERO, &mut inputs);
        (batches, inputs.iter().filter(|input| matches!(input, Input::Done(_))).count())
    }

    #[test]
    fn only_an_idle_node_runs_jobs_itself_and_only_a_few() {
        assert_eq!(dispatch(INLINE_MAX, false), (vec![], INLINE_MAX));
        assert_eq!(dispatch(1, true), (vec![1], 0));
        assert_eq!(dispatch(INLINE_MAX + 1, false), (vec![INLINE_MAX + 1], 0));
        assert_eq!(dispatch(CHECKS_AT_ONCE + 1, false), (vec![CHECKS_AT_ONCE, 1], 0));
    }

    #[test]
    fn a_long_job_goes_to_the_pool_at_once() {
        let job = Job::CheckTransactions { id: 1, packets: vec![Bytes::from(vec![0; 200]); 64] };
        assert!(Dispatch::default().hold(job).is_some());
    }
}
