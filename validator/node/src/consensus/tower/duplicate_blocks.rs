//! Duplicate blocks: gives [`DuplicateRepair`] the evidence, and orders the dumps that it decides on.
//!
//! A leader that equivocates makes several *versions* of its slot's block. To *dump* a version is to remove it from the
//! forks and the ledger, so that repair can fetch the right one.

use crate::{
    consensus::{
        chain_view::ChainView,
        ports::{Dump, Effect, Out},
    },
    ports::Event,
    replay::{
        Input as Replay,
        bank_forks::{Block, SLOTS_MAX},
        progress::Frozen,
    },
};
use std::collections::BTreeSet;
use sundog_tower::{
    Consensus, DuplicateRepair,
    consensus::duplicate_repair::{OurBlock, RepairAction, SlotStates, SyncVerdict},
};
use sundog_turbine::Input as Turbine;
use sundog_types::{
    Hash, Slot,
    bounded::{BoundedMap, Evict},
    compact::CompactCollect,
};

/// This node's tower and blocks, as [`DuplicateRepair`] reads them.
pub(super) struct LocalState<'a> {
    tower: &'a Consensus,
    chain: &'a ChainView<'a>,
}

impl<'a> LocalState<'a> {
    pub(super) const fn new(tower: &'a Consensus, chain: &'a ChainView<'a>) -> Self {
        Self { tower, chain }
    }
}

impl SlotStates for LocalState<'_> {
    fn root(&self) -> Slot {
        self.tower.root()
    }

    fn duplicate_confirmed(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
        match (self.chain.leaders.leader(slot), self.chain.last_merkle_root(slot)) {
            (Some(leader), Some(stored_id)) => {
                self.tower
                    .duplicate_confirmed_version_of_stored(self.chain.now, slot, &leader, stored_id)
            }
            _ => self.tower.duplicate_confirmed_version(slot),
        }
    }

    fn is_duplicate_confirmed(&self, slot: Slot, hash: Hash) -> bool {
        self.tower.fork_choice().is_confirmed(&(slot, hash))
    }

    fn latest_confirmed_descendant(&self, slot: Slot) -> Option<Slot> {
        self.tower.latest_duplicate_confirmed_descendant(slot)
    }

    fn our_block(&self, slot: Slot) -> OurBlock {
        let ChainView { forks, turbine, .. } = self.chain;
        let block_id = self.chain.last_merkle_root(slot);
        let parent = if block_id.is_some() {
            turbine.parent(slot).zip(turbine.parent_id(slot))
        } else {
            None
        };
        OurBlock {
            bank_hash: forks.get(slot).map(|frozen| frozen.bank.hash()),
            block_id,
            parent,
            is_dead: forks.is_dead(slot),
            is_mixed: turbine.is_mixed(slot) || self.chain.is_dead_mixture(slot),
        }
    }
}

/// Why validators disagree on a slot, from the weakest evidence to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Dispute {
    /// Others voted for another block. A leader that sends each node only one of its two leaves no other sign.
    OtherBlock,
    /// Others voted for the same block with another bank hash.
    OtherBankHash,
    ProvenDuplicate,
}

pub(crate) struct DuplicateBlocks {
    /// Decides which of our blocks to dump, and which versions to fetch instead.
    pub(crate) repair: DuplicateRepair,
    /// The tower soon evicts the votes that show a dispute, so it is kept here.
    disputes: BoundedMap<Slot, Dispute>,
    /// The highest slot that the ledger records as duplicate-confirmed.
    stored_to: Slot,
}

impl DuplicateBlocks {
    pub(super) fn new() -> Self {
        Self {
            repair: DuplicateRepair::default(),
            disputes: BoundedMap::new(SLOTS_MAX, Evict::Highest),
            stored_to: Slot::ZERO,
        }
    }

    pub(super) fn set_root(&mut self, root: Slot) {
        self.repair.set_root(root);
        self.disputes.keep_from(&root);
    }

