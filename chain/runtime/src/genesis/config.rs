//! The genesis configuration. It is encoded with bincode, and the hash of those bytes identifies the chain
//! (protocol/banks.md#genesis).

use super::ChainSettings;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use solana_account::Account;
use solana_epoch_schedule::{EpochSchedule, MINIMUM_SLOTS_PER_EPOCH};
use solana_rent::Rent;
use std::{collections::BTreeMap, time::Duration};
use sundog_types::{HardForks, Hash, Pubkey};

/// The maximum size of a genesis in bytes: room for more than 512 MiB of cloned accounts and programs. Every node holds
/// its genesis in memory, and a recording stores it in one record of at most 1 GiB.
pub const MAX_GENESIS_BYTES: usize = 768 << 20;

/// Which public cluster a chain is, or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterType {
    /// The public test network.
    Testnet,
    /// The main network.
    MainnetBeta,
    /// The public network for developers.
    Devnet,
    /// Any other cluster, such as a localnet.
    Development,
}

/// The speed of Proof of History.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PohConfig {
    /// Time between two ticks.
    pub target_tick_duration: Duration,
    /// Tests only: how many ticks to make before stopping.
    pub target_tick_count: Option<u64>,
    /// Hashes between two ticks. With `None` a tick takes one hash, and time passes by sleeping.
    pub hashes_per_tick: Option<u64>,
}

/// How the fee per signature follows the load. Kept only for the encoding: signatures cost a fixed 5,000 lamports
/// (protocol/banks.md#fees).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeeRateGovernor {
    /// Lamports per signature at the target load.
    pub target_lamports_per_signature: u64,
    /// The target load, in signatures per slot.
    pub target_signatures_per_slot: u64,
    /// The lowest price, in lamports per signature.
    pub min_lamports_per_signature: u64,
    /// The highest price, in lamports per signature.
    pub max_lamports_per_signature: u64,
    /// The share of a fee that is burnt, in percent.
    pub burn_percent: u8,
}

impl Default for FeeRateGovernor {
    fn default() -> Self {
        Self {
            target_lamports_per_signature: 10_000,
            target_signatures_per_slot: 20_000,
            min_lamports_per_signature: 0,
            max_lamports_per_signature: 0,
            burn_percent: 50,
        }
    }
}

/// How much is minted for stakers. The default mints nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Inflation {
    /// Yearly rate at genesis, as a fraction.
    pub initial: f64,
    /// Yearly rate in the long run.
    pub terminal: f64,
    /// The fraction by which the rate falls each year.
    pub taper: f64,
    /// The fraction that goes to a foundation.
    pub foundation: f64,
    /// For how many years the foundation gets its part.
    pub foundation_term: f64,
    /// Unused, but part of the encoding.
    pub unused: f64,
}

/// Everything a chain starts from. The order of the fields is their order in the encoding.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GenesisConfig {
    /// Unix time of slot 0, in seconds.
    pub creation_time: i64,
    /// The accounts that exist before the first block.
    pub accounts: BTreeMap<Pubkey, Account>,
    /// Native programs beyond the builtin ones; empty nowadays.
    pub native_instruction_processors: Vec<(String, Pubkey)>,
    /// Accounts that rewards were once paid from; empty nowadays.
    pub rewards_pools: BTreeMap<Pubkey, Account>,
    pub ticks_per_slot: u64,
    /// Unused, but part of the encoding.
    pub unused: u64,
    /// The speed of Proof of History.
    pub poh_config: PohConfig,
    /// The slot at which the chain begins. Agave skips this field, and needs a snapshot if it is not 0.
    pub first_slot: u64,
    /// How the fee per signature follows the load.
    pub fee_rate_governor: FeeRateGovernor,
    /// The balance that an account must hold to exist.
    pub rent: Rent,
    /// How much is minted for stakers.
    pub inflation: Inflation,
    /// Which slots make up which epoch.
    pub epoch_schedule: EpochSchedule,
    /// Which public cluster it is, or none.
    pub cluster_type: ClusterType,
}

/// Why bytes are not a genesis that a chain can start from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// The genesis is larger than [`MAX_GENESIS_BYTES`].
    #[error("the genesis has {0} bytes, the limit is {MAX_GENESIS_BYTES}; check that the file is genesis.bin")]
    TooLong(usize),
    /// The bytes end early, or a value in them is invalid for its type.
    #[error("cannot decode the genesis ({0}); fetch genesis.bin again or check that this is the right file")]
    Malformed(String),
    /// There are bytes after the end, keys out of order, or a value in an unusual form. The hash would be ambiguous.
    #[error("the genesis decodes, but is not in its canonical form; fetch genesis.bin again")]
    NotCanonical,
    /// A value with which no chain can run.
    #[error("the genesis sets {field} to the unusable value {value}; create a new genesis")]
    Unusable {
        /// The name of the setting.
        field: &'static str,
        /// The value it has.
        value: u64,
    },
}

