//! The feature gates of a running chain.

use crate::queries::text::grouped;
use serde::{Deserialize, Serialize};
use sundog_types::RpcSlot;

/// A node's gates as of one block.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FeatureReport {
    /// The Agave release whose rules the chain follows, such as `4.4`.
    pub rules: String,
    pub slot: RpcSlot,
    /// The slot time that the chain's rules ask for now.
    pub slot_ms: u64,
    pub gates: Vec<Gate>,
}

/// One feature gate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Gate {
    pub name: String,
    pub address: String,
    pub state: GateState,
    #[serde(default)]
    pub support: GateSupport,
    /// When it was activated, or will be. Absent while it is inactive.
    pub activation: Option<Moment>,
    /// Absent unless it makes this chain's slots shorter.
    pub slot_time: Option<SlotTimeChange>,
    /// Whether time travel brings what is still to come closer.
    pub follows_travel: bool,
}

/// How far a gate has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GateState {
    Inactive,
    Pending,
    Active,
}

/// How Sundog treats a gate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GateSupport {
    /// It follows the gate's account.
    #[default]
    Gated,
    /// It always behaves as if the gate were active.
    Permanent,
    /// The gate cannot be activated.
    Unsupported,
}

/// A slot, and how long it is until then.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    pub slot: RpcSlot,
    pub epoch: u64,
    /// Zero once it has come.
    pub remaining_ms: u64,
}

/// The slot time that a gate brings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotTimeChange {
    pub slot_ms: u64,
    pub from: Moment,
}

impl FeatureReport {
    /// The gate with this address.
    #[must_use]
    pub fn gate(&self, address: &str) -> Option<&Gate> {
        self.gates.iter().find(|gate| gate.address == address)
    }

    /// The gates that are pending, or that the genesis did not activate.
    pub fn changes(&self) -> impl Iterator<Item = &Gate> {
        self.gates
            .iter()
            .filter(|gate| gate.activation.is_some_and(|moment| moment.slot.get() > 0))
    }
}

impl Gate {
    /// Whether it is active, and has its whole effect.
    #[must_use]
    pub fn is_in_effect(&self) -> bool {
        self.state == GateState::Active && self.slot_time.is_none_or(|change| change.from.remaining_ms == 0)
    }

    /// Its state and what is still to come, in words.
    #[must_use]
    pub fn sentence(&self) -> String {
        let name = &self.name;
        let state = match self.activation {
            None => format!("{name} is inactive"),
            Some(moment) if self.state == GateState::Pending => format!("{name} is pending until {}", moment.words()),
            Some(moment) if moment.slot.get() == 0 => format!("{name} has been active since genesis"),
            Some(moment) => format!("{name} has been active since {}", moment.words()),
        };
        match self.slot_time {
            None => state,
            Some(SlotTimeChange { slot_ms, .. }) if self.is_in_effect() => format!("{state}; slots take {slot_ms} ms"),
            Some(SlotTimeChange { slot_ms, from }) => {
                format!("{state}; slots shorten to {slot_ms} ms from {}", from.words())
            }
        }
    }
}

impl Moment {
    fn words(self) -> String {
        let wait = match self.remaining_ms.div_ceil(1_000) {
            0 => String::new(),
            seconds @ ..120 => format!(", in about {seconds} s"),
            seconds @ ..7_200 => format!(", in about {} minutes", seconds / 60),
            seconds => format!(", in about {} hours", grouped(seconds / 3_600)),
        };
        format!("epoch {} (slot {}{wait})", self.epoch, self.slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_says_what_is_still_to_come() {
        let moment = |epoch: u64, remaining_ms| Moment {
            slot: RpcSlot::new(epoch * 100),
            epoch,
            remaining_ms,
        };
        let sentence = |state, activation, from: Option<Moment>| {
            let slot_time = from.map(|from| SlotTimeChange { slot_ms: 200, from });
            let (name, address) = ("g".to_owned(), String::new());
            let gate = Gate {
                name,
                address,
                state,
                support: GateSupport::Gated,
                activation,
                slot_time,
                follows_travel: true,
            };
            (gate.sentence(), gate.is_in_effect())
        };

        assert_eq!(
            sentence(GateState::Inactive, None, None),
            ("g is inactive".to_owned(), false)
        );
        let pending = "g is pending until epoch 1 (slot 100, in about 2 s); \
                       slots shorten to 200 ms from epoch 2 (slot 200, in about 55 minutes)";
        assert_eq!(
            sentence(GateState::Pending, Some(moment(1, 1_200)), Some(moment(2, 3_300_000))).0,
            pending
        );
        assert!(!sentence(GateState::Active, Some(moment(1, 0)), Some(moment(2, 400))).1);
        let active = "g has been active since epoch 1 (slot 100); slots take 200 ms";
        assert_eq!(
            sentence(GateState::Active, Some(moment(1, 0)), Some(moment(2, 0))),
            (active.to_owned(), true)
        );
    }
}
