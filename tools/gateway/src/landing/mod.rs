//! What happens to a transaction between its acceptance and a block. Everything here blocks its thread.

mod leaders;
mod market;

pub(crate) use leaders::{Leaders, fork};
pub(crate) use market::{Market, congest};

use crate::{fault::SEND, pool::Pool, server::Shared};
use serde_json::Value;
use sundog_faults::{Diversion, DiversionStep};

/// Gives orders to the cluster, in the words of `sundog localnet`.
pub trait Control: Send + Sync {
    /// Carries out an order, such as `skip 1 --for 16slots`.
    fn order(&self, line: &str) -> anyhow::Result<()>;
    /// Ends what an order began.
    fn undo(&self, line: &str) -> anyhow::Result<()>;
    /// Has a node lose or delay the copies of a transaction that it forwards. Returns once the node has the order.
    fn divert(&self, node: usize, diversion: Diversion) -> anyhow::Result<()>;
}

/// Gives the primary node an order about one transaction. `None` if it cannot take it.
pub(crate) fn divert(shared: &Shared, signature: &str, step: DiversionStep) -> Option<()> {
    let diversion = Diversion { signature: signature.parse().ok()?, step };
    shared.control.divert(shared.pool.primary, diversion).ok()
}

/// Sends a transaction through a node. Returns its signature if the node accepted it.
pub(crate) fn submit(pool: &Pool, node: usize, params: &Value) -> Option<String> {
    pool.client(node).call_as(SEND, params).ok()
}
