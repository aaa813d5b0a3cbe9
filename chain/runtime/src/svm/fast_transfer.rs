//! The fast path for plain transfers, which skips the SVM.
//!
//! Most transactions on a payments chain move lamports between accounts without data. For these the SVM sets up
//! everything that programs in general need: a transaction context, an invocation, a virtual machine that is never
//! used, timers. That is several times the work of the transfer itself. This module computes the same outcome directly.
//!
//! It accepts a transaction if
//!
//! - it is a legacy message or one of version 0 without lookup tables, well-formed and small;
//! - its instructions are transfers of the system program, and valid compute budget instructions;
//! - all its accounts except these two programs are writable, and none of them is reserved;
//! - its blockhash is a recent one (no durable nonce);
//!
//! and, once its accounts are read, if
//!
//! - each of them is owned by the system program and has no data, or does not exist;
//! - it succeeds within its limits, and every account that is new or had at least the rent-exempt minimum before still
//!   has it afterwards;
//! - under the 4.4 rules, it changes the balance of each of them. The SVM stores only the accounts that were touched.
//!
//! Everything else is left to the SVM, in particular every failure, so that this module never produces an error. A test
//! compares both ways over random transactions and whole blocks.

use super::{Cost, Features, LAMPORTS_PER_SIGNATURE, Outcome};
use crate::rules::Rules;
use solana_account::{AccountSharedData, ReadableAccount, WritableAccount};
use solana_message::{VersionedMessage, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{compute_budget, native_loader, system_program};
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Pubkey, cost::LOADED_BYTES_MAX, executed::StatusMeta};

/// The most accounts of an accepted transaction: few enough to find duplicates by comparing all pairs.
const ACCOUNTS_MAX: usize = 16;
/// The most instructions of an accepted transaction: few enough that their logs are never truncated.
const INSTRUCTIONS_MAX: usize = 16;
/// Compute units that the system program and the compute budget program use for any instruction.
const UNITS: u64 = 150;
/// Compute units that each of their instructions requests, unless the transaction sets a limit.
const UNITS_REQUESTED: u64 = 3_000;
/// Bytes that each account adds to the loaded accounts in addition to its data, under SIMD-0186.
const ACCOUNT_BYTES: u32 = 64;
/// Rent epoch of accounts that are exempt from rent.
const EXEMPT: u64 = u64::MAX;
/// The first bytes of a transfer's data. The lamports follow.
const TRANSFER_TAG: [u8; 4] = [2, 0, 0, 0];

/// A transaction that looks like a plain transfer, and the settings from its compute budget instructions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FastTransfer {
    /// How many of its accounts are writable. They come before the programs.
    written: usize,
    priority_fee: u64,
    units_max: u64,
    bytes_max: u32,
    /// Bytes charged per loaded account on top of its data, which depends on the feature set.
    account_bytes: u32,
    /// Whether an account that keeps its balance is stored like the others.
    stores_unchanged: bool,
}

/// The accounts and lamports of a transfer.
fn transfer(instruction: &CompiledInstruction) -> Option<(usize, usize, u64)> {
    let (tag, lamports) = instruction.data.split_first_chunk::<4>()?;
    let [from, to] = *instruction.accounts.as_slice() else {
        return None;
    };
    (*tag == TRANSFER_TAG).then_some(())?;
    Some((
        usize::from(from),
        usize::from(to),
        u64::from_le_bytes(lamports.try_into().ok()?),
    ))
}

impl FastTransfer {
    /// Returns `None` if the transaction itself shows that it is not plain.
    pub(crate) fn read(transaction: &VersionedTransaction, features: &Features) -> Option<Self> {
        let message = &transaction.message;
        match message {
            VersionedMessage::Legacy(_) => {}
            VersionedMessage::V0(message) if message.address_table_lookups.is_empty() => {}
            _ => return None,
        }
        let (header, keys, instructions) = (message.header(), message.static_account_keys(), message.instructions());
        let signers = usize::from(header.num_required_signatures);
        let written = keys
            .len()
            .checked_sub(usize::from(header.num_readonly_unsigned_accounts))?;
        let fits = keys.len() <= ACCOUNTS_MAX
            && (1..=INSTRUCTIONS_MAX).contains(&instructions.len())
            && (1..=written).contains(&signers)
            && header.num_readonly_signed_accounts == 0
            && transaction.signatures.len() == signers;
        if !fits || !distinct(keys, written) || keys[..written].iter().any(|key| features.locks.is_reserved(key)) {
            return None;
        }
        let mut budgeted = false;
        for instruction in instructions {
            let program = usize::from(instruction.program_id_index);
            if program < written {
                return None;
            }
            if system_program::check_id(keys.get(program)?) {
                let (from, to, _) = transfer(instruction)?;
                (from < signers && to < written).then_some(())?;
            } else {
                budgeted = true;
                instruction.accounts.is_empty().then_some(())?;
            }
        }
        let account_bytes = if features.counts_account_overhead {
            ACCOUNT_BYTES
        } else {
            0
        };
        let stores_unchanged = features.rules == Rules::V3_1;
        let fast = Self {
            written,
            priority_fee: 0,
            units_max: UNITS_REQUESTED * instructions.len() as u64,
            bytes_max: u32::MAX,
            account_bytes,
            stores_unchanged,
        };
        if budgeted {
            fast.budgeted(message, features)
        } else {
            Some(fast)
        }
    }

