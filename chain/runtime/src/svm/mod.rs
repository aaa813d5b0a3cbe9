//! The only module that uses the SVM's types. The rest of the crate has its own.

mod adapter;
mod cost;
mod features;
mod fees;
mod forks;
mod loading;
mod natives;
mod outcome;
mod plain;

pub use cost::Cost;
pub(crate) use cost::Limits;
pub use features::FEATURE_SET;
pub(crate) use features::Features;
pub(crate) use fees::{Checked, check, durable_nonce, quote};
pub use fees::{LAMPORTS_PER_SIGNATURE, Quote};
pub use loading::{LoadError, check_program};
pub(crate) use natives::native_accounts;
pub(crate) use outcome::{Outcome, Program, written};
pub(crate) use plain::{Plain, Transfers};

use crate::{genesis::ChainSettings, precompiles};
use adapter::Lent;
pub(crate) use agave_feature_set as gates;
use forks::Forks;
use solana_account::AccountSharedData;
use solana_precompile_error::PrecompileError;
use solana_program_runtime::loaded_programs::{ProgramCacheEntry, ProgramCacheForTxBatch};
use solana_rent::Rent;
use solana_sdk_ids as ids;
use solana_svm::transaction_processor::{
    ExecutionRecordingConfig, TransactionBatchProcessor, TransactionProcessingConfig, TransactionProcessingEnvironment,
};
use solana_svm_callback::{InvokeContextCallback, TransactionProcessingCallback};
use solana_transaction::sanitized::SanitizedTransaction;
use solana_transaction_error::TransactionError;
use std::sync::{Arc, RwLock};
use sundog_types::{Hash, Pubkey};

/// The source from which the SVM reads accounts and stakes: a bank.
pub(crate) trait Source: Sync {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)>;
    /// Stake of a vote account in this epoch, or of all vote accounts together for `None`.
    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64;
}

struct Callback<'a> {
    source: &'a dyn Source,
    features: Option<&'a Features>,
}

impl Callback<'_> {
    fn is_active(&self, gate: &Pubkey) -> bool {
        self.features.is_some_and(|features| features.set.is_active(gate))
    }
}

impl TransactionProcessingCallback for Callback<'_> {
    fn get_account_shared_data(&self, key: &Pubkey) -> Option<(svm_account::AccountSharedData, u64)> {
        self.source.account(key).map(|(account, slot)| (adapter::lend(&account), slot))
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
        [ids::ed25519_program::ID, ids::secp256k1_program::ID].contains(program)
            || (ids::secp256r1_program::check_id(program) && self.is_active(&gates::enable_secp256r1_precompile::ID))
    }

    fn process_precompile(
        &self,
        program: &Pubkey,
        data: &[u8],
        instructions: Vec<&[u8]>,
    ) -> Result<(), PrecompileError> {
        let is_strict = self.is_active(&gates::ed25519_precompile_verify_strict::ID);
        match *program {
            ids::ed25519_program::ID => precompiles::ed25519(data, &instructions, is_strict),
            ids::secp256k1_program::ID => precompiles::secp256k1(data, &instructions),
            ids::secp256r1_program::ID => precompiles::secp256r1(data, &instructions),
            _ => Err(PrecompileError::InvalidPublicKey),
        }
    }
}

/// The SVM as one bank uses it. Banks share the cache of compiled programs.
pub(crate) struct Svm {
    processor: TransactionBatchProcessor<Forks>,
    forks: Arc<RwLock<Forks>>,
    slot: u64,
}

/// What all transactions of a batch share.
pub(crate) struct Environment<'a> {
    pub(crate) features: &'a Features,
    /// The rules for deployed programs, if they can first be called under others than these.
    pub(crate) deployment: Option<Features>,
    /// The newest blockhash and its lamports per signature.
    pub(crate) blockhash: (Hash, u64),
    pub(crate) epoch_total_stake: u64,
    pub(crate) rent: &'a Rent,
    pub(crate) settings: ChainSettings,
}

impl Svm {
    /// An SVM with the programs and rules of these features, and no compiled program yet.
    pub(crate) fn new(slot: u64, epoch: u64, features: &Features) -> Self {
        let forks = Arc::new(RwLock::new(Forks { root: slot, ..Forks::default() }));
        let mut processor = TransactionBatchProcessor::new_uninitialized(slot, epoch);
        processor.environments = features.environments.clone();
        processor.set_execution_cost(features.costs);
        {
            let mut cache = processor.global_program_cache.write().expect("no panic while locked");
            cache.set_fork_graph(Arc::downgrade(&forks));
        }
        for native in natives::natives(&|gate| features.set.is_active(gate)) {
            if let Some(run) = native.run {
                processor.add_builtin(native.id, ProgramCacheEntry::new_builtin(0, native.name.len(), run));
            }
        }
        Self { processor, forks, slot }
    }

