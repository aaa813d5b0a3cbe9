//! Gets the blocks that certificates name, even if this node has another version of their slot.
//!
//! The node replays one version of each slot. It walks down from the block that it needs until it meets one that is
//! frozen, fetches by id what is missing on the way, and swaps versions from the bottom up. A version that is swapped
//! out stays in the ledger as an alternate, because this node may have voted for it and be the only one to have it.

use crate::{
    consensus::{
        chain_view::ChainView,
        cluster_votes::ClusterVotes,
        ports::{Effect, Out},
    },
    producer::ports::Input as Produce,
    replay::{Input as Replay, bank_forks::Block},
};
use std::{collections::BTreeSet, time::Duration};
use sundog_runtime::{Bank, MarkerError};
use sundog_turbine::Input as Turbine;
use sundog_types::{
    Now, Slot,
    alpenglow::{BlockRef, Marker, Outline},
    bounded::{BoundedMap, Evict},
    compact::CompactCollect,
    shred::Shred,
};
use sundog_votor::{Votor, window_of};

/// The most slots, alternates and final blocks above the root that are remembered. When full, the highest is evicted,
/// and is fetched or proven again when the node gets there.
const REMEMBERED_MAX: usize = 8_192;
/// The most blocks that fallback votes wait for. When full, the oldest is evicted.
const WANTED_MAX: usize = 4;
/// How often a node searches again while a block is missing.
const SEARCH_EVERY: Duration = Duration::from_millis(50);
/// A missing block is left to Turbine and ordinary repair for this long, because those take fewer round trips.
const REPAIR_TIMEOUT: Duration = Duration::from_millis(300);

/// The version of a slot that Turbine is assembling, or has assembled.
struct Received {
    /// The parent that the block's header names.
    parent: BlockRef,
    /// Known once all its shreds are here.
    block: Option<BlockRef>,
}

/// Which versions of each slot this node has, and which it is looking for.
pub(crate) struct BlockFetcher {
    received: BoundedMap<Slot, Received>,
    /// Other versions in the ledger, with their parents.
    alternates: BoundedMap<BlockRef, BlockRef>,
    /// The blocks that certificates have finalized.
    finalized: BoundedMap<BlockRef, ()>,
    /// The blocks that Votor has asked for.
    wanted: BoundedMap<BlockRef, ()>,
    /// The block whose data the last [`Self::walk_down`] lacked, and since when it has been missing.
    missing: Option<(BlockRef, Now)>,
    /// The slot of a certified block that is dead here.
    pub(super) invalid: Option<Slot>,
    /// The lowest slot above the root whose footer disagrees with replay on the bank hash.
    pub(super) mismatch: Option<Slot>,
    /// What ordinary repair was last asked for.
    repairing: BTreeSet<Slot>,
    /// When to search for missing blocks next.
    pub(super) due: Option<Now>,
}

impl BlockFetcher {
    pub(super) const fn new() -> Self {
        Self {
            received: BoundedMap::new(REMEMBERED_MAX, Evict::Highest),
            alternates: BoundedMap::new(REMEMBERED_MAX, Evict::Highest),
            finalized: BoundedMap::new(REMEMBERED_MAX, Evict::Highest),
            wanted: BoundedMap::new(WANTED_MAX, Evict::Lowest),
            missing: None,
            invalid: None,
            mismatch: None,
            repairing: BTreeSet::new(),
            due: None,
        }
    }

    /// Searches for missing blocks at the end of this input.
    pub(super) fn wake(&mut self, now: Now) {
        self.due = Some(now);
    }

    pub(super) fn want(&mut self, now: Now, block: BlockRef) {
        self.wanted.insert(block, ());
        self.wake(now);
    }

    pub(super) fn add_finalized(&mut self, block: BlockRef) {
        self.finalized.insert(block, ());
    }

    /// Roots the newest final block that is frozen here.
    pub(super) fn root_newest_finalized(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        self.wake(chain.now);
        let end = BlockRef {
            slot: chain.forks.highest().next(),
            ..BlockRef::default()
        };
        if let Some((block, ())) = self
            .finalized
            .range(..end)
            .rfind(|(block, ())| chain.is_frozen(**block))
        {
            out.push(Effect::Rooted(block.slot));
            out.push(Effect::Finalized(block.slot));
        }
    }

    pub(super) fn set_root(&mut self, root: Slot) {
        let above = BlockRef {
            slot: root.next(),
            ..BlockRef::default()
        };
        self.received.keep_from(&above.slot);
        self.alternates.keep_from(&above);
        self.finalized.keep_from(&above);
        self.wanted.keep_from(&above);
        if self.mismatch.is_some_and(|slot| slot <= root) {
            self.mismatch = None;
        }
    }

