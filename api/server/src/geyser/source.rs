//! What streams need from the node: its stored blocks and its newest banks.

use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_rpc::{BankView, Commitment};
use sundog_types::{Hash, Pubkey, Slot, entry::DeshreddedBatch};
use tokio::sync::broadcast;

/// The node as streams see it, apart from its journal. A level is a commitment level. Calls may wait for the disk.
pub trait Source: Send + Sync {
    /// The first block from this slot on that has reached a level: its slot, its own level and its bank hash.
    fn next_block(&self, from: Slot, at_least: Commitment) -> Option<(Slot, Commitment, Hash)>;
    /// A block from the ledger, if all of it is there.
    fn stored(&self, slot: Slot) -> Option<FrozenBlock>;
    /// The lowest slot that is kept.
    fn first_kept(&self) -> Slot;
    /// The newest bank at a level.
    fn newest_bank(&self, level: Commitment) -> Arc<dyn BankView>;
    /// The chain's genesis hash, which `GetVersion` reports.
    fn genesis_hash(&self) -> Option<Hash> {
        None
    }
    /// Imports accounts that a stream watches, if the node forks a cluster. It may wait for that cluster.
    ///
    /// # Errors
    /// Why they could not be fetched.
    fn fetch(&self, _addresses: Vec<Pubkey>) -> Result<(), String> {
        Ok(())
    }
    /// The entry batches that the node assembles from now on, if it reports them.
    fn subscribe_to_batches(&self) -> Option<broadcast::Receiver<DeshreddedBatch>> {
        None
    }
    /// How clients number the ledger's slots. The other methods and the journal use the ledger's.
    fn timeline(&self) -> Arc<Timeline> {
        Arc::default()
    }
}
