//! Stands in for the nodes' worker pools. A job runs at once, and its result arrives after a random virtual time.

use super::config::WorldConfig;
use crate::{streams::Stream, work::Work};
use rand::Rng as _;
use std::time::Duration;
use sundog_node::{Done, Job};
use sundog_turbine::Input::{Recovered, Verified};
use sundog_types::shred::SHREDS_PER_KIND;

/// The shortest virtual time that a job takes, in microseconds.
const WORK_US_MIN: u64 = 20;

/// Runs a job. All nodes share `work`, so each signature is verified and each FEC set is decoded only once.
pub(super) fn run(job: Job, work: &mut Work) -> Done {
    match job {
        Job::VerifyShreds { id, items } => Done::Turbine(Verified {
            id,
            valid: work.verify(&items),
        }),
        // A set of fewer shreds is restored from its padding, and gets no coding shreds.
        Job::Recover(job) if job.shreds.len() >= SHREDS_PER_KIND => {
            let (id, outcome) = work.recover(job);
            Done::Turbine(Recovered { id, outcome })
        }
        job => job.run(&work.verifier),
    }
}

/// Draws how long a finished job took apart from its programs: a random time, plus a fixed time for each transaction.
pub(super) fn draw_duration(done: &Done, config: &WorldConfig, rng: &mut Stream) -> Duration {
    let transactions = match done {
        Done::Executed { transactions, .. } => transactions.len(),
        Done::Replayed(replayed) => replayed.committed.len(),
        _ => 0,
    };
    let execution = config.transaction * u32::try_from(transactions).unwrap_or(u32::MAX);

    let work_us_max = u64::try_from(config.work_max.as_micros())
        .unwrap_or(u64::MAX)
        .max(WORK_US_MIN + 1);
    Duration::from_micros(rng.gen_range(WORK_US_MIN..work_us_max)) + execution
}
