//! The time that one batch may take.

use crate::scheduler::time_model::{Estimate, TimeModel, Work};
use std::time::Duration;
use sundog_types::Now;

/// A batch aims at this fraction of a slot. That is long enough to spread over several cores, and short enough for votes
/// and better-paying transactions to get into the same block.
const BATCHES_PER_SLOT: u32 = 4;
const BATCH_TIME_MAX: Duration = Duration::from_millis(100);
/// Below this, a smaller batch saves the followers less than its round trip costs the leader.
const BATCH_TIME_MIN: Duration = Duration::from_millis(5);
/// The limit if every transaction uses all that it requests. The next leader waits at least this long for a late block.
const WORST_TIME_MAX: Duration = Duration::from_millis(400);

/// Decides how many of a queue's transactions go into one batch.
pub(crate) struct Budget<'a> {
    model: &'a TimeModel,
    now: Now,
    /// The most time that the first item may take. An item is a transaction, or a whole bundle.
    first_max: Duration,
    /// The most time that several items may take together.
    total_max: Duration,
    /// The time of the items so far. `None` until the first is admitted.
    taken: Option<Estimate>,
    items_left: usize,
}

impl<'a> Budget<'a> {
    /// A budget with `left` to go in a slot of this length. If it `may_overrun`, the first item always fits.
    pub(crate) fn new(model: &'a TimeModel, now: Now, slot: Duration, left: Duration, may_overrun: bool) -> Self {
        let target = BATCH_TIME_MAX.min(slot / BATCHES_PER_SLOT);
        if may_overrun {
            return Self {
                model,
                now,
                first_max: Duration::MAX,
                total_max: target,
                taken: None,
                items_left: model.length_max(now),
            };
        }

        // The followers start on a batch when the leader has finished it, and need as long again.
        let total_max = (left / 2).max(BATCH_TIME_MIN).min(left).min(target);
        Self {
            model,
            now,
            first_max: left,
            total_max,
            taken: None,
            items_left: model.length_max(now),
        }
    }

    /// Adds a transaction, or all transactions of a bundle, if the batch has time for that. Returns whether it has.
    pub(crate) fn admit(&mut self, item: impl IntoIterator<Item = Work>) -> bool {
        if self.items_left == 0 {
            return false;
        }

        let mut total = self.taken.unwrap_or_default();
        for work in item {
            let Estimate {
                expected,
                planned,
                worst,
            } = self.model.estimate(self.now, work);
            total = Estimate {
                expected: total.expected + expected,
                planned: total.planned + planned,
                worst: total.worst + worst,
            };
        }

        let fits = match self.taken {
            None => total.expected <= self.first_max,
            Some(_) => total.planned <= self.total_max && total.worst <= WORST_TIME_MAX,
        };
        if fits {
            self.taken = Some(total);
            self.items_left -= 1;
        }
        fits
    }
}