    /// The SVM of a child of this bank.
    pub(crate) fn child(&self, slot: u64, epoch: u64) -> Self {
        let known = {
            let mut forks = self.forks.write().expect("no panic while locked");
            forks.parents.insert(slot, self.slot).is_some()
        };
        if known {
            // Another version of this block was executed before, and its deployed programs are not those of this
            // version.
            let mut cache = self.processor.global_program_cache.write().expect("no panic while locked");
            cache.prune_by_deployment_slot(slot);
        }
        Self { processor: self.processor.new_from(slot, epoch), forks: Arc::clone(&self.forks), slot }
    }

    /// Reads the sysvars that programs ask for, once per bank, before its first transaction.
    pub(crate) fn read_sysvars(&self, source: &dyn Source) {
        self.processor.reset_sysvar_cache();
        self.processor.fill_missing_sysvar_cache_entries(&Callback { source, features: None });
    }

    /// Forgets compiled programs of other forks.
    pub(crate) fn root(&self) {
        let mut cache = self.processor.global_program_cache.write().expect("no panic while locked");
        if self.slot < cache.latest_root_slot {
            return;
        }
        cache.prune(self.slot, None);
        let mut forks = self.forks.write().expect("no panic while locked");
        forks.root = self.slot;
        forks.parents = forks.parents.split_off(&(self.slot + 1));
    }

    /// Makes programs deployed by committed transactions available to later batches.
    pub(crate) fn learn(&self, programs: &[Program], features: &Features) {
        if programs.is_empty() {
            return;
        }
        let mut cache = self.processor.global_program_cache.write().expect("no panic while locked");
        for (key, entry) in programs {
            cache.assign_program(&features.environments, *key, Arc::clone(entry));
        }
    }

    /// Loads and executes transactions in order. Later ones see the changes of earlier ones.
    pub(crate) fn execute(
        &self,
        source: &dyn Source,
        environment: &Environment<'_>,
        transactions: &[SanitizedTransaction],
        checks: Vec<Checked>,
    ) -> Vec<Result<Outcome, TransactionError>> {
        let features = environment.features;
        let deployment = environment.deployment.as_ref().unwrap_or(features);
        let svm = TransactionProcessingEnvironment {
            blockhash: environment.blockhash.0,
            blockhash_lamports_per_signature: environment.blockhash.1,
            epoch_total_stake: environment.epoch_total_stake,
            feature_set: features.svm,
            program_runtime_environments_for_execution: features.environments.clone(),
            program_runtime_environments_for_deployment: deployment.environments.clone(),
            rent: adapter::lend_rent(environment.rent),
        };
        let config = TransactionProcessingConfig {
            recording_config: ExecutionRecordingConfig::new_single_setting(true),
            log_messages_bytes_limit: environment.settings.log_messages_bytes_limit.map(|bytes| bytes as usize),
            ..TransactionProcessingConfig::default()
        };
        let checks = checks.into_iter().map(Ok).collect();
        let lent: Vec<Lent<'_>> = transactions.iter().map(Lent::new).collect();
        let callback = Callback { source, features: Some(features) };
        let output = self.processor.load_and_execute_sanitized_transactions(&callback, &lent, checks, &svm, &config);
        let mut balances = outcome::balances(output.balance_collector.map(|collector| collector.into_vecs()));
        let results = output.processing_results.into_iter().zip(transactions);
        results
            .map(|(result, tx)| outcome::outcome(result, tx, balances.next().unwrap_or_default(), environment))
            .collect()
    }
}

/// Whether a program can be deployed under these rules.
pub(crate) fn is_deployable(program: &[u8], slot: u64, features: &Features) -> bool {
    let rules = Arc::clone(&features.environments.program_runtime_v1);
    let (mut deployed, id) = (ProgramCacheForTxBatch::new(slot), Pubkey::default());
    let loader = &ids::bpf_loader_upgradeable::ID;
    solana_bpf_loader_program::deploy_program(None, &mut deployed, rules, &id, loader, program.len(), program, slot)
        .is_ok()
}
