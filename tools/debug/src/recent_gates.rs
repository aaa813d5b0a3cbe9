//! Finds out whether a transaction failed only because of a feature gate that mainnet activated recently.

use crate::report::FailingGate;
use sundog_runtime::{
    Rules,
    bank::retained::{Recording, Replayer},
    rules::KnownGate,
};

/// The gates without which a failed transaction succeeds. None of them can be left out.
pub(crate) fn behind_failure(recording: &Recording) -> Vec<FailingGate> {
    if recording.verdict.status.is_ok() {
        return Vec::new();
    }

    let mut replayer = Replayer::default();
    let mut succeeds_without = |gates: &[&KnownGate]| {
        let ids = Vec::from_iter(gates.iter().map(|gate| gate.id));
        let trace = replayer.trace(&recording.without_gates(&ids));
        trace.is_ok_and(|trace| trace.verdict.status.is_ok())
    };

    let is_suspect = |gate: &&KnownGate| gate.is_recent_default() && recording.has_gate(&gate.id);
    let mut needed = Vec::from_iter(Rules::V4_4.gates().iter().filter(is_suspect));
    if !succeeds_without(&needed) {
        return Vec::new();
    }

    // A later gate may build on an earlier one, so the earliest is turned on first.
    needed.sort_by_key(|gate| gate.mainnet_slot);
    for gate in needed.clone() {
        let rest = Vec::from_iter(needed.iter().copied().filter(|other| other.id != gate.id));
        if succeeds_without(&rest) {
            needed = rest;
        }
    }

    let describe = |gate: &KnownGate| FailingGate {
        name: gate.name,
        fix: fix(gate.name),
        flag: format!("--deactivate-feature {}", gate.name),
    };
    needed.into_iter().map(describe).collect()
}

fn fix(gate: &str) -> &'static str {
    match gate {
        "virtual_address_space_adjustments" | "account_data_direct_mapping" => {
            "write only to writable accounts that the program owns, and read no further than an account's length"
        }
        "direct_account_pointers_in_program_input" => {
            "make no assumption about what follows the program id in the input"
        }
        "disable_sbpf_v0_v1_v2_deployment" => "rebuild the program with `cargo build-sbf --arch v3`",
        _ => "change the program, because mainnet has this gate too",
    }
}
