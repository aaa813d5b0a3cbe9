//! Finds out, without faults, which shortcuts a suite can bear.

use super::suite::Suite;
use crate::{clusters::Speed, logbook::show_progress, report::count, trial::Trials};
use std::{num::NonZero, time::Duration};
use sundog_terminal::tell;

/// By default there is one job more than there are cores, because runs often wait. Each needs memory for a cluster.
const DEFAULT_JOBS_MAX: usize = 6;

/// Narrows the suite's quick tests, and returns the further jobs that can run beside `first`.
pub(super) fn rehearse<'a>(suite: &mut Suite<'_>, first: &mut Trials<'a>) -> anyhow::Result<Vec<Trials<'a>>> {
    if !suite.has_time_for(Duration::ZERO) {
        return Ok(Vec::new());
    }

    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let jobs = suite.args.jobs.map_or(DEFAULT_JOBS_MAX.min(cores + 1), usize::from);
    let mut others = Vec::new();
    if first.can_have_siblings() {
        for _ in 1..jobs {
            others.push(first.sibling()?);
        }
    } else if jobs > 1 {
        tell("the suite starts its own validator, so it gets one job");
    }

    show_progress("quick");
    let all = suite.quick_tests.clone();
    let setup = suite.calm_setup(&all, Speed::Instant);
    // If an instant chain cannot start, no test passes on it.
    let passing = |job: &mut Trials<'_>| job.run(&setup).map(|trial| suite.unchanged_in(&trial)).unwrap_or_default();
    let mut passed = std::thread::scope(|scope| {
        let beside = others.first_mut().map(|second| scope.spawn(|| passing(second)));
        let own = passing(first);
        match beside {
            Some(thread) => &own & &thread.join().expect("a job does not panic"),
            None => own,
        }
    });

    if !suite.has_time_for(Duration::ZERO) {
        return Ok(Vec::new());
    }
    if passed != all && !others.is_empty() {
        let alone = passing(first);
        if alone.len() > passed.len() || alone.is_empty() {
            tell("the tests do not pass side by side, so they get one job");
            others.clear();
            passed = alone;
        }
    }
    if passed != all {
        tell(format_args!(
            "{} did not pass on an instant chain, and will run in real time",
            count(all.len() - passed.len(), "test")
        ));
    }
    suite.quick_tests = passed;
    Ok(others)
}
