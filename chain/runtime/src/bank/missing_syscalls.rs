//! Tells users which syscall a program lacks (protocol/banks.md#missing-syscalls). Blocks never depend on this.

use super::Bank;
use crate::svm::{Features, elf_in, syscalls};
use solana_account::Account;
use std::{cell::LazyCell, collections::BTreeMap};
use sundog_cheats::program::data_address;
use sundog_types::{Pubkey, executed::StatusMeta};

/// A sentence for each of these programs that calls a missing syscall, on a chain with these gates.
#[must_use]
pub fn in_genesis(accounts: &BTreeMap<Pubkey, Account>, is_active: &dyn Fn(&Pubkey) -> bool) -> Vec<String> {
    let features = LazyCell::new(|| Features::read(&|gate| is_active(gate).then_some(0)));
    let mut sentences = Vec::new();
    for (program, account) in accounts.iter().filter(|(_, account)| account.executable) {
        let elf = accounts
            .get(&data_address(account).unwrap_or(*program))
            .and_then(elf_in);
        if let Some(missing) = elf.and_then(|elf| syscalls::missing(&features, elf)) {
            sentences.push(format!("program {program} will fail where it calls {missing}"));
        }
    }
    sentences
}

/// A sentence that names the syscall for lack of which a transaction failed. It reads the program from this bank.
#[must_use]
pub fn behind_failure(bank: &Bank, meta: &StatusMeta) -> Option<String> {
    if meta.status.is_ok() {
        return None;
    }

    // The innermost program fails first.
    let (program, error) = meta.logs.iter().flatten().find_map(|line| failure_in(line))?;
    let describe = match error {
        "unsupported BPF instruction" => syscalls::missing,
        "InvalidAttribute" => syscalls::lacking_p256,
        _ => return None,
    };

    let holder = bank.account(&data_address(&bank.account(&program)?).unwrap_or(program))?;
    Some(format!(
        "program {program} calls {}",
        describe(&bank.state.features, elf_in(&holder)?)?
    ))
}

/// A program cannot forge such a line, because its own start with `Program log:`.
fn failure_in(line: &str) -> Option<(Pubkey, &str)> {
    let (program, error) = line.strip_prefix("Program ")?.split_once(" failed: ")?;
    Some((program.parse().ok()?, error))
}
