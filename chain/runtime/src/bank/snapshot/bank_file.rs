//! The bank file: every field of a bank but its accounts, in Agave's order (protocol/snapshots.md#bank-file).

use crate::genesis::{FeeRateGovernor, Inflation};
use serde::{Deserialize, Serialize};
use solana_account::Account;
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use sundog_types::{Hash, Pubkey};
use svm_stake::{
    stake_history::StakeHistory,
    state::{Delegation, Stake},
};

/// The lattice hash, as its 1,024 numbers.
pub(super) type LatticeNumbers = [[u16; 32]; 32];

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct BankFile {
    pub(super) queue: QueuePart,
    pub(super) ancestors: Vec<(u64, u64)>,
    pub(super) hash: Hash,
    pub(super) parent_hash: Hash,
    pub(super) parent_slot: u64,
    /// Slots and counts.
    pub(super) hard_forks: Vec<(u64, u64)>,
    pub(super) transaction_count: u64,
    pub(super) tick_height: u64,
    pub(super) signature_count: u64,
    pub(super) capitalization: u64,
    pub(super) max_tick_height: u64,
    pub(super) hashes_per_tick: Option<u64>,
    pub(super) ticks_per_slot: u64,
    pub(super) nanoseconds_per_slot: u128,
    pub(super) creation_time: i64,
    pub(super) slots_per_year: f64,
    pub(super) accounts_data_bytes: u64,
    pub(super) slot: u64,
    pub(super) epoch: u64,
    pub(super) block_height: u64,
    pub(super) leader: Pubkey,
    /// Collected fees, and a fee calculator that nobody reads.
    pub(super) fees: (u64, u64),
    pub(super) governor: FeeRateGovernor,
    pub(super) collected_rent: u64,
    pub(super) rent: RentPart,
    pub(super) epoch_schedule: EpochSchedule,
    pub(super) inflation: Inflation,
    pub(super) stakes: StakesPart<Delegation>,
    /// Maps that are empty nowadays.
    pub(super) empty: [u64; 4],
    pub(super) is_delta: bool,
    pub(super) accounts: AccountFiles,
    pub(super) lamports_per_signature: u64,
    /// Values that are absent nowadays.
    pub(super) absent: [bool; 2],
    pub(super) epoch_stakes: Vec<(u64, EpochStakesPart)>,
    pub(super) lattice: Option<LatticeNumbers>,
}

/// The recent blockhashes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct QueuePart {
    pub(super) last_index: u64,
    pub(super) last: Option<Hash>,
    /// For each hash: lamports per signature, index, and when it was registered, which nobody reads.
    pub(super) hashes: Vec<(Hash, (u64, u64, u64))>,
    /// How many are kept.
    pub(super) kept: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RentPart {
    pub(super) epoch: u64,
    pub(super) epoch_schedule: EpochSchedule,
    pub(super) slots_per_year: f64,
    pub(super) rent: Rent,
}

/// Vote accounts with their stakes, and delegations.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StakesPart<T> {
    pub(super) votes: Vec<(Pubkey, (u64, Account))>,
    pub(super) delegations: Vec<(Pubkey, T)>,
    pub(super) unused: u64,
    pub(super) epoch: u64,
    pub(super) history: StakeHistory,
}

/// Which account files the archive has.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AccountFiles {
    /// For each slot, the numbers and lengths of its files.
    pub(super) files: Vec<(u64, Vec<(u64, u64)>)>,
    pub(super) write_version: u64,
    pub(super) slot: u64,
    /// Hashes that are zeros nowadays.
    pub(super) old_hashes: [Hash; 2],
    pub(super) statistics: [u64; 5],
    pub(super) old_roots: Vec<u64>,
    pub(super) old_root_hashes: Vec<(u64, Hash)>,
}

/// The stakes that an epoch's leader schedule is made from.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct EpochStakesPart {
    /// The only version that there is.
    pub(super) version: u32,
    /// Delegations with the credits that they have observed.
    pub(super) stakes: StakesPart<Stake>,
    pub(super) total: u64,
    /// For each node, its vote accounts and their stake.
    pub(super) nodes: Vec<(Pubkey, (Vec<Pubkey>, u64))>,
    /// For each vote account, who may vote for it.
    pub(super) voters: Vec<(Pubkey, Pubkey)>,
}
