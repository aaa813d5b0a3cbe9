//! Executes transactions with Agave's SVM. No other module uses the SVM's types.
//!
//! SVM 4 cannot replay every block of a chain with the 3.1 rules, so both are linked. `engine` is the interface, and
//! [`engine()`] is the only place that chooses between them.

pub(crate) mod cost;
mod engine;
mod fast_transfer;
mod features;
mod fees;
mod forks;
mod loading;
mod outcome;
pub(crate) mod recording;
pub(crate) mod replayer;
pub(crate) mod syscalls;
pub(crate) mod trace;
mod v3;
mod v4;
mod view;
mod whole_programs;

pub(crate) use engine::{Checked, Engine, Source};
pub(crate) use fast_transfer::{FastPath, FastTransfer};
pub(crate) use features::Features;
pub use fees::Quote;
pub(crate) use fees::{check, quote};
#[cfg(test)]
pub(crate) use loading::LoadError;
pub use loading::check_program;
pub(crate) use loading::elf_in;
pub(crate) use outcome::Outcome;
pub(crate) use sundog_types::cost::{Cost, LAMPORTS_PER_SIGNATURE};
pub(crate) use view::TransactionView;

use crate::{
    genesis::ChainSettings,
    retained::Setting,
    rules::{Active, Rules},
};
use engine::{Processor, Program};
use forks::{Forks, Joined, Member};
use solana_account::AccountSharedData;
use solana_rent::Rent;
use solana_sdk_ids::sysvar;
use solana_transaction_error::TransactionError;
use std::sync::{Arc, Mutex, RwLock, RwLockWriteGuard};
use sundog_types::{Hash, Pubkey};
use whole_programs::WholePrograms;

/// The sysvars that the SVM caches for programs.
const SYSVARS: [Pubkey; 9] = [
    sysvar::clock::ID,
    sysvar::epoch_rewards::ID,
    sysvar::epoch_schedule::ID,
    sysvar::fees::ID,
    sysvar::last_restart_slot::ID,
    sysvar::recent_blockhashes::ID,
    sysvar::rent::ID,
    sysvar::slot_hashes::ID,
    sysvar::stake_history::ID,
];

/// The SVM for these rules and gates.
pub(crate) fn engine(rules: Rules, active: &Active) -> Arc<dyn Engine> {
    match rules {
        Rules::V3_1 => Arc::new(v3::Release::new(active)),
        Rules::V4_4 => Arc::new(v4::Release::new(active)),
    }
}

/// The SVM as one bank uses it. Banks share the cache of compiled programs.
pub(crate) struct Svm {
    engine: Arc<dyn Engine>,
    processor: Box<dyn Processor>,
    forks: Arc<RwLock<Forks>>,
    member: Arc<Member>,
    slot: u64,
    epoch: u64,
    seen: Mutex<Seen>,
}

/// The sysvars as an SVM last read them. Their accounts may have changed since.
#[derive(Default)]
struct Seen {
    sysvars: Vec<(Pubkey, AccountSharedData)>,
    setting: Option<Arc<Setting>>,
    /// An SVM with these sysvars and a cache of its own, once the bank may not use the shared one.
    private: Option<Arc<Svm>>,
}

impl Source for Seen {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        let (_, account) = self.sysvars.iter().find(|(address, _)| address == key)?;
        Some((account.clone(), 0))
    }

    fn epoch_stake(&self, _: Option<&Pubkey>) -> u64 {
        0
    }
}

/// What all transactions of a batch share.
pub(crate) struct Environment<'a> {
    pub(crate) features: &'a Features,
    /// The gates for deployed programs, if they can first be called under others than these.
    pub(crate) deployment: Option<Active>,
    /// The newest blockhash and its lamports per signature.
    pub(crate) blockhash: (Hash, u64),
    pub(crate) epoch_total_stake: u64,
    pub(crate) rent: &'a Rent,
    pub(crate) settings: ChainSettings,
    /// Whether outcomes list all accounts, for simulation.
    pub(crate) lists_accounts: bool,
    /// Whether outcomes have logs, balances, inner instructions and return data.
    pub(crate) records: bool,
    /// Whether the transactions are in another leader's block. With `relax_fee_payer_constraint`, that may hold some that
    /// cannot pay their fee, which a leader leaves out of its own.
    pub(crate) is_replay: bool,
}

impl Svm {
    /// An SVM with the programs and rules of these features, and no compiled program yet.
    pub(crate) fn new(slot: u64, epoch: u64, features: &Features) -> Self {
        Self::with_empty_cache(slot, epoch, &features.engine)
    }

