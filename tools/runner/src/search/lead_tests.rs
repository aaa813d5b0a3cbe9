//! How leads are settled, and what an outcome leaves in the report.

use super::{
    experiment::Experiment,
    leads::{Lead, Leads, Wanted},
    outcome::Outcome,
    suite::Suite,
    tests::{PAYS, lead, run},
};
use crate::{
    TestArgs,
    report::{
        Report, Run,
        accepted::Entry,
        coverage::Site,
        findings::Verdict::{FalseFailure, PaidTwice},
        source_location::SourceLocation,
    },
    reporter::Reporter,
};
use sundog_terminal::invocation::parse;

const PAYS_TWICE: &str = "pay 5 gateway-timeout, pay 5, return, pass";
const GIVES_UP: &str = "pay 5 gateway-timeout, throw, crash";

/// The report of a search whose first run showed a lead, after another run of the same fault and site had passed.
fn report() -> Report {
    let mut report = Report::new(String::new(), None);
    report.add(Run::default());
    report.coverage.at(&Site::default()).note_tried("");
    report
}

#[test]
fn a_lead_that_does_not_repeat_or_gets_no_time_is_only_a_note() {
    let mut leads = Leads::default();
    let mut report = report();
    leads.add(lead(PAYS, "pay 5, status rate-limit, throw, crash"));
    leads.add(lead(PAYS, PAYS_TWICE));

    let worst = leads.remove(leads.next(&report.findings, Wanted::Urgent, |_| true).expect("due"));
    assert_eq!(worst.finding.as_ref().map(|finding| finding.verdict), Some(PaidTwice));
    leads.settle(worst, Some(&Site::default()), false, &mut report);
    assert_eq!(report.findings.counts(), (0, 1));
    leads.close(&mut report);
    assert_eq!(report.findings.counts(), (0, 2));
}

#[test]
fn a_rerun_that_misses_the_fault_leaves_the_lead_open_and_the_fault_untried() {
    let elsewhere = Site {
        line: "other.js:1".to_owned(),
        ..Site::default()
    };
    for hit in [None, Some(&elsewhere)] {
        let mut leads = Leads::default();
        let mut report = report();
        leads.add(lead(PAYS, PAYS_TWICE));

        let mut reruns = Vec::new();
        for wanted in [Wanted::Urgent, Wanted::Any] {
            while let Some(index) = leads.next(&report.findings, wanted, |_| true) {
                let lead = leads.remove(index);
                leads.settle(lead, hit, false, &mut report);
                reruns.push(wanted == Wanted::Urgent);
            }
        }
        assert_eq!(
            (reruns, report.findings.counts()),
            (vec![true, true, false, false], (0, 0))
        );

        leads.close(&mut report);
        assert!(report.findings.lines()[1].contains("`paid twice`, but no rerun reached its fault"));
        assert_eq!(report.coverage.totals(), (0, 1));
    }
}

/// A false failure of the stock client at `pay.js:1`, under this fault and with this fix.
fn shared_weakness(fault: &str, fix: &str) -> Lead {
    let mut lead = lead(PAYS, "pay 5 gateway-timeout stock, throw passed-on, crash");
    let finding = lead.finding.as_mut().expect("a finding");
    assert!(finding.is_client_weakness);
    finding.faults = [fault.to_owned()].into();
    finding.cause.fixes = vec![fix.to_owned()];
    lead
}

/// A report that lists the weakness under `gateway-timeout`, and these open leads.
fn beside_a_finding(open: impl IntoIterator<Item = Lead>) -> (Report, Leads) {
    let mut report = report();
    let known = shared_weakness("gateway-timeout", "poll");
    report.findings.add(known.finding.expect("a finding"));
    let mut leads = Leads::default();
    for lead in open {
        leads.add(lead);
    }
    (report, leads)
}

#[test]
fn a_second_bug_of_one_send_is_rerun_and_becomes_a_finding_of_its_own() {
    let (mut report, mut leads) = beside_a_finding([shared_weakness("silence", "replace the socket")]);
    let second = leads.remove(leads.next(&report.findings, Wanted::Urgent, |_| true).expect("due"));
    report.findings.add(second.finding.expect("a finding"));

    let text = report.findings.lines().join("\n");
    assert_eq!(report.findings.counts(), (2, 0));
    assert!(
        text.contains("fix      poll") && text.contains("fix      replace the socket"),
        "{text}"
    );
}

