//! The leader's scheduler: sizes each batch by its measured time and by what is left of the slot.
//!
//! # Design
//!
//! ```text
//!   begin_block --> queues() --> budget() --> admit() ... --> started() --> the caller executes --> finished()
//!                      ^            ^  ^                                                              |
//!                      |            |  +-- TimeModel: how long each kind of transaction takes <-------+
//!                      |            +----- ReplayDebt: work that the followers have yet to confirm <--+
//!                      +------------------------------------------------------------------------------+
//! ```
//!
//! Agave limits each thread's work by requested compute units, which suits machines that can fill a block in a slot. A
//! laptop may be a hundred times slower, and a transaction may request a hundred times what it uses. So this scheduler
//! plans in time, and learns that time from the batches that it has run.
//!
//! The *followers* are the other validators, which must replay our blocks before they can vote.
//!
//! The caller owns the queues and their order. It offers each queue's transactions to a [`Budget`], best first, and stops
//! at the first that is refused. It must keep the block open until the batch is recorded, however long that takes.
//!
//! # Invariants
//! - A batch comes from one queue, so votes never share the fate of other work. They wait for at most one batch.
//! - Nothing is too long to be scheduled. Work that does not fit runs alone, early in a slot.
//! - A queue that was waiting when a block began gets a batch in it, however late, unless the followers are behind.
//! - A batch that took too long raises its estimate at once, so the same work comes back in smaller batches.
//! - A kind that has not just been measured starts with a small batch, and long batches at most double.
//!
//! # What this module does not know
//! Prices, banks, cost limits and consensus. Nothing here affects whether a block is valid.

mod budget;
mod replay_debt;
#[cfg(test)]
mod tests;
mod time_model;

pub(crate) use budget::Budget;
pub(crate) use time_model::Work;

use replay_debt::ReplayDebt;
use std::time::Duration;
use sundog_marks::Mark;
use sundog_types::{Now, Slot};
use time_model::TimeModel;

/// The most cost units of a transaction that need not wait for the followers. A transfer with a priority fee fits.
const LIGHT_UNITS_MAX: u64 = 20_000;

/// Where a batch comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Queue {
    Votes,
    Bundles,
    Transactions,
}

/// Why a queue gets no batch for now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wait {
    /// What is left of the slot is too short.
    NextSlot,
    /// The followers have yet to confirm the work of earlier blocks.
    Followers,
}

/// A leader slot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SlotPlan {
    /// The slot of the block that it builds on.
    pub parent: Slot,
    /// When its block should end. For a leader that is late, this has passed already.
    pub ends: Now,
    /// The length of a slot on this chain.
    pub length: Duration,
}

/// The turns that have been taken in one block.
#[derive(Default)]
struct Turns {
    /// Indexed by [`Queue`]. A queue is owed a batch if it was waiting when the block began, and has had none yet. It
    /// gets that batch even if the time is up. Votes always start out as owed.
    is_owed: [bool; 3],
    /// Whether the last batch was votes.
    follows_votes: bool,
    /// Whether the last batch other than votes was a bundle.
    follows_bundle: bool,
    /// Whether it has had a batch of single transactions.
    has_transactions: bool,
    is_time_up: bool,
}

/// Plans the batches of a leader's blocks, one at a time.
#[derive(Default)]
pub(crate) struct Scheduler {
    model: TimeModel,
    debt: ReplayDebt,
    slot: SlotPlan,
    turns: Turns,
}

impl Scheduler {
    /// Starts on a block, for which these queues are waiting already.
    pub(crate) fn begin_block(&mut self, slot: SlotPlan, waiting: impl IntoIterator<Item = Queue>) {
        self.slot = slot;
        self.turns = Turns::default();
        // The votes for the parent arrive only after the block has begun.
        for queue in waiting.into_iter().chain([Queue::Votes]) {
            self.turns.is_owed[queue as usize] = true;
        }
    }

    /// Notes which blocks above the root the next block builds on. Only their work can hold its transactions back.
    pub(crate) fn set_fork(&mut self, root: Slot, is_on_fork: impl Fn(Slot) -> bool) {
        self.debt.set_fork(root, is_on_fork);
    }

    /// Notes that consensus wants the block to end. Only the queues that are owed a batch still get one.
    pub(crate) const fn time_up(&mut self) {
        self.turns.is_time_up = true;
    }

    /// The queues to try for the next batch, in order. Votes alternate with other work, and bundles with single
    /// transactions, so that none can starve another.
    pub(crate) fn queues(&self) -> impl Iterator<Item = Queue> + use<> {
        let Turns {
            is_owed,
            follows_votes,
            follows_bundle,
            is_time_up,
            ..
        } = self.turns;
        let mut order = [Queue::Votes, Queue::Bundles, Queue::Transactions];
        if follows_bundle {
            order.swap(1, 2);
        }
        if follows_votes {
            order.rotate_left(1);
        }
        order
            .into_iter()
            .filter(move |queue| !is_time_up || is_owed[*queue as usize])
    }

    /// The time for a batch of bundles or transactions. Votes are cheap and need none.
    ///
    /// # Errors
    /// Why the queue must wait.
    pub(crate) fn budget(&self, now: Now, queue: Queue, confirmed: Slot) -> Result<Budget<'_>, Wait> {
        let SlotPlan { parent, ends, length } = self.slot;
        if self.debt.is_too_high(now, confirmed, parent, length) {
            Mark::FollowersBehind.hit();
            return Err(Wait::Followers);
        }

        // Work that does not fit early in a slot would hardly fit better into the next.
        let left = ends.since(now);
        let may_overrun = left >= length / 2 || self.turns.is_owed[queue as usize];
        if left.is_zero() && !may_overrun {
            return Err(Wait::NextSlot);
        }
        Ok(Budget::new(&self.model, now, length, left, may_overrun))
    }

    /// Whether the best-paying transaction may run although the followers are behind. Each block takes one that is
    /// light, so that a transfer which outbids the load waits only for the work that is already in blocks.
    pub(crate) const fn may_skip_wait(&self, work: Work) -> bool {
        !self.turns.has_transactions && work.requested_units <= LIGHT_UNITS_MAX
    }

    /// When the block that was begun last should end.
    pub(crate) const fn block_ends(&self) -> Now {
        self.slot.ends
    }

    /// Notes that a batch from this queue is being executed.
    pub(crate) fn started(&mut self, queue: Queue) {
        self.turns.is_owed[queue as usize] = false;
        self.turns.follows_votes = queue == Queue::Votes;
        self.turns.has_transactions |= queue == Queue::Transactions;
        if queue != Queue::Votes {
            self.turns.follows_bundle = queue == Queue::Bundles;
        }
    }

    /// Learns from a batch for our block in `slot`, given the cost units that each transaction used. Votes and rejected
    /// transactions are left out.
    pub(crate) fn finished(&mut self, now: Now, slot: Slot, mut batch: Vec<(Work, u64)>, took: Duration) {
        if !batch.is_empty() {
            self.model.learn(now, &mut batch, took);
            self.debt.add(now, slot, took);
        }
    }

    /// Counts the time that we took to replay transactions of another leader's block. The other followers need it too.
    pub(crate) fn replayed(&mut self, now: Now, slot: Slot, took: Duration) {
        self.debt.add(now, slot, took);
    }
}
