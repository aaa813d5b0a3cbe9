//! The slot numbers that views show, which are those of RPC (protocol/cheats.md#time-travel).
//!
//! Nodes record ledger slots, and readers need those to measure distances. A slot gets its number when it is shown.

use serde::{Deserialize, Serialize};
use sundog_types::{RpcSlot, Slot};

/// A reader's copy of the chain's timeline account, with the same encoding. The default changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbering {
    paused_at: Option<u64>,
    first: u64,
    /// Sorted by slot. The chain limits their number.
    jumps: Vec<Jump>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Jump {
    slot: u64,
    offset: u64,
}

impl Numbering {
    /// The number of a ledger slot.
    #[must_use]
    pub fn number(&self, slot: u64) -> u64 {
        let jump = self.jumps.iter().rfind(|jump| jump.slot <= slot);
        slot.saturating_add(jump.map_or(0, |jump| jump.offset))
    }

    /// The same, or `None` if RPC no longer serves the slot, as after a network reset.
    #[must_use]
    pub fn reachable(&self, slot: u64) -> Option<u64> {
        (slot >= self.first).then(|| self.number(slot))
    }

    /// [`Self::number`] with a type for each numbering.
    #[must_use]
    pub fn rpc_slot(&self, slot: Slot) -> RpcSlot {
        RpcSlot::new(self.number(slot.get()))
    }

    /// The ledger slot with this number. `None` if the number was jumped over, or is no longer reachable.
    #[must_use]
    pub fn slot_of(&self, number: RpcSlot) -> Option<Slot> {
        let number = number.get();
        let jump = self
            .jumps
            .iter()
            .rfind(|jump| jump.slot.saturating_add(jump.offset) <= number);
        let slot = number.saturating_sub(jump.map_or(0, |jump| jump.offset));
        (self.reachable(slot) == Some(number)).then_some(Slot::new(slot))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};

    proptest! {
        #[test]
        fn a_number_converts_back_to_the_only_reachable_slot_that_has_it(
            travels in vec((1..20_u64, 0..50_u64), 0..6),
            number in 0..400_u64,
        ) {
            let mut numbering = Numbering::default();
            let mut last = Jump { slot: 0, offset: 0 };
            for (slots, distance) in travels {
                // A short distance stands for a network reset.
                last = Jump { slot: last.slot + slots, offset: if distance < 10 { 0 } else { last.offset + distance } };
                numbering.first = if last.offset == 0 { last.slot } else { numbering.first };
                numbering.jumps.push(last);
            }
            let expected = (0..=number).find(|slot| numbering.reachable(*slot) == Some(number));
            prop_assert_eq!(numbering.slot_of(RpcSlot::new(number)), expected.map(Slot::new));
        }
    }
}
