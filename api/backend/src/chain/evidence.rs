//! Supplies the blocks and stakes from which light client proofs are built.
//!
//! A light client starts from a *checkpoint* that it trusts. That is either a hash of an epoch's stakes, or an *anchor*,
//! which names one finalized bank hash.

use super::NodeChain;
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::{path::PathBuf, sync::Arc, time::Duration};
use sundog_light::{
    Anchor, Checkpoint, Footers, Stakes,
    prove::{Blocks, Evidence},
};
use sundog_rpc::{Commitment, History as _};
use sundog_runtime::state_sync::stakes_of;
use sundog_storage::{rooted::readable, snapshots::root::Root, unflushed};
use sundog_types::{
    Epoch, ShredIndex, Slot, alpenglow::Outline, block::BlockDetails, compact::CompactCollect, entry::Entry,
    header::Header, stakes::EpochStakes,
};

/// Nodes pick the same anchor for this many slots, so operators can compare checkpoints. Every ledger keeps twice as many.
const ANCHOR_STRIDE: u64 = sundog_node::LEDGER_SLOTS_MIN / 2;
/// Slots between two refreshes of the checkpoint file: a quarter of the shortest epoch.
const PUBLISH_EVERY_SLOTS: u32 = 8;

/// Keeps the node's current checkpoints in a file until the runtime ends, for light clients that trust its directory.
pub async fn publish_checkpoints(chain: Arc<NodeChain>, file: PathBuf) {
    let slot_time = Duration::from_nanos(chain.view().finalized.nanoseconds_per_slot());
    let mut published = None;

    loop {
        // The checkpoints change only with the epoch or the anchor. The block releases the view before we sleep.
        let period = {
            let root = &chain.view().finalized;
            Some((root.epoch(), root.slot().get() / ANCHOR_STRIDE))
        };

        if published != period {
            published = period;
            let chain = Arc::clone(&chain);
            let file = file.clone();
            let write = move || unflushed::write_whole(&file, all_checkpoints(&chain).as_bytes());
            if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
                tracing::warn!(%error, "cannot save the checkpoint; `sundog light` may need --checkpoint");
            }
        }
        tokio::time::sleep(slot_time * PUBLISH_EVERY_SLOTS).await;
    }
}

/// The checkpoints of all epochs whose stakes the node still serves, and its anchor.
fn all_checkpoints(chain: &NodeChain) -> String {
    let epochs = (0..=chain.view().finalized.epoch().get()).rev();
    let stakes = epochs.map_while(|epoch| chain.stakes(Epoch::new(epoch)));
    Checkpoint::join(stakes.map(|stakes| stakes.checkpoint()).chain(chain.anchor()))
}

impl Blocks for NodeChain {
    fn slots_from(&self, first: Slot, limit: usize) -> Vec<Slot> {
        readable(self.newest_history().winning_slots(first, limit)).unwrap_or_default()
    }

    fn header(&self, slot: Slot) -> Option<Header> {
        readable(self.history.written().header(slot))?
    }

    fn transactions(&self, slot: Slot) -> Vec<VersionedTransaction> {
        let executed = readable(self.history.written().transactions(slot)).unwrap_or_default();
        executed.into_iter().map(|executed| executed.transaction).collect()
    }

    fn stakes_at(&self, slot: Slot) -> Option<Arc<EpochStakes>> {
        let view = self.view();
        let epoch = view.leaders.epoch(slot);
        view.finalized
            .epoch_stakes(epoch)
            .or_else(|| view.processed.epoch_stakes(epoch))
    }

    fn footers(&self) -> Option<&dyn Footers> {
        self.view().finalized.consensus().has_certificates().then_some(self)
    }
}

/// Under Alpenglow, proofs use the certificates in blocks' footers instead of vote transactions.
impl Footers for NodeChain {
    fn outline(&self, slot: Slot) -> Option<Outline> {
        readable(self.history.written().outline(slot))?
    }

    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes> {
        readable(self.history.ledger.data_shred(slot, index))?
    }

    fn keys_at(&self, slot: Slot) -> Option<Vec<Vec<u8>>> {
        let view = self.view();
        let epoch = view.leaders.epoch(slot);
        let stakes = view.finalized.epoch_stakes(epoch)?;
        stakes
            .by_vote_account
            .keys()
            .map(|account| view.finalized.bls_key(epoch, account).map(Vec::from))
            .collect()
    }

    fn shred_version(&self, slot: Slot) -> u16 {
        self.view().finalized.shred_version_at(slot)
    }
}

impl Evidence for NodeChain {
    fn stakes(&self, epoch: Epoch) -> Option<Stakes> {
        stakes_of(&self.view().finalized, epoch)
    }

    fn checkpoints(&self) -> Vec<Checkpoint> {
        // A joining node needs the checkpoints of the snapshot that we serve, which may be from an earlier epoch.
        let of_snapshot = Root::served_in(&self.snapshot_directory)
            .last()
            .map(Root::checkpoints)
            .unwrap_or_default();
        let mut checkpoints = of_snapshot.iter().filter_map(|text| text.parse().ok()).collect_set();
        checkpoints.retain(|checkpoint| Anchor::from_checkpoint(checkpoint).is_none());

        checkpoints.extend(
            self.stakes(self.view().finalized.epoch())
                .map(|stakes| stakes.checkpoint()),
        );
        checkpoints.into_iter().collect()
    }

    /// The first finalized block of the current stride, on which all nodes agree. If we lack it, our root stands in.
    fn anchor(&self) -> Option<Checkpoint> {
        let root = Arc::clone(&self.view().finalized);
        let last = root.slot().get();
        let stride = last - last % ANCHOR_STRIDE..=last;
        let first =
            readable(self.newest_history().slots(stride, Commitment::Finalized, 1)).and_then(|mut slots| slots.pop());

        let shared = first.and_then(|slot| Some(Anchor::new(slot, self.header(slot)?.hash())));
        let anchor = shared.unwrap_or_else(|| Anchor::new(root.slot(), root.hash()));
        Some(anchor.checkpoint(root.epoch().get()))
    }

    fn parent_header(&self, slot: Slot) -> Option<Header> {
        self.header(readable(self.history.written().slot_meta(slot))??.parent)
    }

    fn entries(&self, slot: Slot) -> Vec<Entry> {
        readable(self.history.written().entries(slot)).unwrap_or_default()
    }

    fn recent(&self, slot: Slot) -> Option<Arc<BlockDetails>> {
        let hash = self.header(slot)?.hash();
        super::streams::catch_up(self);
        self.journal
            .borrow()
            .block(&hash)
            .map(|block| Arc::clone(&block.details))
    }
}
