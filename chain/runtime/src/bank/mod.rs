//! A bank: the state of one fork after (or during) one block.

mod alpenglow;
mod cheat_state;
mod cheats;
mod commission;
mod commit;
mod epoch;
mod execute;
mod fees;
mod first;
mod freeze;
mod gates;
mod groups;
mod instant;
mod new;
mod points;
mod reads;
mod rewards;
mod room;
mod saved;
mod simulate;
pub mod snapshot;
mod sysvars;
mod travel;
mod upgrades;

pub use crate::stakes::VoteAccount;
pub use alpenglow::MarkerError;
pub use cheat_state::CheatState;
pub use execute::Executed;
pub use new::BankError;
pub use saved::RestoreError;
pub use simulate::Simulation;

use crate::{
    accounts::{RootedAccounts, Stored},
    blockhash_queue::BlockhashQueue,
    genesis::{ChainSettings, GenesisConfig, Inflation},
    inflation::slots_per_year,
    lattice::Lattice,
    layers::{Layer, Layers},
    rules::{Features, SlotLimits, SlotTime, SlotTimes},
    stakes::{EpochTerms, Stakes},
    status_cache::{BlockStatuses, StatusCache},
    svm::Svm,
};
use rewards::PendingRewards;
use room::Room;
use serde::{Deserialize, Serialize};
use solana_account::AccountSharedData;
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use solana_transaction_error::TransactionError;
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, RwLock, atomic::AtomicBool},
    time::Duration,
};
use sundog_types::{HardForks, Hash, Pubkey, executed::Reward, stakes::EpochStakes};

/// What the genesis and the operators set for all banks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Parameters {
    pub(crate) genesis_hash: Hash,
    pub(crate) creation_time: i64,
    pub(crate) ticks_per_slot: u64,
    pub(crate) hashes_per_tick: Option<u64>,
    pub(crate) nanoseconds_per_slot: u64,
    pub(crate) epoch_schedule: EpochSchedule,
    pub(crate) rent: Rent,
    pub(crate) target_lamports_per_signature: u64,
    pub(crate) target_signatures_per_slot: u64,
    /// Stored with the ledger, not here.
    #[serde(skip)]
    pub(crate) hard_forks: HardForks,
    /// Stored after the other fields, since the first format did not have it.
    #[serde(skip)]
    pub(crate) inflation: Inflation,
    /// Stored in an account, not here.
    #[serde(skip)]
    pub(crate) settings: ChainSettings,
}

impl Parameters {
    fn new(config: &GenesisConfig, rent: Rent) -> Self {
        Self {
            genesis_hash: config.hash(),
            creation_time: config.creation_time,
            ticks_per_slot: config.ticks_per_slot,
            hashes_per_tick: config.hashes_per_tick(),
            nanoseconds_per_slot: u64::try_from(config.nanoseconds_per_slot()).unwrap_or(u64::MAX),
            epoch_schedule: config.epoch_schedule.clone(),
            rent,
            target_lamports_per_signature: config.fee_rate_governor.target_lamports_per_signature,
            target_signatures_per_slot: config.fee_rate_governor.target_signatures_per_slot,
            hard_forks: HardForks::default(),
            inflation: config.inflation.clone(),
            // Building or decoding a genesis has already refused unknown settings.
            settings: ChainSettings::of(config).unwrap_or_default(),
        }
    }

    /// The slot times of the chain: that of the genesis, and the shorter ones that gates have brought.
    fn slot_times(&self, features: &Features) -> SlotTimes {
        let duration = Duration::from_nanos(self.nanoseconds_per_slot);
        let slots_per_year = slots_per_year(self.nanoseconds_per_slot, self.ticks_per_slot);
        let genesis = SlotTime::of_genesis(duration, self.hashes_per_tick, slots_per_year);
        SlotTimes::new(genesis, &features.active, &self.epoch_schedule)
    }
}

/// A bank's position on the chain, and its counters.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) slot: u64,
    pub(crate) epoch: u64,
    pub(crate) parent_slot: u64,
    pub(crate) parent_hash: Hash,
    pub(crate) parent_blockhash: Hash,
    pub(crate) block_height: u64,
    pub(crate) collector: Pubkey,
    pub(crate) tick_height: u64,
    pub(crate) max_tick_height: u64,
    pub(crate) lamports_per_signature: u64,
    pub(crate) capitalization: u64,
    pub(crate) transaction_count: u64,
    pub(crate) signature_count: u64,
}

/// Fees taken in this block, in lamports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fees {
    /// Base fees, for signatures.
    pub base: u64,
    pub priority: u64,
    /// The part that the leader received. Set when the bank is frozen.
    pub deposited: u64,
    /// The part that was burnt. Set when the bank is frozen.
    pub burnt: u64,
}

