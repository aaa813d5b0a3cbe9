//! `surfnet_cloneProgramAccount`: a copy of an upgradeable program at another address.

use super::{apply, cheater, fetch, take_address};
use crate::{Chain, RpcError, methods::send::newest, params::Params};
use serde_json::Value;
use solana_account::Account;
use solana_sdk_ids::bpf_loader_upgradeable;
use sundog_cheats::{Cheat, program};
use sundog_types::Pubkey;

/// Where a program account holds the address of its data account.
const DATA_ADDRESS: std::ops::Range<usize> = 4..36;

fn data_address(program: &Pubkey) -> Pubkey {
    Pubkey::find_program_address(&[program.as_ref()], &bpf_loader_upgradeable::ID).0
}

pub(in crate::methods) fn clone_program_account(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(2, 2)?;
    let source = take_address(&mut params, 0)?;
    let destination = take_address(&mut params, 1)?;
    fetch(chain, &[source])?;

    let bank = chain.bank(newest(chain));
    let read = |address: Pubkey| {
        let account = bank.account(&address)?.map(Account::from);
        account.ok_or_else(|| RpcError::invalid_params(format!("Account {address} not found")))
    };
    let mut program = read(source)?;
    let code_address = program::data_address(&program);
    // For any other kind of account, Surfpool reports that the data account is missing.
    let code = read(code_address.unwrap_or_else(|| data_address(&source)))?;
    if code_address.is_none() {
        return Err(RpcError::invalid_params(format!(
            "Account {source} is not a program account"
        )));
    }
    let copy_address = data_address(&destination);
    program.data[DATA_ADDRESS].copy_from_slice(copy_address.as_ref());
    let cheats = vec![
        Cheat::SetAccount {
            address: copy_address,
            change: code.into(),
        },
        Cheat::SetAccount {
            address: destination,
            change: program.into(),
        },
    ];
    drop(bank);
    apply(chain, cheats)
}
