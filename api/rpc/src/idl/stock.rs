//! Names the instructions and errors of the programs that every chain has, which publish no IDL.

use solana_address::Address as Pubkey;
use solana_instruction_error::InstructionError;
use solana_message::{AccountKeys, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{compute_budget, stake, system_program};
use solana_stake_interface::error::StakeError;
use solana_system_interface::error::SystemError;
use solana_transaction_status::parse_instruction;
use spl_token_2022_interface::{check_spl_token_program_account, error::TokenError};
use std::fmt::{Debug, Display};

/// The compute budget instructions by their first byte. Agave has no parser for them.
const BUDGET_INSTRUCTIONS: [&str; 5] = [
    "unused",
    "requestHeapFrame",
    "setComputeUnitLimit",
    "setComputeUnitPrice",
    "setLoadedAccountsDataSizeLimit",
];
/// Agave's parsers insist on an instruction's accounts, and none needs more than this.
const ACCOUNTS: usize = 16;

/// What a program and one of its instructions are called.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstructionName {
    pub program: String,
    /// `None` if the program has no names for its instructions, as the memo program has none.
    pub instruction: Option<String>,
}

/// The names that `jsonParsed` uses. `None` for any other program, and for data that is no instruction.
#[must_use]
pub fn name_instruction(program: &Pubkey, data: &[u8]) -> Option<InstructionName> {
    if *program == compute_budget::ID {
        let name = data.first().and_then(|tag| BUDGET_INSTRUCTIONS.get(usize::from(*tag)));
        return Some(InstructionName {
            program: "compute-budget".to_owned(),
            instruction: name.map(|name| (*name).to_owned()),
        });
    }

    let instruction = CompiledInstruction {
        program_id_index: 0,
        accounts: vec![0; ACCOUNTS],
        data: data.to_vec(),
    };
    let parsed = parse_instruction::parse(program, &instruction, &AccountKeys::new(&[*program], None), None).ok()?;
    Some(InstructionName {
        instruction: parsed.parsed["type"].as_str().map(str::to_owned),
        program: parsed.program,
    })
}

/// The name and message of an error. A custom one is only a number, whose meaning depends on the program.
#[must_use]
pub fn name_error(program: &Pubkey, error: &InstructionError) -> Option<(String, String)> {
    let InstructionError::Custom(code) = *error else {
        return Some(named(error));
    };
    match *program {
        system_program::ID => SystemError::try_from(code).ok().map(named),
        // bincode encodes a variant as its index, which is the error code.
        stake::ID => bincode::deserialize::<StakeError>(&code.to_le_bytes()).ok().map(named),
        _ if check_spl_token_program_account(program).is_ok() => TokenError::try_from(code).ok().map(named),
        _ => None,
    }
}

/// An error's variant and its text.
pub fn named(error: impl Debug + Display) -> (String, String) {
    (
        format!("{error:?}")
            .chars()
            .take_while(char::is_ascii_alphanumeric)
            .collect(),
        error.to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");

    #[test]
    fn a_stock_programs_instruction_and_error_have_names_and_another_programs_do_not() {
        let transfer = name_instruction(&TOKEN, &[3, 1, 0, 0, 0, 0, 0, 0, 0]).expect("a transfer");
        assert_eq!(
            (transfer.program.as_str(), transfer.instruction.as_deref()),
            ("spl-token", Some("transfer"))
        );
        let error = InstructionError::Custom(12);
        assert_eq!(name_error(&TOKEN, &error).expect("a name").0, "InvalidInstruction");

        let other = Pubkey::new_from_array([7; 32]);
        assert_eq!(
            (name_instruction(&other, &[3]), name_error(&other, &error)),
            (None, None)
        );
        assert_eq!(name_instruction(&TOKEN, &[]), None);
    }
}
