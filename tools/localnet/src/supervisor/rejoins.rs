//! Restarts the nodes whose peers have purged the blocks that they need. The supervisor does that and not the node,
//! because it can vouch for the peers' current checkpoints.

use super::{
    launcher::{Boot, STILL_STRANDED, STRANDED},
    localnet::Localnet,
    registry::Registry,
};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// The pause after an attempt. It doubles up to the limit, and starts over once a node has not needed one for as long.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(320);

#[derive(Default)]
pub(super) struct Rejoins {
    /// For each node that has tried: when it may try again, and the pause before that.
    retries: BTreeMap<usize, (Instant, Duration)>,
}

impl Rejoins {
    /// Restarts a stranded node if one is due, and returns what to tell the user.
    pub(crate) fn poll(&mut self, localnet: &mut Localnet) -> Option<String> {
        let is_due = |node: &usize| self.retries.get(node).is_none_or(|(due, _)| Instant::now() >= *due);
        let node = localnet
            .registry
            .nodes()
            .filter(is_due)
            .find(|node| is_stranded(&localnet.registry, *node))?;
        let recent = self.retries.get(&node).filter(|(due, _)| due.elapsed() < PAUSE_MAX);
        let pause = recent.map_or(PAUSE_MIN, |(_, pause)| PAUSE_MAX.min(*pause * 2));

        let restarted = localnet.restart(node, Boot::Rejoin);
        self.retries.insert(node, (Instant::now() + pause, pause));
        let outcome = match restarted {
            Ok(()) => format!("it was restarted to fetch a recent state; see `sundog localnet logs {node}`"),
            Err(error) => format!("its restart failed: {error:#}"),
        };
        Some(format!(
            "node-{node} needed blocks that its peers have purged; {outcome}"
        ))
    }
}

fn is_stranded(registry: &Registry, node: usize) -> bool {
    registry.cluster.awake(node).is_some()
        && [STRANDED, STILL_STRANDED]
            .iter()
            .any(|file| registry.layout.of_node(node, file).exists())
}
