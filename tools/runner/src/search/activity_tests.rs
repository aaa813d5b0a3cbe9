//! A transaction's verdict and faults do not depend on which call confirms it, or on what the test asserts.

use super::{
    experiment::Priority,
    judge::judge,
    planner::Planner,
    tests::{check, production, run},
};
use crate::{
    mentions::attribute_subscriptions,
    report::{coverage::Site, findings::Verdict::*},
};
use std::collections::BTreeSet;

/// The same payment in two products: one with a single function `pay`, and one with `submit` followed by `confirm`. See
/// [`run`] for the notation.
fn joined_and_split(send: &str, wait: &str, ending: &str) -> [String; 2] {
    [
        format!("read in:pay, pay 5 {send} in:pay, {wait} in:pay, {ending}"),
        format!("read in:submit, pay 5 {send} in:submit, return signature=s0.1, {wait} in:confirm, {ending}"),
    ]
}

#[test]
fn a_claim_gets_one_verdict_whichever_call_makes_it_and_whatever_the_test_notices() {
    let cases = [
        (
            "result.ok=true result.tries_more=0",
            "drop lost",
            "poll",
            "return result.ok=true result.tries_more=3",
            FalseSuccess,
        ),
        (
            "result=true",
            "fail-on-chain failed",
            "status",
            "return result=true",
            FalseSuccess,
        ),
        (
            "result=null",
            "fail-on-chain failed",
            "status",
            "return result=null",
            FalseSuccess,
        ),
        (
            "result.ok=true",
            "drop lost",
            "poll",
            "return result.ok=true",
            FalseSuccess,
        ),
        (
            "result.rounds=1",
            "drop lost",
            "poll",
            "return result.rounds=7",
            FalseSuccess,
        ),
        (
            "result=true",
            "fail-on-chain failed",
            "status",
            "throw it failed",
            TruthfulError,
        ),
        ("result=true", "", "poll rate-limit", "throw result=false", FalseFailure),
        (
            "result=true",
            "delay",
            "poll, poll",
            "throw type=TransactionExpiredBlockheightExceededError",
            FalseFailure,
        ),
    ];
    for (usual, send, wait, ending, verdict) in cases {
        let calm = joined_and_split("", "status", &format!("return {usual}, pass"));
        for test in [
            "pass",
            "fail",
            "read by-test, fail",
            "read in:balance, return result=0, fail",
        ] {
            let wait = wait.replace(',', " in:confirm,");
            for (calm, faulted) in calm
                .iter()
                .zip(joined_and_split(send, &wait, &format!("{ending}, {test}")))
            {
                let calm = run(calm);
                let trial = run(&faulted);
                assert_eq!(
                    judge(&calm, &trial, "t0").map(|judgment| judgment.verdict),
                    Some(verdict),
                    "{faulted}"
                );
            }
        }
    }
}

#[test]
fn the_call_that_was_told_of_the_failure_is_named() {
    let [_, calm] = joined_and_split("", "status", "return result=true, pass").map(|steps| run(&steps));
    let [_, trial] =
        joined_and_split("fail-on-chain failed", "status", "return result=true, fail").map(|steps| run(&steps));
    let judgment = judge(&calm, &trial, "t0").expect("a finding");
    assert_eq!(
        [judgment.request, judgment.cause].map(|event| Site::of(event).line),
        ["status.js:1", "pay.js:1"]
    );
}

#[test]
fn a_second_call_that_waits_forever_has_hung() {
    let [_, calm] = joined_and_split("", "status", "return result=true, pass");
    check(&calm, &joined_and_split("drop lost", "poll", "wait")[1], Some(Hung));
}

#[test]
fn a_call_that_only_submits_claims_success_by_its_fields() {
    let cases = [
        ("result.paid=true", "status in:confirm, throw", FalseSuccess),
        ("result.ok=true", "status in:confirm, throw", TruthfulError),
        ("result.ok=true", "read in:wait, read in:wait, throw", TestFailed),
        ("result.ok=true", "status by-test", FalseSuccess),
        ("result.ok=true", "read by-test", FalseSuccess),
        ("result.ok=true result.status='pending'", "status by-test", Unclear),
        ("result=text", "status by-test", TestFailed),
        ("result=text", "read by-test", TestFailed),
    ];
    for (result, then, verdict) in cases {
        let steps = |fault| format!("read in:submit, pay 5{fault} in:submit, return signature=s0.1 {result}, {then}");
        let calm = steps("").replace("throw", "return") + ", pass";
        check(&calm, &(steps(" drop lost") + ", fail"), Some(verdict));
    }
}

#[test]
fn a_call_that_only_looks_up_a_transaction_gets_no_finding() {
    for (then, after_failure) in [
        ("status by-test, status in:fee, return result=number", None),
        ("history in:list, return result=list_of_1", None),
        ("subscribe in:track, return result=null waited=0, notified", None),
        ("status late in:track, return result=null", None),
        (
            "status in:confirm, return result=true, status in:final, return result=true",
            Some("throw result=false"),
        ),
    ] {
        let steps = |fault, then| format!("pay 5{fault} in:submit, return signature=s0.1, {then}, pass");
        let failed = after_failure.map_or(then.to_owned(), |ending| then.replacen("return result=true", ending, 1));
        let calm = run(&steps("", then));
        let trial = run(&steps(" fail-on-chain failed", &failed));
        assert!(
            judge(&calm, &trial, "t0").is_none_or(|judgment| !judgment.verdict.fails(false)),
            "{then}"
        );
    }
}

