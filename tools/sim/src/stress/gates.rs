//! Activates feature gates in a stress run, as `sundog localnet activate-feature` does.

use super::{client, disruption::Disruption, plan::Plan};
use crate::World;
use sundog_cheats::{Cheat, Payload};
use sundog_runtime::{
    Rules,
    rules::{Support, activation, gate_address},
};
use sundog_types::{alpenglow, transaction::encode_transaction};

/// The lowest rent that a gate sets, in lamports per byte. Every other rent gate raises it.
pub(super) const LOWEST_RENT: u64 = 696;
/// The gates with the largest effects on consensus.
pub(super) const RAISES_RENT: &str = "set_lamports_per_byte_to_6960";
pub(super) const SHORTENS_SLOTS: &str = "reduce_slot_time_to_200ms";

/// The names of the gates that a new chain lacks, and that a cheat can request.
#[must_use]
pub fn requestable_gates() -> Vec<&'static str> {
    let mut names = Vec::new();
    for gate in Rules::V4_4.gates() {
        if gate.support == Support::Gated && !gate.is_default && gate.id != alpenglow::GATE {
            names.push(gate.name);
        }
    }
    names
}

/// Sends the cheat through the node at `host`.
pub(super) fn request(world: &mut World, host: usize, name: &str) {
    let Some(bank) = client::confirmed_bank(world, host) else {
        return;
    };
    let gate = gate_address(name, Rules::V4_4).expect("a plan names only known gates");
    let payload = Payload::Apply(vec![Cheat::ActivateFeature { gate, travel: false }]);

    let blockhash = bank.last_blockhash();
    let transaction = payload.sign(&World::faucet(world.config.seed), blockhash, 0);
    let last_valid = bank.last_valid_block_height(&blockhash);
    world.offer(host, encode_transaction(&transaction).into(), (last_valid, None));
}

/// Whether a node has finalized the activation of one of the plan's gates.
pub(super) fn is_any_in_effect(plan: &Plan, world: &World) -> bool {
    let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
    let Some(root) = views.map(|view| &view.finalized).max_by_key(|bank| bank.slot()) else {
        return false;
    };

    plan.disruptions().any(|disruption| {
        let Disruption::Gate { name } = disruption else {
            return false;
        };
        let gate = gate_address(name, Rules::V4_4).expect("a plan names only known gates");
        root.account(&gate).as_ref().and_then(activation).is_some()
    })
}
