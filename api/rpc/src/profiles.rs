//! Profiles: what a transaction and each of its instructions cost and change.
//!
//! A profile comes from simulations, so it is not chain state, and only the node that made it has it. As in Surfpool, an
//! instruction's profile is the difference between the transaction up to that instruction and the one before it.
//!
//! For a signature, any node reports the units, logs and error from its ledger. The node that took the transaction adds
//! the rest from a simulation at that time, if the outcome matches the ledger's.
//!
//! Those differences cost a simulation for each instruction, and hardly any sent transaction is ever asked about. So for a
//! long one, the node only saves the state that it saw, and simulates on that when a client wants the profile.

use crate::error::Expired;
use crate::{
    BankView,
    chain::{SavedInputs, Simulation},
};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_message::{VersionedMessage, v0::LoadedAddresses};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};
use sundog_ledger::Located;
use sundog_types::{Pubkey, Signature, compact::CompactCollect, executed::StatusMeta, lock};

/// The most profiles of simulated transactions, and of sent ones, and the most bytes of each kind. The oldest are
/// evicted. Surfpool keeps 200.
const PROFILES_MAX: usize = 1_000;
const BYTES_MAX: usize = 32 << 20;
/// A sent transaction with up to this many instructions is profiled at once. Doing it later loads its programs again.
const PROFILED_AT_ONCE_MAX: usize = 3;

type Accounts = BTreeMap<Pubkey, Option<AccountSharedData>>;

/// An account before and after a step.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) before: Option<AccountSharedData>,
    pub(crate) after: Option<AccountSharedData>,
}

/// What a transaction or one instruction did.
#[derive(Clone, Debug, Default)]
pub(crate) struct Step {
    pub(crate) compute_units: u64,
    pub(crate) logs: Vec<String>,
    pub(crate) error: Option<TransactionError>,
    /// Empty if it failed.
    pub(crate) changes: BTreeMap<Pubkey, Change>,
}

impl Step {
    fn of_meta(meta: &StatusMeta) -> Self {
        Self {
            compute_units: meta.compute_units.unwrap_or(0),
            logs: meta.logs.clone().unwrap_or_default(),
            error: meta.status.clone().err(),
            changes: BTreeMap::new(),
        }
    }

    /// The outcome of a simulation, with its changes to the accounts in `before`.
    fn of_simulation(simulation: &Simulation, before: &Accounts) -> Self {
        let mut step = match &simulation.outcome {
            Ok(meta) => Self::of_meta(meta),
            Err(error) => Self {
                error: Some(error.clone()),
                ..Self::default()
            },
        };
        if step.error.is_some() {
            return step;
        }
        for (address, before) in before {
            let after = match simulation.accounts.iter().find(|(key, _)| key == address) {
                Some((_, after)) if after.lamports() == 0 => None,
                Some((_, after)) if !before.as_ref().is_some_and(|before| is_untouched(before, after)) => {
                    Some(after.clone())
                }
                _ => before.clone(),
            };
            step.changes.insert(
                *address,
                Change {
                    before: before.clone(),
                    after,
                },
            );
        }
        step
    }

    fn bytes(&self) -> usize {
        let accounts = self
            .changes
            .values()
            .flat_map(|change| change.before.iter().chain(&change.after));
        let data: usize = accounts.map(|account| account.data().len()).sum();
        let logs: usize = self.logs.iter().map(|line| line.len() + size_of::<String>()).sum();
        data + logs + self.changes.len() * size_of::<(Pubkey, Change)>()
    }
}

/// Loading a writable account sets its rent epoch, but the bank stores only the accounts that a program changed.
fn is_untouched(before: &AccountSharedData, after: &AccountSharedData) -> bool {
    (before.lamports(), before.owner(), before.data()) == (after.lamports(), after.owner(), after.data())
}

/// A sanitized transaction to profile, and the bank that runs it.
#[derive(Clone, Copy)]
pub(crate) struct Subject<'a> {
    pub(crate) bank: &'a dyn BankView,
    pub(crate) transaction: &'a VersionedTransaction,
    pub(crate) loaded: &'a LoadedAddresses,
    /// Whether each instruction is profiled too.
    pub(crate) has_instructions: bool,
}

