//! Files and the database: how they are read, written and checked.

pub mod files;
pub mod keypair;
pub mod latency;
pub mod ledger_files;
pub mod log_file;
pub mod snapshots;
pub mod store;
pub mod text;
pub mod tower_file;
