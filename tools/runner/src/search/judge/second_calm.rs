//! Tells a random label in a result, such as an order code, from a status in words that Sundog does not know.

use crate::{
    attach::results::Status,
    clusters::Speed,
    logbook::show_progress,
    search::{calls::Call, claim},
    trial::{Selection, Setup, Trial, Trials},
};
use std::{collections::BTreeSet, time::Duration};
use sundog_gateway::plan::Plan;

/// How much longer than in the first calm run a test may take.
const PATIENCE: Duration = Duration::from_secs(15);

/// Repeats the calm run if a call that sends has such a label, and marks the fields that then differ.
pub(crate) fn mark_random_fields(calm: &mut Trial, trials: &mut Trials<'_>) -> anyhow::Result<()> {
    let mut open = tests_with_unknown_labels(calm);
    for speed in [Speed::Instant, Speed::RealTime] {
        // A test may build on any earlier one.
        let Some(last) = calm.results.tests.iter().rposition(|test| open.contains(&test.id)) else {
            break;
        };
        let tests = Vec::from_iter(
            calm.results.tests[..=last]
                .iter()
                .filter(|test| test.status == Status::Passed),
        );
        let watched = tests
            .iter()
            .map(|test| (test.id.clone(), PATIENCE + 2 * test.duration))
            .collect();
        let setup = Setup {
            plan: Plan::CALM,
            selection: Selection::of_tests(tests),
            watched,
            speed,
            deadline: None,
        };

        show_progress("calm");
        let again = match trials.run(&setup, &[]) {
            // The rehearsal reports why the user's flags allow no instant chain.
            Err(_) if speed == Speed::Instant && !trials.is_interrupted() => continue,
            again => again?,
        };
        // The search's budget includes the calm runs.
        calm.duration += again.duration;
        open.retain(|test| !compare(calm, &again, test));
    }
    Ok(())
}

fn tests_with_unknown_labels(calm: &Trial) -> BTreeSet<String> {
    let is_open = |call: &Call<'_>| call.last_send().is_some() && call.result.is_some_and(claim::has_unknown_label);
    let mut tests = Call::by_test(calm);
    tests.retain(|id, calls| calm.has_passed(id) && calls.iter().any(is_open));
    tests.into_keys().map(str::to_owned).collect()
}

/// Marks one test's random fields. Returns false if the test did not pass again, which shows nothing about them.
pub(super) fn compare(calm: &mut Trial, again: &Trial, test: &str) -> bool {
    if !again.has_passed(test) {
        return false;
    }

    let calls = Call::by_test(calm).remove(test).unwrap_or_default();
    let others = Call::by_test(again).remove(test).unwrap_or_default();
    let mut pairs = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        let id = call.requests[0].origin.as_ref().and_then(|origin| origin.call.clone());
        pairs.extend(id.zip(Call::counterpart(&calls, index, &others).and_then(|other| others[other].result)));
    }
    for (id, other) in pairs {
        if let Some(result) = calm.results.calls.get_mut(&id) {
            claim::mark_varying(result, other);
        }
    }
    true
}
