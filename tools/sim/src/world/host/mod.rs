//! A simulated machine with one validator on it.
//!
//! `machine.rs` runs the node, its PoH recorder and its disk. `faults.rs` holds what has been broken on purpose, and
//! `observations.rs` records what the node reports, for tests and checkers to read.

mod clock;
pub(super) mod cpu;
pub(super) mod disk;
mod faults;
mod hashing;
mod machine;
mod observations;
pub(crate) mod sync_fault;

use self::{disk::Disk, faults::HostFaults, machine::Process, observations::Observations};
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use std::sync::Arc;
use sundog_ledger::MemoryStore;
use sundog_node::{Node, RestartOrder, TowerPolicy, failover::SavedVotes};
use sundog_poh::Recorder;

/// A simulated machine with one validator on it.
pub struct Host {
    /// The node, while it is up.
    pub node: Option<Node>,
    /// The node's PoH recorder.
    pub recorder: Option<Recorder>,
    /// The database on its disk.
    pub store: Arc<MemoryStore>,
    /// The tower file on its disk.
    pub tower: Option<Vec<u8>>,
    /// The tower files that earlier identities have left on its disk.
    pub other_towers: Vec<SavedVotes>,
    /// The node's identity key.
    pub identity: Arc<Keypair>,
    /// The vote key, which is also the vote account's address.
    pub vote: Arc<Keypair>,
    /// Whether the node starts as a voter. By default, only nodes that are staked in the genesis do.
    pub is_voter: bool,
    /// Whether the node leads although none of its votes has landed.
    pub leads_without_vote: bool,
    /// How its TPU treats clients, from its next start.
    pub tpu_rules: sundog_gulfstream::TpuRules,
    /// What the node does if it starts without a tower file.
    pub tower_policy: TowerPolicy,
    /// The node's settings for a coordinated restart.
    pub restart: RestartOrder,
    pub(super) process: Process,
    pub(crate) cpu: cpu::Cpu,
    pub(super) disk: Disk,
    /// What has been broken on purpose.
    pub faults: HostFaults,
    /// What the node has reported.
    pub observed: Observations,
}

impl Host {
    /// A host with new keys and an empty disk. Its node is not started yet.
    pub(super) fn new(stake: u64, setup: super::config::Setup, rng: &mut ChaCha8Rng) -> Self {
        Self {
            node: None,
            recorder: None,
            store: Arc::new(MemoryStore::new()),
            tower: None,
            other_towers: Vec::new(),
            identity: Arc::new(Keypair::new_from_array(rng.r#gen())),
            vote: Arc::new(Keypair::new_from_array(rng.r#gen())),
            is_voter: stake > 0,
            leads_without_vote: false,
            tpu_rules: sundog_gulfstream::TpuRules::Open,
            tower_policy: TowerPolicy::default(),
            restart: RestartOrder::default(),
            process: Process {
                setup,
                ..Process::default()
            },
            cpu: cpu::Cpu::new(setup.slot_hashing),
            disk: Disk::default(),
            faults: HostFaults::default(),
            observed: Observations::default(),
        }
    }
}
