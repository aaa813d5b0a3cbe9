//! What users bring along to a genesis, from files, flags or another cluster.

use super::SourceFacts;
use solana_account::Account;
use solana_address::Address;
use std::collections::{BTreeMap, BTreeSet};
use sundog_runtime::{
    Rules,
    genesis::Inflation,
    rules::{KnownGate, Support, newer_gates, slot_time_gates},
};

/// What a genesis gets beside what every localnet has.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Brought {
    pub accounts: BTreeMap<Address, Account>,
    /// Feature gates that are not active on the cluster whose gates were asked for.
    pub deactivated: BTreeSet<Address>,
    /// Those that are active there.
    pub activated: BTreeSet<Address>,
    /// What the faucet starts with, if it was given.
    pub faucet_lamports: Option<u64>,
    /// The slot at which the chain begins.
    pub first_slot: u64,
    /// The epoch length of a forked cluster, unless the user chose one.
    pub slots_per_epoch: Option<u64>,
    /// Whether that cluster's first epochs were shorter.
    pub epoch_warmup: bool,
    /// Whether the faucet may cheat.
    pub cheatcodes: bool,
    /// What a forked cluster said about itself.
    pub(crate) source: SourceFacts,
    /// The rent, if it is not the default.
    pub(crate) lamports_per_byte: Option<u64>,
    /// Inflation rates that replace those of the plan.
    pub(crate) inflation: Option<Inflation>,
}

impl Brought {
    /// Follows another cluster's active gates. Returns a line that names those that are left out.
    pub(super) fn take_feature_set(&mut self, rules: Rules, active: &BTreeSet<Address>) -> Option<String> {
        let mut left_out = Vec::new();
        for gate in rules.gates() {
            if !active.contains(&gate.id) {
                self.deactivated.insert(gate.id);
            } else if gate.id == sundog_runtime::genesis::ALPENGLOW_GATE {
                left_out.push(format!("{} (needs --alpenglow)", gate.name));
            } else if gate.support == Support::Unsupported {
                left_out.push(unsupported(gate));
            } else if slot_time_gates().any(|(id, _)| id == gate.id) {
                left_out.push(format!("{} (needs --like mainnet or --activate-feature)", gate.name));
            } else {
                self.activated.insert(gate.id);
            }
        }

        let newer = Rules::default()
            .gates()
            .iter()
            .filter(|gate| active.contains(&gate.id) && rules.gate(&gate.id).is_none());
        left_out.extend(newer.map(|gate| format!("{} (not in the {rules} rules)", gate.name)));
        left_out.extend(
            newer_gates()
                .iter()
                .filter(|gate| active.contains(&gate.id))
                .map(unsupported),
        );
        (!left_out.is_empty()).then(|| format!("--clone-feature-set leaves out {}", left_out.join(", ")))
    }
}

fn unsupported(gate: &KnownGate) -> String {
    match gate.effect {
        Some(effect) => format!("{} (not supported: {effect})", gate.name),
        None => format!("{} (not supported)", gate.name),
    }
}
