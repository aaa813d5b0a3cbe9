//! Runs batches through SVM 3.1, and translates its results.

use super::{
    Release,
    adapter::{self, Lent, take_back},
    gates,
};
use crate::svm::{
    Checked, Environment, Features, TransactionView,
    engine::{Balances, Execution, Processed, Processor, Program, Source},
    forks::Forks,
};
use solana_account::AccountSharedData;
use solana_fee_structure::FeeDetails;
use solana_precompile_error::PrecompileError;
use solana_transaction_error::TransactionError;
use std::sync::{Arc, RwLock, RwLockWriteGuard};
use sundog_types::{
    Pubkey,
    executed::{InnerInstruction, ReturnData, TokenBalance},
};
use v3_message::inner_instruction::InnerInstruction as Call;
use v3_program_runtime::{
    execution_budget::{
        SVMTransactionExecutionAndFeeBudgetLimits, SVMTransactionExecutionBudget, SVMTransactionExecutionCost,
    },
    loaded_programs::{BlockRelation, ForkGraph, ProgramCache, ProgramCacheEntry},
};
use v3_svm::{
    account_loader::CheckedTransactionDetails,
    rollback_accounts::RollbackAccounts,
    transaction_balances::SvmTokenInfo,
    transaction_execution_result::ExecutedTransaction,
    transaction_processing_result::ProcessedTransaction,
    transaction_processor::{
        ExecutionRecordingConfig, TransactionBatchProcessor, TransactionProcessingConfig,
        TransactionProcessingEnvironment,
    },
};
use v3_svm_callback::{InvokeContextCallback, TransactionProcessingCallback};

pub(super) struct BankProcessor {
    release: Arc<Release>,
    svm: TransactionBatchProcessor<Forks>,
}

impl BankProcessor {
    pub(super) fn new(release: Arc<Release>, slot: u64, epoch: u64, forks: &Arc<RwLock<Forks>>) -> Self {
        let mut svm = TransactionBatchProcessor::new_uninitialized(slot, epoch);
        svm.environments = release.runtime.clone();
        let has_more_accounts = release.set.is_active(&gates::increase_cpi_account_info_limit::ID);
        svm.set_execution_cost(SVMTransactionExecutionCost::new_with_defaults(has_more_accounts));
        let processor = Self { release, svm };
        processor.cache().set_fork_graph(Arc::downgrade(forks));
        for (id, name, run, _) in processor.release.active_builtins() {
            processor
                .svm
                .add_builtin(id, ProgramCacheEntry::new_builtin(0, name.len(), run));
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
            loaded_accounts_data_size_limit: checked.budget.loaded_bytes.try_into().expect("a limit of 0 is refused"),
            fee_details: adapter::lend_fees(checked.fees),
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
        self.svm.reset_sysvar_cache();
        self.svm
            .fill_missing_sysvar_cache_entries(&Callback { source, features: None });
    }

    fn forget_deployments(&self, slot: u64) {
        self.cache().prune_by_deployment_slot(slot);
    }

    fn prune(&self, root: u64, _: &RwLock<Forks>) {
        self.cache().prune(root, None);
    }

    fn learn(&self, (key, entry): Program, _: u64) {
        let entry = entry.downcast().expect("a chain has one engine");
        self.cache().assign_program(&self.release.runtime, key, entry);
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
            epoch_total_stake: environment.epoch_total_stake,
            feature_set: self.release.set.runtime_features(),
            program_runtime_environments_for_execution: runtime.clone(),
            program_runtime_environments_for_deployment: deployment,
            rent: adapter::lend_rent(environment.rent),
        };
        let config = TransactionProcessingConfig {
            recording_config: ExecutionRecordingConfig::new_single_setting(environment.records),
            log_messages_bytes_limit: environment
                .settings
                .log_messages_bytes_limit
                .map(|bytes| bytes as usize),
            ..TransactionProcessingConfig::default()
        };
        let checks = checks.iter().map(|checked| Ok(self.details(checked))).collect();
        let callback = Callback {
            source,
            features: Some(environment.features),
        };
        let lent: Vec<Lent<'_>> = transactions.iter().map(Lent::new).collect();
        let output = self
            .svm
            .load_and_execute_sanitized_transactions(&callback, &lent, checks, &shared, &config);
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
            .map(|(result, balances)| Ok(processed(result.map_err(adapter::error)?, balances)))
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
    let status = result.status().map_err(adapter::error);
    let fees = result.fee_details();
    let fees = FeeDetails::new(fees.transaction_fee(), fees.prioritization_fee());
    let units = result.executed_units();
    let loaded_bytes = result.loaded_accounts_data_size();
    let (accounts, execution) = match result {
        ProcessedTransaction::FeesOnly(unloaded) => (restored(&unloaded.rollback_accounts), None),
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
        touched: None,
        programs: programs_modified_by_tx
            .into_iter()
            .map(|(key, entry)| (key, entry as _))
            .collect(),
    };
    let all = || {
        loaded
            .accounts
            .iter()
            .map(|(key, account)| (*key, take_back(account)))
            .collect()
    };
    (
        if details.status.is_ok() {
            all()
        } else {
            restored(&loaded.rollback_accounts)
        },
        execution,
    )
}

fn restored(accounts: &RollbackAccounts) -> Vec<(Pubkey, AccountSharedData)> {
    accounts
        .iter()
        .map(|(key, account)| (*key, take_back(account)))
        .collect()
}

struct Callback<'a> {
    source: &'a dyn Source,
    /// `None` while only sysvars are read.
    features: Option<&'a Features>,
}

impl TransactionProcessingCallback for Callback<'_> {
    fn get_account_shared_data(&self, key: &Pubkey) -> Option<(v3_account::AccountSharedData, u64)> {
        self.source
            .account(key)
            .map(|(account, slot)| (adapter::lend(&account), slot))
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
        self.features.is_some_and(|features| features.is_precompile(program))
    }

    fn process_precompile(&self, program: &Pubkey, data: &[u8], all: Vec<&[u8]>) -> Result<(), PrecompileError> {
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
