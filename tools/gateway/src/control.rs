//! How the gateway injects faults into the cluster behind it.

use sundog_faults::Diversion;

/// Runs the fault commands of `sundog localnet` on the cluster.
pub trait Control: Send + Sync {
    /// Runs a fault command, such as `skip 1 --for 16slots`.
    fn order(&self, line: &str) -> anyhow::Result<()>;
    /// Ends the fault that a command began.
    fn undo(&self, line: &str) -> anyhow::Result<()>;
    /// Has a node lose or delay the copies of a transaction that it forwards. Returns once the node knows.
    fn divert(&self, node: usize, diversion: Diversion) -> anyhow::Result<()>;
}
