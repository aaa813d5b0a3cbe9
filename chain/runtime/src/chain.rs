//! What identifies a chain to its nodes and their peers.

use crate::Rules;
use sundog_types::Hash;

/// The chain that a node is on.
#[derive(Clone, Copy, Debug)]
pub struct Chain {
    pub genesis: Hash,
    pub shred_version: u16,
    pub rules: Rules,
    /// Whether the cluster is being restarted, so that other nodes may still be on the old version.
    pub restarting: bool,
}
