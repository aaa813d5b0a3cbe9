//! Reads and prepares a stopped node's ledger for a hard fork. The localnet and the simulator both use this.

use super::{
    BootError,
    consensus::tower::start::saved_votes,
    restart::{blocks_above, fingerprint},
};
use crate::consensus::alpenglow::start::History;
use std::sync::Arc;
use sundog_faults::hard_fork::StoppedNode;
use sundog_ledger::Ledger;
use sundog_runtime::{Bank, RootedAccounts};
use sundog_types::{Pubkey, Slot, alpenglow::Vote, compact::CompactCollect, shred::Shred, store::Store};

/// Rows removed in one batch.
const PURGE_ROWS: usize = 4_096;

/// What the ledger and the tower file of node number `node` hold. `identities` lists all nodes.
///
/// # Errors
/// If the storage fails.
pub fn survey(
    store: Arc<dyn Store>,
    tower: Option<&[u8]>,
    identities: &[Pubkey],
    node: usize,
) -> Result<StoppedNode, BootError> {
    let ledger = Ledger::new(Arc::clone(&store));
    let mut stopped = StoppedNode::default();
    if let Some(tower) = tower {
        let is_void = ledger.restarts()?.void_tower == Some(fingerprint(tower));
        stopped.votes = if is_void {
            Some(Vec::new())
        } else {
            voted_slots(tower, &identities[node])
        };
    }

    let Some(root) = ledger.root()? else { return Ok(stopped) };
    stopped.root = Some(root.get());
    for (slot, parent) in blocks_above(&ledger, root)? {
        let is_valid = ledger
            .slot_meta(slot)?
            .is_some_and(|meta| meta.executed() && !meta.dead);
        let has_valid_parent = parent == root || stopped.parents.contains_key(&parent.get());
        if is_valid && has_valid_parent {
            stopped.parents.insert(slot.get(), parent.get());
        }
    }

    // The Merkle root of a block's last shred tells duplicate blocks apart.
    for slot in stopped.parents.keys().copied().chain([root.get()]) {
        let last = ledger
            .highest_data_shred(Slot::new(slot))?
            .and_then(|bytes| Shred::raw(bytes).parse().ok());
        if let Some(id) = last.and_then(|shred| shred.merkle_root().ok()) {
            stopped.ids.insert(slot, id.to_bytes());
        }
    }

    let bank = Bank::restore(Arc::new(RootedAccounts::new(store))).map_err(|e| BootError::Bank(e.to_string()))?;
    if let Some(stakes) = bank.epoch_stakes(bank.epoch()) {
        stopped.stakes = identities
            .iter()
            .map(|identity| stakes.of_node(identity))
            .enumerate()
            .collect_map();
    }
    Ok(stopped)
}

/// The blocks that a tower or an Alpenglow vote history voted for, ascending.
fn voted_slots(saved: &[u8], identity: &Pubkey) -> Option<Vec<u64>> {
    let slots = match History::decode(saved, identity) {
        Ok(history) => history
            .votes()
            .filter(|vote| matches!(vote, Vote::Notarize(_)))
            .map(|vote| vote.slot())
            .collect(),
        Err(_) => saved_votes(saved, identity)?,
    };
    Some(slots.iter().map(|slot| slot.get()).collect())
}

/// Removes the blocks above the root, so that the node fetches the cluster's versions of them.
///
/// # Errors
/// If the storage fails.
pub fn discard_unrooted(store: &Arc<dyn Store>) -> Result<(), BootError> {
    let ledger = Ledger::new(Arc::clone(store));
    let root = ledger.root()?.unwrap_or_default();
    loop {
        let purge = ledger.purge_above(root, PURGE_ROWS)?;
        if purge.is_empty() {
            return Ok(());
        }
        store.commit(&purge, true)?;
    }
}
