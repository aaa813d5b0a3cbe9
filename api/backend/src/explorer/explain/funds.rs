//! Names the account and the missing amount behind an error about funds. It states an amount only if that is certain.

use solana_account::ReadableAccount as _;
use solana_message::{AccountKeys, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{compute_budget, system_program};
use solana_system_interface::instruction::SystemInstruction;
use spl_token_2022_interface::instruction::TokenInstruction;
use sundog_runtime::Bank;
use sundog_types::executed::{StatusMeta, TokenBalance};

/// The tag of the token programs' `Transfer`.
const TOKEN_TRANSFER: u8 = 3;

/// What is known about a failed transaction.
pub(super) struct Evidence<'a> {
    pub keys: &'a AccountKeys<'a>,
    pub meta: &'a StatusMeta,
    /// Its instructions and their cross-program invocations, in the order in which they started.
    pub calls: &'a [CompiledInstruction],
}

impl Evidence<'_> {
    /// For a system instruction that could not debit its first account.
    pub(super) fn lamports(&self, call: usize) -> Option<String> {
        let account = self.keys.get((*self.calls[call].accounts.first()?).into())?;

        // The system program logs both amounts.
        let mut logs = self.meta.logs.iter().flatten().rev();
        let amounts = logs.find_map(|line| line.strip_prefix("Transfer: insufficient lamports "))?;
        let (balance, needed) = amounts.split_once(", need ")?;
        let missing = needed.parse::<u64>().ok()?.checked_sub(balance.parse().ok()?)?;
        Some(format!(
            "{account} has {balance} lamports and needs {needed} ({missing} missing)"
        ))
    }

    /// For a token instruction that could not debit its first account.
    pub(super) fn tokens(&self, call: usize) -> Option<String> {
        let instruction = &self.calls[call];
        // Programs still use the unchecked `Transfer`, which Token-2022 deprecates.
        let needed = match instruction.data.split_first()? {
            (&TOKEN_TRANSFER, amount) => u64::from_le_bytes(*amount.first_chunk()?),
            _ => match TokenInstruction::unpack(&instruction.data).ok()? {
                TokenInstruction::TransferChecked { amount, .. }
                | TokenInstruction::Burn { amount }
                | TokenInstruction::BurnChecked { amount, .. } => amount,
                _ => return None,
            },
        };

        let index = *instruction.accounts.first()?;
        let account = self.keys.get(index.into())?;
        let Some(before) = self
            .meta
            .pre_token_balances
            .iter()
            .find(|balance| balance.account_index == index)
        else {
            return Some(format!("{account} needs {needed} base units"));
        };
        let shown = |amount| {
            super::ui_amount(&TokenBalance {
                amount,
                ..before.clone()
            })
        };

        // We know the shortfall only if no earlier token instruction touched the account, and the balance really is too
        // low. A delegate gets the same error when it exceeds its allowance.
        let is_unchanged = self.calls[..call].iter().all(|earlier| {
            earlier.program_id_index != instruction.program_id_index || !earlier.accounts.contains(&index)
        });

        let held = shown(before.amount);
        let wanted = shown(needed);
        Some(if is_unchanged && needed > before.amount {
            format!(
                "{account} has {held} tokens and needs {wanted} ({} missing)",
                shown(needed - before.amount)
            )
        } else {
            format!("{account} had {held} tokens before the transaction, and this instruction takes {wanted}")
        })
    }

    /// For an account that the transaction would have left below the rent-exempt minimum.
    pub(super) fn rent(&self, index: u8, bank: Option<&Bank>) -> Option<String> {
        let account = self.keys.get(index.into())?;
        let Some(bank) = bank else {
            return Some(format!("{account} would not be rent-exempt"));
        };
        let existed = self.meta.pre_balances.get(usize::from(index)) != Some(&0);
        let size = bank
            .account(account)
            .filter(|_| existed)
            .map_or(0, |account| account.data().len());

        if let Some((balance, size)) = self.balance_and_size_after(index, size)
            && balance < bank.rent_minimum(size)
        {
            let minimum = bank.rent_minimum(size);
            let missing = minimum - balance;
            return Some(format!(
                "{account} would have {balance} lamports, and needs {minimum} to be rent-exempt ({missing} missing)"
            ));
        }

        let minimum = bank.rent_minimum(size);
        Some(format!(
            "{account} would not be rent-exempt, which takes {minimum} lamports at its current size of {size} bytes"
        ))
    }

    /// The balance and size that an account would have had. The runtime records neither for a failed transaction, so this
    /// is known only if nothing but plain system instructions named the account.
    fn balance_and_size_after(&self, index: u8, mut size: usize) -> Option<(u64, usize)> {
        // The first account pays the fee.
        let fee = if index == 0 { self.meta.fee } else { 0 };
        let mut balance = self.meta.pre_balances.get(usize::from(index))?.checked_sub(fee)?;

        for call in self.calls.iter().filter(|call| call.accounts.contains(&index)) {
            match *self.keys.get(call.program_id_index.into())? {
                compute_budget::ID => continue,
                system_program::ID => {}
                _ => return None,
            }
            let (lamports, space) = match bincode::deserialize::<SystemInstruction>(&call.data).ok()? {
                SystemInstruction::Transfer { lamports } => (lamports, None),
                SystemInstruction::CreateAccount { lamports, space, .. } => (lamports, Some(space)),
                _ => return None,
            };

            // Both instructions move lamports from their first account to their second.
            if call.accounts.first() == Some(&index) {
                balance = balance.checked_sub(lamports)?;
            }
            if call.accounts.get(1) == Some(&index) {
                balance = balance.checked_add(lamports)?;
                size = space.map_or(Some(size), |space| usize::try_from(space).ok())?;
            }
        }
        Some((balance, size))
    }
}
