//! Released items that Sundog itself no longer uses.

use crate::{mechanisms::turbine, trace};
use serde::Serialize;
use serde_json::{Value, json};
use sundog_gulfstream::Mark;
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_queries::transaction::TransactionReport;
use sundog_telemetry::{Failures, Note, NoteKind, Numbering};
use sundog_types::{RpcSlot, Signature, Slot};

/// What a node knows of a transaction.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub struct Trace {
    report: TransactionReport,
    #[serde(skip)]
    marks: Vec<Mark>,
}

impl Trace {
    /// Builds the trace from the ledger, and from the `marks` that Gulf Stream recorded for the transaction.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn read(signature: &Signature, marks: &[Mark], ledger: &Ledger, view: &View) -> Result<Self, LedgerError> {
        Ok(Self { report: trace::read(signature, marks, ledger, view)?, marks: marks.to_vec() })
    }

    /// Adds the transaction's preflight rejection, or why it was dropped.
    #[must_use]
    pub fn with_rejection(mut self, signature: &Signature, failures: &Failures) -> Self {
        trace::add_failures(&mut self.report, signature, &self.marks, failures);
        self
    }
}

/// Every arrival of the block with this number. `None` if the node has no record of it.
#[must_use]
pub fn of_block(ledger: &Ledger, view: &View, number: Slot) -> Option<Value> {
    Some(json!(turbine::report(ledger, view, RpcSlot::new(number.get())).ok()??))
}

/// Renumbers the text of an older node's notes. Their other fields keep the ledger's slots.
pub fn renumber_messages(notes: &mut [Note], numbering: &Numbering) {
    for note in notes {
        match &mut note.what {
            NoteKind::Event(text) => *text = numbering.message(text),
            NoteKind::State(state) => state.why = state.why.as_ref().map(|why| numbering.message(why)),
            _ => {}
        }
    }
}
