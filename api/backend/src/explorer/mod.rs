//! A node's answers for the dashboard's explorer, `sundog explain` and `sundog trace`.
//!
//! # Design
//!
//! ```text
//!   pages/       the explorer: recent transactions, blocks and accounts
//!   explain/     what one transaction did, and why it failed
//!   trace/       one transaction's path through this node
//!   arrivals     what became of the newest transactions, for the report on their senders
//!   failures     the transactions that were rejected, dropped, or failed in a block
//!   mechanisms/  what Proof of History, Turbine, Gulf Stream and gossip did
//! ```
//!
//! The replies are the types of [`sundog_reports::queries`].
//!
//! Each node reports only what it saw, and the client merges the answers of several. Everything outside `pages/` needs
//! just a view and a ledger, so it works for simulated nodes too.
//!
//! # Invariants
//! - Nothing here changes the node or runs on its thread.
//! - Answers are computed on request, so they cost nothing while nobody asks.
//!
//! # What this module does not know
//! Sockets, other nodes' state, or how an answer is displayed.

pub mod arrivals;
mod explain;
pub mod failures;
mod forks;
pub mod mechanisms;
pub mod numbers;
mod pages;
mod questions;
#[cfg(test)]
mod tests;
mod trace;

pub use pages::Explorer;
pub use questions::Records;
