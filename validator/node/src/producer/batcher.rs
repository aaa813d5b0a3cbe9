//! Connects the scheduler to Gulf Stream's queues, and times each batch for it.

use super::{
    batch::{BATCH_TRANSACTIONS_MAX, Batch, ENTRY_CONTENT_BYTES_MAX, ENTRY_TRANSACTIONS_MAX},
    ports::{ExecutedBatch, ProducerView},
    queue_status::QueueStatus,
};
use crate::scheduler::{Budget, Queue, Scheduler, SlotPlan, Wait, Work};
use std::time::Duration;
use sundog_gulfstream::{Gulfstream, VerifiedTransaction};
use sundog_reports::queries::queue::QueueReason;
use sundog_runtime::{Bank, bank::memory};
use sundog_types::Slot;

#[derive(Default)]
pub(crate) struct Batcher {
    pub(crate) scheduler: Scheduler,
    running: Option<RunningBatch>,
    pub(crate) queue: QueueStatus,
}

/// The batch that is being executed.
struct RunningBatch {
    slot: Slot,
    /// The node's running time when the batch was taken.
    started: Duration,
}

impl Batcher {
    pub(super) fn begin_block(&mut self, slot: Slot, plan: SlotPlan, pool: &Gulfstream) {
        let waiting = [Queue::Bundles, Queue::Transactions]
            .into_iter()
            .filter(|queue| has_work(*queue, slot, pool));
        self.scheduler.begin_block(plan, waiting);
        self.queue.reason = QueueReason::Executing;
    }

    /// Takes the next batch for the bank of our block.
    pub(super) fn next(&mut self, bank: &Bank, view: &ProducerView<'_>, pool: &mut Gulfstream) -> Option<Batch> {
        let slot = bank.slot();
        for queue in self.scheduler.queues() {
            if !has_work(queue, slot, pool) {
                continue;
            }

            let taken = self.take(queue, bank, view, pool);
            if queue == Queue::Transactions {
                self.queue.reason = match &taken {
                    Ok(_) => QueueReason::Executing,
                    Err(reason) => *reason,
                };
            }
            if let Ok(batch) = taken {
                self.scheduler.started(queue);
                self.running = Some(RunningBatch {
                    slot,
                    started: view.running_time,
                });
                return Some(batch);
            }
        }
        None
    }

    /// Reports a batch's costs to the scheduler, even if its block was abandoned meanwhile.
    pub(super) fn executed(&mut self, batch: &ExecutedBatch, view: &ProducerView<'_>) {
        let Some(RunningBatch { slot, started }) = self.running.take_if(|running| running.slot == batch.bank.slot())
        else {
            return;
        };
        let took = view.running_time.saturating_sub(started);

        let mut measured = Vec::with_capacity(batch.transactions.len());
        for (transaction, cost) in batch.transactions.iter().zip(batch.executed.costs()) {
            if let Some(cost) = cost
                && !transaction.is_vote()
            {
                measured.push((work_of(transaction), cost.units()));
            }
        }
        self.scheduler.finished(view.now, slot, measured, took);
    }

    fn take(
        &self,
        queue: Queue,
        bank: &Bank,
        view: &ProducerView<'_>,
        pool: &mut Gulfstream,
    ) -> Result<Batch, QueueReason> {
        let slot = bank.slot();
        let count_max = BATCH_TRANSACTIONS_MAX.min(memory::batch_transactions_max(bank));

        // Votes need no budget, so they also go into a vote-only block.
        let budget = || match self.scheduler.budget(view.now, queue, view.confirmed) {
            _ if slot > view.vote_only_above => Err(QueueReason::VoteOnly),
            Err(Wait::NextSlot) => Err(QueueReason::NoTimeLeft),
            Err(Wait::Followers) => Err(QueueReason::FollowersBehind),
            Ok(budget) => Ok(budget),
        };
        let batch = match queue {
            Queue::Votes => Batch::of(pool.take_votes(ENTRY_TRANSACTIONS_MAX, ENTRY_CONTENT_BYTES_MAX)),
            Queue::Bundles => take_bundle(budget()?, slot, pool),
            Queue::Transactions => match budget() {
                Err(QueueReason::FollowersBehind) => {
                    let light = pool.take_if(|next| self.scheduler.may_skip_wait(work_of(next)));
                    return Batch::of(Vec::from_iter(light)).ok_or(QueueReason::FollowersBehind);
                }
                budget => take_transactions(budget?, count_max, pool),
            },
        };
        batch.ok_or(QueueReason::NoTimeLeft)
    }
}

fn has_work(queue: Queue, slot: Slot, pool: &Gulfstream) -> bool {
    match queue {
        Queue::Votes => pool.held() > pool.held_transactions(),
        Queue::Bundles => pool.bundles.auction.is_ready(slot),
        Queue::Transactions => pool.held_transactions() > 0,
    }
}

/// A bundle that does not fit keeps its rank, so that no lower bid overtakes it.
fn take_bundle(mut budget: Budget<'_>, slot: Slot, pool: &mut Gulfstream) -> Option<Batch> {
    let candidate = pool.bundles.auction.take(slot)?;
    if budget.admit(candidate.transactions.iter().map(work_of)) {
        return Some(Batch::Bundle(candidate));
    }
    pool.bundles.auction.requeue(candidate, slot);
    None
}

fn take_transactions(mut budget: Budget<'_>, count_max: usize, pool: &mut Gulfstream) -> Option<Batch> {
    let mut transactions = Vec::new();
    while transactions.len() < count_max
        && let Some(next) = pool.take_if(|next| budget.admit([work_of(next)]))
    {
        transactions.push(next);
    }
    Batch::of(transactions)
}

fn work_of(transaction: &VerifiedTransaction) -> Work {
    Work::of(&transaction.transaction().message, transaction.price().cost_units)
}
