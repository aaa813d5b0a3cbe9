//! What each protocol did on this node, for `sundog poh`, `turbine`, `gulfstream` and `gossip`.

mod gossip;
pub(crate) mod gulfstream;
pub(crate) mod poh;
pub mod shreds;
pub mod turbine;

use crate::forks::Forks;
use serde_json::Value;
use sundog_ledger::{Ledger, LedgerError};
use sundog_net::page::Subject;
use sundog_node::View;

/// A node's answer about Proof of History, Gulf Stream or gossip. Other subjects, and slots without a block, have none.
///
/// # Errors
/// If the ledger cannot be read.
pub fn describe(subject: &Subject, ledger: &Ledger, view: &View) -> Result<Option<Value>, LedgerError> {
    match subject {
        Subject::Poh(number) => poh::describe(&Forks::new(ledger, view)?, *number),
        Subject::GulfStream => Ok(Some(gulfstream::describe(view))),
        Subject::Gossip { until_ms, limit } => Ok(Some(gossip::describe(view, *until_ms, *limit))),
        _ => Ok(None),
    }
}
