//! The planner and the judge, on runs that are written as text.

use super::{
    batch::{Batch, EXPERIMENTS_MAX},
    experiment::Experiment,
    judge::judge,
    leads::Lead,
    outcome::finding_of,
    planner::Planner,
    queue::Queue,
    suite::Suite,
};
use crate::{
    report::{
        cause::Cause,
        coverage::{Coverage, Site},
        findings::{
            Findings,
            Verdict::{self, *},
        },
    },
    samples::{bundle_with_tip, polled, read, saw_landed, sent},
    transports::Transports,
    trial::Trial,
};
use serde_json::{Value, json};
use std::{path::Path, sync::Arc, time::Duration};
use sundog_gateway::{
    Commitment::Confirmed,
    Landing, Profile, Stamp, Trigger,
    effect::Effect,
    fault::{Fault, Kind},
    journal::Event,
};

/// Builds a run step by step. Each request takes a slot, and has its own line for each method.
#[derive(Default)]
struct Script {
    trial: Trial,
    test: usize,
    call: usize,
    transactions: u32,
}

/// Builds a run from steps such as `pay 5 drop lost, status, return, pass`. A step's first word says what happens:
///
/// - `return` and `throw` end a call into the product. A word such as `result.ok=true` is a field of its result.
/// - `pass`, `fail` and `crash` end a test. `fail` is a failed assertion, and `crash` is any other error.
/// - `wait` makes the run hang, and `bundled` turns the sends into a bundle with a tip.
/// - Any other word is a request, such as `pay`, `status` or `read`.
///
/// After a request, a number is the amount of a transfer, and a fault's name injects that fault. `lost` and `failed`
/// say what became of the transaction. `by-test` means that the test's own code made the request, `stock` that a stock
/// client did, and `late` that its call had returned. `@LINE` is its site, and `in:NAME` the function that the test
/// called.
pub(super) fn run(text: &str) -> Trial {
    let mut script = Script::default();
    script.report(&json!({"event": "start", "test": "t0"}));
    for step in text.split(", ") {
        script.step(&step.split(' ').collect::<Vec<_>>());
    }
    script.trial
}

impl Script {
    fn report(&mut self, line: &Value) {
        self.trial
            .results
            .read(format!("{line}\n").as_bytes())
            .expect("in memory");
    }

    fn step(&mut self, words: &[&str]) {
        match words[0] {
            "return" | "throw" => {
                let call = self.call.to_string();
                let error = words[1..].join(" ");
                let mut line = json!({"event": "call", "call": call, "failed": words[0] == "throw", "error": error});
                line["is_passed_on"] = words.contains(&"passed-on").into();
                for (name, value) in words.iter().filter_map(|word| word.split_once('=')) {
                    match name {
                        "signature" => line["signatures"] = json!([value]),
                        "waited" => line["waited_micros"] = value.parse::<u64>().ok().into(),
                        "type" => line["error_type"] = value.into(),
                        path => line["shape"][path] = value.replace('_', " ").into(),
                    }
                }
                self.report(&line);
                self.call += 1;
            }
            "pass" | "fail" | "crash" => {
                let test = format!("t{}", self.test);
                let status = if words[0] == "pass" { "passed" } else { "failed" };
                self.report(
                    &json!({"event": "end", "test": test, "status": status, "is_assertion": words[0] == "fail", "error": words[1..].join(" ")}),
                );
                self.test += 1;
                self.transactions = 0;
            }
            "bundled" => bundle_with_tip(&mut self.trial.record.events),
            "wait" => self.trial.has_hung = true,
            _ => self.request(words),
        }
    }

