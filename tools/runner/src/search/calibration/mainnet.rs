//! Names the difference between mainnet and the test validator that broke a test.
//!
//! The differences are mainnet's rent, consensus and blockhash lifetime. None of these runs has faults.

use crate::{
    attach::results::Status,
    clusters::{Difference, Speed},
    line::Line,
    report::{cause::Cause, coverage::Site, findings::Verdict},
    reporter::show_progress,
    search::{calls::Call, judge::first_line, suite::Suite},
    trial::{Job, Trial},
};
use std::collections::BTreeSet;
use sundog_localnet::FlagLine;
use sundog_reports::queries::text::counted;
use sundog_terminal::tell;

/// A test that fails in real time with one of mainnet's differences, and passes without it.
pub(in crate::search) struct Breakage {
    /// Shown instead of a fault's name.
    pub label: &'static str,
    pub site: Site,
    /// A finding if the product failed, and a note if only the test did.
    pub verdict: Verdict,
    pub cause: Cause,
    pub trial: Trial,
}

/// Finds the difference that broke each of `suspects`. They failed a quick run with all differences, but one of that
/// run's shortcuts may be the cause instead.
pub(super) fn diagnose<'b>(
    suite: &Suite<'b>,
    job: &mut Job<'_>,
    suspects: BTreeSet<&'b str>,
) -> anyhow::Result<Vec<Breakage>> {
    // The same tests run each time, so that only the cluster differs.
    let mut ids = suspects.clone();
    ids.extend(suspects.iter().flat_map(|id| suite.dependencies.needed_by(id)));
    let setup = suite.calm_setup(&ids, Speed::RealTime);

    let (broken, unexplained) = isolate(suspects, &mut |differences| {
        show_progress("mainnet");
        job.run(&setup, differences)
    })?;
    if let Some(first) = unexplained.first() {
        let tests = counted(unexplained.len(), "test");
        tell(format_args!(
            "note: {tests}, such as `{first}`, did not pass on a cluster like mainnet, but no single difference was shown \
             to be the cause; try --like mainnet --alpenglow"
        ));
    }
    broken
        .into_iter()
        .map(|broken| Breakage::of(suite, broken.difference, broken.test, broken.trial))
        .collect()
}

/// Runs the tests with these differences.
type Attempt<'a> = dyn FnMut(&[Difference]) -> anyhow::Result<Trial> + 'a;

/// A test that fails with one difference alone, and its part of the run that showed it.
struct BrokenTest<'b> {
    difference: Difference,
    test: &'b str,
    trial: Trial,
}

/// Blames a difference only for a test that fails with all of them, passes with none, and fails with that one alone.
/// Also returns the tests whose failure is still unexplained.
fn isolate<'b>(
    mut unexplained: BTreeSet<&'b str>,
    attempt: &mut Attempt<'_>,
) -> anyhow::Result<(Vec<BrokenTest<'b>>, BTreeSet<&'b str>)> {
    let mut broken = Vec::new();
    let with_all = attempt(&Difference::ALL)?;
    unexplained.retain(|id| has_broken(&with_all, id));
    if unexplained.is_empty() {
        return Ok((broken, unexplained));
    }
    let with_none = attempt(&[])?;
    unexplained.retain(|id| with_none.has_passed(id));

    for difference in Difference::ALL {
        if unexplained.is_empty() {
            break;
        }
        let trial = attempt(&[difference])?;
        let tests_in_run = trial.results.tests.len();
        for id in unexplained.extract_if(.., |id| has_broken(&trial, id)) {
            broken.push(BrokenTest {
                difference,
                test: id,
                trial: trial.part(id, tests_in_run),
            });
        }
    }
    Ok((broken, unexplained))
}

/// Whether a test failed in a run. One that never started was broken by its hooks, unless an earlier test hung.
fn has_broken(trial: &Trial, id: &str) -> bool {
    trial
        .results
        .test(id)
        .map_or(!trial.has_hung, |test| test.status != Status::Passed)
}

impl Breakage {
    fn of(suite: &Suite<'_>, difference: Difference, test: &str, trial: Trial) -> anyhow::Result<Self> {
        let Blame { verdict, site, detail } = blame(suite.calm, &trial, test);
        let fix = match difference {
            Difference::Rent if verdict == Verdict::TestFailed => {
                "the test seems to pin the old rent; compare with getMinimumBalanceForRentExemption instead"
            }
            Difference::Rent => "ask getMinimumBalanceForRentExemption, and never hard-code a rent",
            Difference::Consensus => "accept `finalized` wherever `confirmed` will do, and expect no vote transactions",
            Difference::BlockhashLifetime => "fetch the blockhash just before signing, and go by lastValidBlockHeight",
        };
        let repeat = reproduction_command(suite, difference, test)?;
        let result = Line::Result(format!("with {}, {detail}", difference.describe()?));
        let cause = Cause::new(test, [result, Line::Fix(fix.to_owned()), repeat]);
        Ok(Self {
            label: difference.label(),
            site,
            verdict,
            cause,
            trial,
        })
    }
}

