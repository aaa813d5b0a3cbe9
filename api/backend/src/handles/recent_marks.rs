//! The newest steps of transactions through Gulf Stream, within a memory budget.

use std::collections::VecDeque;
use sundog_gulfstream::Mark;

/// The budget: the steps and packets of about 18,000 transfers. The oldest marks are evicted.
const BYTES_MAX: usize = 7 << 20;
/// The budget once somebody has asked for a report on the senders, who will want a whole test run in it.
const REPORTED_BYTES_MAX: usize = 64 << 20;

/// Marks, oldest first.
#[derive(Default)]
pub struct RecentMarks {
    marks: VecDeque<Mark>,
    bytes: usize,
    has_reader: bool,
    has_evicted: bool,
}

impl RecentMarks {
    /// Adds marks, and evicts the oldest that no longer fit.
    pub fn extend(&mut self, marks: impl IntoIterator<Item = Mark>) {
        let bytes_max = if self.has_reader { REPORTED_BYTES_MAX } else { BYTES_MAX };
        for mark in marks {
            self.bytes += mark.bytes();
            while self.bytes > bytes_max
                && let Some(oldest) = self.marks.pop_front()
            {
                self.bytes -= oldest.bytes();
                self.has_evicted = true;
            }
            self.marks.push_back(mark);
        }
    }

    /// Removes all marks, and returns them.
    pub(crate) fn take(&mut self) -> VecDeque<Mark> {
        std::mem::take(self).marks
    }

    /// Keeps more marks from now on.
    pub const fn enlarge(&mut self) {
        self.has_reader = true;
    }

    /// The marks, oldest first.
    #[must_use]
    pub const fn marks(&self) -> &VecDeque<Mark> {
        &self.marks
    }

    /// About how much memory they take.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether older marks have been lost.
    #[must_use]
    pub const fn has_evicted(&self) -> bool {
        self.has_evicted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_gulfstream::{Step, TransactionTracer};
    use sundog_types::Signature;

    #[test]
    fn packets_count_against_the_budget_which_grows_for_a_reader() {
        let mut tracer = TransactionTracer::default();
        tracer.mark_arrival(Some(Signature::default()), &vec![0; 1 << 20].into(), Step::Submitted);
        let megabyte = tracer.take().remove(0);

        let mut recent = RecentMarks::default();
        recent.extend(vec![megabyte.clone(); 6]);
        assert!(!recent.has_evicted());
        recent.extend(vec![megabyte.clone(); 100]);
        assert!(recent.has_evicted() && recent.marks().len() == 6);

        recent.enlarge();
        recent.extend(vec![megabyte; 100]);
        assert_eq!(recent.marks().len(), 63);
    }
}
