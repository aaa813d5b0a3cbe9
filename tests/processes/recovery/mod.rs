//! Nodes that crash, fall behind or join late, and clusters that restart.

mod bulk_sync;
mod bulk_sync_abuse;
mod crashes;
mod given_archives;
mod hard_fork;
mod joining;
mod ledger_repair;
mod ledger_retention;
mod power_cuts;
mod rejoining;
#[cfg(target_os = "linux")]
mod stalled_disk;
mod state_sync;
