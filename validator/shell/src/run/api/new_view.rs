//! Wakes the RPC calls that wait for the node's next view.

use std::{
    sync::{Condvar, Mutex},
    time::Duration,
};
use sundog_platform::lock;

/// The longest wait, so that a call notices its deadline when the node publishes nothing.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// Counts the views that the node has published.
#[derive(Default)]
pub(crate) struct NewView {
    generation: Mutex<u64>,
    changed: Condvar,
}

impl NewView {
    /// Call this before reading the view, and pass the result to [`Self::wait`], so that no view is missed.
    pub(crate) fn generation(&self) -> u64 {
        *lock(&self.generation)
    }

    pub(crate) fn wait(&self, seen: u64) {
        drop(self.changed.wait_timeout_while(lock(&self.generation), WAIT_MAX, |generation| *generation == seen));
    }

    pub(crate) fn notify(&self) {
        *lock(&self.generation) += 1;
        self.changed.notify_all();
    }
}
