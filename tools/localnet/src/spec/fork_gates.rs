//! Decides whether a new fork takes its source's feature gates, and says where the two differ.

use crate::{
    StartArgs,
    flags::Flag,
    genesis::{
        accounts::{Brought, GateDoubt, SourceFacts},
        plan::Plan,
    },
};
use solana_address::Address;
use std::{collections::BTreeSet, time::Duration};
use sundog_console::events::{self, Code, Problem};
use sundog_runtime::{
    Rules,
    genesis::ALPENGLOW_GATE,
    rules::{MAINNET_DATE, Support, UnimplementedGate, slot_time_gates},
};

/// The first gate works only with the second, which we lack. `solana create-vote-account` checks the first alone, and
/// would then send an instruction that fails.
const DEPENDENT_GATE: (&str, &str) = ("vote_account_initialize_v2", "block_revenue_sharing");

/// The flag by which the user chose a whole set of gates, if any.
fn chosen_by(args: &StartArgs) -> Option<Flag> {
    [Flag::CloneFeatureSet, Flag::Like, Flag::Rules]
        .into_iter()
        .find(|flag| args.given.sets(*flag))
}

/// The source's gates that a new fork activates. `None` if they are unknown, or if the user chose another set.
pub(crate) fn wanted(args: &StartArgs, rules: Rules, source: &SourceFacts) -> Option<BTreeSet<Address>> {
    let active = source.active_gates().filter(|_| chosen_by(args).is_none())?;
    let mut wanted = BTreeSet::new();
    for gate in rules.gates() {
        let is_followed = active.contains(&gate.id) && obstacle(rules, &gate.id, &active).is_none();
        if is_followed || gate.support == Support::Permanent {
            wanted.insert(gate.id);
        }
    }
    Some(wanted)
}

/// Why a fork cannot follow an active gate of its source.
fn obstacle(rules: Rules, id: &Address, active: &BTreeSet<Address>) -> Option<String> {
    if let Some(effect) = UnimplementedGate(*id).known().and_then(|gate| gate.effect) {
        return Some(format!("not supported: {effect}"));
    }
    let Some(gate) = rules.gate(id) else {
        return Some(format!("not in Agave {rules}"));
    };

    let (dependent, needed) = DEPENDENT_GATE;
    let is_needed_active = || {
        rules
            .gates()
            .iter()
            .any(|gate| gate.name == needed && active.contains(&gate.id))
    };
    (gate.name == dependent && is_needed_active()).then(|| format!("needs {needed}"))
}

/// Emits the warnings about a new fork's gates, and returns all lines to print.
pub(crate) fn notices(args: &StartArgs, plan: &Plan, brought: &Brought, doubt: Option<&GateDoubt>) -> Vec<String> {
    let rules = plan.features.rules;
    let active = brought.source.active_gates();
    let (genesis, deactivated) = plan.features.for_genesis(Duration::from_millis(plan.slot_ms), brought);
    let is_active_here = |id: &Address| genesis.activates(id, &deactivated);

    if let Some(flag) = chosen_by(args) {
        let differing = active
            .map(|active| differing(rules, &active, &is_active_here))
            .unwrap_or_default();
        if differing.is_empty() {
            return Vec::new();
        }
        return vec![format!(
            "{flag} sets this fork's feature gates; the source differs in {}",
            differing.join(", ")
        )];
    }

    let mut lines = Vec::from_iter(doubt_notice(doubt, active.is_some(), rules));
    let Some(active) = active else { return lines };

    let mut left_out = Vec::new();
    for id in active.iter().filter(|id| !is_active_here(id)) {
        left_out.extend(obstacle(rules, id, &active).map(|why| format!("{} ({why})", name(id))));
    }
    left_out.sort_unstable();
    if !left_out.is_empty() {
        let list = left_out.join(", ");
        lines.push(warning(format!(
            "results may differ from the source's, which has these feature gates: {list}"
        )));
    }

    if !active.contains(&Rules::MARKER) {
        lines.push(format!(
            "the source lacks some feature gates that are permanent in Agave {rules}, and in this fork"
        ));
    }

    // The shortest slot time is the one in force.
    if let Some((gate, time)) = slot_time_gates().find(|(gate, _)| active.contains(gate))
        && !is_active_here(&gate)
    {
        let ms = time.as_millis();
        lines.push(format!(
            "this fork keeps its own slot time and block limits; the source's gates set {ms} ms slots"
        ));
    }
    lines
}

/// The gates whose state differs from the source's. Consensus has its own notice, and slot times are always the fork's.
fn differing(rules: Rules, active: &BTreeSet<Address>, is_active_here: &dyn Fn(&Address) -> bool) -> Vec<String> {
    let switchable = rules
        .gates()
        .iter()
        .filter(|gate| gate.support != Support::Permanent)
        .map(|gate| gate.id);
    let mut names = Vec::new();
    for id in BTreeSet::from_iter(switchable.chain(active.iter().copied())) {
        let is_exempt = id == ALPENGLOW_GATE || slot_time_gates().any(|(gate, _)| gate == id);
        if !is_exempt && active.contains(&id) != is_active_here(&id) {
            let unimplemented = UnimplementedGate::under(rules, &id).filter(|gate| gate.known().is_some());
            names.push(unimplemented.map_or_else(|| name(&id), |gate| gate.to_string()));
        }
    }
    names.sort_unstable();
    names
}

/// Says which gates the fork has if they may not be the source's present ones.
fn doubt_notice(doubt: Option<&GateDoubt>, has_gates: bool, rules: Rules) -> Option<String> {
    let instead = if has_gates {
        "this fork has those that its cache recorded".to_owned()
    } else {
        format!("this fork has mainnet's as of {MAINNET_DATE}")
    };
    Some(match doubt {
        None if has_gates => return None,
        None => format!("the source's feature gates are unknown, so {instead}"),
        Some(GateDoubt::Failed(why)) => warning(format!(
            "the source's feature gates could not be read, so {instead}: {why}"
        )),
        Some(GateDoubt::NoAccounts) => format!("the source shows no feature gates, so {instead}"),
        Some(GateDoubt::NotPinned(cache)) => {
            let cache = cache.display();
            format!("{cache} began without the source's feature gates, so {instead}; a new cache file takes them")
        }
        Some(GateDoubt::Unlisted(why)) => {
            format!("this fork has its source's feature gates, but could not look for any after Agave {rules}: {why}")
        }
    })
}

fn warning(text: String) -> String {
    events::warning(&Problem::new(Code::FeatureGatesDiffer).text("warning: ").text(text))
}

/// A gate's name, or its address if our table lacks it.
fn name(id: &Address) -> String {
    let known = UnimplementedGate(*id).known();
    known.map_or_else(|| id.to_string(), |gate| gate.name.to_owned())
}
