//! The consensus protocol that a scenario is about.

use serde::{Deserialize, Serialize};
use std::fmt;
use sundog_types::ConsensusKind;

/// A consensus protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// Proof of History with Tower BFT.
    Tower,
    /// Alpenglow's Votor.
    Alpenglow,
}

impl Protocol {
    /// Both, the default first.
    pub const ALL: [Self; 2] = [Self::Tower, Self::Alpenglow];
}

impl From<Protocol> for ConsensusKind {
    fn from(protocol: Protocol) -> Self {
        match protocol {
            Protocol::Tower => Self::Tower,
            Protocol::Alpenglow => Self::Alpenglow,
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ConsensusKind::from(*self).fmt(f)
    }
}
