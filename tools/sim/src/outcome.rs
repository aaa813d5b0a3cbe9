//! The results of a run.

use super::{Host, World};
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
    pub root: u64,
    /// Slots without a block on its chain, up to the root.
    pub skipped: u64,
}

/// The results of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Outcome {
    /// The seed, with which the run can be replayed.
    pub seed: u64,
    /// Virtual time passed, milliseconds.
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
    /// The first rule of Tower BFT that a node broke. Should never happen.
    pub violation: Option<String>,
}

impl World {
    /// What the run has shown so far.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        let node = |(host, stake): (&Host, &u64)| NodeOutcome {
            stake: *stake,
            blocks: host.blocks.len(),
            dead: host.dead.len(),
            root: host.root().get(),
            skipped: host.root().get().saturating_sub(host.rooted_chain(host.root()).len() as u64),
        };
        Outcome {
            seed: self.config.seed,
            virtual_ms: self.engine.now().mono_us / 1_000,
            delivered: self.engine.delivered(),
            history: self.history().to_string(),
            nodes: self.hosts.iter().zip(&self.config.stakes).map(node).collect(),
            conflict: self.conflict(),
            violation: self.violation().map(ToString::to_string),
        }
    }

    /// Looks for two nodes that rooted different blocks. It relies on what the nodes reported, not on their own checks.
    pub(super) fn conflict(&self) -> Option<String> {
        let mut rooted = BTreeMap::<Slot, (usize, Option<Hash>)>::new();
        for (number, host) in self.hosts.iter().enumerate() {
            for slot in &host.rooted {
                let hash = host.blocks.get(slot).copied();
                let (other, known) = *rooted.entry(*slot).or_insert((number, hash));
                if known.is_some() && hash.is_some() && known != hash {
                    return Some(format!("slot {slot}: node-{other} rooted {known:?}, node-{number} {hash:?}"));
                }
            }
        }
        self.hosts.iter().enumerate().find_map(|(number, host)| {
            let chain = host.rooted_chain(host.root());
            let mut others = rooted.range(*chain.first()?..=host.root());
            let (slot, (other, _)) = others.find(|(slot, _)| chain.binary_search(slot).is_err())?;
            Some(format!("slot {slot}: node-{other} rooted it, and it is not on the chain of node-{number}"))
        })
    }
}