    /// Records that the leader of `slot` is proven to have equivocated.
    pub(super) fn record_duplicate_proof(&mut self, slot: Slot) {
        self.disputes.insert(slot, Dispute::ProvenDuplicate);
    }

    /// The first disputed slot above `confirmed`, if the dispute is about a duplicate block.
    pub(super) fn first_duplicate(&self, confirmed: Slot) -> Option<Slot> {
        let (slot, dispute) = self.disputes.range(confirmed.next()..).next()?;
        match dispute {
            Dispute::OtherBlock | Dispute::ProvenDuplicate => Some(*slot),
            Dispute::OtherBankHash => None,
        }
    }

    /// More than 52 % of the stake voted for a version of a slot that this node does not have, or that is dead here.
    pub(super) fn other_version(&mut self, slot: Slot, hash: Hash, state: &LocalState<'_>, out: &mut Out) {
        let action = self.repair.on_duplicate_confirmed(state.chain.now, slot, hash, state);
        let remedy = if action.is_some() {
            "; dumping and repairing the slot"
        } else {
            ""
        };
        let why = format!("the cluster voted for a different version of this duplicate block, {hash}{remedy}");
        out.event(Event::Duplicate { slot, why });
        if let Some(action) = action {
            out.push(Effect::Dump(dump_for(action)));
        }
    }

    /// Walks from each `voted` block toward the root, and dumps the first block that we have in the wrong version.
    /// Until that one is replaced, we cannot replay the block that others voted for.
    pub(super) fn dump_wrong_ancestor(&mut self, voted: &BTreeSet<Slot>, state: &LocalState<'_>, out: &mut Out) {
        for &slot in voted {
            // Stop at one dump. It is only queued, so a walk from another slot would still see the wrong block.
            if let Some(action) = self.repair.trace_ancestors(state.chain.now, slot, state) {
                out.push(Effect::Dump(dump_for(action)));
                return;
            }
        }
    }

    /// Gives up on the versions that no peer has supplied, and repairs any version of those slots instead.
    pub(super) fn expire_repairs(&mut self, state: &LocalState<'_>, out: &mut Out) {
        if state.chain.is_syncing {
            return;
        }
        for slot in self.repair.expire_repairs(state.chain.now, state) {
            out.counters().versions_given_up += 1;
            out.turbine(Turbine::Choose {
                slot,
                block_id: None,
                lost: None,
                fetch: true,
            });
        }
    }

    /// Asks peers about a block that cannot be replayed here, and records what the latest votes have shown.
    pub(super) fn review(&mut self, state: &LocalState<'_>, out: &mut Out) {
        let chain = state.chain;
        let dead = chain
            .forks
            .above(chain.root)
            .filter(|(_, block)| matches!(block, Block::Dead));
        let stuck = dead
            .map(|(slot, _)| slot)
            .chain(chain.turbine.mixed_from(chain.root.next()))
            .collect_set();
        if let Some(slot) = self.repair.next_ancestor_request(chain.now, stuck) {
            out.turbine(Turbine::RequestAncestorHashes(slot));
        }

        self.store_duplicate_confirmed(state, out);
        self.record_first_dispute(state);
    }

    /// Records the first unconfirmed frozen block that has votes for a rival version.
    fn record_first_dispute(&mut self, state: &LocalState<'_>) {
        let LocalState { tower, chain } = state;
        let is_disputed = |slot: Slot| slot > chain.confirmed && tower.conflicting_block_ids(slot).next().is_some();
        let Some((slot, ours)) = chain.forks.iter().find(|(slot, _)| is_disputed(*slot)) else {
            return;
        };

        let is_same_block = tower
            .conflicting_block_ids(slot)
            .any(|block_id| Some(block_id) == ours.block_id);
        let dispute = if is_same_block {
            Dispute::OtherBankHash
        } else {
            Dispute::OtherBlock
        };
        let strongest = self
            .disputes
            .get(&slot)
            .map_or(dispute, |earlier| dispute.max(*earlier));
        self.disputes.insert(slot, strongest);
    }

