//! Released items of the gossip simulation.

use crate::{
    Play,
    gossip::{COLUMNS, GossipWorld, GossipWorldConfig, Row},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use sundog_gossip::{Gossip, Input};
use sundog_types::Pubkey;

pub use crate::gossip::MARKERS as PLACE;

/// The stake of each node, in lamports. A quarter of them are staked.
pub fn stakes(nodes: usize) -> Vec<u64> {
    crate::stakes::of_few(nodes)
}

/// Formats measurements as a Markdown table.
pub fn table(rows: &[Row]) -> String {
    crate::page::table(&COLUMNS, rows)
}

#[doc(hidden)]
impl GossipWorld {
    super::engine_methods!();

    /// The world's configuration.
    pub const fn config(&self) -> &GossipWorldConfig {
        &self.config
    }

    /// The stake of each identity.
    pub const fn stakes(&self) -> &Arc<BTreeMap<Pubkey, u64>> {
        &self.stakes
    }

    /// The nodes that are running.
    pub fn running(&self) -> impl Iterator<Item = &Gossip> {
        self.hosts.iter().filter_map(|host| host.gossip.as_ref())
    }

    /// Stops a node.
    pub fn stop(&mut self, node: usize) {
        self.hosts[node].gossip = None;
    }

    /// The earlier name of `run_looking`.
    pub fn run_until(&mut self, limit: Duration, step: Duration, done: impl Fn(&Self) -> bool) -> bool {
        self.run_looking(limit, step, done)
    }

    /// The earlier name of `run_voting`.
    pub fn run_speaking(&mut self, time: Duration, speakers: &[usize]) {
        self.run_voting(time, speakers);
    }
}
