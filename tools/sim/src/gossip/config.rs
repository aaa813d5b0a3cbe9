//! The settings of a world of gossip machines.

use crate::Network;
use std::time::Duration;
use sundog_gossip::GossipConfig;

/// The settings of a world of gossip machines.
#[derive(Clone, Copy, Debug)]
pub struct GossipWorldConfig {
    /// Seeds everything random.
    pub seed: u64,
    /// How many nodes, at most 65,000.
    pub nodes: usize,
    /// Delay and loss of datagrams.
    pub network: Network,
    /// With a number, membership is given ([`sundog_gossip::Roster`]) and the values of this many nodes are kept. With
    /// `None`, nodes find each other from three entrypoints, ping each other, and keep the values of all.
    pub tracked: Option<usize>,
    /// All nodes start within this time.
    pub start_within: Duration,
    /// Adjusts the default settings of every machine.
    pub tune: fn(&mut GossipConfig),
}

impl Default for GossipWorldConfig {
    /// A hundred nodes around the world (20 to 120 ms between any two) that know no other node at first. Nothing is
    /// lost.
    fn default() -> Self {
        let network = Network {
            delay_min: Duration::from_millis(20),
            delay_max: Duration::from_millis(120),
            ..Network::default()
        };
        Self {
            seed: 1,
            nodes: 100,
            network,
            tracked: None,
            start_within: Duration::from_secs(1),
            tune: |_| {},
        }
    }
}
