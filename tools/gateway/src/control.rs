//! How the gateway injects faults into the cluster behind it.

use sundog_faults::Diversion;

/// Gives orders to the cluster, in the words of `sundog localnet`.
pub trait Control: Send + Sync {
    /// Carries out an order, such as `skip 1 --for 16slots`.
    fn order(&self, line: &str) -> anyhow::Result<()>;
    /// Ends what an order began.
    fn undo(&self, line: &str) -> anyhow::Result<()>;
    /// Has a node lose or delay the copies of a transaction that it forwards. Returns once the node has the order.
    fn divert(&self, node: usize, diversion: Diversion) -> anyhow::Result<()>;
}
