//! Queues the shreds for one peer while its link is congested (protocol/turbine.md#congestion).
//!
//! Data shreds go first, because a block is complete without its coding shreds, which are half of the traffic. The
//! copies for the next leader go last, because the tree brings it the same shreds. A shred that has waited too long is
//! dropped: its receiver has requested it through repair by then, and it would delay newer ones.
//!
//! The QUIC transport and the simulator share this queue. Anything that is not a coding shred is queued as data.

use bytes::Bytes;
use std::{collections::VecDeque, time::Duration};
use sundog_types::{
    Now,
    shred::{Kind, View},
};

/// How long a shred may wait by default: one slot.
pub const STALE_AFTER: Duration = Duration::from_millis(400);
/// The most waiting shreds: 5 MB, which the links of a node share. When full, the oldest of the least urgent is
/// dropped.
const SHREDS_MAX: usize = 4_096;

/// Whether a receiver depends on a shred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    Normal,
    /// The receiver also gets the shred through the tree.
    Spare,
}

struct Waiting {
    since: Now,
    bytes: Bytes,
}

/// The queue of one link.
pub struct Backlog {
    stale_after: Duration,
    /// Data shreds, coding shreds and spares.
    queues: [VecDeque<Waiting>; 3],
}

impl Backlog {
    /// An empty queue that keeps each shred for this long.
    #[must_use]
    pub fn new(stale_after: Duration) -> Self {
        Self {
            stale_after,
            queues: Default::default(),
        }
    }

    /// Whether nothing waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queues.iter().all(VecDeque::is_empty)
    }

    /// Adds a shred, and returns how many were dropped because they were stale or did not fit.
    pub fn push(&mut self, now: Now, bytes: Bytes, priority: Priority) -> usize {
        let stale = self.drop_stale(now);

        let [data, coding, spares] = &mut self.queues;
        let queue = match priority {
            Priority::Spare => spares,
            Priority::Normal if View::read(&bytes).is_ok_and(|shred| shred.kind() == Kind::Code) => coding,
            Priority::Normal => data,
        };
        queue.push_back(Waiting { since: now, bytes });
        if self.queues.iter().map(VecDeque::len).sum::<usize>() <= SHREDS_MAX {
            return stale;
        }

        self.queues.iter_mut().rev().find_map(VecDeque::pop_front);
        stale + 1
    }

    /// Drops the shreds that have waited too long, and returns their number.
    pub fn drop_stale(&mut self, now: Now) -> usize {
        let mut dropped = 0;
        for queue in &mut self.queues {
            while queue
                .front()
                .is_some_and(|oldest| now.since(oldest.since) > self.stale_after)
            {
                queue.pop_front();
                dropped += 1;
            }
        }
        dropped
    }

    /// Takes the shred that leaves next.
    pub fn pop(&mut self) -> Option<Bytes> {
        let next = self.queues.iter_mut().find_map(VecDeque::pop_front)?;
        Some(next.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::cluster;

    fn at(ms: u64) -> Now {
        Now::default().after(Duration::from_millis(ms))
    }

    /// A data shred and a coding shred.
    fn shreds() -> [Bytes; 2] {
        let (_, _, set) = cluster(1);
        [set.data[0].payload().clone(), set.code[0].payload().clone()]
    }

    #[test]
    fn data_leaves_before_coding_shreds_and_spares_and_stale_ones_are_dropped() {
        let [data, coding] = shreds();
        let vote = Bytes::from_static(b"a vote");
        let spare = Bytes::from_static(b"a spare");
        let mut backlog = Backlog::new(STALE_AFTER);
        backlog.push(at(50), spare.clone(), Priority::Spare);
        for (ms, bytes) in [(0, &data), (0, &coding), (100, &coding), (200, &vote), (300, &data)] {
            assert_eq!(backlog.push(at(ms), bytes.clone(), Priority::Normal), 0);
        }

        assert_eq!([400, 401].map(|ms| backlog.drop_stale(at(ms))), [0, 2]);
        let sent: Vec<_> = std::iter::from_fn(|| backlog.pop()).collect();
        assert_eq!(sent, [vote, data, coding, spare]);
        assert!(backlog.is_empty());
    }

    #[test]
    fn a_full_backlog_drops_its_coding_shreds_first() {
        let [data, coding] = shreds();
        let mut backlog = Backlog::new(STALE_AFTER);
        backlog.push(at(0), coding, Priority::Normal);
        let dropped: usize = (0..SHREDS_MAX + 1)
            .map(|_| backlog.push(at(0), data.clone(), Priority::Normal))
            .sum();
        assert_eq!(dropped, 2);

        let sent: Vec<_> = std::iter::from_fn(|| backlog.pop()).collect();
        assert_eq!(sent, vec![data; SHREDS_MAX]);
    }
}
