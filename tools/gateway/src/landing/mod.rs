//! What happens to a transaction between its acceptance and a block. Everything here blocks its thread.

mod leaders;
mod market;

pub(crate) use leaders::{Leaders, fork};
pub(crate) use market::{Market, congest};

use crate::{call::Call, fault::SEND, pool::Pool};
use serde_json::{Value, json};

/// Gives orders to the cluster, in the words of `sundog localnet`.
pub trait Control: Send + Sync {
    /// Carries out an order, such as `skip 1 --for 16slots`.
    fn order(&self, line: &str) -> anyhow::Result<()>;
    /// Ends what an order began.
    fn undo(&self, line: &str) -> anyhow::Result<()>;
}

/// Checks a `sendTransaction` call as a node would, without sending it. Returns the parameters that send it later, or
/// `None` if the node would refuse it, so that the app gets the node's own error.
pub(crate) fn preflight(pool: &Pool, call: &Call) -> Option<Value> {
    if call.option("skipPreflight") != true {
        let config = json!({
            "encoding": call.option("encoding"),
            "commitment": call.commitment().name(),
            "minContextSlot": call.option("minContextSlot"),
            "sigVerify": call.option("skipSigVerify") != true,
        });
        let simulated = pool.client(pool.primary).call("simulateTransaction", &json!([call.param(0), config])).ok()?;
        if !simulated["value"]["err"].is_null() {
            return None;
        }
    }
    let mut config = call.param(1).as_object().cloned().unwrap_or_default();
    config.insert("skipPreflight".to_owned(), true.into());
    config.remove("minContextSlot");
    Some(json!([call.param(0), config]))
}

/// Sends a transaction through a node. Returns its signature if the node accepted it.
pub(crate) fn submit(pool: &Pool, node: usize, params: &Value) -> Option<String> {
    pool.client(node).call_as(SEND, params).ok()
}