    fn request(&mut self, words: &[&str]) {
        let slot = self.trial.record.events.len() as u64 + 1;
        self.transactions += u32::from(words[0] == "pay");
        let signature = format!("s{}.{}", self.test, self.transactions);
        let (method, fact) = match words[0] {
            "pay" => ("sendTransaction", sent(&signature, true)),
            "status" => ("getSignatureStatuses", saw_landed(&signature, slot, Confirmed)),
            "poll" => ("getSignatureStatuses", polled(&signature)),
            "subscribe" => ("signatureSubscribe", polled(&signature)),
            "notified" => ("signatureNotification", saw_landed(&signature, slot, Confirmed)),
            "history" => ("getSignaturesForAddress", saw_landed(&signature, slot, Confirmed)),
            _ => ("getAccountInfo", read(slot, Confirmed)),
        };
        if words[0] == "pay" && !words.contains(&"lost") {
            self.trial.record.landed.insert(
                signature,
                Landing {
                    slot,
                    succeeded: !words.contains(&"failed"),
                },
            );
        }

        let role = if words.contains(&"by-test") { "test" } else { "product" };
        let test = format!("t{}", self.test);
        let call = self.call.to_string();
        let site = format!("{}.js:1", words[0]);
        let site = words.iter().find_map(|word| word.strip_prefix('@')).unwrap_or(&site);
        let client = if words.contains(&"stock") { Some("send") } else { None };
        let mut origin = json!({"test": test, "role": role, "site": site, "call": call, "client": client});
        origin["entry"] = words.iter().find_map(|word| word.strip_prefix("in:")).into();
        origin["via"] = words.iter().find_map(|word| word.strip_prefix("via:")).into();
        origin["is_guess"] = words.contains(&"guess").into();
        origin["has_returned"] = words.contains(&"late").into();

        let position = Trigger {
            transaction: self.transactions,
            method: method.to_owned(),
            nth: 1,
        };
        let mut event = Event {
            method: method.to_owned(),
            facts: vec![fact],
            began: Stamp { micros: slot, slot },
            ..Event::default()
        };
        if words[0] != "notified" {
            event.origin = serde_json::from_value(origin).ok().map(Arc::new);
        }
        for word in words {
            event.contents.effects.extend(
                word.parse()
                    .map(|amount| Effect::new("SOL transfer", amount, 100 + amount)),
            );
            if let Ok(kind) = serde_json::from_value(json!(word)) {
                event.fault = Some(Fault::new(kind, 0, position.clone()));
                event.is_unanswered = matches!(kind, Kind::RateLimit | Kind::GatewayTimeout);
            }
        }
        event.position = Some(position);
        self.trial.record.events.push(event);
    }
}

pub(super) const PAYS: &str = "pay 5, status, return, pass";

#[track_caller]
pub(super) fn check(calm: &str, faulted: &str, expected: Option<Verdict>) {
    assert_eq!(
        judge(&run(calm), &run(faulted), "t0").map(|judgment| judgment.verdict),
        expected
    );
}

#[test]
fn a_payment_that_lands_more_often_than_in_the_calm_run_was_paid_twice() {
    check(
        PAYS,
        "pay 5 gateway-timeout, pay 5, status, return, pass",
        Some(PaidTwice),
    );
    check(
        "pay 5 1, return, pass",
        "pay 5 1 gateway-timeout, pay 5 2, return, pass",
        Some(PaidTwice),
    );
    check(PAYS, "pay 5 drop lost, pay 5 1, status, return, pass", None);

    let installments = "pay 5, return, pay 5, return, pay 5, return, pass";
    check(
        installments,
        "pay 5 gateway-timeout, read, return, pay 5, return, pay 5, return, pass",
        None,
    );
    check(
        installments,
        "pay 5 gateway-timeout, pay 5, return, fail",
        Some(PaidTwice),
    );
    check(
        PAYS,
        "pay 5 gateway-timeout, status, return, pass, pay 5, return, pass",
        None,
    );
}

