//! A running node: its threads, what it shares with them, and how it starts and ends.

mod failover;
pub(crate) mod peers;
pub(crate) mod process;
pub(crate) mod telemetry;
#[cfg(test)]
mod tests;
pub(crate) mod threads;

pub use crate::compat::moved::{
    chain, evidence, explain, feed, history, joining, lanes, mechanisms, notes, shell, shreds, spy, streams, trace,
};
pub use peers::{peer_keeper, peer_stake};
pub use process::{supervision, validator, watch};
pub use telemetry::{metrics, pages, pushes, written};
pub use threads::{driver, readers, recorder, round, snapshot_taker, storage_thread, workers};
