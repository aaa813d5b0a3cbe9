//! What the supervisor needs from the ledgers of stopped nodes, for a hard fork or after a power cut.

use std::path::{Path, PathBuf};
use sundog_faults::hard_fork::StoppedNode;
use sundog_reports::queries::Numbering;
use sundog_types::{HardForks, Hash, Pubkey, Slot};

/// Reads the ledgers of stopped nodes. That takes the node's own code, which this crate does not know.
pub trait Ledgers {
    /// What the ledger directory of node number `node` holds, which may be nothing. `nodes` lists every node's identity
    /// and genesis stake.
    fn stopped_node(&self, ledger: &Path, nodes: &[(Pubkey, u64)], node: usize) -> anyhow::Result<StoppedNode>;

    /// The bank hash that the block of `slot` has after the restart, computed from a ledger that holds it.
    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash>;

    /// How a ledger numbers its slots for RPC, as of its root.
    fn numbering(&self, ledger: &Path) -> anyhow::Result<Numbering>;

    /// Removes the blocks above the root, so that the node fetches the cluster's versions of them.
    fn discard_unrooted(&self, ledger: &Path) -> anyhow::Result<()>;

    /// Rolls a ledger back to the block of `slot`, and roots a block on top that removes the stake of all validators but
    /// those with these identities. Returns that block's slot, and how many vote accounts lost their stake.
    fn destake(&self, ledger: &Path, slot: Slot, kept: &[Pubkey]) -> anyhow::Result<(Slot, usize)>;

    /// Roots all ledgers at one block after a power cut, and voids the towers. Returns notices for the user.
    fn recover(&self, ledgers: &[PathBuf], nodes: &[(Pubkey, u64)], forks: &HardForks) -> anyhow::Result<Vec<String>>;
}
