//! Runs JSON-RPC calls on a few blocking threads, in the fair order of [`crate::turns`].
//!
//! A thread takes its next call from the queue itself. If the I/O thread handed out each turn, every call would wait
//! for the scheduler twice, and on a busy machine those waits would cap the node at a few dozen calls a second.

use crate::turns::{Client, FairQueue, Ticket};
use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex},
};
use sundog_os::kernel::thread;
use sundog_types::lock;
use tokio::sync::oneshot;

type Job = Box<dyn FnOnce() + Send>;

/// The calls that wait for a thread. Each connection has at most one here, so the connection limit is the capacity.
pub(crate) struct Calls(Mutex<FairQueue<Job>>);

impl Calls {
    /// At most `at_once` calls run at the same time.
    pub(crate) fn new(at_once: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(FairQueue::new(at_once))))
    }

    /// Runs `work` in the client's turn, however long that takes to come. `None` if it panics. Dropping the future
    /// withdraws a call that has not started.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        client: &Arc<Client>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let (done, result) = oneshot::channel();
        let job: Job = Box::new(move || {
            // The caller may have disconnected.
            let _ = done.send(work());
        });

        // A free turn starts a worker. Otherwise a running worker takes the job, unless this guard withdraws it first.
        let entered = lock(&self.0).enter(client, job);
        let _queued = match entered {
            Ok(job) => {
                let calls = Arc::clone(self);
                let client = Arc::clone(client);
                tokio::task::spawn_blocking(move || calls.drain(client, job));
                None
            }
            Err(ticket) => Some(Queued { calls: self, ticket }),
        };
        result.await.ok()
    }

    /// Runs a call, and then further ones until none waits.
    fn drain(&self, client: Arc<Client>, job: Job) {
        let mut next = Some((client, job));
        while let Some((client, job)) = next {
            // Wall time would make a client pay for the moments in which other processes had the CPU.
            let started = thread::cpu_time();
            // The caller learns of a panic from its closed channel, and the other calls must still run.
            let _ = catch_unwind(AssertUnwindSafe(job));
            let used = thread::cpu_time().saturating_sub(started);

            let mut queue = lock(&self.0);
            queue.charge(&client, used);
            next = queue.hand_over();
        }
    }
}

/// Withdraws a call from the queue when it is dropped.
struct Queued<'a> {
    calls: &'a Calls,
    ticket: Ticket,
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        lock(&self.calls.0).withdraw(self.ticket);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::sync::mpsc::sync_channel;
    use sundog_rpc::Budget;

    fn client() -> Arc<Client> {
        Client::new(&Budget::new(0))
    }

    #[tokio::test]
    async fn queued_calls_run_although_the_io_thread_gets_no_cpu() {
        let calls = Calls::new(1);
        let client = client();
        let (report, reports) = sync_channel(0);
        let mut pending = Vec::new();
        for number in 0..2_048 {
            let report = report.clone();
            let mut call = Box::pin(calls.run(&client, move || report.send(number)));
            assert!(call.as_mut().now_or_never().is_none());
            pending.push(call);
        }
        // This blocks the runtime's only thread.
        assert!(reports.iter().take(2_048).eq(0..2_048));
    }

    #[tokio::test]
    async fn a_withdrawn_call_is_freed_at_once_and_a_panic_costs_no_thread() {
        let calls = Calls::new(1);
        let client = client();
        let (release, released) = sync_channel::<()>(0);
        let mut panics = Box::pin(calls.run(&client, move || released.recv().expect("the planted panic")));
        assert!(panics.as_mut().now_or_never().is_none());

        let body = Arc::new(());
        let held = Arc::clone(&body);
        assert!(calls.run(&client, move || drop(held)).now_or_never().is_none());
        assert_eq!(Arc::strong_count(&body), 1);

        drop(release);
        assert_eq!(panics.await, None);
        assert_eq!(calls.run(&client, || 7).await, Some(7));
    }
}
