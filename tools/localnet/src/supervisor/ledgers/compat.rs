//! Adapts implementations of [`Ledgers`] that predate [`Ledgers::stopped_node`].

use super::Ledgers;
use std::{collections::BTreeMap, path::Path};
use sundog_faults::hard_fork::StoppedNode;
use sundog_storage::store::FjallStore;
use sundog_types::{Pubkey, Slot};

/// What a stopped node's ledger holds.
pub struct Survey {
    pub stake: u64,
    pub root: Slot,
    /// The valid, complete blocks above the root, with their parents.
    pub blocks: BTreeMap<Slot, Slot>,
    /// The last slot that its tower voted for.
    pub voted: Option<Slot>,
}

pub fn stopped_node(
    ledgers: &(impl Ledgers + ?Sized),
    ledger: &Path,
    nodes: &[(Pubkey, u64)],
    node: usize,
) -> anyhow::Result<StoppedNode> {
    let mut found = StoppedNode::default();
    if FjallStore::is_at(ledger) {
        let (identity, stake) = nodes[node];
        let survey = ledgers.survey(ledger, &identity, stake)?;
        found.root = Some(survey.root.get());
        found.parents = survey.blocks.iter().map(|(slot, parent)| (slot.get(), parent.get())).collect();
        found.ids = ledgers.block_ids(ledger, &survey)?.iter().map(|(slot, id)| (slot.get(), id.to_bytes())).collect();
        found.votes = survey.voted.map(|slot| vec![slot.get()]);
        found.stakes = nodes.iter().map(|(_, stake)| *stake).enumerate().collect();
    }
    Ok(found)
}
