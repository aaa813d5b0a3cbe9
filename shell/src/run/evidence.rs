//! The node as the makers of proofs see it.

use crate::{disk::history::readable, run::chain::NodeChain};
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeSet, sync::Arc};
use sundog_join::stakes_of;
use sundog_light::{
    Checkpoint, Stakes,
    prove::{Blocks, Evidence},
};
use sundog_os::disk::snapshots::root::Root;
use sundog_rpc::{Commitment, History as _};
use sundog_types::{Epoch, Slot, block::BlockDetails, entry::Entry, header::Header, stakes::EpochStakes};

impl Blocks for NodeChain {
    fn slots_from(&self, first: Slot, limit: usize) -> Vec<Slot> {
        self.history.slots(first.get()..=u64::MAX, Commitment::Processed, limit)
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
        view.finalized.epoch_stakes(epoch).or_else(|| view.processed.epoch_stakes(epoch))
    }
}

impl Evidence for NodeChain {
    fn stakes(&self, epoch: Epoch) -> Option<Stakes> {
        stakes_of(&self.view().finalized, epoch)
    }

    fn checkpoints(&self) -> Vec<Checkpoint> {
        let served = Root::served_in(&self.snapshots).last().map(Root::checkpoints).unwrap_or_default();
        let now = self.stakes(self.view().finalized.epoch()).map(|stakes| stakes.checkpoint());
        served.iter().filter_map(|text| text.parse().ok()).chain(now).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn parent_header(&self, slot: Slot) -> Option<Header> {
        self.header(readable(self.history.written().slot_meta(slot))??.parent)
    }

    fn entries(&self, slot: Slot) -> Vec<Entry> {
        readable(self.history.written().entries(slot)).unwrap_or_default()
    }

    fn recent(&self, slot: Slot) -> Option<Arc<BlockDetails>> {
        let hash = self.header(slot)?.hash();
        self.journal.borrow().block(&hash).map(|block| Arc::clone(&block.details))
    }
}
