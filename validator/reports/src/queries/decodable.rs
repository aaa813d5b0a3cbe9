//! Finds the parts of a reply that an IDL can decode.

use crate::queries::{
    Answer,
    explanation::{Explanation, InstructionDetails},
    pages::{AccountPage, HoldingsPage, ListPage, Row, SlotPage},
    query::amend,
    subject::Subject,
    transaction::TransactionReport,
};
use serde_json::Value;

/// A part of a reply that depends on a program's IDL.
pub enum Part<'a> {
    /// A transaction, with the details of each instruction.
    Execution(&'a mut Explanation, &'a mut [InstructionDetails]),
    /// A transaction in a list.
    Row(&'a mut Explanation),
    /// An account, with its data in base64.
    Account {
        owner: &'a str,
        data: &'a str,
        decoded: &'a mut Option<Value>,
    },
    Program {
        address: &'a str,
        outline: &'a mut Option<Value>,
    },
}

/// Visits each execution of a transaction.
pub fn visit_transaction(report: &mut TransactionReport, visit: &mut dyn FnMut(Part<'_>)) {
    let blocks = report
        .blocks
        .iter_mut()
        .map(|block| (&mut block.explanation, &mut block.details));
    let rejection = report
        .rejection
        .as_mut()
        .map(|rejection| (&mut rejection.explanation, &mut rejection.details));
    for (explanation, details) in blocks.chain(rejection) {
        if let Some(explanation) = explanation {
            visit(Part::Execution(explanation, details));
        }
    }
}

/// Visits each part of the answers about a subject.
pub fn visit_pages(subject: &Subject, answers: &mut [Answer], visit: &mut dyn FnMut(Part<'_>)) {
    let mut visit_rows = |rows: &mut [Row]| rows.iter_mut().for_each(|row| visit(Part::Row(&mut row.explanation)));
    match subject {
        Subject::Feed(_) | Subject::History { .. } => amend(answers, |page: &mut ListPage| visit_rows(&mut page.rows)),
        Subject::Block { .. } => amend(answers, |page: &mut SlotPage| {
            if let Some(contents) = &mut page.contents {
                visit_rows(&mut contents.rows);
            }
        }),
        Subject::Account(_) => amend(answers, |page: &mut AccountPage| {
            visit(Part::Program {
                address: &page.address,
                outline: &mut page.idl,
            });
            for state in page.states.iter_mut().flatten() {
                let data = state.data.as_deref().unwrap_or_default();
                visit(Part::Account {
                    owner: &state.owner,
                    data,
                    decoded: &mut state.decoded,
                });
            }
        }),
        Subject::Holdings(_) => amend(answers, |page: &mut HoldingsPage| {
            for account in page.owned.iter_mut().flatten() {
                visit(Part::Account {
                    owner: &account.owner,
                    data: &account.data,
                    decoded: &mut account.decoded,
                });
            }
        }),
        _ => {}
    }
}