/// The command that runs `test` again without faults, on a cluster with this one difference.
fn reproduction_command(suite: &Suite<'_>, difference: Difference, test: &str) -> anyhow::Result<Line> {
    let localnet = &suite.args.localnet;
    let custom_slot_time = if localnet.sets_slots {
        Some(FlagLine::parse(&localnet.words)?.slot_time()?)
    } else {
        None
    };

    let cluster_flags = difference.flags(custom_slot_time)?.join(" ");
    let test_flags = suite.whole_suite_flags(test);
    let flags = format!("--conditions calm {test_flags} {cluster_flags}");
    Ok(suite.args.repeat_line(&flags))
}

/// Whether the product or only its test is to blame for a failure, and where.
struct Blame {
    verdict: Verdict,
    site: Site,
    detail: String,
}

/// Blames the product only if a call fails that succeeds in `calm_run`, the search's baseline without faults. A call
/// may rightly return a different value, such as mainnet's rent.
fn blame(calm_run: &Trial, trial: &Trial, id: &str) -> Blame {
    let [calm_calls, calls] = [calm_run, trial].map(|run| Call::by_test(run).remove(id).unwrap_or_default());
    for (index, call) in calls.iter().enumerate() {
        if call.has_failed()
            && let Some(calm_index) = Call::counterpart(&calls, index, &calm_calls)
            && calm_calls[calm_index].result.is_some()
            && !calm_calls[calm_index].has_failed()
        {
            let error = call
                .result
                .and_then(|result| result.error.as_deref())
                .unwrap_or("no message");
            let site = Site::of(call.last_send().unwrap_or(call.requests[call.requests.len() - 1]));
            return Blame {
                verdict: Verdict::FailedOnValidData,
                site,
                detail: format!("the call failed with: {}", first_line(error)),
            };
        }
    }

    let error = trial.results.test(id).and_then(|test| test.error.as_deref());
    let detail = match error {
        Some(error) => format!("the test failed with: {}", first_line(error)),
        None => "the test did not finish".to_owned(),
    };
    let site = Site {
        line: id.to_owned(),
        method: "(test)".to_owned(),
    };
    Blame {
        verdict: Verdict::TestFailed,
        site,
        detail,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::judge::properties::{Payment, trial_of};
    use serde_json::json;

    /// Each test is named after what breaks it.
    fn run_of(differences: &[Difference]) -> Trial {
        let mut trial = Trial::default();
        let has = |difference| differences.contains(&difference);
        for (test, fails) in [
            ("rent", has(Difference::Rent)),
            ("blockhash", has(Difference::BlockhashLifetime)),
            ("two at once", has(Difference::Rent) && has(Difference::Consensus)),
            ("a shortcut", false),
            ("running alone", true),
        ] {
            let line = json!({"event": "end", "test": test, "status": if fails { "failed" } else { "passed" }});
            trial.results.read(format!("{line}\n").as_bytes()).expect("in memory");
        }
        trial
    }

    #[test]
    fn a_difference_is_named_only_if_it_alone_breaks_the_test() {
        let tests = BTreeSet::from(["rent", "blockhash", "two at once", "a shortcut", "running alone"]);
        let (broken, unexplained) = isolate(tests, &mut |differences| Ok(run_of(differences))).expect("no error");
        let named: Vec<_> = broken.iter().map(|broken| (broken.difference, broken.test)).collect();
        assert_eq!(
            named,
            [(Difference::Rent, "rent"), (Difference::BlockhashLifetime, "blockhash")]
        );
        assert_eq!(unexplained, ["two at once"].into());
    }

    #[test]
    fn a_test_that_pins_a_value_gets_a_note_and_a_call_that_fails_is_a_finding() {
        let paid = Payment::returning("result.rent=number");
        let calm = trial_of(std::slice::from_ref(&paid), "passed");
        let verdict = |payment: Payment| blame(&calm, &trial_of(&[payment], "failed"), "pays").verdict;
        assert_eq!(
            verdict(Payment {
                error: Some("insufficient lamports"),
                ..paid.clone()
            }),
            Verdict::FailedOnValidData
        );
        assert_eq!(verdict(paid), Verdict::TestFailed);
    }
}
