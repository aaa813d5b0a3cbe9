//! What the bank needs from an SVM, in types that belong to neither release.

use super::{Environment, TransactionView, forks::Forks};
use solana_account::AccountSharedData;
use solana_fee_structure::FeeDetails;
use solana_message::compiled_instruction::CompiledInstruction;
use solana_transaction_error::TransactionError;
use std::{
    any::Any,
    collections::BTreeMap,
    sync::{Arc, RwLock},
};
use sundog_types::{
    Pubkey,
    executed::{InnerInstruction, ReturnData, TokenBalance},
};

/// The hash of each syscall's name, and whether the chain has that syscall. The program's size bounds it.
pub(crate) type Syscalls = BTreeMap<u32, bool>;

/// One release's SVM, set up for one set of active gates.
pub(crate) trait Engine: Send + Sync {
    /// The accounts that no transaction may write.
    fn reserved(&self) -> Vec<Pubkey>;
    /// The builtin programs, each with the name that its account holds.
    fn builtins(&self) -> Vec<(Pubkey, &'static str)>;
    /// Applies the compute budget instructions of a sanitized legacy or version 0 message.
    fn budget(&self, keys: &[Pubkey], instructions: &[CompiledInstruction]) -> Result<Budget, TransactionError>;
    /// The nonce account that a transaction uses in place of a recent blockhash.
    fn durable_nonce(&self, tx: &TransactionView<'_>) -> Option<Pubkey>;
    /// Loads and verifies a program as its first call would. The error is the loader's message.
    fn load(&self, elf: &[u8]) -> Result<(), String>;
    /// The syscalls in a program's code. `None` if it cannot be loaded.
    fn syscalls(&self, elf: &[u8]) -> Option<Syscalls>;
    /// Whether the upgradeable loader would deploy a program.
    fn is_deployable(&self, elf: &[u8], slot: u64) -> bool;
    /// A processor with an empty program cache.
    fn processor(self: Arc<Self>, slot: u64, epoch: u64, forks: &Arc<RwLock<Forks>>) -> Box<dyn Processor>;
}

/// An engine's state for one bank. It shares the program cache with its relatives.
pub(crate) trait Processor: Send + Sync {
    fn child(&self, slot: u64, epoch: u64) -> Box<dyn Processor>;
    fn read_sysvars(&self, source: &dyn Source);
    /// Drops the cached programs that were deployed in a slot.
    fn forget_deployments(&self, slot: u64);
    /// Drops the cached programs that are not on the fork of a new root.
    fn prune(&self, root: u64, forks: &RwLock<Forks>);
    /// Caches a program that [`Self::execute`] returned.
    fn learn(&self, program: Program, slot: u64);
    fn execute(
        &self,
        source: &dyn Source,
        environment: &Environment<'_>,
        transactions: &[TransactionView<'_>],
        checks: &[Checked],
    ) -> Vec<Result<Processed, TransactionError>>;
}

/// The source from which the SVM reads accounts and stakes: a bank.
pub(crate) trait Source {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)>;
    /// Stake of a vote account in this epoch, or of all vote accounts together for `None`.
    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64;
    /// Whether accounts may be missing, because the root has moved too far beyond the bank.
    fn has_expired(&self) -> bool {
        false
    }
}

/// A program that a transaction deployed or upgraded, compiled. Only the engine that made it knows its type.
pub(crate) type Program = (Pubkey, Arc<dyn Any + Send + Sync>);

/// The limits and the priority fee that a transaction asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    pub(crate) units: u32,
    /// In micro-lamports per unit.
    pub(crate) unit_price: u64,
    pub(crate) priority_fee: u64,
    pub(crate) heap_bytes: u32,
    pub(crate) loaded_bytes: u32,
}

/// What the checks before execution found out about a transaction.
pub(crate) struct Checked {
    /// The nonce account that replaces its blockhash.
    pub(crate) nonce: Option<Pubkey>,
    pub(super) budget: Budget,
    pub(super) fees: FeeDetails,
}

impl Checked {
    /// The most compute units that the transaction may use.
    pub(crate) const fn units(&self) -> u32 {
        self.budget.units
    }
}

/// A transaction that pays its fee, whether or not it succeeded.
pub(crate) struct Processed {
    pub(super) status: Result<(), TransactionError>,
    pub(super) fees: FeeDetails,
    pub(super) units: u64,
    pub(super) loaded_bytes: u32,
    pub(super) before: Balances,
    pub(super) after: Balances,
    /// If it succeeded, all of its accounts. Otherwise, what is left of its fee payer and nonce account.
    pub(super) accounts: Vec<(Pubkey, AccountSharedData)>,
    /// `None` if it could not be loaded.
    pub(super) execution: Option<Execution>,
}

/// The lamports and tokens of a transaction's accounts.
pub(super) type Balances = (Vec<u64>, Vec<TokenBalance>);

/// What a transaction's programs did.
pub(super) struct Execution {
    pub(super) logs: Vec<String>,
    /// For each instruction, the calls that it made.
    pub(super) calls: Vec<Vec<InnerInstruction>>,
    pub(super) return_data: Option<ReturnData>,
    /// For each account, whether it was modified. `None` if the release stores every writable account.
    pub(super) touched: Option<Box<[bool]>>,
    pub(super) programs: Vec<Program>,
}
