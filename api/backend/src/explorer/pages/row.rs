//! A transaction as one row of a list.

use crate::explorer::explain::explain;
use sundog_reports::queries::{forks::Standing, pages::Row};
use sundog_types::{Pubkey, RpcSlot, executed::ExecutedTransaction};

/// What the rows of one block have in common.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowBlock {
    pub(super) number: RpcSlot,
    pub(super) standing: Standing,
    /// In seconds since the Unix epoch.
    pub(super) time: i64,
}

impl RowBlock {
    /// The row of the transaction at an index of the block. It has the balance of `account` and no other.
    pub(super) fn row(self, index: u32, executed: &ExecutedTransaction, account: Option<&Pubkey>) -> Row {
        let account = account.map(ToString::to_string);
        let mut explanation = explain(executed);
        explanation.logs.clear();
        explanation.instructions.retain(|call| call.depth == 0 || call.failed);
        explanation
            .balances
            .retain(|balance| Some(&balance.address) == account.as_ref());

        Row {
            signature: executed.signature().to_string(),
            slot: self.number,
            index,
            standing: self.standing,
            time: self.time,
            payer: executed.addresses().next().map(ToString::to_string),
            explanation,
        }
    }
}
