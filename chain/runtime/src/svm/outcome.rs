//! The outcome of a transaction, extracted from the SVM's result.

use super::{
    Cost, Environment, TransactionView, cost,
    engine::{Execution, Processed, Program},
};
use crate::retained;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_svm_transaction::svm_message::SVMStaticMessage as _;
use std::sync::Arc;
use sundog_types::{
    Pubkey,
    executed::{InnerInstructions, StatusMeta},
};

/// The outcome of a transaction.
#[derive(Default)]
pub(crate) struct Outcome {
    /// What is known of it once it is in a block.
    pub(crate) meta: StatusMeta,
    /// If false, it could not be loaded, and only the fee is taken.
    pub(crate) executed: bool,
    /// It neither loaded nor wrote any account of a program other than the system program.
    pub(crate) fast: bool,
    /// The previous state of each account in `writes`.
    pub(crate) before: Vec<Option<AccountSharedData>>,
    /// The part of its fee that it pays for priority.
    pub(crate) priority_fee: u64,
    pub(crate) loaded_bytes: u32,
    pub(crate) cost: Cost,
    /// One bit for each account that it locked for writing. Those of a plain transfer are in `writes`.
    pub(crate) locked: u128,
    /// Accounts to store.
    pub(crate) writes: Vec<(Pubkey, AccountSharedData)>,
    /// For simulation: all accounts after the transaction, if it was executed and succeeded.
    pub(crate) after: Vec<(Pubkey, AccountSharedData)>,
    pub(crate) programs: Vec<Program>,
    /// Its inputs, to be retained if it is committed.
    pub(crate) retained: Option<Arc<retained::Execution>>,
}

pub(super) fn outcome(processed: Processed, tx: &TransactionView<'_>, environment: &Environment<'_>) -> Outcome {
    let Processed {
        status,
        fees,
        units,
        loaded_bytes,
        before,
        after,
        accounts,
        execution,
    } = processed;
    let features = environment.features;
    let mut charged_units = units;
    if environment.settings.compute_unit_limit.is_some() {
        // The leader reserved only the requested units. Charging more could overfill its block and make it invalid.
        charged_units = charged_units.min(cost::before(tx, features).programs);
    }
    let cost = cost::after(tx, features, charged_units, loaded_bytes);
    let meta = StatusMeta {
        status,
        fee: fees.total_fee(),
        pre_balances: before.0,
        post_balances: after.0,
        // A transaction that fails to load only pays its fee. Agave reports null for it, and not empty lists.
        inner_instructions: None,
        logs: None,
        pre_token_balances: before.1,
        post_token_balances: after.1,
        loaded_addresses: tx.loaded().clone(),
        return_data: None,
        compute_units: Some(units),
        cost_units: Some(cost.units()),
    };
    let mut outcome = Outcome {
        meta,
        priority_fee: fees.prioritization_fee(),
        loaded_bytes,
        cost,
        locked: tx.writable,
        writes: accounts,
        ..Outcome::default()
    };
    if let Some(execution) = execution {
        take_execution(&mut outcome, execution, tx, environment.lists_accounts);
    }
    outcome
}

fn take_execution(outcome: &mut Outcome, execution: Execution, tx: &TransactionView<'_>, lists_accounts: bool) {
    let Execution {
        logs,
        calls,
        return_data,
        touched,
        programs,
    } = execution;
    let calls = (0_u8..).zip(calls).filter(|(_, calls)| !calls.is_empty());
    outcome.executed = true;
    outcome.meta.logs = Some(logs);
    outcome.meta.inner_instructions = Some(
        calls
            .map(|(index, instructions)| InnerInstructions { index, instructions })
            .collect(),
    );
    outcome.meta.return_data = return_data;
    if outcome.meta.status.is_err() {
        return;
    }
    if lists_accounts {
        outcome.after.clone_from(&outcome.writes);
    }
    let mut is_stored = (0..outcome.writes.len()).map(|index| {
        tx.writes(index)
            && touched.as_ref().is_none_or(|touched| touched[index])
            && (!tx.is_invoked(index) || tx.is_instruction_account(index))
    });
    outcome.writes.retain(|_| is_stored.next() == Some(true));
    for (_, account) in &mut outcome.writes {
        // An account without lamports does not exist, whatever its data says.
        if account.lamports() == 0 {
            *account = AccountSharedData::default();
        }
    }
    outcome.programs = programs;
}
