//! What a node tells a console about itself, beyond its contact info in gossip.

use serde::{Deserialize, Serialize};
use sundog_net::bound::Bound;
use sundog_types::ConsensusKind;

/// Where a node serves its [`NodeReport`], on its metrics port.
pub const PATH: &str = "/node";

/// A node's host, ports and chain. It holds no secret.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeReport {
    /// In base58.
    pub identity: String,
    /// The name of its machine, container or pod.
    pub host: String,
    /// Whether its settings name a vote account.
    pub is_validator: bool,
    /// When the process started, by its own clock.
    pub started_unix_ms: u64,
    /// Its clock when it responded.
    pub unix_ms: u64,
    pub bound: Bound,
    /// `None` if it accepts no operator.
    pub operator_port: Option<u16>,
    /// The number of its fault rules. `None` if fault injection is off.
    pub fault_order: Option<u64>,
    /// Whether any of those rules is a fault.
    pub has_faults: bool,
    pub chain: ChainReport,
}

impl NodeReport {
    /// The report of a process that starts now. The caller fills in what changes while it runs.
    #[must_use]
    pub fn new(bound: Bound, chain: ChainReport, is_validator: bool) -> Self {
        let unix_ms = sundog_os::clock::unix_ms();
        Self {
            identity: String::new(),
            host: sundog_os::kernel::host_name(),
            is_validator,
            started_unix_ms: unix_ms,
            unix_ms,
            bound,
            operator_port: None,
            fault_order: None,
            has_faults: false,
            chain,
        }
    }
}

/// The chain that a node is on, and how much of it the node keeps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainReport {
    /// In base58.
    pub genesis_hash: String,
    pub consensus: ConsensusKind,
    pub slot_ms: u64,
    pub slots_per_epoch: u64,
    pub is_instant: bool,
    pub has_cheatcodes: bool,
    pub ledger_slots: Option<u64>,
    pub ledger_shreds: Option<u64>,
    pub ledger_mib: Option<u32>,
}

impl ChainReport {
    /// The report of a node without ledger limits.
    #[must_use]
    pub fn of(genesis: &sundog_runtime::GenesisConfig, genesis_hash: &sundog_types::Hash) -> Self {
        Self {
            genesis_hash: genesis_hash.to_string(),
            consensus: genesis.consensus(),
            slot_ms: genesis.slot_duration().as_millis() as u64,
            slots_per_epoch: genesis.epoch_schedule.slots_per_epoch,
            is_instant: sundog_runtime::genesis::ChainSettings::of(genesis).is_ok_and(|settings| settings.instant),
            has_cheatcodes: genesis.accounts.contains_key(&sundog_cheats::PROGRAM),
            ledger_slots: None,
            ledger_shreds: None,
            ledger_mib: None,
        }
    }
}
