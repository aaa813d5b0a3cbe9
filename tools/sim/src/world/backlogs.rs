//! The shreds that wait for a full link. They stand in for QUIC's congestion control, which keeps a link's queue short
//! and holds the rest in the sender's backlog.

use super::faults::Path;
use bytes::Bytes;
use std::{collections::BTreeMap, time::Duration};
use sundog_turbine::backlog::{Backlog, Priority, STALE_AFTER};
use sundog_types::Now;

/// The queue that a sender keeps in the network.
pub(super) const QUEUE: Duration = Duration::from_millis(50);

/// A path has a backlog only while an [`Event::LinkReady`](super::event::Event::LinkReady) for it is pending.
#[derive(Default)]
pub(super) struct Backlogs(BTreeMap<Path, Backlog>);

impl Backlogs {
    pub(super) fn has(&self, path: Path) -> bool {
        self.0.contains_key(&path)
    }

    pub(super) fn push(&mut self, path: Path, now: Now, shred: Bytes, priority: Priority) {
        self.0
            .entry(path)
            .or_insert_with(|| Backlog::new(STALE_AFTER))
            .push(now, shred, priority);
    }

    /// Takes the shred that leaves next. If there is none, the backlog ends.
    pub(super) fn pop(&mut self, path: Path, now: Now) -> Option<Bytes> {
        let backlog = self.0.get_mut(&path)?;
        backlog.drop_stale(now);
        let shred = backlog.pop();
        if shred.is_none() {
            self.0.remove(&path);
        }
        shred
    }

    /// Drops all that a host has not sent.
    pub(super) fn forget(&mut self, host: usize) {
        self.0.retain(|path, _| path.from != host);
    }
}
