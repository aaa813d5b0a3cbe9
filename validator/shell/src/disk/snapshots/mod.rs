//! When a node takes a snapshot, and how it fetches one.

mod ancestry;
mod error;
pub mod fetch;
mod new_ledger;
mod nodes;
mod state_sync;
pub mod taker;
