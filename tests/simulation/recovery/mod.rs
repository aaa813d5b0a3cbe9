//! Nodes that crash, fall behind or join late, and clusters that restart.

mod bulk_sync;
mod coordinated_restart;
mod crashes;
mod hard_fork;
mod rejoining;
mod state_sync;