#[test]
fn a_bundle_is_judged_by_its_payment_and_by_a_tip_that_lands_alone() {
    let calm = "pay 5, bundled, status, return, pass";
    check(
        calm,
        "pay 5 unbundled lost, pay, bundled, status, throw expired, crash",
        Some(WastedTip),
    );
    check(
        calm,
        "pay 5 unbundled lost, pay, bundled, status, return, pass",
        Some(FalseSuccess),
    );
    check(
        calm,
        "pay 5 unbundled, bundled, status, pay 5, status, return, pass",
        Some(PaidTwice),
    );
    check(
        calm,
        "pay 5 lost-auction lost, pay lost, bundled, status, pay 5, status, return, pass",
        None,
    );

    let profile = Profile::load("production", Path::new("")).expect("built in");
    let planned = Planner::new(&profile, true).plan(&run(calm), |_| true);
    let labels: Vec<_> = planned.iter().map(|experiment| experiment.label()).collect();
    assert_eq!(
        labels[..6],
        [
            "gateway-timeout",
            "unbundled",
            "lost-auction",
            "delay",
            "lost-response",
            "rate-limit"
        ]
    );
}

#[test]
fn success_without_the_calm_runs_effect_is_false() {
    check(PAYS, "pay 5 drop lost, status, return, pass", Some(FalseSuccess));
    check(
        PAYS,
        "pay 5 drop lost, status, return, read by-test, fail",
        Some(FalseSuccess),
    );
    check(PAYS, "pay 5 front-run failed, status, return, pass", Some(FalseSuccess));
    check(PAYS, "read rate-limit, return, pass", Some(FalseSuccess));
    check(
        PAYS,
        "pay 5 drop lost, status, throw expired, pass",
        Some(TruthfulError),
    );
    check(
        "pay 5, return, status by-test, pass",
        "pay 5 drop lost, return, status by-test, crash",
        Some(TestFailed),
    );
}

#[test]
fn a_failure_is_false_only_if_that_calls_transaction_landed() {
    check(PAYS, "pay 5 gateway-timeout, throw, crash", Some(FalseFailure));
    check(PAYS, "pay 5 gateway-timeout, crash", Some(FalseFailure));
    check(PAYS, "pay 5, status rate-limit, return, fail", Some(FalseFailure));
    check(PAYS, "pay 5, status rate-limit, return, crash", Some(TestFailed));
    check(PAYS, "pay 5 rate-limit lost, throw, crash", Some(TruthfulError));
    check(
        PAYS,
        "pay 5 delay, status, throw the fate of s0.1 is unknown, crash",
        Some(Unclear),
    );
    check(PAYS, "pay 5 congestion, status, return, fail", Some(TestFailed));

    let two_calls = "pay 5, return, read, pay 6, return, pass";
    check(
        two_calls,
        "pay 5, return, read rate-limit, throw, crash",
        Some(TruthfulError),
    );
    let two_steps = "pay 5, status, read, pay 6, return, pass";
    check(
        two_steps,
        "pay 5, status, read rate-limit, throw, crash",
        Some(TruthfulError),
    );
}

#[test]
fn hangs_and_failures_on_valid_data_count_only_against_the_product() {
    check(PAYS, "pay 5 drop lost, status, wait", Some(Hung));
    check(PAYS, "pay 5, status disconnect, return, read, wait", Some(Hung));
    check(
        "pay 5, return, pass",
        "pay 5 drop lost, return, status by-test, wait",
        Some(TestFailed),
    );
    check(
        "read, return, pass",
        "read strangers, throw, crash",
        Some(FailedOnValidData),
    );
    check(
        "read, read, return, pass",
        "read stale, read, return, fail",
        Some(FailedOnValidData),
    );
    check("read, return, pass", "read stale, return, fail", Some(TestFailed));
}

#[test]
fn strict_fails_truthful_errors_too() {
    let failing = |is_strict| [Hung, TruthfulError, TestFailed, NoTimeout].map(|verdict| verdict.fails(is_strict));
    assert_eq!(
        (failing(false), failing(true)),
        ([true, false, false, false], [true, true, true, false])
    );
}

pub(super) fn production() -> Profile {
    Profile::load("production", Path::new("")).expect("built in")
}

