//! A transaction as one row of a list.

use crate::{explain::explain, forks::Standing};
use serde::Serialize;
use sundog_telemetry::explanation::Explanation;
use sundog_types::{Pubkey, executed::ExecutedTransaction};

/// The rows of one page of a list.
pub(super) const PAGE_ROWS: usize = 25;

/// What the rows of one block have in common.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowBlock {
    /// The slot as RPC numbers it.
    pub(super) number: u64,
    pub(super) standing: Standing,
    /// In seconds since the Unix epoch.
    pub(super) time: i64,
}

#[derive(Debug, Serialize)]
pub(super) struct Row {
    signature: String,
    slot: u64,
    index: u32,
    standing: Standing,
    time: i64,
    payer: Option<String>,
    /// Without logs, and without the inner instructions that succeeded.
    explanation: Explanation,
}

impl Row {
    /// The row of the transaction at an index of a block. It has the balance of `account` and no other.
    pub(super) fn new(block: RowBlock, index: u32, executed: &ExecutedTransaction, account: Option<&Pubkey>) -> Self {
        let account = account.map(ToString::to_string);
        let mut explanation = explain(executed);
        explanation.logs.clear();
        explanation.instructions.retain(|call| call.depth == 0 || call.failed);
        explanation.balances.retain(|balance| Some(&balance.address) == account.as_ref());

        Self {
            signature: executed.signature().to_string(),
            slot: block.number,
            index,
            standing: block.standing,
            time: block.time,
            payer: executed.addresses().next().map(ToString::to_string),
            explanation,
        }
    }
}
