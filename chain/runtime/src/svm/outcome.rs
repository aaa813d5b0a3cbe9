//! The outcome of a transaction, extracted from the SVM's result.

use super::{Cost, Environment, adapter::take_back};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_program_runtime::loaded_programs::ProgramCacheEntry;
use solana_svm::{
    rollback_accounts::RollbackAccounts,
    transaction_balances::SvmTokenInfo,
    transaction_execution_result::ExecutedTransaction,
    transaction_processing_result::{ProcessedTransaction, TransactionProcessingResult},
};
use solana_transaction::sanitized::SanitizedTransaction;
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_types::{
    Pubkey,
    executed::{self, InnerInstructions, ReturnData, StatusMeta, TokenBalance},
};
use svm_message::inner_instruction::{InnerInstruction, InnerInstructionsList};

/// A program that a transaction deployed or upgraded, compiled.
pub(crate) type Program = (Pubkey, Arc<ProgramCacheEntry>);

/// The outcome of a transaction.
#[derive(Default)]
pub(crate) struct Outcome {
    /// What is known of it once it is in a block.
    pub(crate) meta: StatusMeta,
    /// If false, it could not be loaded, and only the fee is taken.
    pub(crate) executed: bool,
    /// It neither loaded nor wrote any account of a program other than the system program. Then `before` holds the
    /// previous state of each account in `writes`.
    pub(crate) plain: bool,
    pub(crate) before: Vec<Option<AccountSharedData>>,
    /// The part of its fee that it pays for priority.
    pub(crate) priority_fee: u64,
    pub(crate) loaded_bytes: u32,
    pub(crate) cost: Cost,
    /// The accounts that it locked for writing. Those of a plain transfer are in `writes`.
    pub(crate) locked: Vec<Pubkey>,
    /// Accounts to store.
    pub(crate) writes: Vec<(Pubkey, AccountSharedData)>,
    /// For simulation: all accounts after the transaction, if it was executed and succeeded.
    pub(crate) after: Vec<(Pubkey, AccountSharedData)>,
    pub(crate) programs: Vec<Program>,
}

pub(super) type Collected = (Vec<Vec<u64>>, Vec<Vec<u64>>, Vec<Vec<SvmTokenInfo>>, Vec<Vec<SvmTokenInfo>>);

/// For each transaction, the lamports and tokens of its accounts, and nothing else yet.
pub(super) fn balances(collected: Option<Collected>) -> impl Iterator<Item = StatusMeta> {
    let (before, after, tokens_before, tokens_after) = collected.unwrap_or_default();
    let lamports = before.into_iter().zip(after);
    let tokens = tokens_before.into_iter().zip(tokens_after);
    lamports.zip(tokens).map(|((pre_balances, post_balances), (tokens_before, tokens_after))| StatusMeta {
        pre_balances,
        post_balances,
        pre_token_balances: tokens_before.into_iter().map(token).collect(),
        post_token_balances: tokens_after.into_iter().map(token).collect(),
        ..StatusMeta::default()
    })
}

fn token(info: SvmTokenInfo) -> TokenBalance {
    TokenBalance {
        account_index: info.account_index,
        mint: info.mint,
        owner: info.owner,
        program_id: info.program_id,
        amount: info.amount,
        decimals: info.decimals,
    }
}

pub(super) fn outcome(
    result: TransactionProcessingResult,
    tx: &SanitizedTransaction,
    balances: StatusMeta,
    environment: &Environment<'_>,
) -> Result<Outcome, TransactionError> {
    let processed = result?;
    let fees = processed.fee_details();
    let features = environment.features;
    let mut charged_units = processed.executed_units();
    if environment.settings.compute_unit_limit.is_some() {
        // The leader reserved only the requested units. Charging more could overfill its block and make it invalid.
        charged_units = charged_units.min(Cost::before(tx, features).programs);
    }
    let cost = Cost::after(tx, features, charged_units, processed.loaded_accounts_data_size());
    let meta = StatusMeta {
        status: processed.status(),
        fee: fees.total_fee(),
        inner_instructions: Some(Vec::new()),
        logs: Some(Vec::new()),
        loaded_addresses: tx.get_loaded_addresses(),
        compute_units: Some(processed.executed_units()),
        cost_units: Some(cost.units()),
        ..balances
    };
    let mut outcome = Outcome {
        meta,
        priority_fee: fees.prioritization_fee(),
        loaded_bytes: processed.loaded_accounts_data_size(),
        cost,
        locked: written(tx).copied().collect(),
        ..Outcome::default()
    };
    match processed {
        ProcessedTransaction::FeesOnly(fees) => outcome.writes = restored(&fees.rollback_accounts),
        ProcessedTransaction::Executed(executed) => take_executed(&mut outcome, *executed, tx),
    }
    Ok(outcome)
}

fn take_executed(outcome: &mut Outcome, executed: ExecutedTransaction, tx: &SanitizedTransaction) {
    let details = executed.execution_details;
    outcome.executed = true;
    outcome.meta.logs = Some(details.log_messages.unwrap_or_default());
    outcome.meta.inner_instructions = Some(inner_instructions(details.inner_instructions.unwrap_or_default()));
    outcome.meta.return_data =
        details.return_data.map(|last| ReturnData { program_id: last.program_id, data: last.data });
    let loaded = executed.loaded_transaction;
    if outcome.meta.status.is_err() {
        outcome.writes = restored(&loaded.rollback_accounts);
        return;
    }
    let message = tx.message();
    let stored = |index: usize| {
        message.is_writable(index) && (!message.is_invoked(index) || message.is_instruction_account(index))
    };
    let accounts: Vec<_> = loaded.accounts.iter().map(|(key, account)| (*key, take_back(account))).collect();
    outcome.writes = (0..)
        .zip(&accounts)
        .filter(|(index, _)| stored(*index))
        .map(|(_, (key, account))| (*key, gone_if_empty(account.clone())))
        .collect();
    outcome.after = accounts;
    outcome.programs = executed.programs_modified_by_tx.into_iter().collect();
}

/// The accounts that a transaction locks for writing.
pub(crate) fn written(tx: &SanitizedTransaction) -> impl Iterator<Item = &Pubkey> + Clone {
    let message = tx.message();
    (0..message.account_keys().len())
        .filter(|index| message.is_writable(*index))
        .filter_map(|index| message.account_keys().get(index))
}

/// What a failed transaction leaves of its fee payer and nonce account.
fn restored(accounts: &RollbackAccounts) -> Vec<(Pubkey, AccountSharedData)> {
    accounts.iter().map(|(key, account)| (*key, take_back(account))).collect()
}

/// The calls that each instruction made, without the instructions that made none.
fn inner_instructions(calls: InnerInstructionsList) -> Vec<InnerInstructions> {
    let instruction = |call: InnerInstruction| executed::InnerInstruction {
        program_id_index: call.instruction.program_id_index,
        accounts: call.instruction.accounts,
        data: call.instruction.data,
        stack_height: Some(u32::from(call.stack_height)),
    };
    let made = (0_u8..).zip(calls).filter(|(_, calls)| !calls.is_empty());
    made.map(|(index, calls)| InnerInstructions { index, instructions: calls.into_iter().map(instruction).collect() })
        .collect()
}

/// An account without lamports does not exist, whatever its data says.
fn gone_if_empty(account: AccountSharedData) -> AccountSharedData {
    if account.lamports() == 0 { AccountSharedData::default() } else { account }
}
