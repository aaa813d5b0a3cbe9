//! Alpenglow's Votor: votes, certificates, ready parents and timeouts.
//!
//! # Design
//!
//! ```text
//!                      +------------------------ Votor ------------------------+
//!  Vote -------------> | Pool --enough stake--> certificates --> ready parents | --> Send, Ready, Finalized
//!  Certificate ------> |   |                         |               |         |
//!  Block, Parent ----> |   +-------> voting rules <--+--- timers <---+         | --> Fetch
//!                      |                  |                                    |
//!  Signed, Saved ----> |   vote leaves <--+-- History, durable and signed      | --> Sign, Save
//!                      +-------------------------------------------------------+
//! ```
//!
//! # Invariants
//! - A vote leaves only after the history that holds it is durable.
//! - No vote conflicts with one in the history, and none is cast for a slot that the history has forgotten.
//! - The finalized slot only rises.
//! - Every pool is bounded, whatever peers send.
//!
//! # What this crate does not know
//! Sockets, clocks, files, banks and secret keys. It takes only verified votes and certificates, and it does not know
//! who leads.
#![doc = ""]
#![doc = include_str!("../ESSAY.md")]

mod certificates;
mod history;
mod machine;
mod outbox;
mod pool;
mod ports;
mod rules;
#[cfg(test)]
mod tests;
mod timers;

pub use history::{History, HistoryError};
pub use machine::{Config, Votor};
pub use ports::{Effect, EpochRanks, Input, Refusal};
pub use timers::{TIMEOUT_MARGIN, window_of};
