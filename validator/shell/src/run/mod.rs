//! A running node: its threads, what it shares with them, and how it starts and ends.

pub(crate) mod api;
mod failover;
pub(crate) mod peers;
mod policies;
pub(crate) mod process;
pub(crate) mod telemetry;
#[cfg(test)]
mod tests;
pub(crate) mod threads;

pub use api::{chain, evidence, feed, history, readers, streams};
pub use peers::{joining, peer_keeper, peer_stake, spy};
pub use process::{shell, supervision, validator, watch};
#[doc(hidden)]
pub use telemetry::{delivery, mechanisms, numbers};
pub use telemetry::{explain, metrics, notes, pages, pushes, shreds, trace, written};
pub use threads::{driver, lanes, recorder, round, snapshot_taker, storage_thread, workers};
