//! Released items from when this crate held the whole validator.

pub mod config;
pub(crate) mod forks;
pub mod io;
pub(crate) mod node;

pub mod localnet {
    pub use sundog_cluster::{Cluster, ClusterNode, Layout, LocalnetArgs};

    /// Runs `sundog localnet`.
    pub fn run(args: LocalnetArgs) -> anyhow::Result<()> {
        sundog_cluster::run(&args, &crate::cli::ledger::restart::NodeLedgers)
    }
}