impl GenesisConfig {
    /// Reads the bytes of a `genesis.bin`.
    ///
    /// # Errors
    /// If there are too many bytes, if they are malformed or not canonical, or if no chain can run with a setting in
    /// them.
    pub fn decode(bytes: &[u8]) -> Result<Self, GenesisError> {
        if bytes.len() > MAX_GENESIS_BYTES {
            return Err(GenesisError::TooLong(bytes.len()));
        }
        let config: Self = bincode::deserialize(bytes).map_err(|e| GenesisError::Malformed(e.to_string()))?;
        if config.encode() != bytes {
            return Err(GenesisError::NotCanonical);
        }
        config.validate()?;
        Ok(config)
    }

    /// The bytes of `genesis.bin`.
    ///
    /// # Panics
    /// Never: writing to memory cannot fail, and every length is known.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        bincode::serialize(self).expect("a genesis in memory always encodes")
    }

    /// The hash that identifies the chain: the SHA-256 of the encoded genesis.
    ///
    /// # Panics
    /// Never: writing to a hasher cannot fail.
    #[must_use]
    pub fn hash(&self) -> Hash {
        // Streaming avoids a copy of what may be hundreds of megabytes.
        let mut hasher = Sha256::new();
        bincode::serialize_into(&mut hasher, self).expect("a genesis in memory always encodes");
        Hash::new_from_array(hasher.finalize().into())
    }

    /// The shred version of the chain before any hard fork (protocol/turbine.md#shred-version).
    #[must_use]
    pub fn shred_version(&self) -> u16 {
        HardForks::default().shred_version(&self.hash())
    }

    /// Ticks in a slot.
    #[must_use]
    pub const fn ticks_per_slot(&self) -> u64 {
        self.ticks_per_slot
    }

    /// Time between two ticks.
    #[must_use]
    pub const fn tick_duration(&self) -> Duration {
        self.poh_config.target_tick_duration
    }

    /// Length of a slot.
    #[must_use]
    pub fn slot_duration(&self) -> Duration {
        let ticks = u32::try_from(self.ticks_per_slot).unwrap_or(u32::MAX);
        self.poh_config.target_tick_duration.saturating_mul(ticks)
    }

    /// Length of a slot in nanoseconds, as used to estimate the clock (protocol/banks.md#clock).
    #[must_use]
    pub const fn nanoseconds_per_slot(&self) -> u128 {
        self.poh_config
            .target_tick_duration
            .as_nanos()
            .saturating_mul(self.ticks_per_slot as u128)
    }

    /// Hashes between two ticks, or `None` if time passes by sleeping.
    #[must_use]
    pub const fn hashes_per_tick(&self) -> Option<u64> {
        self.poh_config.hashes_per_tick
    }

    /// The total lamports of the genesis accounts.
    #[must_use]
    pub fn capitalization(&self) -> u64 {
        self.accounts
            .values()
            .map(|account| account.lamports)
            .fold(0, u64::saturating_add)
    }

    /// The ticks that make up the block of slot 0: the number of hashes in each, and the hash it ends with. The first
    /// continues from the genesis hash. Without hashes per tick, they add none (protocol/poh.md#ticks).
    #[must_use]
    pub fn slot_zero_ticks(&self) -> Vec<(u64, Hash)> {
        self.ticks_after(self.hash())
    }

    /// The same for a caller that has the genesis hash, which takes milliseconds to compute.
    pub(crate) fn ticks_after(&self, mut hash: Hash) -> Vec<(u64, Hash)> {
        let hashes = self.hashes_per_tick().unwrap_or(0);
        let mut tick = || {
            for _ in 0..hashes {
                hash = Hash::new_from_array(Sha256::digest(hash.as_ref()).into());
            }
            (hashes, hash)
        };
        (0..self.ticks_per_slot).map(|_| tick()).collect()
    }

    /// Checks the settings that other code divides and multiplies by.
    ///
    /// # Errors
    /// If no chain can run with one of them.
    pub fn validate(&self) -> Result<(), GenesisError> {
        let unusable = |field, value| Err(GenesisError::Unusable { field, value });
        let poh = &self.poh_config;
        let epochs = &self.epoch_schedule;
        let nanoseconds = u64::try_from(poh.target_tick_duration.as_nanos()).unwrap_or(u64::MAX);
        if !(1..=MAX_TICKS_PER_SLOT).contains(&self.ticks_per_slot) {
            return unusable("ticks_per_slot", self.ticks_per_slot);
        }
        if !(1..=MAX_TICK_NANOSECONDS).contains(&nanoseconds) {
            return unusable("target_tick_duration (nanoseconds)", nanoseconds);
        }
        if let Some(hashes) = poh.hashes_per_tick
            && !(2..=MAX_HASHES_PER_TICK).contains(&hashes)
        {
            return unusable("hashes_per_tick", hashes);
        }
        if !(MINIMUM_SLOTS_PER_EPOCH..=MAX_SLOTS_PER_EPOCH).contains(&epochs.slots_per_epoch) {
            return unusable("slots_per_epoch", epochs.slots_per_epoch);
        }
        if self.first_slot > MAX_FIRST_SLOT {
            return unusable("first_slot", self.first_slot);
        }
        let offset = epochs.leader_schedule_slot_offset;
        if !(1..=epochs.slots_per_epoch.saturating_mul(EPOCHS_AHEAD_MAX)).contains(&offset) {
            return unusable("leader_schedule_slot_offset", offset);
        }
        if *epochs != EpochSchedule::custom(epochs.slots_per_epoch, offset, epochs.warmup) {
            return unusable(
                "first_normal_slot (with these slots_per_epoch and warmup)",
                epochs.first_normal_slot,
            );
        }
        if self.rent.try_minimum_balance(MAX_ACCOUNT_BYTES).is_none() {
            return unusable("lamports_per_byte_year", self.rent.lamports_per_byte);
        }
        let mut lamports = self.accounts.values().map(|account| account.lamports);
        if lamports.try_fold(0u64, u64::checked_add).is_none() {
            return unusable("lamports (of all accounts together)", u64::MAX);
        }
        ChainSettings::of(self).map(drop)
    }
}