/// The profile of one transaction.
#[derive(Clone, Debug)]
pub(crate) struct Profile {
    /// A UUID, or the signature of a transaction that was sent.
    pub(crate) key: String,
    pub(crate) slot: u64,
    pub(crate) transaction: Step,
    /// Empty if unknown.
    pub(crate) instructions: Vec<Step>,
    /// The existing accounts that the transaction only reads.
    pub(crate) readonly: BTreeMap<Pubkey, AccountSharedData>,
    /// The lamports of its accounts beforehand, in the transaction's order.
    balances: Vec<u64>,
    /// What [`Self::instructions`] will be made from, while nobody has asked for them.
    postponed: Option<Postponed>,
}

/// A transaction whose instructions are to be profiled.
#[derive(Clone, Debug)]
struct Run {
    transaction: VersionedTransaction,
    keys: Vec<Pubkey>,
    before: Accounts,
    whole: Simulation,
}

#[derive(Clone, Debug)]
struct Postponed {
    run: Run,
    inputs: Arc<dyn SavedInputs>,
}

impl Profile {
    /// Profiles a transaction, given its simulation on the same bank.
    pub(crate) fn new(key: String, subject: Subject<'_>, simulation: &Simulation) -> Result<Self, Expired> {
        Self::with_inputs(key, subject, simulation, None)
    }

    /// With `inputs`, the instructions are left to [`Self::completed`].
    fn with_inputs(
        key: String,
        subject: Subject<'_>,
        simulation: &Simulation,
        inputs: Option<Arc<dyn SavedInputs>>,
    ) -> Result<Self, Expired> {
        let Subject {
            bank,
            transaction,
            loaded,
            has_instructions,
        } = subject;
        let message = &transaction.message;
        let keys: Vec<Pubkey> = [message.static_account_keys(), &loaded.writable, &loaded.readonly].concat();
        let mut before = Accounts::new();
        for key in &keys {
            before.insert(*key, bank.account(key)?);
        }
        let mut readonly = BTreeMap::new();
        for (index, key) in keys.iter().enumerate() {
            if !message.is_maybe_writable_with_reserved_addresses(index, None::<&BTreeSet<Pubkey>>) {
                readonly.extend(before[key].clone().map(|account| (*key, account)));
            }
        }
        let whole = Step::of_simulation(simulation, &before);

        let run = Run {
            transaction: transaction.clone(),
            keys,
            before,
            whole: simulation.clone(),
        };
        let mut instructions = Vec::new();
        let mut postponed = None;
        if let Some(inputs) = inputs {
            postponed = Some(Postponed { run, inputs });
        } else if has_instructions {
            let prefixes = run.prefixes().map(|prefix| bank.simulate_internally(&prefix));
            instructions = run.steps(&prefixes.collect::<Result<Vec<_>, _>>()?);
        }

        Ok(Self {
            key,
            slot: bank.slot().get(),
            transaction: whole,
            balances: simulation
                .outcome
                .as_ref()
                .map(|meta| meta.pre_balances.clone())
                .unwrap_or_default(),
            instructions,
            readonly,
            postponed,
        })
    }

    /// The same profile with its instructions, if those were postponed.
    fn completed(self: Arc<Self>) -> Arc<Self> {
        let Some(Postponed { run, inputs }) = &self.postponed else {
            return self;
        };
        let prefixes = inputs.simulate(&Vec::from_iter(run.prefixes()));
        Arc::new(Self {
            instructions: run.steps(&prefixes),
            postponed: None,
            ..Self::clone(&self)
        })
    }

