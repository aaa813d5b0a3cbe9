//! The SVM of Agave 3.1.12, for chains with the 3.1 rules.
//!
//! It mirrors `v4` and shares no code with it on purpose: these rules are frozen, while `v4` follows each new release.

mod adapter;
mod processor;

use super::{
    TransactionView,
    engine::{Budget, Engine, Processor, Syscalls},
    forks::Forks,
    syscalls,
};
use crate::rules::Active;
use adapter::Lent;
use solana_message::compiled_instruction::CompiledInstruction;
use solana_sdk_ids as ids;
use solana_transaction_error::TransactionError;
use std::sync::{Arc, RwLock};
use sundog_types::Pubkey;
use v3_compute_budget_instruction::instructions_processor::process_compute_budget_instructions;
use v3_feature_set::{self as gates, FeatureSet};
use v3_program_runtime::{
    execution_budget::SVMTransactionExecutionBudget,
    invoke_context::BuiltinFunctionWithContext,
    loaded_programs::{ProgramCacheForTxBatch, ProgramRuntimeEnvironments},
    solana_sbpf::{elf::Executable, verifier::RequisiteVerifier},
};
use v3_reserved_account_keys::ReservedAccountKeys;
use v3_svm_transaction::svm_message::SVMMessage as _;
use v3_syscalls::{create_program_runtime_environment_v1, create_program_runtime_environment_v2};

/// A builtin program: its address, the name in its account, its entrypoint, and the gate that it needs.
type Builtin = (Pubkey, &'static str, BuiltinFunctionWithContext, Option<Pubkey>);

const LOADER: BuiltinFunctionWithContext = v3_bpf_loader_program::Entrypoint::vm;

const BUILTINS: [Builtin; 9] = [
    (
        ids::system_program::ID,
        "system_program",
        v3_system_program::system_processor::Entrypoint::vm,
        None,
    ),
    (
        ids::vote::ID,
        "vote_program",
        v3_vote_program::vote_processor::Entrypoint::vm,
        None,
    ),
    (
        ids::bpf_loader_deprecated::ID,
        "solana_bpf_loader_deprecated_program",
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
        v3_compute_budget_program::Entrypoint::vm,
        None,
    ),
    (
        ids::loader_v4::ID,
        "loader_v4",
        v3_loader_v4_program::Entrypoint::vm,
        Some(gates::enable_loader_v4::ID),
    ),
    (
        ids::zk_token_proof_program::ID,
        "zk_token_proof_program",
        v3_zk_token_proof_program::Entrypoint::vm,
        Some(gates::zk_token_sdk_enabled::ID),
    ),
    (
        ids::zk_elgamal_proof_program::ID,
        "zk_elgamal_proof_program",
        v3_zk_elgamal_proof_program::Entrypoint::vm,
        Some(gates::zk_elgamal_proof_program_enabled::ID),
    ),
];

pub(super) struct Release {
    set: FeatureSet,
    /// The default limits of a transaction.
    budget: SVMTransactionExecutionBudget,
    /// The syscalls and SBPF versions that programs may use.
    runtime: ProgramRuntimeEnvironments,
}

impl Release {
    pub(super) fn new(active: &Active) -> Self {
        let mut set = FeatureSet::default();
        active.iter().for_each(|(id, slot)| set.activate(id, *slot));
        let budget =
            SVMTransactionExecutionBudget::new_with_defaults(set.is_active(&gates::raise_cpi_nesting_limit_to_8::ID));
        let programs = create_program_runtime_environment_v1(&set.runtime_features(), &budget, false, false);
        let runtime = ProgramRuntimeEnvironments {
            program_runtime_v1: Arc::new(programs.expect("the syscalls have distinct names")),
            program_runtime_v2: Arc::new(create_program_runtime_environment_v2(&budget, false)),
        };
        Self { set, budget, runtime }
    }

    fn active_builtins(&self) -> impl Iterator<Item = Builtin> {
        BUILTINS
            .into_iter()
            .filter(|(.., gate)| gate.is_none_or(|gate| self.set.is_active(&gate)))
    }
}

impl Engine for Release {
    fn reserved(&self) -> Vec<Pubkey> {
        let mut reserved = ReservedAccountKeys::default();
        reserved.update_active_set(&self.set);
        reserved.active.into_iter().collect()
    }

    fn builtins(&self) -> Vec<(Pubkey, &'static str)> {
        self.active_builtins().map(|(id, name, ..)| (id, name)).collect()
    }

    fn budget(&self, keys: &[Pubkey], instructions: &[CompiledInstruction]) -> Result<Budget, TransactionError> {
        let program = |called: &CompiledInstruction| &keys[usize::from(called.program_id_index)];
        let called = instructions
            .iter()
            .map(|called| (program(called), adapter::instruction(called)));
        let limits = process_compute_budget_instructions(called, &self.set).map_err(adapter::error)?;
        Ok(Budget {
            units: limits.compute_unit_limit,
            unit_price: limits.compute_unit_price,
            priority_fee: limits.get_prioritization_fee(),
            heap_bytes: limits.updated_heap_bytes,
            loaded_bytes: limits.loaded_accounts_bytes.get(),
        })
    }

    fn durable_nonce(&self, tx: &TransactionView<'_>) -> Option<Pubkey> {
        let only_static = self.set.is_active(&gates::require_static_nonce_account::ID);
        Lent::new(tx).get_durable_nonce(only_static).copied()
    }

    fn load(&self, elf: &[u8]) -> Result<(), String> {
        let runtime = Arc::clone(&self.runtime.program_runtime_v1);
        let program = Executable::load(elf, runtime).map_err(|error| error.to_string())?;
        program.verify::<RequisiteVerifier>().map_err(|error| error.to_string())
    }

    fn syscalls(&self, elf: &[u8]) -> Option<Syscalls> {
        let program = Executable::load(elf, Arc::clone(&self.runtime.program_runtime_v1)).ok()?;
        // In this release's draft of SBPF v3, the verifier checks syscalls, and they have their own opcode.
        let is_static = program.get_sbpf_version().static_syscalls();
        let mut found = Syscalls::new();
        for (_, hash) in syscalls::calls(program.get_text_bytes().1) {
            if !is_static && program.get_function_registry().lookup_by_key(hash).is_none() {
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
        let runtime = Arc::clone(&self.runtime.program_runtime_v1);
        let loader = &ids::bpf_loader_upgradeable::ID;
        let id = &Pubkey::default();
        v3_bpf_loader_program::deploy_program(None, &mut deployed, runtime, id, loader, elf.len(), elf, slot).is_ok()
    }

    fn processor(self: Arc<Self>, slot: u64, epoch: u64, forks: &Arc<RwLock<Forks>>) -> Box<dyn Processor> {
        Box::new(processor::BankProcessor::new(self, slot, epoch, forks))
    }
}
