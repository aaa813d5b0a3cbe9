//! Names a transaction's error. A custom error is only a number, whose meaning depends on the program that returned it.

use solana_instruction_error::InstructionError;
use solana_transaction_error::TransactionError;
use sundog_reports::queries::explanation::ExplainedError;
use sundog_rpc::idl::stock::{self, named};
use sundog_types::Pubkey;

/// The name and message of an error. `program` is the innermost one that failed.
pub(super) fn name_error(error: &TransactionError, program: Option<Pubkey>, logs: &[String]) -> ExplainedError {
    let (code, known) = match error {
        TransactionError::InstructionError(_, InstructionError::Custom(code)) => {
            let known = program.and_then(|program| stock::name_error(&program, &InstructionError::Custom(*code)));
            let known = known.or_else(|| logs.iter().rev().find_map(|line| anchor_error(line, *code)));
            (Some(*code), known)
        }
        TransactionError::InstructionError(_, error) => (None, Some(named(error))),
        TransactionError::DuplicateInstruction(index) => {
            let message = format!("instruction {} repeats an earlier one", u16::from(*index) + 1);
            (None, Some(("DuplicateInstruction".to_owned(), message)))
        }
        error => (None, Some(named(error))),
    };

    // Always give a message, so that callers need not show the error's own text. That text numbers instructions from 0,
    // and `explain` numbers them from 1.
    let (name, message) = known.unzip();
    let message = message.or_else(|| code.map(|code| InstructionError::Custom(code).to_string()));
    ExplainedError {
        text: error.to_string(),
        code,
        name,
        message,
    }
}

/// The name and message that an Anchor program logged for an error code.
fn anchor_error(line: &str, code: u32) -> Option<(String, String)> {
    let (_, rest) = line
        .strip_prefix("Program log: AnchorError")?
        .split_once("Error Code: ")?;
    let (name, message) = rest.split_once(&format!(". Error Number: {code}. Error Message: "))?;
    Some((name.to_owned(), message.strip_suffix('.').unwrap_or(message).to_owned()))
}
