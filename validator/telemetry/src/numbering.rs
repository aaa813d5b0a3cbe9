//! The slot numbers that views show, which are those of RPC (protocol/cheats.md#time-travel).
//!
//! Nodes record ledger slots, and readers need those to measure distances. A slot gets its number when it is shown.

use serde::{Deserialize, Serialize};
use sundog_types::{RpcSlot, Slot};

/// In a node's messages, a number after one of these words is a slot, unless a unit follows it.
const BEFORE_SLOT: [&str; 9] = ["slot", "block", "for", "on", "from", "until", "at", "rooted", "vote,"];
const UNITS: [&str; 10] = ["%", "s", "ms", "seconds", "slot", "slots", "of", "lamports", "compute", "nodes"];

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
        let jump = self.jumps.iter().rfind(|jump| jump.slot.saturating_add(jump.offset) <= number);
        let slot = number.saturating_sub(jump.map_or(0, |jump| jump.offset));
        (self.reachable(slot) == Some(number)).then_some(Slot::new(slot))
    }

    /// Renumbers the slots in a message that a node wrote. It is not for the text of users or programs.
    #[must_use]
    pub fn message(&self, text: &str) -> String {
        let words: Vec<&str> = text.split_inclusive(char::is_whitespace).collect();
        let mut renumbered = String::with_capacity(text.len());
        for (index, word) in words.iter().enumerate() {
            let digits = without_punctuation(word);
            let ending = &word[digits.len()..];
            let is_announced = index > 0 && BEFORE_SLOT.contains(&words[index - 1].trim_end());
            let has_unit =
                ending == " " && words.get(index + 1).is_some_and(|next| UNITS.contains(&without_punctuation(next)));

            match digits.parse() {
                Ok(slot) if is_announced && !has_unit => {
                    renumbered.push_str(&self.number(slot).to_string());
                    renumbered.push_str(ending);
                }
                _ => renumbered.push_str(word),
            }
        }
        renumbered
    }
}

fn without_punctuation(word: &str) -> &str {
    word.trim_end().trim_end_matches([',', '.', ':', ';', ')'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_gets_new_slots_and_keeps_its_other_numbers() {
        let numbering = Numbering { jumps: vec![Jump { slot: 10, offset: 1_000 }], ..Numbering::default() };
        for message in [
            "built slot @24 on 9, skipping 14",
            "does not vote for @12: the vote for @11 is locked out until @15, and this block does not descend from @11",
            "switched away from the fork of slot @47: 80 % voted for @36 or above [fork_switch]",
            "resumed from slot @20: 90 % of the stake is online\nrooted @30, which abandons the confirmed slot @21",
            "tipped 5000 lamports for 200 compute units; after that one, transaction 2 failed in slot @33: no funds",
            "it is 40 slots behind, and has heard nothing from 127.0.0.1:8000 or from 12abc for 30 s",
        ] {
            assert_eq!(numbering.message(&message.replace('@', "")), message.replace('@', "10"));
        }
    }
}
