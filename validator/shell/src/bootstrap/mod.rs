//! How a node with an empty ledger gets its first state: by state sync, or from a snapshot archive.

mod ancestry;
mod error;
pub mod fetch;
mod new_ledger;
mod nodes;
mod state_sync;
