//! Answers a [`Question`], for a real node or a simulated one.

use crate::explorer::{failures::lasting_failures, mechanisms::turbine, numbers, trace};
use serde_json::{Value, json};
use std::fmt::Display;
use sundog_gulfstream::Mark;
use sundog_ledger::Ledger;
use sundog_node::View;
use sundog_reports::{
    queries::{Facts as _, Question, Unanswered, failures::FailureReport},
    telemetry::{Failure, Failures},
};
use sundog_types::{RpcSlot, Signature, Slot};

/// What one node has recorded.
pub struct Records<'a> {
    pub ledger: &'a Ledger,
    pub view: &'a View,
    pub failures: &'a Failures,
    /// Finds what Gulf Stream did with a transaction.
    pub marks: &'a dyn Fn(&Signature) -> Vec<Mark>,
}

impl Records<'_> {
    /// The node's reply, or `None` if it has no record of the block in question.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn answer(&self, question: Question) -> Result<Option<Value>, Unanswered> {
        let Self {
            ledger,
            view,
            failures,
            marks,
        } = self;
        Ok(match question {
            Question::Failures => Some(self.failure_reports().to_json()),
            // These records find marks only by signature. A real node answers with `arrivals::describe`.
            Question::Arrivals(_) => None,
            Question::Shreds(number) => {
                // A recording asks for every shred of every block, so this is serialized by optimized code.
                let report = turbine::report(ledger, view, RpcSlot::new(number.get())).map_err(unreadable)?;
                report.map(|report| json!(report))
            }
            Question::Transaction(signature) => {
                let marks = marks(&signature);
                let report = ledger.read_from(Slot::ZERO, |_| trace::read(&signature, &marks, ledger, view));
                let mut report = report.map_err(unreadable)?;
                trace::add_failures(&mut report, &signature, &marks, failures);
                Some(report.to_json())
            }
        })
    }

    fn failure_reports(&self) -> Vec<FailureReport> {
        let failures = numbers::renumber_failures(lasting_failures(self.failures, self.ledger), self.view);
        let mut reports = Vec::new();
        for Failure {
            at,
            signature,
            kind,
            slot,
            why,
            is_expiry,
            ..
        } in failures
        {
            let (signature, slot) = (signature.to_string(), slot.map(RpcSlot::new));
            reports.push(FailureReport {
                at,
                kind,
                signature,
                slot,
                why,
                is_expiry,
            });
        }
        reports
    }
}

pub(crate) fn unreadable(error: impl Display) -> Unanswered {
    Unanswered::by_this_node(format_args!("cannot read its ledger: {error}"))
}