#[test]
fn a_call_that_waits_is_not_excused_by_how_it_waits_or_by_what_others_look_up() {
    for (fault, calls) in [
        (
            "fail-on-chain failed",
            "return signature=s0.1, subscribe in:confirm, notified, return result=null waited=1",
        ),
        (
            "fail-on-chain failed",
            "return signature=s0.1, poll by-test, status in:confirm, return result=null",
        ),
        ("drop lost", "read in:pay, return result=true, status in:receipt, throw"),
    ] {
        let calm = format!("pay 5 in:pay, {}, pass", calls.replace("throw", "return"));
        check(
            &calm,
            &format!("pay 5 {fault} in:pay, {calls}, fail"),
            Some(FalseSuccess),
        );
    }
}

#[test]
fn a_second_calls_failure_that_has_a_reason_is_no_finding() {
    let [_, calm] = joined_and_split("", "status", "return result.ok=true, pass");
    for (field, verdict) in [
        ("result.kind='pending'", TruthfulError),
        ("result.timedOut=true", Unclear),
    ] {
        let ending = format!("poll in:confirm, throw result.ok=false {field}, fail");
        check(&calm, &joined_and_split("delay", "poll", &ending)[1], Some(verdict));
    }
}

#[test]
fn a_test_may_poll_through_the_product() {
    let no = "poll in:isPaid, throw result=false";
    let yes = "status in:isPaid, return result=true";
    let steps = |fault, polls: &[&str], end| {
        format!(
            "pay 5{fault} in:submit, return signature=s0.1, {}, {end}",
            polls.join(", ")
        )
    };
    let calm = steps("", &[no, yes], "pass");
    check(&calm, &steps(" delay", &[no, no, no, yes], "pass"), None);
    check(&calm, &steps(" delay", &[no, no, no], "fail"), Some(TruthfulError));
    check(
        &calm,
        &steps(" fail-on-chain failed", &[yes], "fail"),
        Some(FalseSuccess),
    );
}

#[test]
fn a_second_calls_error_quotes_product_unless_it_is_a_dependencys() {
    let [_, calm] = joined_and_split("", "status", "return result=true, pass");
    for (error, verdict) in [("you were not charged", Unclear), ("429 passed-on", TruthfulError)] {
        let [_, faulted] = joined_and_split("", "poll rate-limit", &format!("throw {error}, crash"));
        let calm = run(&calm);
        let trial = run(&faulted);
        let judgment = judge(&calm, &trial, "t0").expect("a note");
        assert!(judgment.verdict == verdict && judgment.quotes_product && judgment.detail.contains(error));
    }
}

#[test]
fn the_plan_is_the_same_whether_one_call_or_two_send_and_confirm() {
    let [joined, split] = joined_and_split("", "status", "return result=true, pass").map(|steps| {
        let plan = Planner::new(&production(), true).plan(&run(&steps), |_| true);
        plan.iter()
            .map(|each| (each.label(), each.site.clone(), each.priority))
            .collect::<BTreeSet<_>>()
    });
    assert_eq!(joined, split);
    assert!(
        split
            .iter()
            .any(|(label, _, priority)| label == "rate-limit" && *priority == Priority::Confirmation)
    );
}

#[test]
fn a_call_that_subscribes_before_it_sends_is_expected_to_notice_a_failure() {
    let steps = |fault: &str| {
        let mut trial = run(&format!(
            "pay 5{fault}, subscribe, return signature=s0.1, read by-test, fail"
        ));
        let events = &mut trial.record.events;
        let first_began = events[0].began;
        events[0].began = events[1].began;
        events[1].began = first_began;
        events.swap(0, 1);
        trial
    };
    let calm = steps("");
    let trial = steps(" fail-on-chain failed");
    assert_eq!(
        judge(&calm, &trial, "t0").map(|judgment| judgment.verdict),
        Some(FalseSuccess)
    );
}

#[test]
fn a_shared_sender_is_tried_with_each_call_that_awaits_it() {
    let test = |name| format!("pay 5 in:submit, return, status in:{name}, return, pass");
    let plan = Planner::new(&production(), true).plan(&run(&["a", "b", "a"].map(test).join(", ")), |_| true);
    let failures = plan.iter().filter(|experiment| experiment.label() == "fail-on-chain");
    assert_eq!(
        failures
            .map(|experiment| experiment.entries.join(" "))
            .collect::<Vec<_>>(),
        ["submit a", "submit b"]
    );
}

#[test]
fn a_polling_helper_gets_a_fault_for_each_place_that_calls_it() {
    let calm = run("pay 5, poll via:listen, poll via:loop, status via:loop, return, pass");
    let plan = Planner::new(&production(), true).plan(&calm, |_| true);
    let errors = plan
        .iter()
        .filter(|experiment| experiment.label() == "bad-gateway" && experiment.follows_send);
    assert_eq!(
        errors.filter(|experiment| experiment.site.line == "poll.js:1").count(),
        2
    );
}

#[test]
fn a_guessed_subscription_belongs_to_the_code_that_next_asks_for_its_signature() {
    let owner = |steps: &str| {
        let mut events = run(&format!("pay 5 in:submit, return, {steps}")).record.events;
        attribute_subscriptions(&mut events);
        let origin = events[1].origin.clone().expect("an origin");
        (
            origin.product_test().and(origin.entry.clone()),
            events[1].position.is_some(),
        )
    };
    let product = |entry: &str| (Some(entry.to_owned()), true);
    assert_eq!(
        owner("subscribe guess in:other, return, poll in:confirm"),
        product("confirm")
    );
    assert_eq!(owner("subscribe in:other, return, poll in:confirm"), product("other"));
    assert_eq!(owner("subscribe guess in:other, return"), product("other"));
    assert_eq!(owner("subscribe guess in:other, poll by-test"), (None, false));
    assert_eq!(
        owner("subscribe guess in:other, notified, status by-test"),
        product("other")
    );
    assert_eq!(owner("subscribe guess in:submit, status by-test"), product("submit"));
}
