//! What consensus reads of the node. It changes the node only through effects.

use crate::{
    cluster::Cluster,
    config::Config,
    producer::BlockProducer,
    replay::bank_forks::{BankForks, Block, FROZEN_MAX, FROZEN_RESERVE},
    slot_clock::SlotClock,
};
use std::collections::BTreeSet;
use sundog_ledger::{Ledger, Restarts};
use sundog_runtime::Bank;
use sundog_turbine::Turbine;
use sundog_types::{Hash, Now, Slot, alpenglow::BlockRef, schedule::Leaders};

/// The *reserve* is this many slots at the end of the known leader schedule, which leaders use sparingly
/// (protocol/banks.md#the-reserve). It outlasts the 256 slots of lockout that a validator can gather on a minority
/// fork. With short epochs, it is the whole schedule.
const RESERVE_SLOTS: u64 = 384;
/// A longer schedule is of no use this far beyond the root, because nodes stop leading at their limit of unrooted blocks.
const UNROOTED_SLOTS_MAX: u64 = (FROZEN_MAX - FROZEN_RESERVE) as u64;
const _: () = assert!(
    UNROOTED_SLOTS_MAX <= sundog_gossip::peer_slots::SPAN,
    "gossip must report the reserve's slots"
);

/// What consensus starts from.
pub(crate) struct ConsensusInit<'a> {
    pub(crate) config: &'a Config,
    pub(crate) root: &'a Bank,
    pub(crate) restarts: &'a Restarts,
    /// The content of the tower file.
    pub(crate) saved: Option<&'a [u8]>,
    /// Whether the saved votes precede a hard fork. Then they lock nothing out, since the operators agreed on a block.
    pub(crate) are_votes_void: bool,
    /// Whether the operator allows voting although the tower file is missing or stale.
    pub(crate) may_vote_without: bool,
    pub(crate) is_replaying_ledger: bool,
}

pub(crate) struct ChainView<'a> {
    pub(crate) now: Now,
    pub(crate) config: &'a Config,
    pub(crate) clock: &'a SlotClock,
    pub(crate) forks: &'a BankForks,
    /// The last slot that consensus has rooted. The root of the forks trails it.
    pub(crate) root: Slot,
    pub(crate) confirmed: Slot,
    pub(crate) leaders: &'a Leaders,
    pub(crate) cluster: &'a Cluster,
    /// Knows which version of each slot has arrived.
    pub(crate) turbine: &'a Turbine,
    pub(crate) ledger: &'a Ledger,
    pub(crate) producer: &'a BlockProducer,
    pub(crate) is_syncing: bool,
    /// Whether the blocks of an earlier run are still being replayed.
    pub(crate) is_replaying_ledger: bool,
}

/// A block that is not frozen, and whose parent is about to be dumped.
pub(super) struct Orphan {
    pub(super) slot: Slot,
    pub(super) parent: Slot,
    pub(super) is_dead: bool,
}

impl ChainView<'_> {
    /// Whether our next block must wait for the ones before it.
    pub(super) fn is_producing(&self) -> bool {
        self.producer.producing().is_some()
    }

    /// The slot whose leader should be producing.
    pub(super) fn clock_slot(&self) -> Slot {
        self.clock.slot_at(self.now, self.leaders)
    }

    /// How far a slot lies within the last [`RESERVE_SLOTS`] of the known leader schedule, if it does.
    pub(super) fn depth_in_reserve(&self, slot: Slot) -> Option<u64> {
        let end = self
            .leaders
            .known_end()
            .min(self.root.saturating_add(UNROOTED_SLOTS_MAX));
        let left = end.get().saturating_sub(slot.get());
        RESERVE_SLOTS.checked_sub(left)
    }

    /// Whether a job is replaying a block that builds on `parent`, and skips `slot`.
    pub(super) fn is_replaying_child_after(&self, parent: Slot, slot: Slot) -> bool {
        let is_running_child =
            |block: &Block| matches!(block, Block::Replaying(block) if block.parent == parent && block.is_running());
        self.forks.above(slot).any(|(_, block)| is_running_child(block))
    }

    pub(super) fn is_leader(&self, slot: Slot) -> bool {
        self.leaders.leader(slot) == Some(self.config.identity)
    }

    /// The Merkle root of a block's last FEC set. The replayed block comes first: Turbine may have assembled another
    /// version since.
    pub(super) fn last_merkle_root(&self, slot: Slot) -> Option<Hash> {
        if self.is_dead_mixture(slot) {
            return None;
        }
        self.forks.block_id(slot).or_else(|| self.turbine.block_id(slot))
    }

    /// Whether a dead block has FEC sets of two versions. It may end with the cluster's block id without being that block.
    pub(super) fn is_dead_mixture(&self, slot: Slot) -> bool {
        self.forks.is_dead(slot) && self.turbine.has_broken_chain(slot)
    }

    /// The frozen block of a slot. The genesis block has no id, nor has a root that came without one.
    pub(super) fn frozen_block(&self, slot: Slot) -> Option<BlockRef> {
        let bank = &self.forks.get(slot)?.bank;
        let id = if slot == self.config.first_slot {
            None
        } else {
            bank.block_id()
        };
        Some(BlockRef {
            slot,
            id: id.unwrap_or_default(),
        })
    }

    /// Whether exactly this block is frozen. A block without an id matches any, since its bank hash is final.
    pub(super) fn is_frozen(&self, block: BlockRef) -> bool {
        self.frozen_block(block.slot)
            .is_some_and(|frozen| frozen == block || frozen.id == Hash::default())
    }

    /// The children of `slot` and of the frozen blocks on it. They may build on the replacement version.
    pub(super) fn orphans(&self, slot: Slot, subtree: &BTreeSet<Slot>) -> Vec<Orphan> {
        let mut orphans = Vec::new();
        for (child, block) in self.forks.above(slot) {
            let parent = match block {
                Block::Replaying(replaying) => Some(replaying.parent),
                Block::Dead => self.turbine.parent(child),
                Block::Deferred(_) | Block::Frozen(_) => None,
            };
            if let Some(parent) = parent
                && (parent == slot || subtree.contains(&parent))
            {
                orphans.push(Orphan {
                    slot: child,
                    parent,
                    is_dead: matches!(block, Block::Dead),
                });
            }
        }
        orphans
    }
}
