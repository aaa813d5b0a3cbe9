//! Wakes the RPC calls that wait for the node's next view.

use std::{
    sync::{Condvar, Mutex},
    time::Duration,
};
use sundog_platform::lock;
use tokio::sync::Notify;

/// The longest wait, so that a call notices its deadline when the node publishes nothing.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// Counts the views that the node has published.
#[derive(Default)]
pub(crate) struct NewView {
    generation: Mutex<u64>,
    changed: Condvar,
    tasks: Notify,
}

impl NewView {
    /// Call this before reading the view, and pass the result to [`Self::wait`], so that no view is missed.
    pub(crate) fn generation(&self) -> u64 {
        *lock(&self.generation)
    }

    pub(crate) fn wait(&self, seen: u64) {
        drop(self.changed.wait_timeout_while(lock(&self.generation), WAIT_MAX, |generation| *generation == seen));
    }

    /// Waits without a thread until a view satisfies a condition.
    pub(crate) async fn until(&self, is_done: impl Fn() -> bool) {
        loop {
            let changed = self.tasks.notified();
            if is_done() {
                return;
            }
            changed.await;
        }
    }

    pub(crate) fn notify(&self) {
        *lock(&self.generation) += 1;
        self.changed.notify_all();
        self.tasks.notify_waiters();
    }
}