    /// The accounts that it may write.
    pub(crate) fn written_keys<'a>(&self, transaction: &'a VersionedTransaction) -> &'a [Pubkey] {
        &transaction.message.static_account_keys()[..self.written]
    }

    /// What a leader reserves for such a transaction: the limits that it requests, as for any other.
    pub(crate) fn cost_max(&self, transaction: &VersionedTransaction) -> Cost {
        self.cost(transaction, self.units_max, self.bytes_max.min(LOADED_BYTES_MAX))
    }

    fn cost(&self, transaction: &VersionedTransaction, units: u64, loaded_bytes: u32) -> Cost {
        Cost::of(
            transaction.signatures.len(),
            transaction.message.instructions(),
            self.written as u64,
            units,
            loaded_bytes,
        )
    }

    /// Applies the compute budget instructions.
    fn budgeted(self, message: &VersionedMessage, features: &Features) -> Option<Self> {
        let budget = features
            .engine
            .budget(message.static_account_keys(), message.instructions())
            .ok()?;
        let units = UNITS * message.instructions().len() as u64;
        (units <= u64::from(budget.units)).then_some(())?;
        Some(Self {
            priority_fee: budget.priority_fee,
            units_max: budget.units.into(),
            bytes_max: budget.loaded_bytes,
            ..self
        })
    }
}

/// Whether the accounts after the written ones are the two programs, and there are no duplicates.
fn distinct(keys: &[Pubkey], written: usize) -> bool {
    let programs = |key: &Pubkey| system_program::check_id(key) || compute_budget::check_id(key);
    let (first, last) = keys.split_at(written);
    let once = |(index, key): (usize, &Pubkey)| !keys[..index].contains(key);
    last.iter().all(programs) && first.iter().chain(last).enumerate().all(once)
}

/// The accounts that a transaction will change, and how many bytes they count.
type Loaded = (Vec<(Pubkey, AccountSharedData)>, u32);

/// What all plain transfers of a bank share.
pub(crate) struct FastPath {
    system: AccountSharedData,
    budget: AccountSharedData,
    /// The rent-exempt minimum of an account without data.
    minimum: u64,
    /// Whether outcomes list all accounts, for simulation.
    after: bool,
}

impl FastPath {
    /// Returns `None` if the programs do not exist.
    pub(crate) fn new(read: &dyn Fn(&Pubkey) -> Option<AccountSharedData>, minimum: u64, after: bool) -> Option<Self> {
        let program = |id: &Pubkey| read(id).filter(|account| native_loader::check_id(account.owner()));
        Some(Self {
            system: program(&system_program::ID)?,
            budget: program(&compute_budget::ID)?,
            minimum,
            after,
        })
    }

    fn program(&self, key: &Pubkey) -> &AccountSharedData {
        if system_program::check_id(key) {
            &self.system
        } else {
            &self.budget
        }
    }

