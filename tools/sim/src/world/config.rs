//! The settings of a world of full validators.

use crate::Network;
use std::{sync::Arc, time::Duration};
use sundog_faults::Region;
use sundog_types::{alpenglow::Scheme, store::Store};

/// Virtual time begins at this Unix time, so that every run has the same calendar.
pub(crate) const UNIX_START_MS: u64 = 1_800_000_000_000;
/// Enough hashes for entries to fit between two ticks, and few enough to be fast.
pub(super) const HASHES_PER_TICK: u32 = 8;
pub(super) const TICKS_PER_SLOT: u32 = 64;

/// The settings of a world.
#[derive(Clone, Debug)]
pub struct WorldConfig {
    /// Seeds everything that the other settings leave open.
    pub seed: u64,
    /// Varies the delays, losses and job times of a seed, but not its keys and leader schedule.
    pub network_seed: u64,
    /// Stake of each node, in SOL. A node with 0 follows the chain without voting.
    pub stakes: Vec<u64>,
    /// Length of an epoch.
    pub slots_per_epoch: u64,
    /// How many slots before an epoch its leader schedule is fixed. The default is one epoch.
    pub leaders_ahead: Option<u64>,
    /// The slot at which the chain begins.
    pub first_slot: u64,
    /// Length of a slot.
    pub slot: Duration,
    /// The fanout of the Turbine tree. The default is the protocol's 200.
    pub fanout: Option<usize>,
    /// The delay and loss of every link.
    pub network: Network,
    /// The region of each node, whose distances add to those delays. The default is none.
    pub regions: Vec<Region>,
    /// The longest virtual time that a job of the worker pool takes, apart from the programs that it runs.
    pub work_max: Duration,
    /// Extra time for each executed transaction.
    pub transaction: Duration,
    /// What happens when a consensus invariant is violated.
    pub on_violation: OnViolation,
    /// The optional features of the genesis and the hosts.
    pub setup: Setup,
}

impl Default for WorldConfig {
    fn default() -> Self {
        Self {
            seed: 0,
            network_seed: 0,
            stakes: vec![1_000, 600, 400],
            slots_per_epoch: 8_192,
            leaders_ahead: None,
            first_slot: 0,
            slot: Duration::from_millis(400),
            fanout: None,
            network: Network::default(),
            regions: Vec::new(),
            work_max: Duration::from_micros(400),
            transaction: Duration::ZERO,
            on_violation: OnViolation::default(),
            setup: Setup::default(),
        }
    }
}

/// The optional features of a world's genesis and hosts.
#[derive(Clone, Copy, Debug, Default)]
pub struct Setup {
    /// Whether the faucet may use cheatcodes.
    pub cheatcodes: bool,
    /// Whether leaders end their blocks early while transactions await finality.
    pub instant: bool,
    /// Runs Alpenglow instead of Tower BFT, with this signature scheme for votes.
    pub alpenglow: Option<Scheme>,
    /// Whether hosts sleep as long as a real validator does, which puts off repair checks and lets PoH ticks pile up.
    pub real_timers: bool,
    /// Whether the genesis has the programs of [`crate::stress::HeavyCall`].
    pub heavy_programs: bool,
    /// How many slots below its root each node keeps, instead of a validator's default.
    pub ledger_slots: Option<u64>,
    /// How many rows a purge removes at each root, instead of [`sundog_node::PURGE_ROWS`].
    pub purge_rows: Option<usize>,
    /// How many blocks with transactions an index merge takes, instead of [`sundog_ledger::RUN_BLOCKS`].
    pub run_blocks: Option<usize>,
    /// Whether nodes skip a slow leader, as standalone validators do. By default they wait for it, as on a localnet.
    pub separate_hosts: bool,
    /// How long a host at full speed takes for the hashes of one slot. A leader pays it for each slot since its parent,
    /// and a follower half of that. The default is no time at all.
    pub slot_hashing: Duration,
    /// The rent at genesis, instead of the default.
    pub lamports_per_byte: Option<u64>,
    /// Lets clients read from the nodes. Each node gets its store through this function, and its host keeps the views and
    /// events that it publishes until they are taken.
    pub readers: Option<WrapStore>,
}

/// Puts something between a node and its store.
pub type WrapStore = fn(Arc<dyn Store>) -> Arc<dyn Store>;

impl Setup {
    /// An Alpenglow chain.
    #[must_use]
    pub const fn alpenglow(scheme: Scheme) -> Self {
        Self {
            cheatcodes: false,
            instant: false,
            alpenglow: Some(scheme),
            real_timers: false,
            heavy_programs: false,
            ledger_slots: None,
            purge_rows: None,
            run_blocks: None,
            separate_hosts: false,
            slot_hashing: Duration::ZERO,
            lamports_per_byte: None,
            readers: None,
        }
    }
}

/// What a world does when a consensus invariant is violated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnViolation {
    /// It panics with the seed and the facts, so that no test has to check.
    #[default]
    Panic,
    /// It stops and reports the violation in its outcome.
    Stop,
}
