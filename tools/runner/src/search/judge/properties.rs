//! Properties of the verdicts: an irrelevant difference neither hides a bug nor flags correct code.

use super::{judge, second_calm};
use crate::{
    report::findings::Verdict::{self, *},
    samples::{saw_landed, sent},
    trial::Trial,
};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::sync::Arc;
use sundog_gateway::{
    Commitment, Landing, Stamp, Trigger,
    effect::Effect,
    fault::{Fault, Kind},
    journal::Event,
};

/// One call into the product, which sends a transfer.
#[derive(Clone, Debug, Default)]
pub(in crate::search) struct Payment {
    /// The number of the product's function that is called. Each function transfers its own amount to its own account.
    pub function: u64,
    /// The fault on its first send.
    pub fault: Option<Kind>,
    /// Whether each transaction that it signs succeeds.
    pub sends: Vec<bool>,
    /// Whether it asks for the status of each transaction.
    pub polls: bool,
    /// Its result, as words such as `result.status='paid'`. Empty if it throws.
    pub fields: String,
    pub error: Option<&'static str>,
    /// Whether its result or error has the last signature as a field.
    pub gives_signature: bool,
}

impl Payment {
    pub(crate) fn returning(fields: &str) -> Self {
        Self {
            sends: vec![true],
            polls: true,
            fields: fields.to_owned(),
            ..Self::default()
        }
    }

    /// Adds fields to its result, unless it throws.
    fn with(mut self, fields: &str) -> Self {
        if !self.fields.is_empty() {
            self.fields = format!("{} {fields}", self.fields);
        }
        self
    }

    /// Appends its requests, transactions and result to a run.
    fn add_to(&self, trial: &mut Trial) {
        let call = self.function.to_string();
        let mut signature = String::new();
        let origin = json!({"test": "pays", "role": "product", "site": "send.js:1", "entry": call, "call": call});
        for (attempt, succeeded) in self.sends.iter().copied().enumerate() {
            let slot = 2 * trial.record.events.len() as u64;
            signature = format!("s{call}.{attempt}");
            let mut send = Event {
                method: "sendTransaction".to_owned(),
                facts: vec![sent(&signature, true)],
                began: Stamp { micros: slot, slot },
                origin: serde_json::from_value(origin.clone()).ok().map(Arc::new),
                ..Event::default()
            };
            let mut poll = send.clone();
            poll.method = "getSignatureStatuses".to_owned();
            poll.facts = vec![saw_landed(&signature, slot, Commitment::Confirmed)];
            poll.began.micros = slot + 1;

            let trigger = Trigger {
                transaction: 1,
                method: send.method.clone(),
                nth: 1,
            };
            if attempt == 0 {
                send.fault = self.fault.map(|kind| Fault::new(kind, 0, trigger));
            }
            send.contents
                .effects
                .push(Effect::new("SOL transfer", self.function, 100 + self.function));
            trial.record.events.push(send);
            if self.polls {
                trial.record.events.push(poll);
            }
            trial
                .record
                .landed
                .insert(signature.clone(), Landing { slot, succeeded });
        }

        let mut line = json!({"event": "call", "call": call, "failed": self.error.is_some(), "error": self.error});
        line["signatures"] = if self.gives_signature {
            json!([signature])
        } else {
            json!([])
        };
        for (path, token) in self.fields.split_whitespace().filter_map(|field| field.split_once('=')) {
            line["shape"][path] = token.into();
        }
        report(trial, &line);
    }
}

/// Adds a line to a run's results, as the preload in the test process would.
fn report(trial: &mut Trial, line: &Value) {
    trial.results.read(format!("{line}\n").as_bytes()).expect("in memory");
}

/// A run of the test `pays`, which makes these calls.
pub(in crate::search) fn trial_of(payments: &[Payment], status: &str) -> Trial {
    let mut trial = Trial::default();
    for payment in payments {
        payment.add_to(&mut trial);
    }
    report(
        &mut trial,
        &json!({"event": "end", "test": "pays", "status": status, "is_assertion": true}),
    );
    trial
}

/// A call in the calm run and under a fault, and the verdict that it deserves.
#[derive(Clone, Debug)]
struct Example {
    calm: Payment,
    faulted: Payment,
    expected: Option<Verdict>,
}

/// An example in which the transaction is dropped, and the call then returns `fields`.
fn lost(calm: &Payment, fields: &str, verdict: Verdict) -> Example {
    Example {
        calm: calm.clone(),
        faulted: Payment {
            fault: Some(Kind::Drop),
            sends: vec![false],
            fields: fields.to_owned(),
            ..calm.clone()
        },
        expected: Some(verdict),
    }
}

