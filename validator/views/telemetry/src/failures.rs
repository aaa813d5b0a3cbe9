//! The recent transactions that went wrong on one node.

use serde::{Serialize, Serializer};
use std::{collections::VecDeque, sync::Arc};
use sundog_queries::failures::FailureKind;
use sundog_types::{Signature, executed::ExecutedTransaction};

/// Failures that a node keeps of each kind, so that a flood of one kind hides no other. The oldest are evicted.
const KIND_MAX: usize = 64;

/// A transaction that went wrong.
#[derive(Clone, Debug, Serialize)]
pub struct Failure {
    /// Milliseconds since the Unix epoch.
    pub at: u64,
    #[serde(serialize_with = "as_text")]
    pub signature: Signature,
    pub kind: FailureKind,
    /// The slot of its block, if it has one.
    pub slot: Option<u64>,
    pub why: String,
    /// The simulation that preflight refused. No ledger holds it.
    #[serde(skip)]
    pub simulated: Option<Arc<ExecutedTransaction>>,
}

fn as_text<S: Serializer>(signature: &Signature, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(signature)
}

impl Failure {
    /// The failure of a transaction whose simulation has an error.
    #[must_use]
    pub fn rejected(at: u64, simulated: ExecutedTransaction) -> Self {
        let signature = simulated.transaction.signatures.first().copied().unwrap_or_default();
        let why = simulated.meta.status.as_ref().err().map(ToString::to_string).unwrap_or_default();
        Self { at, signature, kind: FailureKind::Rejected, slot: None, why, simulated: Some(Arc::new(simulated)) }
    }
}

/// A node's newest failures, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Failures(VecDeque<Failure>);

impl Failures {
    /// Adds a failure, in place of an earlier one of the same transaction and kind. An [expiry](Failure::is_expiry)
    /// replaces nothing.
    pub fn push(&mut self, failure: Failure) {
        let is_same = |known: &Failure| known.kind == failure.kind && known.signature == failure.signature;
        if let Some(earlier) = self.0.iter().position(is_same) {
            if Failure::is_expiry(&failure.why) {
                return;
            }
            self.0.remove(earlier);
        }
        let mut same_kind = self.0.iter().enumerate().filter(|(_, known)| known.kind == failure.kind).map(|(at, _)| at);
        if let Some(oldest) = same_kind.next().filter(|_| same_kind.count() + 1 >= KIND_MAX) {
            self.0.remove(oldest);
        }
        self.0.push_back(failure);
    }

    /// Moves all of another list to the end of this one.
    pub fn append(&mut self, newer: &mut Self) {
        newer.0.drain(..).for_each(|failure| self.push(failure));
    }

    /// All of them, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Failure> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_evicts_the_oldest_of_its_own_kind_and_a_repeat_counts_once() {
        let failure = |number: u8, kind| Failure {
            at: number.into(),
            signature: Signature::from([number; 64]),
            kind,
            slot: None,
            why: String::new(),
            simulated: None,
        };
        let mut failures = Failures::default();
        failures.push(failure(0, FailureKind::Failed));
        (1..=100).chain([100, 99]).for_each(|number| failures.push(failure(number, FailureKind::Dropped)));
        let kept: Vec<u64> = failures.iter().map(|failure| failure.at).collect();
        assert_eq!(kept, [0].into_iter().chain(37..=98).chain([100, 99]).collect::<Vec<_>>());
    }

    #[test]
    fn an_expiry_never_replaces_the_real_reason() {
        let kept = |reasons: [&str; 2]| {
            let mut failures = Failures::default();
            for why in reasons.map(str::to_owned) {
                let signature = Signature::default();
                failures.push(Failure {
                    at: 0,
                    signature,
                    kind: FailureKind::Dropped,
                    slot: None,
                    why,
                    simulated: None,
                });
            }
            failures.iter().map(|failure| failure.why.clone()).collect::<Vec<_>>()
        };
        assert_eq!(kept(["no funds", "Blockhash not found"]), ["no funds"]);
        assert_eq!(kept(["no funds", "its blockhash expired before it landed"]), ["no funds"]);
        assert_eq!(kept(["Blockhash not found", "no funds"]), ["no funds"]);
    }
}
