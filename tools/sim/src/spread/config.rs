//! The settings of a world of Turbine machines.

use crate::Network;
use std::time::Duration;
use sundog_types::Slot;

/// The settings of a world of Turbine machines.
#[derive(Clone, Copy, Debug)]
pub struct SpreadConfig {
    /// Seeds everything random.
    pub seed: u64,
    /// How many nodes, at most 65,000.
    pub nodes: usize,
    /// Children of a node in a Turbine tree.
    pub fanout: usize,
    /// Delay and loss of datagrams.
    pub network: Network,
    /// Whether nodes know other nodes to request repair from.
    pub repair: bool,
    /// How long a node's worker pool, which has one core, takes to check a signature or decode an FEC set. With zero,
    /// results come at once and nothing waits for them.
    pub job: Duration,
    /// Whether to count how often a node forwards each shred to each child. This costs memory: leave it off above a few
    /// hundred nodes.
    pub note_copies: bool,
}

impl Default for SpreadConfig {
    /// Twenty nodes around the world (100 to 120 ms between any two), fanout 200, no loss, and worker pools that take
    /// no time.
    fn default() -> Self {
        let network = Network {
            delay_min: Duration::from_millis(100),
            delay_max: Duration::from_millis(120),
            ..Network::default()
        };
        Self {
            seed: 1,
            nodes: 20,
            fanout: 200,
            network,
            repair: true,
            job: Duration::ZERO,
            note_copies: false,
        }
    }
}

/// A block to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block {
    pub slot: Slot,
    /// The slot it builds on.
    pub parent: Slot,
    /// How many FEC sets it has, at least 1. The last one is the one that retransmitters sign.
    pub sets: usize,
    /// Seeds the contents, together with the world's seed and the slot, so that other versions of a block have other
    /// contents.
    pub version: u8,
}
