//! The consensus protocol that a scenario is about.

use crate::{Rule, Rules, Scenario};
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

    /// The choice is kept among the rules, because a new field would break programs that build [`Rules`].
    fn marker(self) -> Rule {
        Rule::invariant(match self {
            Self::Tower => "the protocol is Tower BFT",
            Self::Alpenglow => "the protocol is Alpenglow",
        })
    }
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

impl Rules {
    /// The only protocol under which the rules hold, if the file names one.
    #[must_use]
    pub fn protocol(&self) -> Option<Protocol> {
        Protocol::ALL.into_iter().find(|protocol| self.always.contains(&protocol.marker()))
    }

    /// Sets [`Self::protocol`].
    pub fn set_protocol(&mut self, protocol: Option<Protocol>) {
        self.always.retain(|rule| Protocol::ALL.iter().all(|protocol| *rule != protocol.marker()));
        self.always.extend(protocol.map(Protocol::marker));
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