    /// The profile of a transaction in a block. The ledger has its outcome but no accounts, so the details come from
    /// the profile that was made when it was sent, as far as that agrees with the ledger.
    pub(crate) fn of_landed(located: &Located, sent: Option<&Self>) -> Self {
        let meta = &located.record.meta;
        let mut profile = Self {
            key: located.record.signature().to_string(),
            slot: located.slot.get(),
            transaction: Step::of_meta(meta),
            instructions: Vec::new(),
            readonly: BTreeMap::new(),
            balances: meta.pre_balances.clone(),
            postponed: None,
        };
        let outcome = |step: &Step| (step.compute_units, step.logs.clone(), step.error.clone());
        let Some(sent) = sent.filter(|sent| outcome(&sent.transaction) == outcome(&profile.transaction)) else {
            return profile;
        };
        if sent.balances == profile.balances {
            return Self {
                slot: profile.slot,
                ..sent.clone()
            };
        }
        profile.instructions = sent.instructions.clone();
        profile.instructions.iter_mut().for_each(|step| step.changes.clear());
        profile
    }

    fn bytes(&self) -> usize {
        let readonly: usize = self.readonly.values().map(|account| account.data().len()).sum();
        let steps: usize = self
            .instructions
            .iter()
            .chain([&self.transaction])
            .map(Step::bytes)
            .sum();
        // A postponed run holds at most the accounts and logs of the whole transaction once more.
        let postponed = self.postponed.as_ref();
        let postponed = postponed.map_or(0, |postponed| postponed.inputs.bytes() + self.transaction.bytes());
        size_of::<Self>() + readonly + steps + postponed
    }
}

impl Run {
    /// The transaction up to each of its instructions but the last.
    fn prefixes(&self) -> impl Iterator<Item = VersionedTransaction> {
        let instructions = self.transaction.message.instructions().len();
        (1..instructions).map(|count| prefix(&self.transaction, count))
    }

    /// What each instruction did, given the simulations of [`Self::prefixes`].
    fn steps(&self, prefixes: &[Simulation]) -> Vec<Step> {
        let mut accounts = self.before.clone();
        let mut steps = Vec::new();
        let mut units_so_far = 0;
        let mut logs_so_far = 0;

        let simulations = prefixes.iter().chain([&self.whole]);
        for (instruction, simulation) in self.transaction.message.instructions().iter().zip(simulations) {
            let named = instruction.accounts.iter().chain([&instruction.program_id_index]);
            let named = named.filter_map(|index| self.keys.get(usize::from(*index)));
            let before: Accounts = named.map(|key| (*key, accounts[key].clone())).collect_map();
            let mut step = Step::of_simulation(simulation, &before);
            if step.error == Some(TransactionError::AlreadyProcessed) {
                // This prefix has landed as a transaction of its own, so the bank does not run it.
                return Vec::new();
            }

            step.compute_units = step.compute_units.saturating_sub(units_so_far);
            step.logs.drain(..logs_so_far.min(step.logs.len()));
            units_so_far += step.compute_units;
            logs_so_far += step.logs.len();
            for (address, change) in &step.changes {
                accounts.insert(*address, change.after.clone());
            }
            steps.push(step);
        }
        steps
    }
}

/// The transaction with only its first instructions.
fn prefix(transaction: &VersionedTransaction, instructions: usize) -> VersionedTransaction {
    let mut prefix = transaction.clone();
    match &mut prefix.message {
        VersionedMessage::Legacy(message) => message.instructions.truncate(instructions),
        VersionedMessage::V0(message) => message.instructions.truncate(instructions),
        VersionedMessage::V1(message) => message.instructions.truncate(instructions),
    }
    prefix
}

#[derive(Debug)]
struct Entry {
    tag: String,
    bytes: usize,
    profile: Arc<Profile>,
}

/// The newest profiles, oldest first.
#[derive(Debug, Default)]
struct Recent {
    entries: VecDeque<Entry>,
    bytes: usize,
}

impl Recent {
    fn push(&mut self, tag: String, profile: Arc<Profile>) {
        let bytes = tag.len() + profile.bytes();
        if bytes > BYTES_MAX {
            return;
        }
        while self.entries.len() == PROFILES_MAX || self.bytes + bytes > BYTES_MAX {
            self.bytes -= self.entries.pop_front().expect("an empty queue has room").bytes;
        }
        self.bytes += bytes;
        self.entries.push_back(Entry { tag, bytes, profile });
    }

