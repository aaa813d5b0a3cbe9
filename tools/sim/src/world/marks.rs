//! Keeps what happened to transactions on each node, so that the dashboard can explain them after the run.
//!
//! A [`Mark`] is one step in a transaction's life, such as being submitted or forwarded to a leader.

use std::collections::{BTreeMap, VecDeque};
use sundog_gulfstream::Mark;
use sundog_reports::telemetry::{Failure, Failures};
use sundog_types::Signature;

/// The most steps kept for all nodes together, about 16 MB. The oldest are evicted first.
const MARKS_MAX: usize = 1 << 18;

/// The newest transaction steps of a simulated cluster, and each node's failures.
#[derive(Default)]
pub struct Marks {
    /// Each step with the host that took it, oldest first.
    steps: VecDeque<(usize, Mark)>,
    failures: BTreeMap<usize, Failures>,
}

impl Marks {
    pub(super) fn record(&mut self, host: usize, marks: &[Mark]) {
        for mark in marks {
            if self.steps.len() == MARKS_MAX {
                self.steps.pop_front();
            }
            self.steps.push_back((host, mark.clone()));
        }
    }

    pub(super) fn record_failure(&mut self, host: usize, failure: Failure) {
        self.failures.entry(host).or_default().record(failure);
    }

    /// The transactions that went wrong on one node.
    #[must_use]
    pub fn failures(&self, host: usize) -> Failures {
        self.failures.get(&host).cloned().unwrap_or_default()
    }

    /// The steps of a transaction on one node, oldest first.
    #[must_use]
    pub fn of(&self, host: usize, signature: &Signature) -> Vec<Mark> {
        let steps = self
            .steps
            .iter()
            .filter(|(owner, mark)| *owner == host && mark.is_of(signature));
        steps.map(|(_, mark)| mark.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_gulfstream::{Step, TransactionTracer};

    #[test]
    fn the_oldest_transaction_steps_are_evicted_at_capacity() {
        let signature = Signature::from([7; 64]);
        let mut tracer = TransactionTracer::default();
        tracer.mark(signature, Step::Submitted);
        let step = tracer.take();
        let mut marks = Marks::default();
        marks.record(0, &step);
        (0..MARKS_MAX).for_each(|_| marks.record(1, &step));
        assert_eq!([0, 1].map(|host| marks.of(host, &signature).len()), [0, MARKS_MAX]);
    }
}