#[test]
fn the_plan_puts_sends_first_and_spares_test_code_and_failing_tests() {
    let calm = run("broken, return, fail, set-up by-test, read, pay 5, status, return, pass, pay 5, return, pass");
    let mut plan = Planner::new(&production(), true).plan(&calm, |_| true);
    plan.sort_by_key(|experiment| experiment.priority);

    let first: Vec<String> = plan[..3]
        .iter()
        .map(|experiment| experiment.faults[0].to_string())
        .collect();
    assert_eq!(
        first,
        [
            "gateway-timeout@sendTransaction:1",
            "drop@sendTransaction:1",
            "rate-limit@getSignatureStatuses:1.1"
        ]
    );
    for experiment in plan {
        assert!(
            experiment.test == "t1" && experiment.site.line != "set-up.js:1",
            "{experiment:?}"
        );
    }
}

#[test]
fn a_lost_send_is_paired_with_a_lag_that_reaches_an_earlier_tests_write() {
    let calm = run("pay 5, nonce, return, pass, pay 5, nonce, return, pass");
    let plan = Planner::new(&production(), true).plan(&calm, |_| true);
    let pair = plan
        .iter()
        .find(|experiment| experiment.label() == "drop+stale")
        .expect("planned");
    assert_eq!((pair.earlier_writer.as_deref(), pair.test.as_str()), (Some("t0"), "t1"));
    assert_eq!(pair.faults[1].to_string(), "stale-27@getAccountInfo:1.1");
}

#[test]
fn code_that_only_an_error_reaches_gets_a_second_fault() {
    let profile = production();
    let mut planner = Planner::new(&profile, true);
    let first = planner.plan(&run(PAYS), |_| true).remove(0);
    let mut pairs = planner.plan_pairs(&first, &run("pay 5 gateway-timeout, status, recover, return, pass"));
    pairs.sort_by_key(|experiment| experiment.priority);
    assert_eq!(
        (pairs[0].label().as_str(), pairs[0].site.line.as_str()),
        ("gateway-timeout+stale", "recover.js:1")
    );
}

#[test]
fn the_plan_of_a_huge_product_is_bounded() {
    let reads: String = (0..2_000).map(|number| format!("read{number}, ")).collect();
    assert_eq!(
        Planner::new(&production(), true)
            .plan(&run(&(reads + "pass")), |_| true)
            .len(),
        10_000
    );
}

#[test]
fn shards_that_find_the_same_cause_merge_into_one_finding() {
    let calm = run(PAYS);
    let trial = run("pay 5 gateway-timeout, throw, crash");
    let judgment = judge(&calm, &trial, "t0").expect("a finding");
    let mut findings = Findings::default();
    let mut coverage = Coverage::default();
    for experiment in &Planner::new(&production(), true).plan(&calm, |_| true)[..2] {
        let mut found = Findings::default();
        let mut covered = Coverage::default();
        found.add(finding_of(&judgment, experiment, Cause::new("t0", []), false));
        covered.at(&experiment.site).note_tried(&experiment.label());
        covered.at(&Site::default()).note_planned(&experiment.label());
        findings.merge(found);
        coverage.merge(covered);
    }
    assert_eq!(
        findings.lines()[..3],
        ["", "1. false failure at pay.js:1", "  faults   drop, gateway-timeout"]
    );
    assert_eq!(coverage.lines()[0], "coverage: 2 of 4 faults, at 1 of 2 call sites");

    let experiment = Planner::new(&production(), true).plan(&calm, |_| true).remove(0);
    let mut elsewhere = finding_of(&judgment, &experiment, Cause::new("t0", []), false);
    elsewhere.site.line = "refund.js:9".to_owned();
    findings.add(elsewhere);
    assert_eq!(
        (findings.counts(), findings.lines()[7].as_str()),
        ((1, 0), "  also at  refund.js:9, in t0")
    );
}

