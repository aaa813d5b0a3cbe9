//! Waits for the threads that work for a node, while that node takes no input.

use crate::run::threads::{storage_thread::WriteRequest, world::World};
use anyhow::ensure;
use std::time::Duration;
use sundog_backend::handles::lanes::Ends;
use sundog_node::Input;
use sundog_poh::{RecorderConfig, RecorderInput};
use sundog_types::store::Batch;

/// The id of the writes that we wait for. A node numbers its own writes from 1, so it never reaches this one.
const BARRIER_ID: u64 = u64::MAX;
const POLL_EVERY: Duration = Duration::from_millis(1);

/// The storage, worker and PoH threads.
pub(super) struct Pipeline<'a> {
    pub world: &'a World,
    pub input_receiver: &'a Ends,
}

impl Pipeline<'_> {
    /// Returns once this batch and all earlier writes are stored.
    pub(crate) fn write(&self, batch: Batch) -> anyhow::Result<()> {
        let _ = self.world.storage.send(WriteRequest::Ledger {
            batch,
            durable: Some(BARRIER_ID),
        });
        self.wait_until(|| self.take_barrier_ack())
    }

    /// Removes storage's acknowledgment of our write from the node's inputs. Returns whether it had arrived.
    fn take_barrier_ack(&self) -> bool {
        let is_ack = |input: &Input| matches!(input, Input::Durable { id: BARRIER_ID });
        self.input_receiver.discard_answers(is_ack)
    }

    /// Lets all work end, and drops its results, which a successor would mistake for its own.
    pub(crate) fn discard_work(&self, last_write: Batch, config: RecorderConfig) -> anyhow::Result<()> {
        let World { recorder, workers, .. } = self.world;
        // An empty queue shows only that the recorder has taken its last command, not that it has carried it out. So
        // `SetConfig`, which prepares it for the next node, is also a barrier: once that is taken, `Sleep` is done.
        let _ = recorder.send(RecorderInput::Sleep);
        let _ = recorder.send(RecorderInput::SetConfig(config));
        self.wait_until(|| {
            self.discard_results();
            recorder.is_empty() && workers.is_idle()
        })?;

        self.write(last_write)?;
        self.discard_results();
        Ok(())
    }

    fn discard_results(&self) {
        self.input_receiver.discard_answers(|input| {
            matches!(
                input,
                Input::Done(_) | Input::Poh(_) | Input::Durable { .. } | Input::Stored { .. }
            )
        });
    }

    /// Polls until `is_done`. A failed thread ends the process, which closes the feed, so this never waits forever.
    fn wait_until(&self, is_done: impl Fn() -> bool) -> anyhow::Result<()> {
        while !is_done() {
            ensure!(!self.world.feed.closed(), "the node is shutting down");
            std::thread::sleep(POLL_EVERY);
        }
        Ok(())
    }
}
