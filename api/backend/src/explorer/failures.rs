//! Says in one line why a transaction was rejected by preflight, or failed in a block.

use crate::explorer::explain::{explain, explain_with};
use solana_transaction_error::TransactionError;
use sundog_ledger::Ledger;
use sundog_node::{View, fee_payer_problem};
use sundog_reports::{
    queries::failures::FailureKind,
    telemetry::{Failure, Failures},
};
use sundog_types::executed::ExecutedTransaction;

/// The failure of a transaction that preflight refused. Details that depend on the chain's state are worked out now,
/// since the sender will probably fund the account and try again.
pub fn rejection(at: u64, simulated: ExecutedTransaction, view: &View) -> Failure {
    // The client chose which of these banks to simulate on.
    let banks = [&view.finalized, &view.confirmed, &view.processed];
    let why = match &simulated.meta.status {
        Err(error) if !is_instruction_error(&simulated) => banks
            .into_iter()
            .find_map(|bank| fee_payer_problem(bank, &simulated.transaction, error))
            .or_else(|| explain_with(&simulated, Some(&view.processed)).error?.message),
        _ => None,
    };

    // A common surprise: the airdrop has landed, but preflight ran on an older bank.
    let payer = simulated.transaction.message.static_account_keys().first();
    let is_newly_funded = simulated.meta.status == Err(TransactionError::AccountNotFound)
        && payer.is_some_and(|payer| view.processed.balance(payer) > 0);

    let mut failure = Failure::rejected(at, simulated);
    failure.why = why.unwrap_or(failure.why);
    if is_newly_funded {
        failure.why += "; a newer block funds it, so wait or use a lower `preflightCommitment`";
    }
    failure
}

/// The failures to list, with their errors named. A transaction that was dropped or rejected but landed later is left out.
#[must_use]
pub(crate) fn lasting_failures(failures: &Failures, ledger: &Ledger) -> Vec<Failure> {
    let mut lasting = Vec::new();
    for failure in failures.iter() {
        let positions = ledger.positions(&failure.signature).unwrap_or_default();
        let line = if failure.kind == FailureKind::Failed {
            let position = positions.into_iter().find(|(slot, _)| Some(slot.get()) == failure.slot);
            let executed = position.and_then(|(slot, index)| ledger.transaction_at(slot, index).ok()?);
            executed.and_then(|executed| explain(&executed).error_line())
        } else if positions.is_empty() {
            let simulated = failure
                .simulated
                .as_deref()
                .filter(|simulated| is_instruction_error(simulated));
            simulated.and_then(|simulated| explain(simulated).error_line())
        } else {
            continue;
        };
        lasting.push(Failure {
            why: line.unwrap_or_else(|| failure.why.clone()),
            ..failure.clone()
        });
    }
    lasting
}

/// Whether a program failed, as opposed to a check of the whole transaction, such as its fee or blockhash.
pub(crate) fn is_instruction_error(executed: &ExecutedTransaction) -> bool {
    matches!(executed.meta.status, Err(TransactionError::InstructionError(..)))
}
