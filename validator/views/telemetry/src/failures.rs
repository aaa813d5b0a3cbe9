//! The recent transactions that went wrong on one node.

use serde::{Serialize, Serializer};
use solana_transaction_error::TransactionError;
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

/// A failure, with what the released [`Failure`] has no field for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FailureRecord {
    pub failure: Failure,
    /// Whether it only says that the blockhash is too old. Any transaction that is retried for long enough ends that
    /// way, so an earlier reason says more.
    pub is_expiry: bool,
}

impl FailureRecord {
    /// The record of a failure.
    #[must_use]
    pub const fn new(failure: Failure, is_expiry: bool) -> Self {
        Self { failure, is_expiry }
    }

    /// The record of a transaction that preflight refused.
    #[must_use]
    pub fn of_preflight(failure: Failure) -> Self {
        let status = failure.simulated.as_ref().map(|simulated| &simulated.meta.status);
        let is_expiry = status == Some(&Err(TransactionError::BlockhashNotFound));
        Self { failure, is_expiry }
    }
}

/// A node's newest failures, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Failures(VecDeque<FailureRecord>);

impl Failures {
    /// Adds a failure, in place of an earlier one of the same transaction and kind. An expiry replaces nothing.
    pub fn record(&mut self, record: FailureRecord) {
        if let Some(earlier) = self.position(&record.failure) {
            if record.is_expiry {
                return;
            }
            self.0.remove(earlier);
        }

        let is_same_kind = |known: &&FailureRecord| known.failure.kind == record.failure.kind;
        if self.0.iter().filter(is_same_kind).count() >= KIND_MAX
            && let Some(oldest) = self.0.iter().position(|known| is_same_kind(&known))
        {
            self.0.remove(oldest);
        }
        self.0.push_back(record);
    }

    /// Moves all of another list to the end of this one.
    pub fn append(&mut self, newer: &mut Self) {
        newer.0.drain(..).for_each(|record| self.record(record));
    }

    /// All of them, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Failure> {
        self.0.iter().map(|record| &record.failure)
    }

    /// Whether the failure of this transaction and kind was recorded as an expiry.
    #[must_use]
    pub fn is_expiry(&self, failure: &Failure) -> bool {
        self.position(failure).is_some_and(|index| self.0[index].is_expiry)
    }

    fn position(&self, failure: &Failure) -> Option<usize> {
        self.iter().position(|known| known.kind == failure.kind && known.signature == failure.signature)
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

    #[test]
    fn a_recorded_expiry_is_known_whatever_its_words() {
        let failure = |why: &str| Failure {
            at: 0,
            signature: Signature::default(),
            kind: FailureKind::Dropped,
            slot: None,
            why: why.to_owned(),
            simulated: None,
        };
        let mut failures = Failures::default();
        failures.record(FailureRecord::new(failure("too old"), true));
        assert!(failures.is_expiry(&failure("")));

        failures.record(FailureRecord::new(failure("no funds"), false));
        failures.record(FailureRecord::new(failure("too old"), true));
        assert_eq!(Vec::from_iter(failures.iter().map(|failure| &failure.why)), ["no funds"]);
        assert!(!failures.is_expiry(&failure("")));
    }
}
