//! The recent transactions that went wrong on one node.

use crate::queries::failures::FailureKind;
use solana_transaction_error::TransactionError;
use std::{collections::VecDeque, sync::Arc};
use sundog_types::{Signature, executed::ExecutedTransaction};

/// Failures that a node keeps of each kind, so that a flood of one kind hides no other. The oldest are evicted.
const KIND_MAX: usize = 64;

/// A transaction that went wrong.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Milliseconds since the Unix epoch.
    pub at: u64,
    pub signature: Signature,
    pub kind: FailureKind,
    /// The slot of its block, if it has one.
    pub slot: Option<u64>,
    pub why: String,
    /// Whether it only says that the blockhash is too old. Any transaction that is retried for long enough ends that
    /// way, so an earlier reason says more.
    pub is_expiry: bool,
    /// The simulation that preflight refused. No ledger holds it.
    pub simulated: Option<Arc<ExecutedTransaction>>,
}

impl Failure {
    /// The failure of a transaction whose simulation has an error.
    #[must_use]
    pub fn rejected(at: u64, simulated: ExecutedTransaction) -> Self {
        let signature = simulated.transaction.signatures.first().copied().unwrap_or_default();
        let why = simulated
            .meta
            .status
            .as_ref()
            .err()
            .map(ToString::to_string)
            .unwrap_or_default();
        let is_expiry = simulated.meta.status == Err(TransactionError::BlockhashNotFound);
        let simulated = Some(Arc::new(simulated));
        Self {
            at,
            signature,
            kind: FailureKind::Rejected,
            slot: None,
            why,
            is_expiry,
            simulated,
        }
    }

    /// The failure of a transaction that RPC refused without a simulation.
    #[must_use]
    pub fn refused(at: u64, signature: Signature, why: String) -> Self {
        Self {
            kind: FailureKind::Rejected,
            ..Self::dropped(at, signature, why)
        }
    }

    /// The failure of a transaction that the node gave up on.
    #[must_use]
    pub const fn dropped(at: u64, signature: Signature, why: String) -> Self {
        Self {
            at,
            signature,
            kind: FailureKind::Dropped,
            slot: None,
            why,
            is_expiry: false,
            simulated: None,
        }
    }
}

/// A node's newest failures, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Failures(VecDeque<Failure>);

impl Failures {
    /// Adds a failure, in place of an earlier one of the same transaction and kind. An expiry replaces nothing.
    pub fn record(&mut self, failure: Failure) {
        let is_same_kind = |known: &Failure| known.kind == failure.kind;
        if let Some(earlier) = self
            .0
            .iter()
            .position(|known| is_same_kind(known) && known.signature == failure.signature)
        {
            if failure.is_expiry {
                return;
            }
            self.0.remove(earlier);
        }

        if self.0.iter().filter(|known| is_same_kind(known)).count() >= KIND_MAX
            && let Some(oldest) = self.0.iter().position(is_same_kind)
        {
            self.0.remove(oldest);
        }
        self.0.push_back(failure);
    }

    /// Moves all of another list to the end of this one.
    pub fn append(&mut self, newer: &mut Self) {
        newer.0.drain(..).for_each(|failure| self.record(failure));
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
        let dropped = |number: u8| Failure::dropped(number.into(), Signature::from([number; 64]), String::new());
        let mut failures = Failures::default();
        failures.record(Failure {
            kind: FailureKind::Failed,
            ..dropped(0)
        });
        (1..=100)
            .chain([100, 99])
            .for_each(|number| failures.record(dropped(number)));
        let kept: Vec<u64> = failures.iter().map(|failure| failure.at).collect();
        assert_eq!(
            kept,
            [0].into_iter().chain(37..=98).chain([100, 99]).collect::<Vec<_>>()
        );
    }

    #[test]
    fn an_expiry_never_replaces_the_real_reason() {
        let mut failures = Failures::default();
        let mut kept_after = |why: &str, is_expiry| {
            failures.record(Failure {
                is_expiry,
                ..Failure::dropped(0, Signature::default(), why.to_owned())
            });
            Vec::from_iter(failures.iter().map(|failure| failure.why.clone()))
        };
        assert_eq!(kept_after("too old", true), ["too old"]);
        assert_eq!(kept_after("no funds", false), ["no funds"]);
        assert_eq!(kept_after("too old", true), ["no funds"]);
    }
}