    /// The oldest match: a transaction that is sent again may have landed meanwhile.
    fn find(&self, key: &str) -> Option<Arc<Profile>> {
        self.entries
            .iter()
            .find(|entry| entry.profile.key == key)
            .map(|entry| Arc::clone(&entry.profile))
    }
}

/// The profiles that a node keeps. The two kinds are apart, so that traffic does not evict what a test has tagged.
#[derive(Debug, Default)]
pub(crate) struct Profiles {
    simulated: Mutex<Recent>,
    sent: Mutex<Recent>,
    keys: AtomicU64,
}

impl Profiles {
    /// A version 4 UUID that no other profile of the cluster has.
    pub(crate) fn new_key(&self, node: &Pubkey, transaction: &VersionedTransaction) -> String {
        let count = self.keys.fetch_add(1, Ordering::Relaxed).to_le_bytes();
        let hash = blake3::keyed_hash(node.as_array(), &[&count, transaction.message.hash().as_ref()].concat());
        let hex = hash.to_hex();
        format!(
            "{}-{}-4{}-8{}-{}",
            &hex[..8],
            &hex[8..12],
            &hex[12..15],
            &hex[15..18],
            &hex[18..30]
        )
    }

    pub(crate) fn keep_simulated(&self, tag: Option<String>, profile: Arc<Profile>) {
        lock(&self.simulated).push(tag.unwrap_or_else(|| profile.key.clone()), profile);
    }

    /// Profiles a sanitized transaction that a client has sent. `preflight` is its simulation, if it had one.
    pub(crate) fn keep_sent(&self, subject: Subject<'_>, preflight: Option<Simulation>) -> Result<(), Expired> {
        let simulation = preflight.map_or_else(|| subject.bank.simulate_internally(subject.transaction), Ok)?;
        if simulation.outcome.is_err() {
            return Ok(());
        }

        let Subject { bank, transaction, .. } = subject;
        let mut inputs = None;
        if subject.has_instructions && transaction.message.instructions().len() > PROFILED_AT_ONCE_MAX {
            inputs = bank.save_inputs(transaction)?;
        }
        let profile = Profile::with_inputs(transaction.signatures[0].to_string(), subject, &simulation, inputs)?;
        lock(&self.sent).push(String::new(), Arc::new(profile));
        Ok(())
    }

    pub(crate) fn simulated(&self, key: &str) -> Option<Arc<Profile>> {
        lock(&self.simulated).find(key)
    }

    pub(crate) fn sent(&self, signature: &Signature) -> Option<Arc<Profile>> {
        let profile = lock(&self.sent).find(&signature.to_string())?;
        Some(profile.completed())
    }

    /// The simulated profiles with a tag, oldest first.
    pub(crate) fn tagged(&self, tag: &str) -> Vec<Arc<Profile>> {
        let simulated = lock(&self.simulated);
        simulated
            .entries
            .iter()
            .filter(|entry| entry.tag == tag)
            .map(|entry| Arc::clone(&entry.profile))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(key: usize, log_bytes: usize) -> Arc<Profile> {
        Arc::new(Profile {
            key: key.to_string(),
            slot: 0,
            transaction: Step {
                logs: vec!["x".repeat(log_bytes)],
                ..Step::default()
            },
            instructions: Vec::new(),
            readonly: BTreeMap::new(),
            balances: Vec::new(),
            postponed: None,
        })
    }

    #[test]
    fn the_oldest_profiles_are_evicted_by_count_and_by_size() {
        let profiles = Profiles::default();
        let keep = |key, bytes| profiles.keep_simulated(Some("tag".to_owned()), profile(key, bytes));
        let kept = || {
            profiles
                .tagged("tag")
                .iter()
                .map(|profile| profile.key.clone())
                .collect::<Vec<_>>()
        };
        (0..=PROFILES_MAX).for_each(|key| keep(key, 0));
        assert_eq!((kept().len(), kept()[0].as_str()), (PROFILES_MAX, "1"));

        (1..=3).for_each(|key| keep(key, BYTES_MAX * 2 / 5));
        keep(4, BYTES_MAX);
        assert_eq!(kept(), ["2", "3"]);
    }
}
