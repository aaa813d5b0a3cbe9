//! Wakes the RPC calls that wait for the node's next view.

use std::{
    sync::{Condvar, Mutex},
    time::Duration,
};
use sundog_types::lock;
use tokio::sync::Notify;

/// The longest wait, so that a call notices its deadline when the node publishes nothing.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// Counts the views that the node has published.
#[derive(Default)]
pub struct NewView {
    state: Mutex<State>,
    changed: Condvar,
    tasks: Notify,
}

#[derive(Default)]
struct State {
    generation: u64,
    /// Notifying a condition variable is a system call, even if no thread waits for it.
    is_awaited: bool,
}

impl NewView {
    /// Call this before reading the view, and pass the result to [`Self::wait`], so that no view is missed.
    pub fn generation(&self) -> u64 {
        lock(&self.state).generation
    }

    /// Blocks until there is a view after the generation `seen`, or for 100 ms at most.
    pub fn wait(&self, seen: u64) {
        let mut state = lock(&self.state);
        state.is_awaited = true;
        drop(
            self.changed
                .wait_timeout_while(state, WAIT_MAX, |state| state.generation == seen),
        );
    }

    /// Waits without a thread until a view satisfies a condition.
    pub async fn until(&self, is_done: impl Fn() -> bool) {
        loop {
            let changed = self.tasks.notified();
            if is_done() {
                return;
            }
            changed.await;
        }
    }

    /// Counts a new view, and wakes every thread and task that waits for one.
    pub fn notify(&self) {
        let mut state = lock(&self.state);
        state.generation += 1;
        let is_awaited = std::mem::take(&mut state.is_awaited);
        drop(state);

        if is_awaited {
            self.changed.notify_all();
        }
        self.tasks.notify_waiters();
    }
}
