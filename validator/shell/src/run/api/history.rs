//! What the RPC reads about the past: the ledger, as seen from the fork that the node is on.

use arc_swap::ArcSwapOption;
use std::{ops::RangeInclusive, sync::Arc};
use sundog_ledger::{AddressRecord, Block, Ledger, Located, Page};
use sundog_node::View;
use sundog_rpc::{Commitment, History, chain::AddressWindow, rewards};
pub use sundog_storage::rooted::readable;
use sundog_storage::{queued::Queued, rooted::Rooted};
use sundog_types::{Pubkey, Signature, Slot};

/// The ledger, and the fork it is seen from.
pub struct LedgerHistory {
    pub ledger: Ledger,
    pub view: Arc<ArcSwapOption<View>>,
    pub rooted: Rooted,
    pub queued: Arc<Queued>,
}

impl LedgerHistory {
    /// The ledger, once it has all blocks that the node has told readers of.
    pub(crate) fn written(&self) -> &Ledger {
        self.queued.wait();
        &self.ledger
    }

    fn on_fork(&self, slot: Slot) -> bool {
        self.commitment(slot).is_some()
    }
}

impl History for LedgerHistory {
    fn commitment(&self, slot: Slot) -> Option<Commitment> {
        let view = self.view.load_full()?;
        if slot <= view.finalized.slot() {
            let unwritten = view.unwritten_roots.binary_search(&slot).is_ok();
            return (unwritten || readable(self.ledger.is_rooted(slot))?).then_some(Commitment::Finalized);
        }
        view.fork.binary_search(&slot).ok()?;
        let confirmed = view.confirmed.slot();
        let is_confirmed = slot <= confirmed && view.fork.binary_search(&confirmed).is_ok();
        Some(if is_confirmed { Commitment::Confirmed } else { Commitment::Processed })
    }

    fn block(&self, slot: Slot) -> Option<Block> {
        readable(self.written().block(slot))?
    }

    fn block_time(&self, slot: Slot) -> Option<i64> {
        readable(self.written().slot_meta(slot))?.filter(|meta| meta.executed()).map(|meta| meta.block_time)
    }

    fn reward_partitions(&self, slot: Slot) -> Option<u64> {
        let leaders = Arc::clone(&self.view.load_full()?.leaders);
        // Reading a block's writes is expensive, and only the first block of an epoch can have partitions.
        if leaders.epoch(readable(self.written().slot_meta(slot))??.parent) == leaders.epoch(slot) {
            return None;
        }
        let (block, details) = readable(self.ledger.whole_block(slot))??;
        rewards::partitions(&block.meta, &details)
    }

    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Vec<Slot> {
        let Some(view) = self.view.load_full() else { return Vec::new() };
        let range = Slot::new(*range.start())..=Slot::new(*range.end());
        let finalized = view.finalized.slot();
        self.rooted.extend(&self.ledger, finalized, &view.unwritten_roots);
        let mut found = self.rooted.list(&self.ledger, *range.start()..=finalized.min(*range.end()), limit);
        let above = view.fork.iter().filter(|slot| **slot > finalized && range.contains(slot));
        found.extend(above.filter(|slot| self.commitment(**slot).is_some_and(|reached| reached >= at_least)));
        found.truncate(limit);
        found
    }

    fn first_available(&self) -> Slot {
        // A node that has just joined has a root, and no block yet.
        let after_root = || readable(self.ledger.root()).flatten().map(Slot::next);
        readable(self.ledger.lowest_slot()).flatten().or_else(after_root).unwrap_or_default()
    }

    fn transaction(&self, signature: &Signature) -> Option<Located> {
        readable(self.written().transaction_on(signature, &|slot| self.on_fork(slot)))?
    }

    fn signatures_of(&self, address: &Pubkey, window: &AddressWindow) -> Vec<AddressRecord> {
        let page = Page { before: window.before, until: window.until, limit: window.limit };
        let wanted = |slot: Slot| self.commitment(slot).is_some_and(|reached| reached >= window.at_least);
        readable(self.written().signatures_for_address(address, &page, &wanted)).unwrap_or_default()
    }
}