impl ChainSettings {
    /// The settings of a genesis.
    ///
    /// # Errors
    /// If the genesis has settings that this version does not know. Ignoring them would give wrong bank hashes.
    pub fn of(genesis: &GenesisConfig) -> Result<Self, GenesisError> {
        Self::decode(genesis.accounts.get(&Self::ADDRESS))
            .ok_or_else(|| GenesisError::Malformed("its chain settings need a newer version of Sundog".to_owned()))
    }
}

/// The maximum size of an account, in bytes.
const MAX_ACCOUNT_BYTES: usize = 10 << 20;
/// How many epochs ahead leaders may be fixed. Nodes keep the schedules of ten epochs, past ones among them.
const EPOCHS_AHEAD_MAX: u64 = 4;
/// The fewest slots before an epoch in which its leaders are fixed. A rooted block fixes them, and a root takes 32 votes,
/// more when blocks are missing; a cluster that is late with it runs out of leaders.
const LEADERS_AHEAD_MIN: u64 = 128;
/// The least time ahead: a node that stands still for ten seconds may lock itself out for as long again.
const LEADERS_AHEAD_TIME: Duration = Duration::from_secs(25);

/// How many slots before an epoch a localnet's leaders are fixed: one epoch, or several short ones.
#[must_use]
pub fn leaders_ahead(slots_per_epoch: u64, slot: Duration) -> u64 {
    let slots = LEADERS_AHEAD_MIN.max(LEADERS_AHEAD_TIME.div_duration_f64(slot) as u64);
    slots.div_ceil(slots_per_epoch).min(EPOCHS_AHEAD_MAX) * slots_per_epoch
}
/// A slot has 64 ticks everywhere. The limit keeps a foreign genesis from making slot 0 take forever to hash.
const MAX_TICKS_PER_SLOT: u64 = 4_096;
/// The main network has 62,500. The limit keeps a foreign genesis from making slot 0 take forever to hash.
const MAX_HASHES_PER_TICK: u64 = 1_000_000;
/// One minute. Nobody would wait for slower ticks.
const MAX_TICK_NANOSECONDS: u64 = 60_000_000_000;
/// At 400 ms a slot the main network would take 13,000 years to get there, and no sum of slots comes near its end.
pub const MAX_FIRST_SLOT: u64 = 1 << 40;
/// The main network has 432,000. The limit exists because an epoch's leader schedule is held in memory.
const MAX_SLOTS_PER_EPOCH: u64 = 1 << 22;
