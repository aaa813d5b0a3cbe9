//! The consensus protocols, and the facts about them that code outside consensus needs.

use crate::StakeThreshold;
use crate::alpenglow::{BYZANTINE_PERCENT, CERTIFICATE_PERCENT};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The consensus protocol of a chain, which its genesis selects.
///
/// Match on it only to construct something. Everywhere else, ask for the fact that you need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConsensusKind {
    /// Proof of History with Tower BFT.
    #[default]
    Tower,
    /// Alpenglow's Votor.
    Alpenglow,
}

impl ConsensusKind {
    /// The protocol's name, as people write it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Tower => "Tower BFT",
            Self::Alpenglow => "Alpenglow",
        }
    }

    /// The stake whose votes confirm a block. A cluster with less stake online halts.
    #[must_use]
    pub const fn quorum(self) -> StakeThreshold {
        match self {
            Self::Tower => StakeThreshold::OverTwoThirds,
            Self::Alpenglow => StakeThreshold::AtLeastPercent(CERTIFICATE_PERCENT),
        }
    }

    /// The Byzantine stake at which the protocol's guarantees end.
    #[must_use]
    pub const fn byzantine_limit(self) -> StakeThreshold {
        match self {
            Self::Tower => StakeThreshold::OverOneThird,
            Self::Alpenglow => StakeThreshold::AtLeastPercent(BYZANTINE_PERCENT),
        }
    }

    /// Whether a vote locks its validator out of other forks, so that a block is rooted only 32 votes later.
    #[must_use]
    pub const fn has_lockouts(self) -> bool {
        matches!(self, Self::Tower)
    }

    /// Whether BLS certificates prove finality. Otherwise it follows from vote transactions.
    #[must_use]
    pub const fn has_certificates(self) -> bool {
        matches!(self, Self::Alpenglow)
    }

    /// Whether votes go straight to each validator's vote port, instead of through gossip and blocks.
    #[must_use]
    pub const fn sends_votes_directly(self) -> bool {
        matches!(self, Self::Alpenglow)
    }

    /// Whether a block has a header, a footer and a single tick, and an id that covers all of its FEC sets.
    #[must_use]
    pub const fn has_block_markers(self) -> bool {
        matches!(self, Self::Alpenglow)
    }
}

impl fmt::Display for ConsensusKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::ConsensusKind::{Alpenglow, Tower};

    #[test]
    fn each_threshold_is_met_from_its_boundary_on() {
        let boundaries = [
            (Tower.quorum(), 201_u64),
            (Tower.byzantine_limit(), 101),
            (Alpenglow.quorum(), 180),
            (Alpenglow.byzantine_limit(), 60),
        ];
        for (threshold, least) in boundaries {
            assert!(threshold.is_met(least, 300_u64), "{threshold}");
            assert!(!threshold.is_met(least - 1, 300_u64), "{threshold}");
            assert!(!threshold.is_met(0_u64, 0_u64), "{threshold}");
            assert!(threshold.is_met(u64::MAX, u64::MAX), "{threshold}");
        }
    }

    #[test]
    fn people_read_names_and_json_has_lowercase_keys() {
        assert_eq!(
            format!("{Tower} needs {}", Tower.quorum()),
            "Tower BFT needs two thirds"
        );
        assert_eq!(
            format!("{Alpenglow} needs {}", Alpenglow.quorum()),
            "Alpenglow needs 60 %"
        );
        assert_eq!(
            serde_json::to_string(&[Tower, Alpenglow]).unwrap(),
            r#"["tower","alpenglow"]"#
        );
    }
}
