//! Answers RPC, gRPC and explorer requests from a running node, with the rules for cheats, forks and pacing.
//!
//! This crate is internal, apart from what `sundog-shell` re-exports.
//!
//! # Design
//!
//! ```text
//!  JSON-RPC ------+              +--> bank_facts, history   read the published banks and the ledger
//!  gRPC streams --+-> NodeChain -+--> faucet, cheats/       sign transactions and submit them to the node
//!  light proofs --+              +--> clients/              decide when an app hears of a confirmation
//! ```
//!
//! [`NodeChain`] is the only type that implements [`sundog_rpc::Chain`]. It reaches the node through a [`NodeHandle`],
//! which holds the [`handles`] that the node's thread shares. The [`explorer`] answers the dashboard and the tools.
//!
//! # Invariants
//! - Nothing here runs on the node's thread.
//! - State changes only through transactions, so cheats and imports go through consensus too.
//!
//! # What this crate does not know
//! Settings, or how the node's threads start and stop.

mod bank_facts;
pub mod chain;
mod cheats;
mod clients;
pub mod explorer;
mod faucet;
pub mod handles;
mod history;
mod node;
mod remote_faucet;
pub mod view;

pub use bank_facts::BankFacts;
pub use chain::NodeChain;
pub use node::NodeHandle;
