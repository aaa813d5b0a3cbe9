//! Fits a new chain's feature gates to nodes that run another build, which may be older than this one.

use crate::{
    binary,
    directory::setups::BINARY_VARIABLE,
    genesis::{accounts::Brought, plan::Plan},
};
use anyhow::Context as _;
use std::{path::Path, time::Duration};

/// Leaves out the gates that `file` would not activate on this chain. Gates that a flag names stay. Returns a line that
/// names what is left out.
pub(super) fn fit_gates(file: &Path, plan: &Plan, brought: &mut Brought) -> anyhow::Result<Option<String>> {
    let rules = plan.features.rules;
    let listed = binary::check(file, &[])
        .and_then(|()| binary::gates(file, rules))
        .with_context(|| format!("{BINARY_VARIABLE} is invalid"))?;

    let slot = Duration::from_millis(plan.slot_ms);
    let (wanted, deactivated_before) = plan.features.for_genesis(slot, brought);
    for gate in rules.gates() {
        let address = gate.id.to_string();
        let is_cloned = brought.activated.contains(&gate.id);
        let is_kept = match listed.iter().find(|theirs| theirs.address == address) {
            Some(theirs) if is_cloned => theirs.is_implemented(),
            Some(theirs) => theirs.active,
            None => false,
        };
        if !is_kept && wanted.activates(&gate.id, &deactivated_before) {
            brought.deactivated.insert(gate.id);
        }
    }

    let (_, deactivated) = plan.features.for_genesis(slot, brought);
    let mut left_out = Vec::new();
    for gate in rules.gates() {
        if deactivated.contains(&gate.id) && !deactivated_before.contains(&gate.id) {
            left_out.push(gate.name);
        }
    }
    if left_out.is_empty() {
        return Ok(None);
    }

    let (file, names) = (file.display(), left_out.join(", "));
    Ok(Some(format!(
        "the nodes run {file}, so this chain starts without the feature gates that are newer than that build: {names}"
    )))
}
