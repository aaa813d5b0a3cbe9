//! The consensus protocol that a scenario is about.

use crate::Scenario;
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

impl Scenario {
    /// The protocol that it runs under.
    #[must_use]
    pub fn consensus_kind(&self) -> ConsensusKind {
        self.rules.protocol().map_or(ConsensusKind::Tower, ConsensusKind::from)
    }

    /// Whether it runs under Alpenglow instead of Tower BFT.
    #[must_use]
    pub fn is_alpenglow(&self) -> bool {
        self.rules.protocol() == Some(Protocol::Alpenglow)
    }

    /// The only protocol that it applies to. A `[consensus]` table describes Tower BFT unless the file says otherwise.
    #[must_use]
    pub fn only_under(&self) -> Option<Protocol> {
        self.rules.protocol().or(self.consensus.as_ref().map(|_| Protocol::Tower))
    }
}
