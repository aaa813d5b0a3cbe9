//! The state of a bank that all of its retained executions need, stored once for all of them.

use super::sysvars::PackedSysvar;
use crate::{genesis::ChainSettings, rules::Active, svm::Features};
use solana_rent::Rent;
use std::sync::Arc;
use sundog_types::{Hash, stakes::EpochStakes};

/// What the executions on one bank share.
pub(crate) struct Setting {
    pub(crate) slot: u64,
    /// The slot by which programs become visible. Time travel moves it.
    pub(crate) svm_slot: u64,
    pub(crate) epoch: u64,
    pub(crate) parent_hash: Hash,
    pub(crate) features: Arc<Features>,
    pub(crate) deployment_gates: Option<Active>,
    pub(crate) rent: Rent,
    pub(crate) settings: ChainSettings,
    pub(crate) stakes: Arc<EpochStakes>,
    pub(crate) sysvars: Vec<PackedSysvar>,
}