fn bugs() -> Vec<Example> {
    let paid = Payment::returning("result.success=true");
    let refunded = Payment::returning("result.status='refunded'");
    let never_checks = Payment {
        polls: false,
        gives_signature: true,
        ..paid.clone()
    };
    let timed_out = Payment {
        fault: Some(Kind::GatewayTimeout),
        ..paid.clone()
    };
    let pays_again = Payment {
        sends: vec![true, true],
        ..timed_out.clone()
    };
    let denies_payment = Payment {
        error: Some("no"),
        fields: "result.success=false".to_owned(),
        ..timed_out
    };
    vec![
        lost(&paid, "result.success=true", FalseSuccess),
        lost(&never_checks, "result.success=true", FalseSuccess),
        lost(&refunded, "result.status='refunded'", FalseSuccess),
        Example {
            calm: paid.clone(),
            faulted: pays_again,
            expected: Some(PaidTwice),
        },
        Example {
            calm: paid,
            faulted: denies_payment,
            expected: Some(FalseFailure),
        },
    ]
}

fn correct_code() -> Vec<Example> {
    // `lage` is a status in German, which the judge cannot read: 'bezahlt' is paid, and 'offen' is open.
    let paid = Payment::returning("result.ok=true result.confirmed=true result.lage='bezahlt'");
    let submits = |fields| {
        let calm = Payment {
            polls: false,
            gives_signature: true,
            ..Payment::returning(fields)
        };
        lost(&calm, fields, Unclear)
    };
    let timed_out = Payment {
        fault: Some(Kind::GatewayTimeout),
        ..paid.clone()
    };
    let retries_after_failure = Payment {
        sends: vec![false, true],
        ..timed_out.clone()
    };
    let leaves_outcome_open = Payment {
        error: Some("it may still land"),
        gives_signature: true,
        fields: String::new(),
        ..timed_out.clone()
    };
    vec![
        lost(
            &paid,
            "result.ok=true result.confirmed=false result.lage='bezahlt'",
            TruthfulError,
        ),
        lost(
            &paid,
            "result.ok=true result.confirmed=true result.lage='offen'",
            Unclear,
        ),
        lost(&Payment::returning("result.txId=text"), "result.txId=null", Unclear),
        submits("result.ok=true result.status='pending'"),
        submits("result.ok=true result.isConfirmed=false"),
        submits("result.pending=true"),
        submits("result.ok=true result.depositConfirmed=false"),
        submits("result.ok=true result.confirmationStatus='processed'"),
        submits("result.ok=true result.kind='submitted'"),
        submits("result.signature=text"),
        Example {
            calm: paid.clone(),
            faulted: retries_after_failure,
            expected: None,
        },
        Example {
            calm: paid.clone(),
            faulted: timed_out,
            expected: None,
        },
        Example {
            calm: paid,
            faulted: leaves_outcome_open,
            expected: Some(TruthfulError),
        },
    ]
}

fn example() -> impl Strategy<Value = Example> {
    prop_oneof![prop::sample::select(bugs()), prop::sample::select(correct_code())]
}

fn verdict(calm: &Trial, faulted: &Trial) -> Option<Verdict> {
    judge(calm, faulted, "pays").map(|judgment| judgment.verdict)
}

fn passing(payment: Payment) -> Trial {
    trial_of(&[payment], "passed")
}

