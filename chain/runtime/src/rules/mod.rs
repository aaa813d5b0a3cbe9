//! Which Agave release's rules a chain follows, and the feature gates that each release knows
//! (protocol/banks.md#rules).

pub(crate) mod gates;
mod slot_time;
mod table;
mod unimplemented;

pub(crate) use slot_time::{SlotLimits, SlotTimes};
pub use slot_time::{SlotTime, limit_gates, possible_account_limits, slot_time_gates};
pub use table::{KnownGate, MAINNET_DATE, Support, TABLE_TITLE};
pub use unimplemented::{UnimplementedGate, newer_gates};

use crate::genesis::GenesisConfig;
use serde::{Deserialize, Serialize};
use solana_account::ReadableAccount;
use solana_sdk_ids::feature;
use std::{collections::BTreeMap, fmt, str::FromStr};
use sundog_types::Pubkey;

/// The rest of a longer text is neither compared nor quoted.
const GATE_NAME_CHARS_MAX: usize = 100;

/// The active gates, each with its activation slot.
pub(crate) type Active = BTreeMap<Pubkey, u64>;

/// The Agave release whose rules a chain follows. The genesis decides, and they never change afterwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rules {
    /// Agave 3.1.12.
    #[serde(rename = "3.1")]
    V3_1,
    /// Agave 4.4.0 under Tower BFT.
    #[default]
    #[serde(rename = "4.4")]
    V4_4,
}

/// A text that names no rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Sundog has the rules of Agave 3.1 and 4.4; use one of those")]
pub struct UnknownRules;

impl Rules {
    /// The gate whose account marks a chain with the 4.4 rules. Agave 3.1 does not know it, and every genesis that
    /// Agave 4.4 makes has it, so the genesis needs no field of our own.
    pub const MARKER: Pubkey = gates::validator_admission_ticket::ID;

    /// The rules of a genesis.
    #[must_use]
    pub fn of(genesis: &GenesisConfig) -> Self {
        Self::read(&|id| activation(genesis.accounts.get(id)?))
    }

    /// The rules of a chain on which `activated` returns each gate's activation slot.
    pub(crate) fn read(activated: &dyn Fn(&Pubkey) -> Option<u64>) -> Self {
        if activated(&Self::MARKER).is_some() {
            Self::V4_4
        } else {
            Self::V3_1
        }
    }

    /// The version of the release, which nodes report in gossip and RPC.
    #[must_use]
    pub const fn version(self) -> [u16; 3] {
        match self {
            Self::V3_1 => [3, 1, 12],
            Self::V4_4 => [4, 4, 0],
        }
    }

    /// The release's `feature-set` number, a digest of the gates that it knows.
    #[must_use]
    pub const fn feature_set(self) -> u32 {
        match self {
            Self::V3_1 => 0xf6c5_0aa3,
            Self::V4_4 => 3_722_100_051,
        }
    }

    /// Every gate that the release knows.
    #[must_use]
    pub fn gates(self) -> &'static [KnownGate] {
        match self {
            Self::V3_1 => &table::GATES_3_1,
            Self::V4_4 => &table::GATES_4_4,
        }
    }

    /// The gate with this address, if the release knows it.
    #[must_use]
    pub fn gate(self, id: &Pubkey) -> Option<&'static KnownGate> {
        self.gates().iter().find(|gate| gate.id == *id)
    }
}

/// The address that a gate's name or address stands for. Some gates have moved, so the names of `rules` come first.
///
/// # Errors
/// If the text is neither. The message suggests the most similar name.
pub fn gate_address(text: &str, rules: Rules) -> Result<Pubkey, String> {
    let text = text.trim();
    let known = || [rules, Rules::V4_4, Rules::V3_1].into_iter().flat_map(Rules::gates);
    known()
        .find(|gate| gate.name == text)
        .map(|gate| gate.id)
        .or_else(|| text.parse().ok())
        .ok_or_else(|| {
            let text: String = text.chars().take(GATE_NAME_CHARS_MAX).collect();
            let likeness = |gate: &KnownGate| strsim::jaro_winkler(gate.name, &text);
            let near = known().max_by(|a, b| likeness(a).total_cmp(&likeness(b)));
            format!(
                "`{text}` is not a feature gate; did you mean {}?",
                near.map_or("none", |gate| gate.name)
            )
        })
}

impl fmt::Display for Rules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, _] = self.version();
        write!(f, "{major}.{minor}")
    }
}

impl FromStr for Rules {
    type Err = UnknownRules;

    /// Reads `4.4`, or a full version such as `4.4.0`.
    fn from_str(text: &str) -> Result<Self, UnknownRules> {
        let text = text.trim().trim_start_matches('v');
        match text.split('.').collect::<Vec<_>>()[..] {
            ["3", "1", ..] => Ok(Self::V3_1),
            ["4", "4", ..] => Ok(Self::V4_4),
            _ => Err(UnknownRules),
        }
    }
}

/// The slot in which a gate was activated, according to its account (protocol/banks.md#feature-gates).
pub fn activation(account: &impl ReadableAccount) -> Option<u64> {
    if !feature::check_id(account.owner()) {
        return None;
    }
    bincode::deserialize::<Option<u64>>(account.data()).ok().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_read_from_a_short_or_a_full_version() {
        for (text, rules) in [("3.1", Rules::V3_1), ("v3.1.12", Rules::V3_1), (" 4.4.0", Rules::V4_4)] {
            assert_eq!(text.parse(), Ok(rules));
            assert_eq!(rules.to_string().parse(), Ok(rules));
        }
        for text in ["", "4", "4.2.2", "4.40", "mainnet"] {
            assert_eq!(text.parse::<Rules>(), Err(UnknownRules), "{text}");
        }
    }
}
