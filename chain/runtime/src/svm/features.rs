//! Feature gates, and the settings that depend on them.

use super::Limits;
use crate::genesis::Inflation;
use agave_feature_set::{
    FEATURE_NAMES, FeatureSet, increase_cpi_account_info_limit, pico_inflation, raise_cpi_nesting_limit_to_8,
};
use agave_reserved_account_keys::ReservedAccountKeys;
use agave_syscalls::{create_program_runtime_environment_v1, create_program_runtime_environment_v2};
use solana_program_runtime::{
    execution_budget::{SVMTransactionExecutionBudget, SVMTransactionExecutionCost},
    loaded_programs::ProgramRuntimeEnvironments,
};
use solana_svm_feature_set::SVMFeatureSet;
use std::sync::Arc;
use sundog_types::Pubkey;

/// Identifies the gates that the runtime knows. Clients show it.
pub const FEATURE_SET: u32 = 0xf6c5_0aa3;

/// The active feature gates, with the settings that depend on them.
pub(crate) struct Features {
    pub(super) set: FeatureSet,
    pub(super) svm: SVMFeatureSet,
    pub(crate) reserved: ReservedAccountKeys,
    /// The active reserved keys in ascending order, for faster lookups.
    reserved_keys: Vec<Pubkey>,
    pub(super) environments: ProgramRuntimeEnvironments,
    pub(super) costs: SVMTransactionExecutionCost,
    /// What fits into a block.
    pub(crate) limits: Limits,
    /// Whether programs may call eight levels deep instead of four.
    pub(super) deep_calls: bool,
}

impl Features {
    /// Reads the gates. `activated` returns the slot in which a gate was activated, or `None` if it is not active.
    pub(crate) fn read(activated: &dyn Fn(&Pubkey) -> Option<u64>) -> Self {
        let mut set = FeatureSet::default();
        for id in FEATURE_NAMES.keys() {
            if let Some(slot) = activated(id) {
                set.activate(id, slot);
            }
        }
        let mut reserved = ReservedAccountKeys::default();
        reserved.update_active_set(&set);
        let mut reserved_keys: Vec<Pubkey> = reserved.active.iter().copied().collect();
        reserved_keys.sort_unstable();
        let svm = set.runtime_features();
        let deep_calls = set.is_active(&raise_cpi_nesting_limit_to_8::ID);
        let budget = SVMTransactionExecutionBudget::new_with_defaults(deep_calls);
        let programs = create_program_runtime_environment_v1(&svm, &budget, false, false);
        let environments = ProgramRuntimeEnvironments {
            program_runtime_v1: Arc::new(programs.expect("the system calls have distinct names")),
            program_runtime_v2: Arc::new(create_program_runtime_environment_v2(&budget, false)),
        };
        let costs = SVMTransactionExecutionCost::new_with_defaults(set.is_active(&increase_cpi_account_info_limit::ID));
        let limits = Limits::read(&set);
        Self { set, svm, reserved, reserved_keys, environments, costs, limits, deep_calls }
    }

    /// Whether an account is reserved, so that no transaction may write it.
    pub(super) fn is_reserved(&self, key: &Pubkey) -> bool {
        self.reserved_keys.binary_search(key).is_ok()
    }

    /// The slot in which inflation began.
    pub(crate) fn inflation_since(&self) -> u64 {
        let full = self.set.full_inflation_features_enabled();
        let full = full.iter().filter_map(|gate| self.activated(gate)).min();
        full.or_else(|| self.activated(&pico_inflation::ID)).unwrap_or(0)
    }

    /// The inflation that begins when these gates become active.
    pub(crate) fn inflation_of(&self, new: &[Pubkey]) -> Option<Inflation> {
        let full = self.set.full_inflation_features_enabled();
        let is_full = new.iter().any(|gate| full.contains(gate));
        let is_pico = new.contains(&pico_inflation::ID);
        if is_full { Some(Inflation::FULL) } else { is_pico.then_some(Inflation::PICO) }
    }

    /// The slot in which a gate became active.
    pub(crate) fn activated(&self, id: &Pubkey) -> Option<u64> {
        self.set.activated_slot(id)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_feature_set_is_that_of_the_reference() {
        let id = agave_feature_set::ID.to_bytes();
        assert_eq!(super::FEATURE_SET.to_le_bytes(), id[..4]);
    }
}