#[test]
fn every_lead_that_got_no_rerun_is_in_the_report_and_counts_as_untried() {
    let (mut report, leads) = beside_a_finding([
        shared_weakness("lost-response", "poll"),
        shared_weakness("silence", "replace the socket"),
        shared_weakness("disconnect", "resubscribe"),
    ]);
    leads.close(&mut report);

    let text = report.findings.lines().join("\n");
    for line in [
        "likely   pay.js:1 (lost-response)",
        "not repeated at pay.js:1 (silence)",
        "not repeated at pay.js:1 (disconnect)",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    assert_eq!(report.coverage.totals(), (0, 1));
}

#[test]
fn a_known_bug_under_another_fault_is_rerun_last() {
    let (report, leads) = beside_a_finding([shared_weakness("lost-response", "poll")]);
    let next =
        [Wanted::Urgent, Wanted::NewBug, Wanted::Any].map(|wanted| leads.next(&report.findings, wanted, |_| true));
    assert_eq!(next, [None, None, Some(0)]);
}

/// The report after these runs, each given as a fault on the first send and the steps that follow from it. If
/// `is_accepted`, the team has accepted a false failure under `gateway-timeout`.
fn report_of(runs: &[(&str, &str)], is_confirmed: bool, is_accepted: bool) -> Report {
    sundog_terminal::mute();
    let args: TestArgs = parse(["--", "test"]).expect("valid");
    let calm = run(PAYS);
    let mut reporter = Reporter::open(&args).expect("no files");
    let site = Site::of(&calm.record.events[0]);
    if is_accepted {
        let entry = Entry::new(FalseFailure, "gateway-timeout", SourceLocation::of(&site));
        reporter.accepted.entries.push(entry);
    }

    for (fault, steps) in runs {
        let faults = vec![format!("{fault}@sendTransaction:1").parse().expect("a fault")];
        let experiment = Experiment {
            test: "t0".to_owned(),
            faults,
            site: site.clone(),
            ..Experiment::default()
        };
        let mut trial = run(steps);
        trial.record.is_complete = true;
        reporter.report.coverage.at(&site).note_planned(fault);
        let outcome = Outcome::of(&Suite::new(&args, &calm), &experiment, &trial, "--test t0");
        outcome
            .with_accepted(&reporter.accepted)
            .record(&mut reporter, is_confirmed);
    }
    reporter.report
}

#[test]
fn a_fault_counts_as_tried_only_once_its_lead_is_settled() {
    let tried = |is_confirmed| {
        report_of(&[("gateway-timeout", GIVES_UP)], is_confirmed, false)
            .coverage
            .totals()
    };
    assert_eq!([false, true].map(tried), [(0, 1), (1, 1)]);
}

#[test]
fn an_accepted_finding_needs_no_rerun_and_excuses_no_other_verdict_or_fault() {
    let accepted = report_of(&[("gateway-timeout", GIVES_UP)], false, true);
    assert_eq!((accepted.has_failures(), accepted.coverage.totals()), (false, (1, 1)));
    assert!(
        accepted
            .conclusion()
            .iter()
            .any(|line| line.starts_with("accepted: false failure"))
    );

    for other in [
        ("gateway-timeout", PAYS_TWICE),
        ("lost-response", "pay 5 lost-response, throw, crash"),
    ] {
        let report = report_of(&[other], true, true);
        assert!(report.has_failures() && report.findings.counts() == (1, 0), "{other:?}");
    }
}

#[test]
fn code_that_never_resends_gets_a_note_of_its_own_with_a_fix_and_a_command() {
    let refused = ("rate-limit", "pay 5 rate-limit lost, throw, crash");
    let report = report_of(
        &[refused, ("drop", "pay 5 drop lost, status, throw expired, crash")],
        true,
        false,
    );
    let lines = report.findings.lines();
    assert_eq!(
        lines[..2],
        [
            "note: truthful error at pay.js:1 (rate-limit)",
            "note: truthful error at pay.js:1 (drop)"
        ]
    );
    assert!(
        lines[2].contains("sent only once") && lines[3].starts_with("  fix      resend"),
        "{lines:?}"
    );
    assert!(lines[4].ends_with("--test t0 --inject drop@sendTransaction:1 -- test") && !report.has_failures());
}