    /// Reads a block's parent from its header, and forgets any earlier version of the slot.
    pub(super) fn first_batch(&mut self, now: Now, slot: Slot, batch: &[u8]) {
        self.received.remove(&slot);
        if let Ok(Some(Marker::Header(parent))) = Marker::decode(batch) {
            self.received.insert(slot, Received { parent, block: None });
            self.wake(now);
        }
    }

    /// Computes the id of a block that has all its shreds. Returns the block and the parent that it names.
    pub(super) fn arrived(&mut self, slot: Slot, chain: &ChainView<'_>, out: &mut Out) -> Option<(BlockRef, BlockRef)> {
        let received = self.received.get_mut(&slot)?;
        let roots = chain.turbine.set_roots(slot)?;
        let outline = Outline {
            parent: received.parent,
            roots,
        };
        let block = BlockRef { slot, id: outline.id() };
        received.block = Some(block);

        out.write(|batch| sundog_ledger::put_outline(batch, slot, &outline));
        Some((block, outline.parent))
    }

    pub(super) fn add_alternate(&mut self, now: Now, block: BlockRef, parent: BlockRef) {
        self.alternates.insert(block, parent);
        self.wake(now);
    }

    /// Checks a replayed block against its header and its footer, and gives its bank the block id.
    pub(crate) fn verify(&mut self, bank: &Bank, chain: &ChainView<'_>) -> Result<(), String> {
        let slot = bank.slot();
        if !bank.header_parent().is_some_and(|parent| chain.is_frozen(parent)) {
            return Err("it builds on a different version of its parent".to_owned());
        }
        if bank.check_footer().is_err() {
            self.mismatch = Some(self.mismatch.map_or(slot, |earlier| earlier.min(slot)));
            return Err(format!("{}: replay gave {}", MarkerError::BankHash, bank.hash()));
        }

        let Some(block) = self.received.get(&slot).and_then(|received| received.block) else {
            return Err("there was no room to compute its block id".to_owned());
        };
        bank.set_block_id(block.id);
        Ok(())
    }

    /// Replays what it can on the way to the block that the node needs most, then requests the rest.
    pub(super) fn search_if_due(&mut self, votor: &Votor, votes: &ClusterVotes, chain: &ChainView<'_>, out: &mut Out) {
        if !self.due.is_some_and(|due| chain.now.reached(due)) {
            return;
        }
        self.due = None;
        self.invalid = None;

        let needed = self.needed_block(votor, chain).filter(|block| !chain.is_frozen(*block));
        let missing = needed.and_then(|block| self.walk_down(block, chain, out));
        // The repair timeout keeps running for as long as the same block is missing.
        if missing != self.missing.map(|(block, _)| block) {
            self.missing = missing.map(|block| (block, chain.now));
        }
        self.request(needed.is_some(), votes, chain, out);
    }

    /// Requests the blocks that are still missing, by id or through ordinary repair.
    fn request(&mut self, is_behind: bool, votes: &ClusterVotes, chain: &ChainView<'_>, out: &mut Out) {
        // Votor's requests are fetched by id until they are here.
        let (arrived, mut fetches): (Vec<BlockRef>, _) =
            self.wanted.keys().partition(|block| self.parent_of(**block).is_some());
        self.wanted.retain(|block, ()| !arrived.contains(block));

        // So is the missing block, if ordinary repair is too slow or has brought another version.
        if let Some((block, since)) = self.missing {
            let has_other_version = chain.turbine.block_id(block.slot).is_some() || chain.forks.is_dead(block.slot);
            if (has_other_version || chain.now.since(since) >= REPAIR_TIMEOUT) && !chain.is_syncing {
                fetches.push(block);
            }
        }

        if is_behind || !fetches.is_empty() {
            self.due = Some(chain.now.after(SEARCH_EVERY));
        }
        for block in fetches {
            out.turbine(Turbine::Fetch(block));
        }

        // Ordinary repair gets the missing block's slot, and the slots that others have notarized.
        let missing_slot = self.missing.map(|(block, _)| block.slot);
        let notarized = votes.latest.values().copied();
        let slots = missing_slot
            .into_iter()
            .chain(notarized)
            .filter(|slot| chain.forks.lacks(*slot) && chain.leaders.leader(*slot).is_some())
            .collect_set();
        if slots != self.repairing {
            out.turbine(Turbine::Wanted(slots.iter().copied().collect()));
            self.repairing = slots;
        }
    }

