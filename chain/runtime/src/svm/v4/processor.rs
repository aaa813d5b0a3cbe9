//! Runs batches through SVM 4, and translates its results.

use super::Release;
use crate::svm::{
    Checked, Environment, Features, TransactionView,
    engine::{Balances, Execution, Processed, Processor, Program, Source},
    forks::Forks,
};
use solana_account::AccountSharedData;
use solana_message::inner_instruction::InnerInstruction as Call;
use solana_precompile_error::PrecompileError;
use solana_program_runtime::{
    execution_budget::{SVMTransactionExecutionAndFeeBudgetLimits, SVMTransactionExecutionBudget},
    loaded_programs::{BlockRelation, ForkGraph, ProgramCache, ProgramRuntimeEnvironments},
    program_cache_entry::ProgramCacheEntry,
};
use solana_svm::{
    account_loader::CheckedTransactionDetails,
    transaction_balances::SvmTokenInfo,
    transaction_execution_result::ExecutedTransaction,
    transaction_processing_result::ProcessedTransaction,
    transaction_processor::{
        ExecutionRecordingConfig, TransactionBatchProcessor, TransactionProcessingConfig,
        TransactionProcessingEnvironment,
    },
};
use solana_svm_callback::{InvokeContextCallback, TransactionProcessingCallback};
use solana_transaction_error::TransactionError;
use std::sync::{Arc, RwLock, RwLockWriteGuard};
use sundog_types::{
    Pubkey,
    executed::{InnerInstruction, ReturnData, TokenBalance},
};

pub(super) struct BankProcessor {
    release: Arc<Release>,
    svm: TransactionBatchProcessor<Forks>,
}

impl BankProcessor {
    pub(super) fn new(release: Arc<Release>, slot: u64, epoch: u64, forks: &Arc<RwLock<Forks>>) -> Self {
        let mut svm = TransactionBatchProcessor::new_uninitialized(slot, epoch);
        svm.program_runtime_environment = release.runtime.clone();
        let processor = Self { release, svm };
        processor.cache().set_fork_graph(Arc::downgrade(forks));
        for (id, _, register, _) in processor.release.active_builtins() {
            let register = processor.release.wrapper.unwrap_or(register);
            processor.svm.add_builtin(id, ProgramCacheEntry::new_builtin(register));
        }
        processor
    }

    fn cache(&self) -> RwLockWriteGuard<'_, ProgramCache<Forks>> {
        self.svm.global_program_cache.write().expect("no panic while locked")
    }

    fn details(&self, checked: &Checked) -> CheckedTransactionDetails {
        let limits = SVMTransactionExecutionAndFeeBudgetLimits {
            budget: SVMTransactionExecutionBudget {
                compute_unit_limit: checked.budget.units.into(),
                heap_size: checked.budget.heap_bytes,
                ..self.release.budget
            },
            loaded_accounts_data_size_limit: checked.budget.loaded_bytes,
            fee_details: checked.fees,
        };
        CheckedTransactionDetails::new(checked.nonce, limits)
    }
}

impl Processor for BankProcessor {
    fn child(&self, slot: u64, epoch: u64) -> Box<dyn Processor> {
        Box::new(Self {
            release: Arc::clone(&self.release),
            svm: self.svm.new_from(slot, epoch),
        })
    }

    fn read_sysvars(&self, source: &dyn Source) {
        self.svm
            .reset_and_fill_sysvar_cache_entries(&Callback { source, features: None });
    }

    fn forget_deployments(&self, slot: u64) {
        self.cache().prune_by_deployment_slot(slot);
    }

    fn prune(&self, root: u64, forks: &RwLock<Forks>) {
        // The cache first, in the order in which the SVM takes the two locks.
        let mut cache = self.cache();
        cache.prune(root, None, &forks.read().expect("no panic while locked"));
    }

    fn learn(&self, (key, entry): Program, slot: u64) {
        let entry = entry.downcast().expect("a chain has one engine");
        self.cache().assign_program(&self.release.runtime, key, slot, entry);
    }