/// Where the new state of an account comes from.
struct Origin {
    /// The account before the block, `None` if it did not exist. It is looked up at the freeze, unless it is known earlier.
    before: OnceLock<Option<AccountSharedData>>,
    /// The position of the transaction that wrote it last.
    writer: Option<u32>,
}

/// The state of one fork at one slot.
///
/// It has a single owner until it is frozen; then it is shared. Accounts that its own block did not change are read
/// from its parents, and finally from the rooted accounts.
pub struct Bank {
    position: Position,
    parameters: Arc<Parameters>,
    features: Arc<Features>,
    slot_times: SlotTimes,
    /// What fits into this block.
    limits: SlotLimits,
    parent: RwLock<Option<Arc<Bank>>>,
    rooted_accounts: Arc<RootedAccounts>,
    /// Whether this bank's accounts are in the rooted accounts.
    rooted: AtomicBool,
    /// The changes of this block. Not shared before the bank is frozen.
    changed: Arc<Layer>,
    /// One for each changed account.
    origins: Vec<Origin>,
    /// The position of the transaction that is being committed.
    committing: Option<u32>,
    /// The changes of the blocks below, down to the root.
    below: Arc<Layers>,
    /// The same with this block on top, for child banks. Set when the bank is frozen.
    above: Arc<Layers>,
    queue: BlockhashQueue,
    statuses: StatusCache,
    /// The statuses of this block, which move to `statuses` when the bank is frozen.
    own_statuses: BlockStatuses,
    stakes: Stakes,
    epoch_stakes: BTreeMap<u64, Arc<EpochStakes>>,
    /// For the same epochs, what each vote account charged when its stake was fixed. Empty under the 3.1 rules.
    epoch_terms: BTreeMap<u64, Arc<EpochTerms>>,
    /// Rewards of the last epoch that later blocks pay.
    rewards: Option<Arc<PendingRewards>>,
    /// The rewards that this block pays.
    paid: Vec<Reward>,
    room: Room,
    /// Set when the transactions of this block exceed a limit.
    overfull: Option<TransactionError>,
    lattice: Lattice,
    fees: Fees,
    /// Set when the bank is frozen.
    hash: Option<Hash>,
    /// See [`Self::block_id`].
    block_id: OnceLock<Hash>,
    /// Counts commits, so that a batch cannot be committed if the bank has changed since it was executed.
    generation: u64,
    svm: Svm,
    cheats: CheatState,
    markers: alpenglow::Markers,
    ranks: alpenglow::RankCache,
    past: instant::Past,
}

impl Bank {
    /// An account as of this bank, with the slot that last wrote it. Includes accounts without lamports.
    fn lookup(&self, key: &Pubkey) -> Option<Stored> {
        self.changed.get(key).or_else(|| self.lookup_before(key))
    }

    /// The same as of the parent.
    fn lookup_before(&self, key: &Pubkey) -> Option<Stored> {
        self.below.get(key).or_else(|| self.rooted_accounts.get(key))
    }

    /// The bank of the block below, until this one is the root.
    ///
    /// # Panics
    /// Never, since no thread panics while it holds the lock.
    #[must_use]
    pub fn parent(&self) -> Option<Arc<Self>> {
        self.parent.read().expect("no panic while the parent is locked").clone()
    }

    /// Stores an account in this block.
    fn store(&mut self, key: Pubkey, account: AccountSharedData) {
        if self.is_detached(&key, &account) {
            self.stakes.follow(&key, &AccountSharedData::default());
        } else {
            self.stakes.follow(&key, &account);
        }
        self.put(key, account, OnceLock::new());
    }

    /// Like [`Self::store`], for an account that is not, and was not, a stake or vote account. `before` is its state
    /// before this block, and is used only if this is the block's first write to it.
    fn put(&mut self, key: Pubkey, account: AccountSharedData, before: OnceLock<Option<AccountSharedData>>) {
        let own = Arc::get_mut(&mut self.changed).expect("a layer is shared only once its bank is frozen");
        match own.accounts.insert_full(key, account) {
            (_, None) => self.origins.push(Origin { before, writer: self.committing }),
            (index, Some(_)) => self.origins[index].writer = self.committing,
        }
    }
}

impl Drop for Bank {
    /// Frees a long chain of parents iteratively, since recursion could overflow the stack.
    fn drop(&mut self) {
        let take = |bank: &mut Self| bank.parent.get_mut().ok().and_then(Option::take);
        let mut next = take(self);
        while let Some(parent) = next {
            next = Arc::into_inner(parent).and_then(|mut bank| take(&mut bank));
        }
    }
}

impl std::fmt::Debug for Bank {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bank").field("slot", &self.position.slot).field("hash", &self.hash).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
