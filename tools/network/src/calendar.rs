//! An event queue with one bucket for each millisecond, so that adding an event takes constant time.

use std::collections::VecDeque;
use sundog_types::Now;

/// Virtual milliseconds since the run began.
pub(crate) type Ms = u32;

/// The time of something that has not happened.
pub(crate) const NEVER: Ms = Ms::MAX;

pub(crate) fn clock(now: Ms) -> Now {
    Now {
        mono_us: u64::from(now) * 1_000,
        unix_ms: 1_800_000_000_000 + u64::from(now),
    }
}

/// Pending events. The senders' upload queues bound their number.
pub(crate) struct Calendar<E> {
    first: Ms,
    buckets: VecDeque<Vec<E>>,
}

impl<E> Calendar<E> {
    pub(crate) const fn new() -> Self {
        Self {
            first: 0,
            buckets: VecDeque::new(),
        }
    }

    /// Adds an event. One that is overdue happens next.
    #[inline(always)]
    pub(crate) fn push(&mut self, at: Ms, event: E) {
        let offset = at.saturating_sub(self.first) as usize;
        if offset >= self.buckets.len() {
            self.buckets.resize_with(offset + 1, Vec::new);
        }
        self.buckets[offset].push(event);
    }

    /// The earliest events that are due, in the order in which they were added.
    pub(crate) fn take_due(&mut self, now: Ms) -> Option<Vec<E>> {
        while self.first < now && self.buckets.front().is_none_or(Vec::is_empty) {
            self.buckets.pop_front();
            self.first += 1;
        }
        self.buckets
            .front_mut()
            .filter(|bucket| !bucket.is_empty())
            .map(std::mem::take)
    }
}

/// When a machine's `poll_timeout` is due.
pub(crate) fn deadline(timeout: Option<Now>) -> Ms {
    timeout
        .and_then(|due| Ms::try_from(due.mono_us.div_ceil(1_000)).ok())
        .unwrap_or(NEVER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_in_order_and_never_early() {
        let mut calendar = Calendar::new();
        for (at, event) in [(7, 'b'), (3, 'a'), (7, 'c')] {
            calendar.push(at, event);
        }
        assert_eq!(
            [2, 6, 6].map(|now| calendar.take_due(now)),
            [None, Some(vec!['a']), None]
        );

        calendar.push(1, 'x');
        assert_eq!(
            [6, 7, 9].map(|now| calendar.take_due(now)),
            [Some(vec!['x']), Some(vec!['b', 'c']), None]
        );
    }
}
