//! The SVM of Agave 4.4.0.

mod closed_programs;
mod processor;
pub(super) mod tracer;

use super::{
    TransactionView,
    engine::{Budget, Engine, Processor, Syscalls},
    forks::Forks,
    syscalls,
};
use crate::rules::Active;
use agave_feature_set::{self as gates, FeatureSet};
use agave_reserved_account_keys::ReservedAccountKeys;
use solana_compute_budget_instruction::instructions_processor::process_compute_budget_instructions;
use solana_message::compiled_instruction::CompiledInstruction;
use solana_program_runtime::{
    deploy::deploy_program,
    execution_budget::SVMTransactionExecutionBudget,
    invoke_context::BuiltinFunctionRegisterer,
    loaded_programs::{ProgramCacheForTxBatch, ProgramRuntimeEnvironment},
    solana_sbpf::{elf::Executable, program::BuiltinFunctionDefinition as _, verifier::RequisiteVerifier},
};
use solana_sdk_ids as ids;
use solana_svm_feature_set::SVMFeatureSet;
use solana_svm_transaction::svm_message::SVMMessage;
use solana_transaction_error::TransactionError;
use std::sync::{Arc, RwLock};
use sundog_types::Pubkey;

/// A builtin program: its address, the name in its account, its entrypoint, and the gate that it needs.
type Builtin = (Pubkey, &'static str, BuiltinFunctionRegisterer, Option<Pubkey>);

const LOADER: BuiltinFunctionRegisterer = solana_bpf_loader_program::Entrypoint::register;

const BUILTINS: [Builtin; 8] = [
    (
        ids::system_program::ID,
        "solana_system_program",
        solana_system_program::system_processor::Entrypoint::register,
        None,
    ),
    (
        ids::vote::ID,
        "solana_vote_program",
        solana_vote_program::vote_processor::Entrypoint::register,
        None,
    ),
    (
        ids::bpf_loader_deprecated::ID,
        "solana_bpf_loader_program",
        LOADER,
        None,
    ),
    (ids::bpf_loader::ID, "solana_bpf_loader_program", LOADER, None),
    (
        ids::bpf_loader_upgradeable::ID,
        "solana_bpf_loader_upgradeable_program",
        LOADER,
        None,
    ),
    (
        ids::compute_budget::ID,
        "compute_budget_program",
        solana_compute_budget_program::Entrypoint::register,
        None,
    ),
    (
        ids::zk_token_proof_program::ID,
        "zk_token_proof_program",
        solana_zk_token_proof_program::Entrypoint::register,
        Some(gates::zk_token_sdk_enabled::ID),
    ),
    (
        ids::zk_elgamal_proof_program::ID,
        "zk_elgamal_proof_program",
        solana_zk_elgamal_proof_program::Entrypoint::register,
        Some(gates::zk_elgamal_proof_program_enabled::ID),
    ),
];

pub(super) struct Release {
    set: FeatureSet,
    /// The same gates as the SVM reads them. Deriving them takes a lookup for each gate, too much for every call.
    svm_set: SVMFeatureSet,
    /// The default limits of a transaction.
    budget: SVMTransactionExecutionBudget,
    /// The syscalls and SBPF versions that programs may use.
    runtime: ProgramRuntimeEnvironment,
    /// What runs in place of each builtin, in a traced execution.
    wrapper: Option<BuiltinFunctionRegisterer>,
}

impl Release {
    pub(super) fn new(active: &Active) -> Self {
        let inactive = gates::FEATURE_NAMES
            .keys()
            .filter(|id| !active.contains_key(id))
            .copied()
            .collect();
        let set = FeatureSet::new(active.iter().map(|(id, slot)| (*id, *slot)).collect(), inactive);
        let budget =
            SVMTransactionExecutionBudget::new_with_defaults(set.is_active(&gates::raise_cpi_nesting_limit_to_8::ID));
        let svm_set = set.runtime_features();
        let runtime = solana_syscalls::create_program_runtime_environment(&svm_set, &budget, false, false);
        Self {
            set,
            svm_set,
            budget,
            runtime: runtime.expect("the syscalls have distinct names"),
            wrapper: None,
        }
    }

    fn active_builtins(&self) -> impl Iterator<Item = Builtin> {
        BUILTINS
            .into_iter()
            .filter(|(.., gate)| gate.is_none_or(|gate| self.set.is_active(&gate)))
    }
}

impl Engine for Release {
    fn reserved(&self) -> Vec<Pubkey> {
        ReservedAccountKeys::all_keys_iter().copied().collect()
    }

    fn builtins(&self) -> Vec<(Pubkey, &'static str)> {
        self.active_builtins().map(|(id, name, ..)| (id, name)).collect()
    }

    fn budget(&self, keys: &[Pubkey], instructions: &[CompiledInstruction]) -> Result<Budget, TransactionError> {
        let called = instructions
            .iter()
            .map(|called| (&keys[usize::from(called.program_id_index)], called.into()));
        let limits = process_compute_budget_instructions(called, &self.set)?;
        Ok(Budget {
            units: limits.compute_unit_limit,
            unit_price: limits.compute_unit_price,
            priority_fee: limits.get_prioritization_fee(),
            heap_bytes: limits.updated_heap_bytes,
            loaded_bytes: limits.loaded_accounts_bytes.get(),
        })
    }

    fn durable_nonce(&self, tx: &TransactionView<'_>) -> Option<Pubkey> {
        SVMMessage::get_durable_nonce(tx).copied()
    }

    fn load(&self, elf: &[u8]) -> Result<(), String> {
        let program = Executable::load(elf, Arc::clone(&self.runtime)).map_err(|error| error.to_string())?;
        program.verify::<RequisiteVerifier>().map_err(|error| error.to_string())
    }

    fn syscalls(&self, elf: &[u8]) -> Option<Syscalls> {
        let program = Executable::load(elf, Arc::clone(&self.runtime)).ok()?;
        let is_static = program.get_sbpf_version().static_syscalls();
        let mut found = Syscalls::new();
        for (source, hash) in syscalls::calls(program.get_text_bytes().1) {
            // Before SBPF v3, a program also calls its own functions by a hash.
            let is_syscall = if is_static {
                source == 0
            } else {
                program.get_function_registry().lookup_by_key(hash).is_none()
            };
            if is_syscall {
                found.insert(
                    hash,
                    program
                        .get_loader()
                        .get_function_registry()
                        .lookup_by_key(hash)
                        .is_some(),
                );
            }
        }
        Some(found)
    }

    fn is_deployable(&self, elf: &[u8], slot: u64) -> bool {
        let mut deployed = ProgramCacheForTxBatch::new(slot);
        let runtime = self.runtime.clone();
        let loader = &ids::bpf_loader_upgradeable::ID;
        // Only the bank asks, to replace a core program, and those may use any SBPF version.
        deploy_program(
            None,
            &mut deployed,
            runtime,
            false,
            &Pubkey::default(),
            loader,
            elf,
            slot,
        )
        .is_ok()
    }

    fn processor(self: Arc<Self>, slot: u64, epoch: u64, forks: &Arc<RwLock<Forks>>) -> Box<dyn Processor> {
        Box::new(processor::BankProcessor::new(self, slot, epoch, forks))
    }
}
