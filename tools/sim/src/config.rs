//! The settings of a world.

use super::Network;
use std::time::Duration;

/// Virtual time begins at this Unix time, so that every run has the same calendar.
pub const UNIX_START_MS: u64 = 1_800_000_000_000;

/// The settings of a world.
#[derive(Clone, Debug)]
pub struct WorldConfig {
    /// Seeds everything that the other settings leave open.
    pub seed: u64,
    /// Stake of each node, in SOL. A node with 0 follows the chain without voting.
    pub stakes: Vec<u64>,
    /// Length of an epoch.
    pub slots_per_epoch: u64,
    /// How many slots before an epoch its leaders are fixed, if not one epoch.
    pub leaders_ahead: Option<u64>,
    /// The slot at which the chain begins.
    pub first_slot: u64,
    /// Length of a slot.
    pub slot: Duration,
    /// Children of a node in a Turbine tree, instead of the protocol's 200.
    pub fanout: Option<usize>,
    /// How the network treats datagrams.
    pub network: Network,
    /// The longest virtual time that a job takes. On a machine shared with others it can exceed a slot.
    pub work_max: Duration,
    /// Extra time for each executed transaction.
    pub transaction: Duration,
    /// What happens when a rule of Tower BFT is broken.
    pub on_violation: OnViolation,
}

impl Default for WorldConfig {
    fn default() -> Self {
        Self {
            seed: 0,
            stakes: vec![1_000, 600, 400],
            slots_per_epoch: 8_192,
            leaders_ahead: None,
            first_slot: 0,
            slot: Duration::from_millis(400),
            fanout: None,
            network: Network::default(),
            work_max: Duration::from_micros(400),
            transaction: Duration::ZERO,
            on_violation: OnViolation::default(),
        }
    }
}

/// What a world does when a rule is broken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnViolation {
    /// It panics with the seed and the facts, so that no test has to check.
    #[default]
    Panic,
    /// It stands still and reports the violation in its outcome.
    Stop,
}