    /// Over half of the peers that were asked agree on the bank hashes from a slot downward.
    pub(super) fn ancestors_agreed(&mut self, hashes: &[(Slot, Hash)], state: &LocalState<'_>, out: &mut Out) {
        let Some(action) = self.repair.on_ancestor_hashes(state.chain.now, hashes, state) else {
            return;
        };
        let (RepairAction::Replace { slot, .. } | RepairAction::Refetch(slot)) = action;
        let why = "peers agree that a different version is duplicate-confirmed; dumping and repairing the slot";
        out.counters().lost_by_ancestors += 1;
        out.event(Event::Duplicate {
            slot,
            why: why.to_owned(),
        });
        out.push(Effect::Dump(dump_for(action)));
    }

    /// Clears a slot for a version that bulk sync peers call final. Returns false if ours must stay.
    pub(super) fn clear_for_synced_block(
        &mut self,
        slot: Slot,
        block_id: Option<Hash>,
        state: &LocalState<'_>,
        out: &mut Out,
    ) -> bool {
        let turbine = state.chain.turbine;
        let verdict = self.repair.on_synced_block(state.chain.now, slot, block_id, state);
        let why = match verdict {
            SyncVerdict::Accept => {
                // Parts of two versions make a dead block, so any shreds that we have must leave the ledger. `Dump`
                // removes the block from the forks and the ledger. `Clear` only forgets an unfrozen block in the forks.
                let has_shreds = turbine.slot_status(slot).is_some();
                if has_shreds {
                    out.replay(Replay::Dump(slot));
                } else {
                    out.replay(Replay::Clear(slot));
                }

                // Both inputs purge the slot in Turbine. But if Turbine was told earlier which version to accept,
                // `Forget` would keep that restriction, which could reject the synced block. `Choose` replaces it.
                if turbine.is_chosen(slot) {
                    out.turbine(Turbine::Choose {
                        slot,
                        block_id,
                        lost: None,
                        fetch: false,
                    });
                } else {
                    out.turbine(Turbine::Forget(slot));
                }
                return true;
            }
            SyncVerdict::Replace(action) => {
                out.push(Effect::DumpNow(dump_for(action)));
                "bulk sync peers finalized a different version of this block; replacing ours"
            }
            SyncVerdict::PeerIsWrong => {
                out.push(Effect::Rejected(slot));
                "a bulk sync peer reports a finalized block that differs from the one the cluster voted for"
            }
            SyncVerdict::AlreadyRooted => {
                out.counters().lost_too_late += 1;
                "bulk sync peers report a finalized block that differs from the one this node rooted"
            }
        };
        out.event(Event::Duplicate {
            slot,
            why: why.to_owned(),
        });
        matches!(verdict, SyncVerdict::Replace(_))
    }

    /// Stores the highest duplicate-confirmed block and its ancestors, for peers that request ancestor hashes.
    fn store_duplicate_confirmed(&mut self, state: &LocalState<'_>, out: &mut Out) {
        let forks = state.chain.forks;
        let is_confirmed = |(slot, frozen): &(Slot, &Frozen)| state.is_duplicate_confirmed(*slot, frozen.bank.hash());
        let mut unstored = forks.iter().rev().take_while(|(slot, _)| *slot > self.stored_to);
        let Some((highest, _)) = unstored.find(is_confirmed) else {
            return;
        };

        out.write(|batch| {
            for slot in forks.chain_to(highest) {
                if slot > self.stored_to {
                    let frozen = forks.get(slot).expect("a chain is frozen");
                    sundog_ledger::put_settled(batch, slot, &frozen.bank.hash());
                }
            }
        });
        self.stored_to = highest;
    }
}

const fn dump_for(action: RepairAction) -> Dump {
    match action {
        RepairAction::Replace {
            slot,
            block_id,
            is_proven,
        } => Dump::Replace {
            slot,
            block_id,
            is_proven,
        },
        RepairAction::Refetch(slot) => Dump::Refetch(slot),
    }
}
