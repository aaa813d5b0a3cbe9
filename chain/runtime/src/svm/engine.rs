//! What the bank needs from an SVM, in types that belong to neither release.

use super::{Checked, Environment, TransactionView, forks::Forks, syscalls::Syscalls};
use crate::{
    precompiles,
    rules::{Features, gates},
};
use solana_account::{Account, AccountSharedData};
use solana_fee_structure::FeeDetails;
use solana_message::compiled_instruction::CompiledInstruction;
use solana_precompile_error::PrecompileError;
use solana_sdk_ids as ids;
use solana_transaction_error::TransactionError;
use std::{
    any::Any,
    sync::{Arc, RwLock},
};
use sundog_types::{
    Pubkey,
    executed::{InnerInstruction, ReturnData, TokenBalance},
};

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

impl Features {
    /// The precompiles that exist.
    pub(super) fn precompiles(&self) -> impl Iterator<Item = Pubkey> {
        let all = [ids::ed25519_program::ID, ids::secp256k1_program::ID, ids::secp256r1_program::ID];
        all.into_iter().filter(|program| self.is_precompile(program))
    }

    pub(super) fn is_precompile(&self, program: &Pubkey) -> bool {
        [ids::ed25519_program::ID, ids::secp256k1_program::ID].contains(program)
            || (ids::secp256r1_program::check_id(program) && self.has(&gates::enable_secp256r1_precompile::ID))
    }

    pub(super) fn run_precompile(&self, program: &Pubkey, data: &[u8], all: &[&[u8]]) -> Result<(), PrecompileError> {
        let is_strict = self.has(&gates::ed25519_precompile_verify_strict::ID);
        match *program {
            ids::ed25519_program::ID => precompiles::ed25519(data, all, is_strict),
            ids::secp256k1_program::ID => precompiles::secp256k1(data, all),
            ids::secp256r1_program::ID => precompiles::secp256r1(data, all),
            _ => Err(PrecompileError::InvalidPublicKey),
        }
    }

    /// The accounts of the builtin programs and precompiles (protocol/banks.md#genesis).
    pub(crate) fn native_accounts(&self) -> Vec<(Pubkey, AccountSharedData)> {
        let account = |name: &str| Account {
            lamports: 1,
            data: name.as_bytes().to_vec(),
            owner: ids::native_loader::ID,
            executable: true,
            rent_epoch: u64::MAX,
        };
        let natives = self.engine.builtins().into_iter().chain(self.precompiles().map(|id| (id, "")));
        natives.map(|(id, name)| (id, account(name).into())).collect()
    }
}
