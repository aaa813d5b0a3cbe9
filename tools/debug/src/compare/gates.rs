//! Chooses the upcoming feature gates to try, and finds those that change a result.

use super::{
    execution::{Execution, Outcome},
    report::{Gates, Untried},
};
use indexmap::IndexMap;
use std::collections::BTreeSet;
use sundog_runtime::{
    Rules,
    bank::retained::{Recording, Replayer},
    rules::{KnownGate, MAINNET_DATE, Support},
};

/// The sets of gates that are tried first, because they explained another transaction. The oldest is forgotten.
const SUSPECTS_MAX: usize = 4;
/// The gates that concern shreds or inflation.
const OUTSIDE_TRANSACTIONS: [&str; 5] = [
    "chained_merkle_conflict_duplicate_proofs",
    "double_disinflation_rate",
    "full_inflation::devnet_and_testnet",
    "verify_retransmitter_signature",
    "vote_only_retransmitter_signed_fec_sets",
];

pub(super) type Set = Vec<&'static KnownGate>;

#[derive(Default)]
pub(super) struct Upcoming {
    /// Those that any transaction lacked. The table of gates bounds it.
    tried: BTreeSet<&'static str>,
    suspects: Vec<Set>,
}

impl Upcoming {
    /// The gates to add to this transaction's.
    pub(super) fn missing(&mut self, recording: &Recording) -> Set {
        // A chain of an earlier release may lack the gates that mainnet has activated since.
        let candidates = Rules::V4_4
            .gates()
            .iter()
            .filter(|gate| gate.mainnet_slot.is_none() || gate.is_recent_default());
        let missing =
            Set::from_iter(candidates.filter(|gate| obstacle(gate).is_none() && !recording.has_gate(&gate.id)));
        self.tried.extend(missing.iter().map(|gate| gate.name));
        missing
    }

    /// Gates that are enough for `outcome`, none of which can be left out.
    pub(super) fn responsible(&mut self, replayer: &mut Replayer, recording: &Recording, outcome: &Outcome) -> Set {
        let mut is_enough =
            |gates: &Set| Execution::new(replayer, with(recording, gates)).is_ok_and(|run| run.outcome == *outcome);
        let suspect = self.suspects.iter().rfind(|gates| is_enough(gates)).cloned();
        let mut needed = suspect.unwrap_or_else(|| self.missing(recording));

        // One gate can undo another, so it may become needless only after that one has gone.
        let mut previous = 0;
        while needed.len() != previous {
            previous = needed.len();
            for gate in needed.clone() {
                let rest = Set::from_iter(needed.iter().copied().filter(|other| other.id != gate.id));
                if !rest.is_empty() && is_enough(&rest) {
                    needed = rest;
                }
            }
        }

        self.suspect(&needed);
        needed
    }

    fn suspect(&mut self, gates: &Set) {
        self.suspects.retain(|other| other != gates);
        if self.suspects.len() == SUSPECTS_MAX {
            self.suspects.remove(0);
        }
        self.suspects.push(gates.clone());
    }

    pub(super) fn report(&self, has_transactions: bool) -> Gates {
        let unused = if has_transactions {
            "the suite's chain already has them"
        } else {
            "no transaction was compared"
        };
        let mut by_reason = IndexMap::<_, Vec<_>>::new();
        for gate in inactive().filter(|gate| !self.tried.contains(gate.name)) {
            by_reason
                .entry(obstacle(gate).unwrap_or(unused))
                .or_default()
                .push(gate.name);
        }
        Gates {
            mainnet_date: MAINNET_DATE,
            tried: self.tried.iter().copied().collect(),
            not_tried: by_reason
                .into_iter()
                .map(|(reason, gates)| Untried { gates, reason })
                .collect(),
        }
    }
}

pub(super) fn with(recording: &Recording, gates: &Set) -> Recording {
    recording.with_gates(&Vec::from_iter(gates.iter().map(|gate| gate.id)))
}

fn inactive() -> impl Iterator<Item = &'static KnownGate> {
    Rules::V4_4.gates().iter().filter(|gate| gate.mainnet_slot.is_none())
}

/// Why replaying a transaction would not show what a gate does.
fn obstacle(gate: &KnownGate) -> Option<&'static str> {
    if gate.support == Support::Unsupported {
        Some("Sundog does not support them")
    } else if gate.name.starts_with("set_lamports_per_byte_to_") {
        Some("clients read the rent before they sign; run the suite with --lamports-per-byte")
    } else if gate.name == "relax_fee_payer_constraint" {
        Some("it only changes which blocks are valid")
    } else if gate.name.ends_with("_sbpf_v0_execution") {
        Some("one cancels the other")
    } else if OUTSIDE_TRANSACTIONS.contains(&gate.name) {
        Some("they do not affect transactions")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_suspect_that_was_least_recently_right_is_forgotten() {
        let sets = Vec::from_iter(inactive().take(SUSPECTS_MAX + 1).map(|gate| vec![gate]));
        let mut upcoming = Upcoming::default();
        for index in [0, 1, 2, 3, 0, 4] {
            upcoming.suspect(&sets[index]);
        }
        assert_eq!(upcoming.suspects, [2, 3, 0, 4].map(|index| sets[index].clone()));
    }
}