#[test]
fn a_result_claims_success_only_if_it_looks_like_the_calm_runs() {
    let cases = [
        ("result=object", "result=null", TruthfulError),
        ("result.confirmed=true", "result.confirmed=false", TruthfulError),
        ("result.state='bezahlt'", "result.state='offen'", Unclear),
        ("result.state='bezahlt'", "result.state='bezahlt'", FalseSuccess),
        ("result.polls=1", "result.polls=7", FalseSuccess),
        ("result=null", "result=null", FalseSuccess),
    ];
    for (calm, faulted, verdict) in cases {
        let calm = format!("pay 5, status, return {calm}, pass");
        check(
            &calm,
            &format!("pay 5 drop lost, status, return {faulted}, pass"),
            Some(verdict),
        );
    }
    check(
        "pay 5, return result='pending', pass",
        "pay 5 drop lost, return result='pending', pass",
        Some(Unclear),
    );
}

#[test]
fn an_error_is_a_finding_only_by_its_fields_and_type_and_never_by_its_words() {
    let cases = [
        ("it may still land signature=s0.1", TruthfulError),
        ("timed out passed-on signature=s0.1", TruthfulError),
        ("you were not charged signature=s0.1", Unclear),
        (
            "unknown error; it was not sent so you may pay again signature=s0.1",
            Unclear,
        ),
        (
            "signature=s0.1 type=TransactionExpiredBlockheightExceededError",
            FalseFailure,
        ),
        ("Unknown error for s0.1", Unclear),
        ("s0.1 may still land", Unclear),
        ("the outcome is unknown", FalseFailure),
    ];
    for (error, verdict) in cases {
        check(
            PAYS,
            &format!("pay 5 gateway-timeout, throw {error}, crash"),
            Some(verdict),
        );
    }
    for message in ["wrong length", "2 is not 1"] {
        let after = |result| format!("read strangers, read, return result={result}, fail {message}");
        check(
            "read, read, return result=1, pass",
            &after("2"),
            Some(FailedOnValidData),
        );
        check(
            "read, read, return result=list_of_1, pass",
            &after("list_of_4"),
            Some(Unclear),
        );
    }
}

pub(super) fn lead(calm: &str, faulted: &str) -> Lead {
    let experiment = Experiment::default();
    let finding = judge(&run(calm), &run(faulted), "t0")
        .map(|judgment| finding_of(&judgment, &experiment, Cause::default(), false));
    Lead {
        experiment,
        finding,
        duration: Duration::ZERO,
        site: Site::default(),
        run_index: 0,
        inconclusive_reruns: 0,
    }
}

#[test]
fn a_bare_send_that_returns_its_signature_claims_no_success() {
    for (before, flag, verdict) in [
        ("", "", Unclear),
        ("", " result.paid=true", FalseSuccess),
        ("read, ", "", FalseSuccess),
    ] {
        let steps = |fault| format!("{before}pay 5{fault}, return signature=s0.1{flag}, pass");
        check(&steps(""), &steps(" drop lost"), Some(verdict));
    }
}

#[test]
fn false_successes_with_different_fixes_are_separate_findings() {
    let mut findings = Findings::default();
    for faulted in [
        "pay 5 drop lost, status, return, pass",
        "pay 5 drop lost, read stale, return, pass",
    ] {
        findings.add(lead(PAYS, faulted).finding.expect(faulted));
    }
    assert_eq!(findings.counts(), (2, 0));
}

#[test]
fn findings_are_ordered_by_severity_with_stock_client_weaknesses_grouped_last() {
    let mut findings = Findings::default();
    for faulted in [
        "pay 5 gateway-timeout stock, throw passed-on, crash",
        "pay 5, status rate-limit stock, throw passed-on, crash",
        "pay 5, status, read stale stock, throw, crash",
        "pay 5 fail-on-chain failed, status, return, pass",
        "pay 5 front-run failed @other.js:1, status, return, pass",
    ] {
        findings.add(lead(PAYS, faulted).finding.expect(faulted));
    }

    let mut lines = findings.lines();
    lines.retain(|line| line.starts_with(char::is_numeric) || line.contains("stock client"));
    assert!(lines.pop().is_some_and(|last| last.starts_with("  shared")));
    assert_eq!(
        lines,
        [
            "1. false success at pay.js:1",
            "2. false failure at read.js:1",
            "3. false failure at pay.js:1"
        ]
    );
}

