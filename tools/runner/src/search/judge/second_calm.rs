//! Repeats the calm run to find random strings in results, such as order codes, which could be mistaken for a status.
//!
//! The calm run has no faults, so a field that differs between two calm runs says nothing about a fault.

use crate::{
    attach::results::Status,
    clusters::Speed,
    reporter::show_progress,
    search::{calls::Call, claim},
    trial::{Job, Selection, Setup, Trial},
};
use std::{collections::BTreeSet, time::Duration};
use sundog_gateway::plan::Plan;

/// How much longer than in the first calm run a test may take.
const TIME_MARGIN: Duration = Duration::from_secs(15);

/// Repeats the calm run if a call that sends returns a string of unknown meaning, and marks the fields that then differ.
pub(crate) fn mark_random_fields(calm: &mut Trial, job: &mut Job<'_>) -> anyhow::Result<()> {
    let mut unchecked = tests_with_unknown_labels(calm);
    // Only the tests that do not pass on an instant chain are repeated in real time.
    for speed in [Speed::Instant, Speed::RealTime] {
        // A test may build on any earlier one.
        let Some(last) = calm.results.tests.iter().rposition(|test| unchecked.contains(&test.id)) else {
            break;
        };
        let tests: Vec<_> = calm.results.tests[..=last]
            .iter()
            .filter(|test| test.status == Status::Passed)
            .collect();
        let watched = tests
            .iter()
            .map(|test| (test.id.clone(), TIME_MARGIN + 2 * test.duration))
            .collect();
        let setup = Setup {
            plan: Plan::CALM,
            selection: Selection::of_tests(tests),
            watched,
            speed,
            deadline: None,
        };

        show_progress("calm");
        let again = match job.run(&setup, &[]) {
            // The calibration reports why the user's flags allow no instant chain.
            Err(_) if speed == Speed::Instant && !job.is_interrupted() => continue,
            again => again?,
        };
        // The search's budget includes the calm runs.
        calm.duration += again.duration;
        unchecked.retain(|test| !compare(calm, &again, test));
    }
    Ok(())
}

/// The passing tests in which a call that sends returns a string that may be either a status or random.
fn tests_with_unknown_labels(calm: &Trial) -> BTreeSet<String> {
    let needs_check = |call: &Call<'_>| call.last_send().is_some() && call.result.is_some_and(claim::has_unknown_label);
    let mut tests = Call::by_test(calm);
    tests.retain(|id, calls| calm.has_passed(id) && calls.iter().any(needs_check));
    tests.into_keys().map(str::to_owned).collect()
}

/// Marks one test's random fields. Returns false if the test did not pass again, which shows nothing about them.
pub(super) fn compare(calm: &mut Trial, again: &Trial, test: &str) -> bool {
    if !again.has_passed(test) {
        return false;
    }

    let calls = Call::by_test(calm).remove(test).unwrap_or_default();
    let repeated_calls = Call::by_test(again).remove(test).unwrap_or_default();
    let mut repeated_results = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        let id = call.requests[0].origin.as_ref().and_then(|origin| origin.call.clone());
        if let Some(id) = id
            && let Some(counterpart) = Call::counterpart(&calls, index, &repeated_calls)
            && let Some(result) = repeated_calls[counterpart].result
        {
            repeated_results.push((id, result));
        }
    }

    for (id, repeated) in repeated_results {
        if let Some(result) = calm.results.calls.get_mut(&id) {
            claim::mark_varying(result, repeated);
        }
    }
    true
}
