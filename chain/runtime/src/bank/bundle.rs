//! Judges a batch as a bundle, and measures its tip (protocol/gulfstream.md#execution).
//!
//! Executing a batch does not change the bank, so a bundle needs no rollback: the leader commits the batch or drops it.

use super::{
    Bank, Executed, Simulation,
    batch::ExecuteOptions,
    capture,
    execute::Item,
    footprint::{Footprint, References},
};
use crate::{genesis::minimum_lamports, retained::Kind};
use solana_account::Account;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use sundog_types::{Pubkey, executed::StatusMeta};

/// Jito's tip accounts on mainnet, which many apps hard-code.
pub const TIP_ACCOUNTS: [Pubkey; 8] = [
    Pubkey::from_str_const("96gYZGLnJYVFmbjzopPSU6QiEV5fGqZNyN9nmNhvrZU5"),
    Pubkey::from_str_const("HFqU5x63VTqvQss8hp11i4wVV8bD44PvwucfZ2bU7gRe"),
    Pubkey::from_str_const("Cw8CFyM9FkoMi7K7Crf6HNQqf4uEMzpKw6QNghXLvLkY"),
    Pubkey::from_str_const("ADaUMid9yfUytqMBgopwjb2DTLSokTSzL1zt6iGPaS49"),
    Pubkey::from_str_const("DfXygSm4jCyNCybVYYK6DwvWqjKee8pbDmJGcLWNDXjh"),
    Pubkey::from_str_const("ADuUkR4vqLUMWXxW9gh6D6L8pMSawimctcNZ5pGwDcEt"),
    Pubkey::from_str_const("DttWaMuVvTiduZRnguLF7jNxTgiMBZ1hyAumKUiL2KRL"),
    Pubkey::from_str_const("3AVi9Tg9Uo68tJfuvoKvqKNWKkC5wPdSSdeBnizKZ6jT"),
];
/// Jito's minimum tip.
pub const TIP_LAMPORTS_MIN: u64 = 1_000;
/// The owner of the tip accounts. It is not deployed, so tips stay where tests can see them.
const TIP_PAYMENT_PROGRAM: Pubkey = Pubkey::from_str_const("T1pyyaTNZsKv2WcRAB8oVnk93mLJw2XzjtVYqCsaHqt");

/// A bundle whose transactions all succeeded.
#[derive(Debug, Default)]
pub struct Success {
    pub tip_lamports: u64,
    /// The accounts that it writes, apart from tip accounts.
    pub written: Vec<Pubkey>,
}

/// The first transaction of a bundle that failed, or that no block can hold.
#[derive(Debug)]
pub struct Failure {
    pub index: usize,
    pub error: TransactionError,
    /// The accounts that the transaction reads or writes.
    pub accounts: Vec<Pubkey>,
}

/// A tip account for a genesis. It is rent-exempt, so that it can receive the smallest tip.
#[must_use]
pub fn tip_account() -> Account {
    Account::empty(minimum_lamports(0), &TIP_PAYMENT_PROGRAM)
}

/// The lamports that a transaction added to the tip accounts, directly or by CPI.
#[must_use]
pub fn tip_of(transaction: &VersionedTransaction, meta: &StatusMeta) -> u64 {
    let keys = transaction
        .message
        .static_account_keys()
        .iter()
        .chain(&meta.loaded_addresses.writable);
    let balances = keys.zip(meta.pre_balances.iter().zip(&meta.post_balances));
    let tips = balances.filter(|(key, _)| TIP_ACCOUNTS.contains(key));
    tips.map(|(_, (before, after))| after.saturating_sub(*before)).sum()
}

/// Decides whether a bundle that was executed on `bank` may be committed.
///
/// # Errors
/// If any of its transactions did not succeed.
pub fn outcome(bank: &Bank, executed: &Executed) -> Result<Success, Failure> {
    let mut success = Success::default();
    for (index, item) in executed.items.iter().enumerate() {
        let failure = |error: &TransactionError| Failure {
            index,
            error: error.clone(),
            accounts: used_accounts(bank, &item.transaction),
        };
        let outcome = item.result.as_ref().map_err(failure)?;
        outcome.meta.status.as_ref().map_err(failure)?;

        success.tip_lamports = success
            .tip_lamports
            .saturating_add(tip_of(&item.transaction, &outcome.meta));
        success.written.extend(
            outcome
                .writes
                .iter()
                .map(|(key, _)| *key)
                .filter(|key| !TIP_ACCOUNTS.contains(key)),
        );
    }
    Ok(success)
}

fn used_accounts(bank: &Bank, transaction: &VersionedTransaction) -> Vec<Pubkey> {
    let Ok(tx) = bank.sanitize(transaction) else {
        return transaction.message.static_account_keys().to_vec();
    };
    let references = |key: &Pubkey| bank.state.account(key).as_ref().map(References::of);
    let mut accounts = Vec::new();
    Footprint::General(&tx).for_each(&bank.state.features, references, |key, _| accounts.push(*key));
    accounts
}

/// Executes transactions in order, each on the writes of those before it, and discards the result.
#[must_use]
pub fn simulate(bank: &Bank, transactions: Vec<VersionedTransaction>) -> Vec<Simulation> {
    let options = ExecuteOptions {
        retains: Some(Kind::Simulation),
        ..ExecuteOptions::SIMULATION
    };
    let mut executed = bank.execute_with(transactions, options);
    for execution in executed
        .items
        .iter_mut()
        .filter_map(|item| item.result.as_mut().ok()?.retained.take())
    {
        capture::retained(bank).push(execution);
    }
    executed.items.into_iter().map(Item::into_simulation).collect()
}
