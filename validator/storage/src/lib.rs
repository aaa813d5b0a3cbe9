//! Storage: the database, the tower file, snapshots and small files.
//!
//! # Design
//!
//! ```text
//!   store, ledger_files   the ledger in fjall, and the checks that find damage in its files
//!   segments              append-only files for the ledger's shreds and results
//!   tower_file            the tower, replaced atomically before each vote
//!   snapshots             archives and state-sync parts
//!   files, keypair, text  small files, read the way people save them
//!   disk, unflushed       atomic replacement, with and without waiting for the disk
//! ```
//!
//! # Invariants
//! - A file is replaced atomically or not at all.
//! - A damaged ledger is refused, never silently truncated.
//!
//! # What this crate does not know
//! Sockets, the node, and when a write is due.

pub mod account_files;
pub mod disk;
pub mod durability;
pub mod files;
pub mod identity_files;
pub mod keypair;
pub mod known_peers;
pub mod latency;
pub mod ledger_files;
pub mod log_file;
pub mod queued;
pub mod rooted;
mod segments;
pub mod snapshots;
pub mod stake_overrides;
pub mod store;
pub mod text;
pub mod tower_file;
pub mod unflushed;
pub mod yaml;
pub mod yellowstone;

// fjall accepts any later lsm-tree. Naming it pins the version whose table files `ledger_files` parses.
use lsm_tree as _;