/// A regex for one to four fields that say nothing about a payment.
///
/// Here and below, every random word contains `qz`, so that it cannot happen to be a word that the judge knows, such as
/// `ok` or `paid`.
const UNRELATED: &str =
    "( result\\.(currency|network|isGift|meta\\.tier|qz[a-z]{1,8})=('SOL'|'qz[a-z]{0,8}'|false|null|text|7)){1,4}";

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_unrelated_field_changes_no_verdict(Example { calm, faulted, expected } in example(), fields in UNRELATED) {
        prop_assert_eq!(verdict(&passing(calm.with(&fields)), &passing(faulted.with(&fields))), expected);
    }

    #[test]
    fn the_status_of_something_else_changes_no_verdict(
        Example { calm, faulted, expected } in example(),
        field in "result\\.(emailSent=true|taxIncluded=false|user\\.emailConfirmed=false|kycStatus='pending'|to\\.state='CA')",
    ) {
        prop_assert_eq!(verdict(&passing(calm.with(&field)), &passing(faulted.with(&field))), expected);
    }

    #[test]
    fn a_record_of_the_calls_effort_changes_no_verdict(
        Example { calm, faulted, expected } in example(),
        before in "(result\\.retried=false|result\\.cached=true|result\\.attempts=1|result\\.orderId=text)",
        after in "result\\.retried=true result\\.cached=false result\\.attempts=[2-9] result\\.orderId='QZ[A-Z]{4}'",
    ) {
        prop_assert_eq!(verdict(&passing(calm.with(&before)), &passing(faulted.with(&after))), expected);
    }

    #[test]
    fn a_random_identifier_changes_no_verdict(
        Example { calm, faulted, expected } in example(),
        name in "order|voucher|qz[a-z]{1,8}",
        codes in ["'AQZ[A-Z]{3}'", "'BQZ[A-Z]{3}'|text", "'[A-Z]{3}QZ'|text"],
    ) {
        let [calm_code, second_calm_code, faulted_code] = codes.map(|code| format!("result.{name}={code}"));
        let mut marked = passing(calm.clone().with(&calm_code));
        prop_assert!(second_calm::compare(&mut marked, &passing(calm.with(&second_calm_code)), "pays"));
        prop_assert_eq!(verdict(&marked, &passing(faulted.with(&faulted_code))), expected);
    }

    #[test]
    fn reordered_calls_and_list_items_change_no_verdict(
        Example { calm, faulted, expected } in example(),
        calls in Just(vec![0, 1, 2]).prop_shuffle(),
        coins in Just(vec!["'SOL'", "'USDC'", "text"]).prop_shuffle(),
    ) {
        let list = |coins: &[&str]| (0..3).map(|at| format!(" result.coins.{at}.name={}", coins[at])).collect::<String>();
        let with_other_calls = |payment| [
            payment,
            Payment { function: 1, ..Payment::returning("result='sent'") },
            Payment { function: 2, ..Payment::returning("result.count=2") },
        ];
        let calm = trial_of(&with_other_calls(calm.with(&list(&["'SOL'", "'USDC'", "text"]))), "passed");
        let faulted = with_other_calls(faulted.with(&list(&coins)));
        let reordered: Vec<_> = calls.into_iter().map(|at: usize| faulted[at].clone()).collect();
        prop_assert_eq!(verdict(&calm, &trial_of(&reordered, "passed")), expected);
    }

    #[test]
    fn a_failed_set_up_elsewhere_changes_no_verdict(
        Example { calm, faulted, expected } in example(),
        other in example(),
    ) {
        // A second calm run that went wrong must not make a status look random.
        let mut calm = passing(calm);
        prop_assert!(!second_calm::compare(&mut calm, &trial_of(&[other.faulted], "failed"), "pays"));

        let mut faulted = passing(faulted);
        report(&mut faulted, &json!({"event": "end", "test": "next", "status": "failed", "error": "no airdrop"}));
        faulted.failure = Some("exit code 1".to_owned());
        prop_assert_eq!(verdict(&calm, &faulted), expected);
    }
}

#[test]
fn only_the_buggy_examples_are_findings() {
    for (examples, is_bug) in [(bugs(), true), (correct_code(), false)] {
        for Example { calm, faulted, .. } in examples {
            let found = verdict(&passing(calm), &passing(faulted.clone()));
            assert_eq!(found.is_some_and(|verdict| verdict.fails(false)), is_bug, "{faulted:?}");
        }
    }
}

#[test]
fn a_denial_is_quoted_although_it_has_the_signature() {
    let paid = Payment::returning("result.success=true");
    let calm = passing(paid.clone());
    for (error, fields, expected, quote) in [
        (
            "returned success: false",
            "result.success=false result.reason='payment_failed'",
            Unclear,
            "payment_failed",
        ),
        ("the payment failed", "", Unclear, "the payment failed"),
        (
            "returned success: false",
            "result.success=false result.reason='still_pending'",
            TruthfulError,
            "signature",
        ),
        ("It is unknown if it succeeded or failed", "", TruthfulError, "unknown"),
    ] {
        let faulted = trial_of(
            &[Payment {
                fault: Some(Kind::GatewayTimeout),
                error: Some(error),
                fields: fields.to_owned(),
                gives_signature: true,
                ..paid.clone()
            }],
            "failed",
        );
        let judgment = judge(&calm, &faulted, "pays").expect("a judgment");
        assert!(
            judgment.verdict == expected && judgment.detail.contains(quote),
            "{}",
            judgment.detail
        );
    }
}
