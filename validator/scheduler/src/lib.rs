//! The leader's scheduler: sizes each batch by its measured time and by what is left of the slot.
//!
//! This crate is internal to Sundog, and offers no stable API.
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
//! The caller owns the queues and their order. It offers each queue's transactions to a [`Budget`], best first, and stops
//! at the first that is refused. It must keep the block open until the batch is recorded, however long that takes.
//!
//! # Example
//!
//! ```
//! use std::time::Duration;
//! use sundog_scheduler::{Queue, Scheduler, SlotPlan, Work};
//! use sundog_types::{Now, Slot};
//!
//! let (now, length) = (Now::default(), Duration::from_millis(400));
//! let mut scheduler = Scheduler::default();
//! scheduler.begin_block(SlotPlan { parent: Slot::ZERO, ends: now.after(length), length }, []);
//!
//! // The scheduler has not seen this program yet, so it takes few of its calls.
//! let call = Work { kind: 7, requested_units: 1_400_000 };
//! let mut budget = scheduler.budget(now, Queue::Transactions, Slot::ZERO).expect("the slot has just begun");
//! assert_eq!((0..40).take_while(|_| budget.admit([call])).count(), 3);
//! ```
//!
//! # Invariants
//! - A batch comes from one queue, so votes never share the fate of other work. They wait for at most one batch.
//! - Nothing is too long to be scheduled. Work that does not fit runs alone, early in a slot.
//! - A queue that was waiting when a block began gets a batch in it, however late, unless the followers are behind.
//! - A batch that took too long raises its estimate at once, so the same work comes back in smaller batches.
//!
//! # What this crate does not know
//! Prices, banks, cost limits and consensus. Nothing here affects whether a block is valid.

mod budget;
mod replay_debt;
mod scheduler;
#[cfg(test)]
mod tests;
mod time_model;

pub use budget::Budget;
pub use scheduler::{Queue, Scheduler, SlotPlan, Wait};
pub use time_model::Work;
