//! The results of a run of full validators.

use super::host::Host;
use serde::Serialize;
use std::collections::BTreeMap;
use sundog_types::{Hash, Slot};

/// The results of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeOutcome {
    /// Its stake, in SOL.
    pub stake: u64,
    /// Blocks it froze.
    pub blocks: usize,
    /// Slots it marked dead.
    pub dead: usize,
    /// The last slot that it rooted.
    pub root: u64,
    /// Slots without a block on its chain, up to the root.
    pub skipped: u64,
}

/// The results of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Outcome {
    /// The seed, with which the run can be replayed.
    pub seed: u64,
    /// Virtual time passed, in milliseconds.
    pub virtual_ms: u64,
    /// Events delivered.
    pub delivered: u64,
    /// The running hash of every delivered event.
    pub history: String,
    /// The results of each node.
    pub nodes: Vec<NodeOutcome>,
    /// Two nodes that rooted different blocks, or froze different versions of a block that both rooted. Should never
    /// happen.
    pub conflict: Option<String>,
    /// The first consensus invariant that a node violated. Should never happen.
    pub violation: Option<String>,
}

/// Summarizes what a host's node has reported.
pub(super) fn of(host: &Host, stake: u64) -> NodeOutcome {
    let root = host.root();
    let skipped = root.get().saturating_sub(host.rooted_chain(root).len() as u64);
    NodeOutcome {
        stake,
        blocks: host.observed.blocks.len(),
        dead: host.observed.dead.len(),
        root: root.get(),
        skipped,
    }
}

/// Looks for two nodes that rooted conflicting blocks. It relies on what they reported, not on their own checks.
pub(crate) fn find_root_conflict(hosts: &[Host]) -> Option<String> {
    // All nodes that rooted a slot must have the same bank hash as the first of them.
    let mut roots = BTreeMap::<Slot, (usize, Option<Hash>)>::new();
    for (index, host) in hosts.iter().enumerate() {
        for slot in &host.observed.rooted {
            let hash = host.observed.blocks.get(slot).copied();
            let (first, first_hash) = *roots.entry(*slot).or_insert((index, hash));
            if first_hash.is_some() && hash.is_some() && first_hash != hash {
                return Some(format!(
                    "slot {slot}: node-{first} rooted {first_hash:?}, node-{index} {hash:?}"
                ));
            }
        }
    }

    // No node's rooted chain may skip a slot that another node rooted.
    for (index, host) in hosts.iter().enumerate() {
        let chain = host.rooted_chain(host.root());
        let Some(oldest) = chain.first() else { continue };
        for (slot, (peer, _)) in roots.range(*oldest..=host.root()) {
            if chain.binary_search(slot).is_err() {
                return Some(format!(
                    "slot {slot}: node-{peer} rooted it, and it is not on the chain of node-{index}"
                ));
            }
        }
    }
    None
}