    /// Dumps a block and its descendants for another version. Returns false if the slot is final.
    pub(super) fn dump_for_replacement(&mut self, slot: Slot, chain: &ChainView<'_>, out: &mut Out) -> bool {
        if slot <= chain.root {
            out.counters().lost_too_late += 1;
            return false;
        }
        if chain.turbine.slot_status(slot).is_none() && chain.forks.get(slot).is_none() {
            out.replay(Replay::Clear(slot));
            return true;
        }

        let mut subtree = chain.forks.subtree(slot);
        subtree.insert(slot);
        for orphan in chain.orphans(slot, &subtree) {
            out.replay(Replay::Defer {
                slot: orphan.slot,
                parent: orphan.parent,
            });
        }
        for slot in subtree {
            self.store_as_alternate(slot, chain, out);
            out.replay(Replay::Dump(slot));
            out.produce(Produce::LeaveToReplay(slot));
            out.turbine(Turbine::Choose {
                slot,
                block_id: None,
                lost: None,
                fetch: false,
            });
        }
        out.produce(Produce::Pruned);
        true
    }

    /// Whether exactly this block is the version that Turbine has assembled, with all its shreds.
    fn is_received(&self, block: BlockRef) -> bool {
        self.received
            .get(&block.slot)
            .is_some_and(|received| received.block == Some(block))
    }

    /// The parent of a block whose data is all here.
    fn parent_of(&self, block: BlockRef) -> Option<BlockRef> {
        if self.is_received(block) {
            Some(self.received[&block.slot].parent)
        } else {
            self.alternates.get(&block).copied()
        }
    }

    /// The block that the node needs most: the latest final one, then the parent of the current window.
    fn needed_block(&self, votor: &Votor, chain: &ChainView<'_>) -> Option<BlockRef> {
        if !chain.is_frozen(votor.finalized()) && votor.finalized().slot > chain.root {
            return Some(votor.finalized());
        }

        let first = window_of(votor.current()).start;
        let mut ready = votor.ready_parents(first).filter(|parent| parent.slot > chain.root);
        match self.received.get(&first) {
            // The window's first block is arriving, so we need the parent that it names.
            Some(block) => ready.find(|parent| *parent == block.parent),
            // Until then, any one ready parent will do.
            None if votor.ready_parents(first).any(|parent| chain.is_frozen(parent)) => None,
            None => ready.next(),
        }
    }

    /// Starts replay of a block's lowest ancestor that is not frozen, or returns the first whose data is missing.
    fn walk_down(&mut self, mut block: BlockRef, chain: &ChainView<'_>, out: &mut Out) -> Option<BlockRef> {
        while block.slot > chain.root {
            let Some(parent) = self.parent_of(block) else {
                return Some(block);
            };
            if chain.is_frozen(parent) {
                self.swap_in(block, parent, chain, out);
                break;
            }
            // Only with over 20 % Byzantine stake can a certified block name a later slot as its parent.
            if parent.slot >= block.slot {
                return None;
            }
            block = parent;
        }
        None
    }

    /// Replays a block whose data is here, replacing any other version of its slot.
    fn swap_in(&mut self, block: BlockRef, parent: BlockRef, chain: &ChainView<'_>, out: &mut Out) {
        let slot = block.slot;
        if chain.producer.is_busy() && chain.producer.last_begun() == Some(slot) {
            return;
        }
        if self.is_received(block) {
            match chain.forks.block(slot) {
                Some(Block::Dead) => self.invalid = Some(slot),
                Some(_) => {}
                None => {
                    out.replay(Replay::Defer {
                        slot,
                        parent: parent.slot,
                    });
                    out.replay(Replay::ResumeDeferred);
                }
            }
            return;
        }

        // A block that has just been fetched may still be on its way into the ledger.
        let stored = chain.ledger.alternate_shreds(block).unwrap_or_default();
        let shreds: Vec<_> = stored
            .into_iter()
            .filter_map(|bytes| Shred::raw(bytes).parse().ok()?.trust_own_ledger().ok())
            .collect();
        if !shreds.is_empty() && self.dump_for_replacement(slot, chain, out) {
            out.turbine(Turbine::Synced {
                from: chain.config.identity,
                shreds,
            });
        }
    }

    /// Keeps a block that is about to be dumped, if it is complete.
    fn store_as_alternate(&mut self, slot: Slot, chain: &ChainView<'_>, out: &mut Out) {
        let Some(Received {
            block: Some(block),
            parent,
        }) = self.received.remove(&slot)
        else {
            return;
        };

        let shreds = chain.ledger.data_shreds(slot).unwrap_or_default();
        if let Some(roots) = chain.turbine.set_roots(slot)
            && chain.turbine.length(slot) == Some(shreds.len() as u32)
        {
            out.write(|batch| sundog_ledger::put_alternate(batch, block, &Outline { parent, roots }, &shreds));
            self.add_alternate(chain.now, block, parent);
        }
    }
}
