//! Finds a cluster and fetches its state.
//!
//! # Design
//!
//! ```text
//!   entrypoints   looks up their host names, and waits for one to respond
//!   spy           listens to gossip without running a node
//!   reachability  finds loopback addresses where another machine must connect
//!   joining       checks the entrypoints' shred version, and that they can reach this node
//!   archives      finds the snapshot archives that an operator has put on disk
//!   fetch         fills an empty ledger, from those, by state sync, or from a peer's archive
//!   rejoin        gets a new state for a node whose peers have purged its next block, or that is given a newer archive
//! ```
//!
//! # Invariants
//! - A fetched state becomes a ledger completely or not at all.
//!
//! # What this module does not know
//! The running node and its threads.

mod ancestry;
mod archives;
pub mod entrypoints;
mod error;
pub mod fetch;
pub mod joining;
mod new_ledger;
mod nodes;
pub mod reachability;
pub mod rejoin;
pub mod spy;
mod state_sync;
