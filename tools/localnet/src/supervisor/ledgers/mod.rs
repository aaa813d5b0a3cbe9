//! What the supervisor needs from the ledgers of stopped nodes, for a hard fork or after a power cut.

mod compat;

pub use compat::Survey;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use sundog_faults::hard_fork::StoppedNode;
use sundog_queries::Numbering;
use sundog_types::{HardForks, Hash, Pubkey, Slot};

/// Reads the ledgers of stopped nodes. That takes the node's own code, which this crate does not know.
pub trait Ledgers {
    /// What the ledger directory of node number `node` holds, which may be nothing. `nodes` lists every node's identity
    /// and genesis stake. By default, this calls [`Self::survey`] and [`Self::block_ids`].
    fn stopped_node(&self, ledger: &Path, nodes: &[(Pubkey, u64)], node: usize) -> anyhow::Result<StoppedNode> {
        compat::stopped_node(self, ledger, nodes, node)
    }

    /// What the ledger and the tower of a node with this identity and stake hold.
    fn survey(&self, ledger: &Path, identity: &Pubkey, stake: u64) -> anyhow::Result<Survey>;

    /// The bank hash that the block of `slot` has after the restart, computed from a ledger that holds it.
    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash>;

    /// The block ids of the surveyed blocks, which tell duplicate blocks apart. A block without one matches any other.
    fn block_ids(&self, _ledger: &Path, _survey: &Survey) -> anyhow::Result<BTreeMap<Slot, Hash>> {
        Ok(BTreeMap::new())
    }

    /// How a ledger numbers its slots for RPC, as of its root.
    fn numbering(&self, _ledger: &Path) -> anyhow::Result<Numbering> {
        Ok(Numbering::default())
    }

    /// Removes the blocks above the root, so that the node fetches the cluster's versions of them.
    fn discard_unrooted(&self, _ledger: &Path) -> anyhow::Result<()> {
        Ok(())
    }

    /// Roots all ledgers at one block after a power cut, and voids the towers. Returns notices for the user.
    fn recover(
        &self,
        _ledgers: &[PathBuf],
        _nodes: &[(Pubkey, u64)],
        _forks: &HardForks,
    ) -> anyhow::Result<Vec<String>> {
        Ok(Vec::new())
    }
}