    fn execute(
        &self,
        source: &dyn Source,
        environment: &Environment<'_>,
        transactions: &[TransactionView<'_>],
        checks: &[Checked],
    ) -> Vec<Result<Processed, TransactionError>> {
        let runtime = &self.release.runtime;
        let deployment = environment
            .deployment
            .as_ref()
            .map_or_else(|| runtime.clone(), |next| Release::new(next).runtime);
        let shared = TransactionProcessingEnvironment {
            blockhash: environment.blockhash.0,
            blockhash_lamports_per_signature: environment.blockhash.1,
            alpenglow_migration_succeeded: environment.features.has(&crate::genesis::ALPENGLOW_GATE),
            epoch_total_stake: environment.epoch_total_stake,
            feature_set: self.release.svm_set,
            program_runtime_environments: ProgramRuntimeEnvironments::new(runtime.clone(), deployment),
            rent: environment.rent.clone(),
        };
        let config = TransactionProcessingConfig {
            recording_config: ExecutionRecordingConfig::new_single_setting(environment.records),
            log_messages_bytes_limit: environment
                .settings
                .log_messages_bytes_limit
                .map(|bytes| bytes as usize),
            drop_noop_transactions: !environment.is_replay,
            ..TransactionProcessingConfig::default()
        };
        let checks = checks.iter().map(|checked| Ok(self.details(checked))).collect();
        let callback = Callback {
            source,
            features: Some(environment.features),
        };
        let mut output =
            self.svm
                .load_and_execute_sanitized_transactions(&callback, transactions, checks, &shared, &config);
        super::closed_programs::unify_logs(&mut output.processing_results);

        let (before, after, tokens_before, tokens_after) = output
            .balance_collector
            .map(|collector| collector.into_vecs())
            .unwrap_or_default();
        let mut balances = balances(before, tokens_before).zip(balances(after, tokens_after));
        let results = output
            .processing_results
            .into_iter()
            .map(|result| (result, balances.next().unwrap_or_default()));
        results
            .map(|(result, balances)| Ok(processed(result?, balances)))
            .collect()
    }
}

fn balances(lamports: Vec<Vec<u64>>, tokens: Vec<Vec<SvmTokenInfo>>) -> impl Iterator<Item = Balances> {
    let token = |SvmTokenInfo {
                     account_index,
                     mint,
                     amount,
                     owner,
                     program_id,
                     decimals,
                 }| TokenBalance {
        account_index,
        mint,
        owner,
        program_id,
        amount,
        decimals,
    };
    lamports.into_iter().zip(
        tokens
            .into_iter()
            .map(move |tokens| tokens.into_iter().map(token).collect()),
    )
}

fn processed(result: ProcessedTransaction, (before, after): (Balances, Balances)) -> Processed {
    let status = result.status();
    let fees = result.fee_details();
    let units = result.executed_units();
    let loaded_bytes = result.loaded_accounts_data_size();
    let (accounts, execution) = match result {
        ProcessedTransaction::FeesOnly(unloaded) => (unloaded.rollback_accounts.iter().cloned().collect(), None),
        ProcessedTransaction::NoOp(_) => (Vec::new(), None),
        ProcessedTransaction::Executed(executed) => {
            let (accounts, execution) = execution(*executed);
            (accounts, Some(execution))
        }
    };
    Processed {
        status,
        fees,
        units,
        loaded_bytes,
        before,
        after,
        accounts,
        execution,
    }
}

fn execution(executed: ExecutedTransaction) -> (Vec<(Pubkey, AccountSharedData)>, Execution) {
    let ExecutedTransaction {
        loaded_transaction: loaded,
        execution_details: details,
        programs_modified_by_tx,
    } = executed;
    let call = |Call {
                    instruction,
                    stack_height,
                }| InnerInstruction {
        program_id_index: instruction.program_id_index,
        accounts: instruction.accounts,
        data: instruction.data,
        stack_height: Some(stack_height.into()),
    };
    let calls = details.inner_instructions.into_iter().flatten();
    let execution = Execution {
        logs: details.log_messages.unwrap_or_default(),
        calls: calls.map(|calls| calls.into_iter().map(call).collect()).collect(),
        return_data: details.return_data.map(|last| ReturnData {
            program_id: last.program_id,
            data: last.data,
        }),
        touched: Some(loaded.touched_flags),
        programs: programs_modified_by_tx
            .into_iter()
            .map(|(key, entry)| (key, entry as _))
            .collect(),
    };
    let accounts = if details.status.is_ok() {
        loaded.accounts
    } else {
        loaded.rollback_accounts.iter().cloned().collect()
    };
    (accounts, execution)
}

struct Callback<'a> {
    source: &'a dyn Source,
    /// `None` while only sysvars are read.
    features: Option<&'a Features>,
}

impl Callback<'_> {
    /// The SVM treats the cheat program as a precompile that does nothing. The bank checks and applies its calls.
    fn is_cheat_program(&self, program: &Pubkey) -> bool {
        let authority = |(account, _): (AccountSharedData, u64)| sundog_cheats::authority(&account);
        *program == sundog_cheats::PROGRAM && self.source.account(program).and_then(authority).is_some()
    }
}

impl TransactionProcessingCallback for Callback<'_> {
    fn get_account_shared_data(&self, key: &Pubkey) -> Option<AccountSharedData> {
        self.source.account(key).map(|(account, _)| account)
    }
}

impl InvokeContextCallback for Callback<'_> {
    fn get_epoch_stake(&self) -> u64 {
        self.source.epoch_stake(None)
    }

    fn get_epoch_stake_for_vote_account(&self, vote_account: &Pubkey) -> u64 {
        self.source.epoch_stake(Some(vote_account))
    }

    fn is_precompile(&self, program: &Pubkey) -> bool {
        self.features.is_some_and(|features| features.is_precompile(program)) || self.is_cheat_program(program)
    }

    fn process_precompile(&self, program: &Pubkey, data: &[u8], all: Vec<&[u8]>) -> Result<(), PrecompileError> {
        if self.is_cheat_program(program) {
            return Ok(());
        }
        self.features
            .ok_or(PrecompileError::InvalidPublicKey)?
            .run_precompile(program, data, &all)
    }
}

impl ForkGraph for Forks {
    fn relationship(&self, a: u64, b: u64) -> BlockRelation {
        match self.order(a, b) {
            Some(std::cmp::Ordering::Less) => BlockRelation::Ancestor,
            Some(std::cmp::Ordering::Equal) => BlockRelation::Equal,
            Some(std::cmp::Ordering::Greater) => BlockRelation::Descendant,
            None => BlockRelation::Unrelated,
        }
    }
}