/// Tests that each pay through the stock client on a line of their own, and a last one that reads its own write.
fn library(wrappers: usize) -> (Trial, Queue) {
    let tests: String = (0..wrappers)
        .map(|line| format!("pay 5 stock @bills.js:{line}, status, return, pass, "))
        .collect();
    let calm = run(&(tests + "pay 5, status, read, return, pass"));
    let mut queue = Queue::default();
    queue.extend(Planner::new(&production(), true).plan(&calm, |_| true));
    (calm, queue)
}

#[test]
fn each_fault_is_tried_once_before_any_repeats_and_predictable_ones_go_last() {
    let (_, mut queue) = library(5);
    let mut order = Vec::new();
    while let Some(experiment) = queue.take(|_| true) {
        queue.learn(&experiment, None);
        order.push((experiment.label(), experiment.site.line));
    }
    assert_eq!(order[0], ("stale".to_owned(), "read.js:1".to_owned()));

    let kinds = |runs: usize| {
        order[..runs]
            .iter()
            .map(|run| &run.0)
            .collect::<std::collections::BTreeSet<_>>()
            .len()
    };
    assert_eq!(kinds(kinds(order.len())), kinds(order.len()));
    let place = |label: &str, line: &str| {
        order
            .iter()
            .position(|run| run.0 == label && run.1 == line)
            .expect(line)
    };
    assert!(place("drop", "bills.js:1") < place("quota", "read.js:1"));
    assert!(place("drop", "bills.js:2") > place("quota", "read.js:1"));
}

#[test]
fn a_batch_is_bounded_and_has_one_experiment_for_each_test_and_one_lag() {
    let (calm, mut queue) = library(2 * EXPERIMENTS_MAX);
    let args = sundog_terminal::invocation::parse(["--", "test"]).expect("valid");
    let suite = Suite::new(&args, &calm);

    let mut sizes = Vec::new();
    while let Some(batch) = Batch::pack(&mut queue, &suite, true) {
        let tests: std::collections::BTreeSet<_> =
            batch.experiments.iter().map(|experiment| &experiment.test).collect();
        assert!(tests.len() == batch.experiments.len() && batch.plan().lags().len() <= 1);
        sizes.push(tests.len());
    }
    assert!(queue.is_empty() && sizes.into_iter().max() == Some(EXPERIMENTS_MAX));
}

#[test]
fn a_request_through_the_products_transport_counts_for_the_function_that_the_test_called() {
    let mut record = run("pay 5 @http:1, status @http:1, pay 5 stock @pay:2, status stock @pay:2, read").record;
    for origin in record.events.iter_mut().filter_map(|event| event.origin.as_mut()) {
        Arc::make_mut(origin).entry = Some("token:9".to_owned());
    }
    Transports::of(&record).lift_sites(&mut record);
    let lines: Vec<_> = record.events.iter().map(|event| Site::of(event).line).collect();
    assert_eq!(lines, ["token:9", "token:9", "pay:2", "pay:2", "read.js:1"]);
}

#[test]
fn an_experiment_moves_to_another_test_that_reaches_its_site_and_remembers_only_a_few() {
    let mut experiment = Planner::new(&production(), true)
        .plan(&run(&[PAYS; 10].join(", ")), |_| true)
        .remove(0);
    assert!(!experiment.fit(|moved| moved.test == "t8") && experiment.test == "t0");
    assert!(experiment.fit(|moved| moved.test == "t7") && experiment.test == "t7");
}

#[test]
fn a_lag_that_hid_nothing_is_lengthened_once() {
    let experiment = library(0).1.take(|_| true).expect("a stale read");
    let mut record = run("read stale").record;
    assert!(experiment.with_longer_lag(&record).is_none());

    record.events[0].lag_hid_nothing = true;
    assert!(
        experiment
            .with_longer_lag(&record)
            .expect("lengthened")
            .with_longer_lag(&record)
            .is_none()
    );
}
