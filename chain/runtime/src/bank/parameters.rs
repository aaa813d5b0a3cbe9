//! The plain values of a bank: the parameters of its chain, and its position on that chain.

use crate::{
    genesis::{ChainSettings, GenesisConfig, Inflation},
    inflation::slots_per_year,
    rules::{SlotTime, SlotTimes, gates},
    stakes::Warmup,
    svm::Features,
};
use serde::{Deserialize, Serialize};
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use std::time::Duration;
use sundog_cheats::gate_schedule::GateSchedule;
use sundog_types::{HardForks, Hash, Pubkey};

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
    /// Likewise.
    #[serde(skip)]
    pub(crate) gate_schedule: GateSchedule,
}

impl Parameters {
    pub(super) fn new(config: &GenesisConfig, rent: Rent) -> Self {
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
            gate_schedule: GateSchedule::default(),
        }
    }

    /// The slot times of the chain: that of the genesis, and the shorter ones that gates have brought.
    pub(super) fn slot_times(&self, features: &Features) -> SlotTimes {
        let duration = Duration::from_nanos(self.nanoseconds_per_slot);
        let slots_per_year = slots_per_year(self.nanoseconds_per_slot, self.ticks_per_slot);
        let genesis = SlotTime::of_genesis(duration, self.hashes_per_tick, slots_per_year);
        SlotTimes::new(genesis, &features.active, &self.epoch_schedule, &self.gate_schedule)
    }

    /// How stake warms up and cools down under these gates.
    pub(super) fn warmup(&self, features: &Features) -> Warmup {
        let slower = features.activated(&gates::reduce_stake_warmup_cooldown::ID);
        Warmup {
            slower_from: slower.map(|slot| self.epoch_schedule.get_epoch(slot)),
            in_integers: features.has(&gates::upgrade_bpf_stake_program_to_v5_1::ID),
        }
    }

    /// The fee governor's next price. It moves towards a price that depends on the load (protocol/banks.md#genesis).
    pub(super) fn next_lamports_per_signature(&self, parent: &Position) -> u64 {
        let (target, capacity) = (self.target_lamports_per_signature, self.target_signatures_per_slot);
        if capacity == 0 {
            return target;
        }
        let (least, most) = ((target / 2).max(1), target.saturating_mul(10));
        let load = parent.signature_count.min(u64::from(u32::MAX));
        let wanted = (target.saturating_mul(load) / capacity).max(least).min(most);
        let now = parent.lamports_per_signature;
        let step = (target / 20).max(1);
        match now.cmp(&wanted) {
            std::cmp::Ordering::Equal => wanted,
            std::cmp::Ordering::Less => (now + step).max(least).min(most),
            std::cmp::Ordering::Greater => now.saturating_sub(step).max(least).min(most),
        }
    }
}

/// A bank's position on the chain, and its counters.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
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

/// The rent parameters with the same minimum balances and a threshold of one.
pub(super) fn folded(rent: &Rent) -> Rent {
    let encoded = bincode::serialize(rent).expect("plain numbers always encode");
    let (lamports, threshold, burn): (u64, f64, u8) = bincode::deserialize(&encoded).expect("rent has three numbers");
    let folded = ((lamports as f64 * threshold) as u64, 1.0_f64, burn);
    let encoded = bincode::serialize(&folded).expect("plain numbers always encode");
    bincode::deserialize(&encoded).expect("rent has three numbers")
}
