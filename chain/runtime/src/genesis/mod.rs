//! Genesis: the bytes that a chain starts from, and how to make them for a local cluster.

pub(crate) mod alpenglow;
mod builder;
mod config;
mod features;
mod programs;
mod release;
mod rent;
mod settings;

#[cfg(test)]
pub(crate) use crate::svm::LoadError;
pub use crate::svm::check_program;
pub use alpenglow::ALPENGLOW_GATE;
pub use builder::{BuildError, DEFAULT_SLOTS_PER_EPOCH, GenesisValidator, LocalnetGenesis};
pub(crate) use config::{ClusterType, FeeRateGovernor, PohConfig};
pub use config::{GenesisConfig, GenesisError, Inflation, MAX_FIRST_SLOT, MAX_GENESIS_BYTES, leaders_ahead};
pub use features::{FEATURE_GATES, FeatureGate};
pub use programs::{code_address, deployed_in_slot_zero, is_active_gate, program_accounts};
pub(crate) use release::BlsKey;
pub use release::{GenesisRules, MAINNET_LAMPORTS_PER_BYTE, MAINNET_RENT_DATE, bls_key};
pub use rent::minimum_lamports;
pub use settings::ChainSettings;
pub(crate) use settings::{BlockhashLifetime, ClockDrift};
