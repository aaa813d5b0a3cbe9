//! What each protocol did on this node, for `sundog poh`, `turbine`, `gulfstream` and `gossip`.

mod gossip;
pub(crate) mod gulfstream;
pub(crate) mod poh;
pub mod shreds;
pub(crate) mod turbine;

use crate::explorer::forks::Forks;
use serde_json::Value;
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_reports::queries::{Facts as _, subject::Subject};
use sundog_types::RpcSlot;

/// A node's answer about Proof of History, Gulf Stream or gossip. Other subjects, and slots without a block, have none.
///
/// # Errors
/// If the ledger cannot be read.
pub fn describe(subject: &Subject, ledger: &Ledger, view: &View) -> Result<Option<Value>, LedgerError> {
    match subject {
        Subject::Poh(number) => {
            let report = poh::describe(&Forks::new(ledger, view)?, RpcSlot::new(number.get()))?;
            Ok(report.map(|report| report.to_json()))
        }
        Subject::GulfStream => Ok(Some(gulfstream::describe(view).to_json())),
        Subject::Gossip { until_ms, limit } => Ok(Some(gossip::describe(view, *until_ms, *limit).to_json())),
        _ => Ok(None),
    }
}
