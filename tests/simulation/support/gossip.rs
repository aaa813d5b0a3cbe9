//! What the tests of gossip machines share.

use std::time::Duration;
use sundog_sim::gossip::GossipWorld;
use sundog_types::Pubkey;

pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// The nodes that have a value in this node's table.
pub(crate) fn origins(world: &GossipWorld, node: usize) -> Vec<Pubkey> {
    world.hosts[node]
        .gossip
        .iter()
        .flat_map(|gossip| gossip.table().origins())
        .copied()
        .collect()
}
