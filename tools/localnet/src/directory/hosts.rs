//! `console` in `cluster.json`: what is known about nodes that run on other hosts.

use crate::Layout;
use serde::{Deserialize, Serialize};
use sundog_types::ConsensusKind;

/// Only `sundog console` writes this, so it also tells that an engine owns the processes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConsoleInfo {
    pub consensus: ConsensusKind,
    /// By node number.
    pub hosts: Vec<Host>,
}

/// Where a node runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Host {
    /// The name of its machine, container or pod. Empty if the node has not reported it.
    pub name: String,
    /// How far its clock is ahead of the console's.
    pub clock_offset_ms: i64,
    /// Why the console cannot give it faults, in words that follow its name.
    pub refuses_faults: Option<String>,
}

impl ConsoleInfo {
    /// `None` unless a console runs in this directory.
    pub fn read(layout: &Layout) -> Option<Self> {
        layout.read_cluster_field("console")
    }

    /// How far a node's clock is ahead of the console's.
    pub fn clock_offset_ms(&self, node: usize) -> i64 {
        self.hosts.get(node).map_or(0, |host| host.clock_offset_ms)
    }
}
