//! Files and the database: what a node keeps, and how it is read, written and checked.

pub mod files;
pub mod history;
pub mod keypair;
pub mod known_peers;
pub mod latency;
pub mod ledger_files;
pub mod log_file;
pub mod queued;
pub mod rooted;
pub mod snapshots;
pub mod storage;
pub mod store;
pub mod text;
pub mod tower_file;
pub mod written;
