//! The parsers behind `jsonParsed`, for the dashboard and `sundog explain`. Nothing here imports an account.
//!
//! Results have the same JSON fields as those of [`Idl::describe_instruction`] and [`Idl::describe_account`].

use crate::{
    BankView,
    encoding::{
        accounts::parsed,
        tokens::{Token, plain_amount, token_account},
    },
    error::Expired,
    idl::{Idl, registry::Versions},
};
use serde_json::{Value, json};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_account_decoder::{parse_account_data::ParsedAccount, parse_token::is_known_spl_token_id};
use solana_message::{AccountKeys, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{compute_budget, sysvar};
use solana_transaction_status::{UiInstruction, UiParsedInstruction, parse_ui_instruction};
use std::sync::Arc;
use sundog_types::Pubkey;

/// The newest IDL that a cheatcode has registered for a program.
pub fn registered_idl(bank: &dyn BankView, program: &Pubkey) -> Result<Option<Arc<Idl>>, Expired> {
    Ok(Versions::of(bank, program)?.newest(bank.slot().get()))
}

/// An account's `program`, `name` and `fields`, if a built-in parser knows its owner.
pub fn account(bank: &dyn BankView, address: &Pubkey, account: &AccountSharedData) -> Result<Option<Value>, Expired> {
    Ok(parsed(bank, address, account)?.and_then(fields_of))
}

fn fields_of(mut parsed: ParsedAccount) -> Option<Value> {
    let name = parsed.parsed.get("type")?.as_str()?.to_owned();
    let mut fields = parsed.parsed["info"].take();
    if let Some(fields) = fields
        .as_object_mut()
        .filter(|_| parsed.program == "bpf-upgradeable-loader")
    {
        // This is the whole ELF file.
        fields.remove("data");
    }
    Some(json!({"program": parsed.program, "name": name, "fields": fields}))
}

/// The `uiAmountString` of a mint's supply or of a token account's balance, with the mint's scale or interest.
pub fn token_amount(bank: &dyn BankView, account: &AccountSharedData) -> Result<Option<String>, Expired> {
    if !is_known_spl_token_id(account.owner()) {
        return Ok(None);
    }
    let amount = match token_account(account.data()) {
        Some(held) => Token::held(bank, account.data())?.map(|token| token.amount(held.amount)),
        None => Token::parse(bank, account.data())?.map(|token| token.amount(token.supply)),
    };
    Ok(amount.map(|amount| amount.ui_amount_string))
}

/// The `uiAmountString` of a balance before or after a transaction.
#[must_use]
pub fn transaction_token_amount(amount: u64, decimals: u8) -> String {
    plain_amount(amount, decimals).ui_amount_string
}

/// An instruction's `program`, `name`, `arguments` and `account_names`, if a built-in parser knows its program.
#[must_use]
pub fn instruction(program: &Pubkey, accounts: &[Pubkey], data: &[u8]) -> Option<Value> {
    if *program == compute_budget::ID {
        return compute_budget_instruction(data);
    }
    // The parsers mix accounts with arguments, and one address can have several roles. With a different placeholder
    // at each position, their output shows which name belongs to which.
    let mut keys: Vec<Pubkey> = (0..u8::MAX).zip(accounts).map(placeholder).collect();
    let count = keys.len() as u8;
    let placeholders: Vec<String> = keys.iter().map(ToString::to_string).collect();
    keys.push(*program);
    let keys = AccountKeys::new(&keys, None);
    let compiled = CompiledInstruction::new_from_raw_parts(count, data.to_vec(), (0..count).collect());
    let shown = parse_ui_instruction(&compiled, &keys, None);
    let UiInstruction::Parsed(UiParsedInstruction::Parsed(mut parsed)) = shown else {
        return None;
    };
    if parsed.parsed.is_string() {
        return Some(json!({"program": parsed.program, "arguments": {"memo": parsed.parsed}, "account_names": []}));
    }
    let mut arguments = parsed.parsed["info"].take();
    let mut names = vec![None; placeholders.len()];
    if take_accounts("", &mut arguments, &placeholders, &mut names) {
        arguments = json!({});
    }
    Some(
        json!({"program": parsed.program, "name": parsed.parsed["type"], "arguments": arguments, "account_names": names}),
    )
}

fn placeholder((position, address): (u8, &Pubkey)) -> Pubkey {
    // These tell the two layouts of a stake instruction apart.
    if [sysvar::clock::ID, sysvar::rent::ID].contains(address) {
        return *address;
    }
    let mut bytes = [0xa5; 32];
    bytes[0] = position;
    Pubkey::new_from_array(bytes)
}

/// Removes the placeholders from a value, and records the label of each. Returns whether nothing else is left.
fn take_accounts(label: &str, value: &mut Value, placeholders: &[String], names: &mut [Option<String>]) -> bool {
    match value {
        Value::String(text) => {
            let Some(position) = placeholders.iter().position(|placeholder| placeholder == text) else {
                return false;
            };
            names[position].get_or_insert_with(|| label.to_owned());
            true
        }
        Value::Array(items) if !items.is_empty() => {
            items.retain_mut(|item| !take_accounts(label, item, placeholders, names));
            items.is_empty()
        }
        Value::Object(fields) if !fields.is_empty() => {
            fields.retain(|label, field| !take_accounts(label, field, placeholders, names));
            fields.is_empty()
        }
        _ => false,
    }
}

/// Agave has no parser for this program.
fn compute_budget_instruction(data: &[u8]) -> Option<Value> {
    let (tag, operand) = data.split_first()?;
    let word = || operand.first_chunk().copied().map(u32::from_le_bytes);
    let (name, arguments) = match tag {
        1 => ("requestHeapFrame", json!({"bytes": word()?})),
        2 => ("setComputeUnitLimit", json!({"units": word()?})),
        3 => (
            "setComputeUnitPrice",
            json!({"microLamports": u64::from_le_bytes(*operand.first_chunk()?)}),
        ),
        4 => ("setLoadedAccountsDataSizeLimit", json!({"bytes": word()?})),
        _ => return None,
    };
    Some(json!({"program": "compute-budget", "name": name, "arguments": arguments, "account_names": []}))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_sdk_ids::{stake, system_program};

    const WALLET: Pubkey = Pubkey::new_from_array([7; 32]);
    const TOKEN: Pubkey = sundog_cheats::token::TOKEN;

    fn parts(program: Pubkey, accounts: &[Pubkey], data: &[u8]) -> Value {
        let decoded = instruction(&program, accounts, data).expect("a built-in parser knows it");
        json!([decoded["name"], decoded["account_names"], decoded["arguments"]])
    }

    #[test]
    fn an_address_with_several_roles_has_the_right_name_at_each_position() {
        let create = solana_system_interface::instruction::create_account(&WALLET, &WALLET, 5, 8, &WALLET);
        let arguments = json!({"lamports": 5, "space": 8, "owner": WALLET.to_string()});
        assert_eq!(
            parts(system_program::ID, &[WALLET; 3], &create.data),
            json!(["createAccount", ["source", "newAccount", null], arguments])
        );
        assert_eq!(
            parts(TOKEN, &[WALLET; 5], &[3, 9, 0, 0, 0, 0, 0, 0, 0]),
            json!(["transfer", ["source", "destination", "multisigAuthority", "signers", "signers"], {"amount": "9"}])
        );
    }

    #[test]
    fn a_stake_instruction_is_named_with_and_without_its_sysvar() {
        let deactivate = [5, 0, 0, 0];
        assert_eq!(
            parts(stake::ID, &[WALLET, sysvar::clock::ID, WALLET], &deactivate),
            json!(["deactivate", ["stakeAccount", "clockSysvar", "stakeAuthority"], {}])
        );
        assert_eq!(
            parts(stake::ID, &[WALLET; 2], &deactivate)[1],
            json!(["stakeAccount", "stakeAuthority"])
        );
    }

    #[test]
    fn malformed_instructions_are_not_decoded() {
        assert_eq!(
            parts(compute_budget::ID, &[], &[2, 1, 1, 0, 0]),
            json!(["setComputeUnitLimit", [], {"units": 257}])
        );
        for program in [compute_budget::ID, system_program::ID, TOKEN, WALLET] {
            for data in [&[][..], &[3], &[255; 40]] {
                assert_eq!(instruction(&program, &[WALLET; 300], data), None);
            }
        }
    }
}