    fn with_empty_cache(slot: u64, epoch: u64, engine: &Arc<dyn Engine>) -> Self {
        let member = Arc::default();
        let forks = Arc::new(RwLock::new(Forks::new(slot, &member)));
        Self {
            engine: Arc::clone(engine),
            processor: Arc::clone(engine).processor(slot, epoch, &forks),
            forks,
            member,
            slot,
            epoch,
            seen: Mutex::default(),
        }
    }

    /// The SVM of a child of this bank.
    pub(crate) fn child(&self, slot: u64, epoch: u64) -> Self {
        let member = Arc::default();
        let joined = self.forks().join(slot, &member, (self.slot, &self.member));
        match joined {
            Joined::New => {}
            // The programs that the other version deployed are not those of this version.
            Joined::Replacing => self.processor.forget_deployments(slot),
            Joined::Refused => return Self::with_empty_cache(slot, epoch, &self.engine),
        }
        self.with_same_cache(slot, epoch, member)
    }

    /// Another SVM for the same bank, which can be given other sysvars.
    pub(crate) fn sibling(&self, epoch: u64) -> Self {
        self.with_same_cache(self.slot, epoch, Arc::clone(&self.member))
    }

    /// An SVM with the same compiled programs, for any slot of any fork. The caller ensures that they are still right.
    fn moved_to(&self, slot: u64, epoch: u64) -> Self {
        self.forks().root = slot;
        self.with_same_cache(slot, epoch, Arc::clone(&self.member))
    }

    fn with_same_cache(&self, slot: u64, epoch: u64, member: Arc<Member>) -> Self {
        Self {
            engine: Arc::clone(&self.engine),
            processor: self.processor.child(slot, epoch),
            forks: Arc::clone(&self.forks),
            member,
            slot,
            epoch,
            seen: Mutex::default(),
        }
    }

    fn forks(&self) -> RwLockWriteGuard<'_, Forks> {
        self.forks.write().expect("no panic while locked")
    }

    /// Reads the sysvars that programs ask for, once per bank, before its first transaction.
    pub(crate) fn read_sysvars(&self, source: &dyn Source) {
        self.processor.read_sysvars(source);
        let sysvars = SYSVARS
            .iter()
            .filter_map(|key| Some((*key, source.account(key)?.0)))
            .collect();
        *self.seen.lock().expect("no panic while locked") = Seen {
            sysvars,
            ..Seen::default()
        };
    }

    /// What its retained executions share. For the first of them, `make` gets this SVM's slot and sysvars.
    pub(crate) fn setting(&self, make: impl FnOnce(u64, &[(Pubkey, AccountSharedData)]) -> Setting) -> Arc<Setting> {
        let Seen { sysvars, setting, .. } = &mut *self.seen.lock().expect("no panic while locked");
        Arc::clone(setting.get_or_insert_with(|| Arc::new(make(self.slot, sysvars))))
    }

    /// Tells the cache that this bank is the root, so that it forgets the programs of older banks and other forks.
    pub(crate) fn root(&self) {
        let Some(root) = self.forks().retire_for(self.slot) else {
            return;
        };
        self.processor.prune(root, &self.forks);
        self.forks().set_root(root);
    }

    /// Makes programs deployed by committed transactions available to later batches.
    pub(crate) fn learn(&self, programs: Vec<Program>) {
        for program in programs {
            // The block of a retired bank is on an abandoned fork.
            if let Some(_lease) = self.member.lease() {
                self.processor.learn(program, self.slot);
            }
        }
    }

    /// Loads and executes transactions in order. Later ones see the changes of earlier ones.
    pub(crate) fn execute(
        &self,
        source: &dyn Source,
        environment: &Environment<'_>,
        transactions: &[TransactionView<'_>],
        checks: &[Checked],
    ) -> Vec<Result<Outcome, TransactionError>> {
        let Some(_lease) = self.member.lease() else {
            return self.private().execute(source, environment, transactions, checks);
        };
        let results = self
            .processor
            .execute(&WholePrograms(source), environment, transactions, checks)
            .into_iter()
            .zip(transactions);
        results
            .map(|(result, tx)| Ok(outcome::outcome(result?, tx, environment)))
            .collect()
    }

    /// What executes for a bank that the shared cache has left behind.
    fn private(&self) -> Arc<Self> {
        let mut seen = self.seen.lock().expect("no panic while locked");
        if let Some(private) = &seen.private {
            return Arc::clone(private);
        }
        let private = Self::with_empty_cache(self.slot, self.epoch, &self.engine);
        private.read_sysvars(&*seen);
        Arc::clone(seen.private.insert(Arc::new(private)))
    }
}
