//! The backend's access to the node: it reads published views, and submits transactions.

use crate::handles::{
    lanes::{Lane, Lanes},
    new_view::NewView,
    notes::Notes,
    shell::Shell,
};
use arc_swap::ArcSwapOption;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use sundog_net::traffic::{Refused, Traffic};
use sundog_node::{Input, View};
use sundog_rpc::chain::{Submission, SubmitRefusal};
use sundog_storage::queued::Queued;
use sundog_types::{Signature, sign::Verifier};

/// The handles that the backend needs. It has no access to the node's clock or its injected faults.
pub struct NodeHandle {
    /// `None` until the node publishes its first view.
    pub(crate) published: Arc<ArcSwapOption<View>>,
    pub(crate) new_view: Arc<NewView>,
    pub(crate) lanes: Lanes,
    pub(crate) verifier: Arc<Verifier>,
    pub(crate) queued_writes: Arc<Queued>,
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) notes: Arc<Mutex<Notes>>,
    /// The transactions submitted so far, including those that are still in the node's input queue.
    submitted: AtomicU64,
}

impl NodeHandle {
    /// Picks the backend's handles from the shell's.
    pub fn new(shell: &Shell, new_view: Arc<NewView>) -> Self {
        let Shell {
            view: published,
            lanes,
            verifier,
            queued: queued_writes,
            traffic,
            notes,
            ..
        } = shell.clone();
        Self {
            published,
            new_view,
            lanes,
            verifier,
            queued_writes,
            traffic,
            notes,
            submitted: AtomicU64::new(0),
        }
    }

    pub(crate) fn view(&self) -> Arc<View> {
        // The node publishes a view before it takes its first input, so only a request in the first millisecond spins.
        loop {
            if let Some(view) = self.published.load_full() {
                return view;
            }
            std::thread::yield_now();
        }
    }

    pub(crate) fn slot_time(&self) -> Duration {
        let bank = &self.view().processed;
        bank.slot_time(bank.slot()).duration
    }

    pub(crate) fn is_confirmed(&self, signature: &Signature) -> bool {
        self.view().confirmed.signature_status(signature).is_some()
    }

    /// Blocks until `is_done` or the timeout. The condition is checked again after each new view.
    pub(crate) fn wait_until(&self, timeout: Duration, is_done: impl Fn() -> bool) {
        let started = Instant::now();
        while started.elapsed() < timeout {
            let seen = self.new_view.generation();
            if is_done() {
                return;
            }
            self.new_view.wait(seen);
        }
    }

    /// Queues a transaction for Gulf Stream, unless the backlog is so long that it would expire first.
    pub(crate) fn submit(&self, submission: Submission) -> Result<(), SubmitRefusal> {
        let Submission {
            bytes,
            last_valid_block_height,
            retries_max,
            ..
        } = submission;
        let retries_max = retries_max.map(|retries| retries as u64);

        // Count it first, so that concurrent calls see each other.
        let submitted = self.submitted.fetch_add(1, Ordering::Relaxed);
        let view = self.view();
        let has_room = view.takes(submitted, last_valid_block_height) || view.bypasses_backlog(submitted, &bytes);
        let input = Input::Submit {
            packet: bytes.into(),
            last_valid_block_height,
            retries_max,
        };
        if has_room && self.lanes.offer(Lane::Transactions, input) {
            return Ok(());
        }

        self.submitted.fetch_sub(1, Ordering::Relaxed);
        self.traffic.refuse(Refused::Submission);
        Err(SubmitRefusal::Full)
    }
}
