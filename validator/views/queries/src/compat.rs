//! Reads the sentences of released nodes, which have ledger slots in them, and are the only sign of an expiry.

use crate::{Numbering, gulfstream::GulfStreamReport};
use sundog_types::Slot;

pub use crate::NodeId as Who;

/// In a node's messages, a number after one of these words is a slot, unless a unit follows it.
const BEFORE_SLOT: [&str; 9] = ["slot", "block", "for", "on", "from", "until", "at", "rooted", "vote,"];
const UNITS: [&str; 10] = ["%", "s", "ms", "seconds", "slot", "slots", "of", "lamports", "compute", "nodes"];

/// Whether an older node's reason for a failure says that the transaction's blockhash is too old.
#[must_use]
pub fn is_worded_as_expiry(why: &str) -> bool {
    ["Blockhash not found", "its blockhash expired"].iter().any(|words| why.starts_with(words))
}

impl Numbering {
    /// Renumbers the slots in a message that an older node wrote. It is not for the text of users or programs.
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

impl GulfStreamReport {
    /// The ledger slot that the node is in. An older node reports that as `slot`.
    #[must_use]
    pub fn current_slot(&self) -> Slot {
        self.ledger_slot.unwrap_or(Slot::new(self.slot.get()))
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
        let numbering =
            serde_json::from_str::<Numbering>(r#"{"first": 0, "jumps": [{"slot": 10, "offset": 1000}]}"#).unwrap();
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
