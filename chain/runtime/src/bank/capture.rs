//! Decides which executions a bank retains for tracing, and captures the state that they share.

use super::Bank;
use crate::{
    retained::{Retained, Setting},
    rules::Rules,
    svm::{Environment, Outcome, Source, Svm, TransactionView},
};
use solana_account::ReadableAccount as _;
use solana_sdk_ids::{compute_budget, native_loader, vote};
use std::sync::Arc;

/// The executions of this bank and of all its relatives.
#[must_use]
pub fn retained(bank: &Bank) -> &Retained {
    &bank.state.rooted_accounts.retained
}

/// Whether a bank retains executions. Only the newer SVM is traced.
pub(super) fn is_active(bank: &Bank) -> bool {
    retained(bank).is_enabled() && bank.rules() != Rules::V3_1
}

/// Whether an execution has anything to trace: it ran a deployed program, and not only builtins.
pub(super) fn is_traceable(tx: &TransactionView<'_>, outcome: &Outcome, source: &impl Source) -> bool {
    let is_deployed = |program| {
        source
            .account(program)
            .is_some_and(|(account, _)| *account.owner() != native_loader::ID)
    };
    let mut programs = tx
        .programs()
        .filter(|program| ![vote::ID, compute_budget::ID].contains(program));
    outcome.executed && programs.any(is_deployed)
}

/// What the executions of one of a bank's SVMs share.
pub(super) fn setting(bank: &Bank, svm: &Svm, environment: &Environment<'_>) -> Arc<Setting> {
    let state = &bank.state;
    svm.setting(|svm_slot, sysvars| Setting {
        slot: state.position.slot,
        svm_slot,
        epoch: state.position.epoch,
        parent_hash: state.position.parent_hash,
        features: Arc::clone(&state.features),
        deployment_gates: environment.deployment.clone(),
        rent: environment.rent.clone(),
        settings: environment.settings,
        stakes: Arc::clone(state.effective_stakes()),
        sysvars: sysvars
            .iter()
            .map(|(address, account)| retained(bank).keyframes.pack(*address, account))
            .collect(),
    })
}
