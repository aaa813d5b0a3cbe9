//! The gates of each release, and what Sundog does with them.

use super::gates;
use crate::genesis::FEATURE_GATES;
use std::sync::LazyLock;
use sundog_types::Pubkey;

const TABLE: &str = include_str!("gates.txt");
/// How the table's first line begins. The date follows.
pub const TABLE_TITLE: &str = "# Mainnet's feature gates as of ";
/// The day on which mainnet's feature set was read.
pub const MAINNET_DATE: &str = TABLE.split_at(TABLE_TITLE.len()).1.split_at("YYYY-MM-DD".len()).0;
/// The slot in which mainnet activated Alpenglow. Many programs and stored chains are older than the gates since then.
const RECENT_SLOT: u64 = 459_648_000;

/// What Sundog does with a gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Support {
    /// It follows the gate's account.
    Gated,
    /// The release always behaves as if the gate were active.
    Permanent,
    /// It refuses a chain that has the gate.
    Unsupported,
}

/// A feature gate that an Agave release knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownGate {
    /// The address of its account.
    pub id: Pubkey,
    /// Its name in Agave's source.
    pub name: &'static str,
    /// The slot in which mainnet activated it, as of [`MAINNET_DATE`].
    pub mainnet_slot: Option<u64>,
    pub support: Support,
    /// Whether a new genesis activates it unless told otherwise.
    pub is_default: bool,
    /// What it changes. The table says that only of unsupported gates.
    pub effect: Option<&'static str>,
}

impl KnownGate {
    /// Whether a new chain has it, although a chain of an earlier Sundog release may not.
    #[must_use]
    pub fn is_recent_default(&self) -> bool {
        self.is_default && self.mainnet_slot >= Some(RECENT_SLOT)
    }
}

pub(super) static GATES_4_4: LazyLock<Vec<KnownGate>> = LazyLock::new(|| read_rows(|support| support != NEWER));

/// The gates of later Agave releases. They belong to no rules, so adding one never changes how a stored chain replays.
pub(super) static NEWER_GATES: LazyLock<Vec<KnownGate>> = LazyLock::new(|| read_rows(|support| support == NEWER));
const NEWER: &str = "newer";

pub(super) static GATES_3_1: LazyLock<Vec<KnownGate>> = LazyLock::new(|| {
    let known = |id: Pubkey, name, support| KnownGate {
        id,
        name,
        mainnet_slot: GATES_4_4
            .iter()
            .find(|gate| gate.id == id)
            .and_then(|gate| gate.mainnet_slot),
        support,
        is_default: support == Support::Gated,
        effect: None,
    };
    let gated = FEATURE_GATES
        .iter()
        .map(|gate| known(gate.id, gate.name, Support::Gated));
    gated
        .chain([known(gates::alpenglow_3_1::ID, "alpenglow", Support::Unsupported)])
        .collect()
});

/// The rows whose support column is wanted.
fn read_rows(is_wanted: fn(&str) -> bool) -> Vec<KnownGate> {
    let mut gates = Vec::new();
    for row in TABLE.lines().filter(|line| !line.starts_with('#')) {
        if row.split_whitespace().nth(2).is_some_and(is_wanted) {
            gates.push(parse(row).expect("a test reads every row"));
        }
    }
    gates
}

fn parse(row: &'static str) -> Option<KnownGate> {
    let [id, slot, support, name, ..] = row.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    let (_, effect) = row.split_once(name)?;
    let id = id.parse().ok()?;
    let mainnet_slot = if slot == "-" { None } else { Some(slot.parse().ok()?) };
    let support = match support {
        "gated" => Support::Gated,
        "permanent" => Support::Permanent,
        "unsupported" | NEWER => Support::Unsupported,
        _ => return None,
    };

    // The user chooses the consensus protocol and the slot time.
    let is_choice = id == gates::alpenglow::ID || super::slot_time_gates().any(|(gate, _)| gate == id);
    let is_default = mainnet_slot.is_some() && support != Support::Unsupported && !is_choice;
    Some(KnownGate {
        id,
        name,
        mainnet_slot,
        support,
        is_default,
        effect: Some(effect.trim()).filter(|effect| !effect.is_empty()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::Rules;
    use sha2::{Digest as _, Sha256};

    #[test]
    fn each_table_has_exactly_the_gates_of_its_release() {
        // Agave derives its feature-set number from all of its gates' addresses.
        for rules in [Rules::V3_1, Rules::V4_4] {
            let mut ids: Vec<Pubkey> = rules.gates().iter().map(|gate| gate.id).collect();
            ids.sort_unstable();
            let digest = ids
                .iter()
                .fold(Sha256::new(), |hasher, id| hasher.chain_update(id))
                .finalize();
            assert_eq!(digest[..4], rules.feature_set().to_le_bytes(), "{rules}");
        }
    }

    #[test]
    fn the_default_is_mainnet_without_alpenglow_and_the_slot_time_gates() {
        let missing = GATES_4_4
            .iter()
            .filter(|gate| gate.is_default != gate.mainnet_slot.is_some());
        let missing: Vec<&str> = missing.map(|gate| gate.name).collect();
        let shorter = [200, 250, 300, 350].map(|ms| format!("reduce_slot_time_to_{ms}ms"));
        assert_eq!(missing, [&["alpenglow".to_owned()][..], &shorter].concat());
        assert!(
            GATES_4_4
                .iter()
                .all(|gate| gate.support != Support::Permanent || gate.is_default)
        );
        assert_eq!(
            Rules::V4_4.gate(&Rules::MARKER).map(|gate| gate.support),
            Some(Support::Permanent)
        );
        assert_eq!(Rules::V3_1.gate(&Rules::MARKER), None);
    }

    #[test]
    fn the_svm_knows_exactly_the_gates_of_the_rules() {
        assert_eq!(gates::FEATURE_NAMES.len(), GATES_4_4.len());
        assert!(GATES_4_4.iter().all(|gate| gates::FEATURE_NAMES.contains_key(&gate.id)));
        assert!(NEWER_GATES.iter().all(|gate| Rules::V4_4.gate(&gate.id).is_none()));
    }

    #[test]
    fn the_table_has_a_date_and_says_what_each_unsupported_gate_changes() {
        assert!(TABLE.starts_with(&format!("{TABLE_TITLE}{MAINNET_DATE}\n")));
        for gate in GATES_4_4.iter().chain(&*NEWER_GATES) {
            assert_eq!(
                gate.effect.is_some(),
                gate.support == Support::Unsupported,
                "{}",
                gate.name
            );
        }
    }
}
