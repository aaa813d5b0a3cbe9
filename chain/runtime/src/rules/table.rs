//! The gates of each release, and what Sundog does with them.

use super::gates;
use crate::genesis::FEATURE_GATES;
use std::sync::LazyLock;
use sundog_types::Pubkey;

/// The day on which mainnet's feature set was read.
pub const MAINNET_DATE: &str = "2026-10-15";
const TABLE: &str = include_str!("gates-2026-10-15.txt");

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
}

pub(super) static GATES_4_4: LazyLock<Vec<KnownGate>> = LazyLock::new(|| {
    let rows = TABLE.lines().filter(|line| !line.starts_with('#'));
    rows.map(|row| parse(row).expect("a test reads every row")).collect()
});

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
    };
    let gated = FEATURE_GATES
        .iter()
        .map(|gate| known(gate.id, gate.name, Support::Gated));
    gated
        .chain([known(gates::alpenglow_3_1::ID, "alpenglow", Support::Unsupported)])
        .collect()
});

fn parse(row: &'static str) -> Option<KnownGate> {
    let [id, slot, support, name] = row.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    let id = id.parse().ok()?;
    let mainnet_slot = if slot == "-" { None } else { Some(slot.parse().ok()?) };
    let support = match support {
        "gated" => Support::Gated,
        "permanent" => Support::Permanent,
        "unsupported" => Support::Unsupported,
        _ => return None,
    };
    // A slot-time gate would override the slot time that the user chose.
    let sets_slot_time = super::slot_time_gates().any(|(gate, _)| gate == id);
    let is_default = mainnet_slot.is_some() && support != Support::Unsupported && !sets_slot_time;
    Some(KnownGate {
        id,
        name,
        mainnet_slot,
        support,
        is_default,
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
    fn the_default_is_mainnet_without_the_slot_time_gates() {
        let missing = GATES_4_4
            .iter()
            .filter(|gate| gate.is_default != gate.mainnet_slot.is_some());
        let missing: Vec<&str> = missing.map(|gate| gate.name).collect();
        assert_eq!(
            missing,
            [200, 250, 300, 350].map(|ms| format!("reduce_slot_time_to_{ms}ms"))
        );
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
    fn the_svm_knows_every_supported_gate_that_the_bank_does_not_handle_itself() {
        let is_ours =
            |id: Pubkey| id == crate::genesis::ALPENGLOW_GATE || gates::RENT.iter().any(|(gate, _)| *gate == id);
        for gate in GATES_4_4
            .iter()
            .filter(|gate| gate.support != Support::Unsupported && !is_ours(gate.id))
        {
            assert!(gates::FEATURE_NAMES.contains_key(&gate.id), "{}", gate.name);
        }
    }
}
