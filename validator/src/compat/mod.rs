//! Released items from when this crate held the whole validator.

pub mod config;
pub(crate) mod forks;
pub mod io;
pub(crate) mod node;

pub mod localnet {
    pub use sundog_cli::commands::localnet::LocalnetArgs;
    pub use sundog_localnet::{Cluster, ClusterNode, Layout};

    /// Runs `sundog localnet`.
    pub fn run(args: LocalnetArgs) -> anyhow::Result<()> {
        sundog_cli::commands::localnet::run(&args, &sundog_cli::commands::NodeLedgers)
    }
}