    /// Executes a transaction that looks plain. Returns `None` if only the SVM can do so. `is_free` says that its
    /// blockhash waives the fee.
    pub(crate) fn execute(
        &self,
        transaction: &VersionedTransaction,
        fast: FastTransfer,
        is_free: bool,
        read: &dyn Fn(&Pubkey) -> Option<AccountSharedData>,
    ) -> Option<Outcome> {
        let keys = transaction.message.static_account_keys();
        let (written, programs) = keys.split_at(fast.written);
        let (mut accounts, loaded_bytes) = self.load(written, fast, read)?;
        let sizes = programs
            .iter()
            .map(|key| fast.account_bytes + self.program(key).data().len() as u32);
        let loaded_bytes = loaded_bytes + sizes.sum::<u32>();
        let (base_fee, priority_fee) = if is_free {
            (0, 0)
        } else {
            (
                LAMPORTS_PER_SIGNATURE * transaction.signatures.len() as u64,
                fast.priority_fee,
            )
        };
        let pre_balances = self.lamports(&accounts, programs);
        let payer = &mut accounts[0].1;
        let rest = payer.lamports().checked_sub(base_fee.checked_add(priority_fee)?)?;
        payer.set_lamports(rest);
        let fits = loaded_bytes <= fast.bytes_max && rest >= self.minimum;
        let instructions = transaction.message.instructions();
        fits.then(|| move_lamports(&mut accounts, instructions)).flatten()?;
        let is_usual = |((_, account), before): (&(Pubkey, AccountSharedData), &u64)| {
            account.lamports() >= self.minimum && (fast.stores_unchanged || account.lamports() != *before)
        };
        if !accounts.iter().zip(&pre_balances).all(is_usual) {
            return None;
        }
        let cost = fast.cost(transaction, UNITS * instructions.len() as u64, loaded_bytes);
        let meta = StatusMeta {
            fee: base_fee + priority_fee,
            pre_balances,
            post_balances: self.lamports(&accounts, programs),
            inner_instructions: Some(Vec::new()),
            logs: Some(logs(&transaction.message)),
            compute_units: Some(cost.programs),
            cost_units: Some(cost.units()),
            ..StatusMeta::default()
        };
        let mut after = Vec::new();
        if self.after {
            let programs = programs.iter().map(|key| (*key, self.program(key).clone()));
            after.extend(accounts.iter().cloned().chain(programs));
        }
        Some(Outcome {
            meta,
            executed: true,
            fast: true,
            priority_fee,
            loaded_bytes,
            cost,
            writes: accounts,
            after,
            ..Outcome::default()
        })
    }

    /// Loads the accounts to change, and their size. Returns `None` if any of them is special.
    fn load(
        &self,
        keys: &[Pubkey],
        fast: FastTransfer,
        read: &dyn Fn(&Pubkey) -> Option<AccountSharedData>,
    ) -> Option<Loaded> {
        let mut accounts = Vec::with_capacity(keys.len());
        let mut bytes = 0;
        for (index, key) in keys.iter().enumerate() {
            let mut account = match read(key) {
                Some(account) => {
                    let usual = system_program::check_id(account.owner())
                        && account.data().is_empty()
                        && !account.executable()
                        && account.lamports() >= self.minimum;
                    usual.then_some(())?;
                    bytes += fast.account_bytes;
                    account
                }
                None if index == 0 => return None,
                None => AccountSharedData::default(),
            };
            // An account from a genesis or a cheatcode may have another rent epoch. A new one is exempt.
            if account.rent_epoch() != EXEMPT {
                account = AccountSharedData::empty(account.lamports(), &system_program::ID);
            }
            accounts.push((*key, account));
        }
        Some((accounts, bytes))
    }

    fn lamports(&self, accounts: &[(Pubkey, AccountSharedData)], programs: &[Pubkey]) -> Vec<u64> {
        let accounts = accounts.iter().map(|(_, account)| account.lamports());
        accounts
            .chain(programs.iter().map(|key| self.program(key).lamports()))
            .collect()
    }
}

/// Makes the transfers. Returns `None` if one of them fails.
fn move_lamports(accounts: &mut [(Pubkey, AccountSharedData)], instructions: &[CompiledInstruction]) -> Option<()> {
    for (from, to, lamports) in instructions.iter().filter_map(transfer) {
        let rest = accounts[from].1.lamports().checked_sub(lamports)?;
        accounts[from].1.set_lamports(rest);
        let sum = accounts[to].1.lamports().checked_add(lamports)?;
        accounts[to].1.set_lamports(sum);
    }
    Some(())
}

/// The logs of the programs: each was invoked and succeeded.
fn logs(message: &VersionedMessage) -> Vec<String> {
    const SYSTEM: [&str; 2] = [
        "Program 11111111111111111111111111111111 invoke [1]",
        "Program 11111111111111111111111111111111 success",
    ];
    const BUDGET: [&str; 2] = [
        "Program ComputeBudget111111111111111111111111111111 invoke [1]",
        "Program ComputeBudget111111111111111111111111111111 success",
    ];
    let keys = message.static_account_keys();
    let logged = |instruction: &CompiledInstruction| {
        let system = system_program::check_id(&keys[usize::from(instruction.program_id_index)]);
        (if system { SYSTEM } else { BUDGET }).map(String::from)
    };
    message.instructions().iter().flat_map(logged).collect()
}
