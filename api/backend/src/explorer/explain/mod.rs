//! Explains an executed transaction: its instruction tree, its error by name, and its balances.

pub(crate) mod details;
mod errors;
mod funds;

use funds::Evidence;
use solana_message::{AccountKeys, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::system_program;
use solana_transaction_error::TransactionError;
use sundog_cheats::token::{TOKEN, TOKEN_2022};
use sundog_reports::queries::explanation::{Balance, Call, ExplainedError, Explanation, TokenChange};
use sundog_rpc::{chain::Simulation, idl::stock};
use sundog_runtime::{Bank, bank::failure_notes::failure_note};
use sundog_types::{
    Pubkey,
    executed::{ExecutedTransaction, InnerInstruction, StatusMeta, TokenBalance},
};

/// The bytes of an instruction's data that are kept, for an IDL to name it by its discriminator.
const HEAD_BYTES: usize = 8;

/// The explanation of a transaction that ran, or that preflight refused.
#[must_use]
pub(crate) fn explain(executed: &ExecutedTransaction) -> Explanation {
    explain_with(executed, None)
}

/// Like [`explain`]. With a bank, an error about rent also states the minimum balance, and a missing syscall is named.
pub(crate) fn explain_with(executed: &ExecutedTransaction, bank: Option<&Bank>) -> Explanation {
    let ExecutedTransaction { transaction, meta } = executed;
    let keys = AccountKeys::new(transaction.message.static_account_keys(), Some(&meta.loaded_addresses));
    let logs = meta.logs.clone().unwrap_or_default();

    let (paths, calls): (Vec<_>, Vec<_>) = call_tree(executed).into_iter().unzip();
    let mut instructions = Vec::from_iter(
        calls
            .iter()
            .zip(&paths)
            .map(|(call, path)| name_call(&keys, call, path)),
    );
    if let Err(TransactionError::InstructionError(index, _)) = meta.status {
        let number = usize::from(index) + 1;
        let subtree = paths.partition_point(|path| path[0] < number)..paths.partition_point(|path| path[0] <= number);
        mark_failed(&mut instructions[subtree], &logs);
    }

    let evidence = Evidence {
        keys: &keys,
        meta,
        calls: &calls,
    };
    let error = explain_error(&evidence, &instructions, &logs, bank);
    let balances = balances(&keys, meta);
    Explanation {
        error,
        instructions,
        logs,
        compute_units: meta.compute_units,
        fee: meta.fee,
        balances,
    }
}

/// Every instruction and cross-program invocation in the order in which they started, each with its path in the tree.
/// The path `[2, 1]` is the first call that the second instruction made.
fn call_tree(executed: &ExecutedTransaction) -> Vec<(Vec<usize>, CompiledInstruction)> {
    let mut calls = Vec::new();
    for (index, instruction) in executed.transaction.message.instructions().iter().enumerate() {
        let mut path = vec![index + 1];
        calls.push((path.clone(), instruction.clone()));

        let groups = executed.meta.inner_instructions.iter().flatten();
        for inner in groups
            .filter(|group| usize::from(group.index) == index)
            .flat_map(|group| &group.instructions)
        {
            // A top-level instruction has stack height 1, and a call is at most one level deeper than the one before.
            let InnerInstruction {
                program_id_index,
                accounts,
                data,
                stack_height,
            } = inner.clone();
            let height = (stack_height.unwrap_or(2) as usize).clamp(2, path.len() + 1);
            path.resize(height, 0);
            path[height - 1] += 1;
            calls.push((
                path.clone(),
                CompiledInstruction {
                    program_id_index,
                    accounts,
                    data,
                },
            ));
        }
    }
    calls
}

/// Names the error, and replaces its stock message if we can tell the cause. `None` if the transaction succeeded.
fn explain_error(
    evidence: &Evidence<'_>,
    calls: &[Call],
    logs: &[String],
    bank: Option<&Bank>,
) -> Option<ExplainedError> {
    let error = evidence.meta.status.as_ref().err()?;
    let culprit = calls.iter().rposition(|call| call.failed);
    let program = culprit.and_then(|culprit| calls[culprit].program.parse().ok());
    let named = errors::name_error(error, program, logs);

    let cause = match (error, culprit.zip(program), named.name.as_deref()) {
        (TransactionError::InsufficientFundsForRent { account_index }, ..) => evidence.rent(*account_index, bank),
        (_, Some((call, system_program::ID)), Some("ResultWithNegativeLamports")) => evidence.lamports(call),
        (_, Some((call, TOKEN | TOKEN_2022)), Some("InsufficientFunds")) => evidence.tokens(call),
        _ if let Some(note) = Simulation::note_in(logs) => Some(note.to_owned()),
        _ => bank.and_then(|bank| failure_note(bank, evidence.meta)),
    };
    Some(ExplainedError {
        message: cause.or(named.message),
        ..named
    })
}

/// Looks up the names of a well-known program and its instruction.
fn name_call(keys: &AccountKeys<'_>, instruction: &CompiledInstruction, path: &[usize]) -> Call {
    let program = keys
        .get(instruction.program_id_index.into())
        .copied()
        .unwrap_or_default();
    let (program_name, name) = match stock::name_instruction(&program, &instruction.data) {
        Some(name) => (Some(name.program), name.instruction),
        None => (
            (program == sundog_cheats::PROGRAM).then(|| "cheatcodes".to_owned()),
            None,
        ),
    };

    Call {
        path: path.iter().map(ToString::to_string).collect::<Vec<_>>().join("."),
        depth: path.len() - 1,
        program: program.to_string(),
        program_name,
        name,
        failed: false,
        head: instruction.data.iter().copied().take(HEAD_BYTES).collect(),
    }
}

/// Marks the calls that were running when a top-level instruction failed. The runtime logs one failure for each, and
/// each is the last call at its depth. A program cannot forge such a line, because its own start with `Program log:`.
fn mark_failed(calls: &mut [Call], logs: &[String]) {
    let is_failure = |line: &&String| {
        let mut words = line.split(' ');
        words.nth(1).is_some_and(|program| program.parse::<Pubkey>().is_ok()) && words.next() == Some("failed:")
    };
    for depth in 0..logs.iter().filter(is_failure).count().max(1) {
        if let Some(call) = calls.iter_mut().rfind(|call| call.depth == depth) {
            call.failed = true;
        }
    }
}

/// Each account's lamports and tokens before and after the transaction.
fn balances(keys: &AccountKeys<'_>, meta: &StatusMeta) -> Vec<Balance> {
    let lamports = meta.pre_balances.iter().zip(&meta.post_balances);
    let mut all = Vec::new();
    for (index, (key, (before, after))) in keys.iter().zip(lamports).enumerate() {
        let token = token_change(meta, index);
        all.push(Balance {
            address: key.to_string(),
            before: before.to_string(),
            after: after.to_string(),
            token,
        });
    }
    all
}

/// `None` unless the account with this index is a token account. One that was created or closed has 0 on that side.
fn token_change(meta: &StatusMeta, index: usize) -> Option<TokenChange> {
    let before = meta
        .pre_token_balances
        .iter()
        .find(|balance| usize::from(balance.account_index) == index);
    let after = meta
        .post_token_balances
        .iter()
        .find(|balance| usize::from(balance.account_index) == index);
    let amount = |balance: Option<&TokenBalance>| balance.map_or_else(|| "0".to_owned(), ui_amount);
    Some(TokenChange {
        mint: after.or(before)?.mint.to_string(),
        before: amount(before),
        after: amount(after),
    })
}

/// An amount in whole tokens, as RPC shows it.
fn ui_amount(balance: &TokenBalance) -> String {
    sundog_rpc::decode::transaction_token_amount(balance.amount, balance.decimals)
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_instruction::{AccountMeta, Instruction};
    use solana_instruction_error::InstructionError;
    use solana_keypair::Keypair;
    use sundog_types::{
        Hash,
        executed::{InnerInstruction, InnerInstructions},
        payments,
    };

    const APP: Pubkey = Pubkey::new_from_array([9; 32]);

    /// A budget instruction, and an app that calls the system program, then itself, and from there the token program.
    fn failed(code: u32, logs: &[String]) -> Explanation {
        let accounts = [system_program::ID, TOKEN]
            .map(|key| AccountMeta::new_readonly(key, false))
            .to_vec();
        let instructions = [
            payments::budget(1, 0)[0].clone(),
            Instruction::new_with_bytes(APP, &[7; 20], accounts),
        ];
        let transaction = payments::signed(&Keypair::new_from_array([1; 32]), &instructions, Hash::default());
        let inner = |(program, height)| InnerInstruction {
            program_id_index: transaction
                .message
                .static_account_keys()
                .iter()
                .position(|key| *key == program)
                .expect("a key") as u8,
            accounts: Vec::new(),
            data: Vec::new(),
            stack_height: Some(height),
        };
        let instructions = [(system_program::ID, 2), (APP, 2), (TOKEN, 3)].map(inner).to_vec();
        let meta = StatusMeta {
            status: Err(TransactionError::InstructionError(1, InstructionError::Custom(code))),
            inner_instructions: Some(vec![InnerInstructions { index: 1, instructions }]),
            logs: Some(logs.to_vec()),
            ..StatusMeta::default()
        };
        explain(&ExecutedTransaction { transaction, meta })
    }

    fn marked(explanation: &Explanation) -> Vec<&str> {
        explanation
            .instructions
            .iter()
            .filter(|call| call.failed)
            .map(|call| call.path.as_str())
            .collect()
    }

    #[test]
    fn the_innermost_failing_call_names_the_error() {
        let explanation = failed(
            1,
            &[TOKEN, APP, APP].map(|program| format!("Program {program} failed: 0x1")),
        );
        assert_eq!(marked(&explanation), ["2", "2.2", "2.2.1"]);
        assert_eq!(explanation.instructions[0].name.as_deref(), Some("setComputeUnitLimit"));
        assert_eq!(
            explanation.error.and_then(|error| error.name).as_deref(),
            Some("InsufficientFunds")
        );
    }

    #[test]
    fn a_caller_that_fails_after_its_calls_is_blamed_whatever_it_logs() {
        let logs = [
            "Program log: failed: not really".to_owned(),
            "Program log: AnchorError occurred. Error Code: TooLate. Error Number: 6001. Error Message: It ended."
                .to_owned(),
            format!("Program {APP} failed: custom program error: 0x1771"),
        ];
        let explanation = failed(6_001, &logs);
        assert_eq!(marked(&explanation), ["2"]);
        let error = explanation.error.expect("it failed");
        assert_eq!(
            (error.name.as_deref(), error.message.as_deref()),
            (Some("TooLate"), Some("It ended"))
        );
    }

    #[test]
    fn an_unknown_error_names_its_instruction_by_the_number_in_the_tree() {
        let line = failed(7, &[]).error_line();
        assert_eq!(line.as_deref(), Some("instruction 2: custom program error: 0x7"));
    }

    #[test]
    fn a_token_transfer_states_the_missing_amount_only_if_no_earlier_instruction_touched_the_account() {
        let source = Pubkey::new_from_array([5; 32]);
        let line = |transfers: u8| {
            let data = [&[3][..], &250_u64.to_le_bytes()].concat();
            let transfer = Instruction::new_with_bytes(TOKEN, &data, vec![AccountMeta::new(source, false)]);
            let instructions = vec![transfer; transfers.into()];
            let transaction = payments::signed(&Keypair::new_from_array([1; 32]), &instructions, Hash::default());
            let before = TokenBalance {
                account_index: 1,
                mint: APP,
                owner: APP,
                program_id: TOKEN,
                amount: 100,
                decimals: 2,
            };
            let meta = StatusMeta {
                status: Err(TransactionError::InstructionError(
                    transfers - 1,
                    InstructionError::Custom(1),
                )),
                pre_token_balances: vec![before],
                ..StatusMeta::default()
            };
            explain(&ExecutedTransaction { transaction, meta })
                .error_line()
                .expect("it failed")
        };
        assert_eq!(
            line(1),
            format!("instruction 1: InsufficientFunds (1): {source} has 1 tokens and needs 2.5 (1.5 missing)")
        );
        assert!(line(2).ends_with("had 1 tokens before the transaction, and this instruction takes 2.5"));
    }

    #[test]
    fn token_amounts_have_their_decimals() {
        let shown = |(amount, decimals)| {
            ui_amount(&TokenBalance {
                account_index: 0,
                mint: APP,
                owner: APP,
                program_id: APP,
                amount,
                decimals,
            })
        };
        assert_eq!(
            [(1_500, 3), (100, 0), (5, 4), (0, 2), (100, 1)].map(shown),
            ["1.5", "100", "0.0005", "0", "10"]
        );
    }
}
