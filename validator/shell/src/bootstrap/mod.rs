//! How a node with an empty ledger gets its first state: by state sync, or from a snapshot archive. A node whose
//! peers have purged its next block gets a new state in the same way.

mod ancestry;
mod error;
pub mod fetch;
mod new_ledger;
mod nodes;
pub(crate) mod rejoin;
mod state_sync;
