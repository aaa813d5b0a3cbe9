//! The node's one interface to consensus.
//!
//! ```text
//!   blocks     start, epoch, complete, check, frozen, dead, rooted ...        parent choice   Node::begin_block
//!   messages   gossip_vote, message, peers, saved                 Protocol -> commitment      Node::confirmed, rooted, finalized
//!   time       timeout, lead_timeout, tend                                    persist         Node::save_votes
//!                                                                             send, fetch     effects, and Turbine's inputs
//! ```
//!
//! Each protocol has a module that implements [`Protocol`], keeps its state private, and alone may name its crate. The
//! rest of the node replays, stores and broadcasts blocks without knowing who decides on them.

use super::{
    Boot, BootError, Done, Frozen, Node,
    alpenglow::{self, Alpenglow},
    restart,
    tower::{self, TowerBft},
};
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_ledger::{Ledger, Restarts};
use sundog_runtime::Bank;
use sundog_telemetry::Hold;
use sundog_types::{
    Epoch, Hash, Now, Pubkey, Slot,
    alpenglow::{BlockRef, Outline},
    sign::Sign,
};

/// What consensus starts from.
pub(super) struct Origin<'a> {
    pub(super) now: Now,
    pub(super) signer: &'a Arc<dyn Sign>,
    pub(super) root: &'a Bank,
    pub(super) ledger: &'a Ledger,
    pub(super) restarts: &'a Restarts,
    /// Whether this start added a hard fork.
    pub(super) restarted: bool,
    /// Whether the ledger has blocks to replay.
    pub(super) reexecute: bool,
}

/// A chain's protocol, with the state that an earlier run left.
pub(super) struct Restored {
    pub(super) protocol: &'static dyn Protocol,
    pub(super) tower: tower::State,
    pub(super) alpenglow: alpenglow::State,
    /// The slot of the last saved vote.
    pub(super) last_vote: Option<Slot>,
}

impl Boot {
    /// This is the only place where the node chooses a protocol.
    pub(super) fn restore_consensus(&self, origin: &Origin<'_>) -> Result<Restored, BootError> {
        if origin.root.is_alpenglow() {
            let alpenglow = self.alpenglow_state(origin)?;
            let last_vote = alpenglow.last_vote();
            Ok(Restored { protocol: &Alpenglow, tower: tower::State::idle(origin), alpenglow, last_vote })
        } else {
            let tower = self.tower_state(origin)?;
            let last_vote = tower.saved_vote;
            Ok(Restored { protocol: &TowerBft, tower, alpenglow: alpenglow::State::idle(origin), last_vote })
        }
    }

    /// Whether the saved votes are from before a restart. They do not bind, since the operators agreed on a block.
    pub(super) fn votes_are_void(&self, origin: &Origin<'_>) -> bool {
        let is_void = |bytes| origin.restarts.void_tower == Some(restart::fingerprint(bytes));
        origin.restarted || self.tower.as_deref().is_some_and(is_void)
    }
}

/// A consensus protocol, as the node drives it. Events that a protocol has no use for are ignored by default.
pub(super) trait Protocol: Sync {
    /// The node starts from this root, whose epochs are known.
    fn start(&self, node: &mut Node, root: &Arc<Bank>);
    /// The chain's clock starts on the root: at boot, or once enough stake is online.
    fn go_on(&self, node: &mut Node);
    /// A root has fixed the stakes of an epoch.
    fn epoch(&self, node: &mut Node, root: &Bank, epoch: Epoch);
    /// The first batch of a block arrived.
    fn begun(&self, _node: &mut Node, _slot: Slot, _batch: &[u8]) {}
    /// The last shred of a block arrived.
    fn complete(&self, _node: &mut Node, _slot: Slot) {}
    /// A block that was asked for by its id arrived.
    fn fetched(&self, _node: &mut Node, _block: BlockRef, _outline: &Outline, _shreds: &[Bytes]) {}
    /// Checks a replayed block. The error says why it is dead.
    fn check(&self, _node: &mut Node, _bank: &Bank) -> Result<(), String> {
        Ok(())
    }
    /// A block was frozen and added to the forks.
    fn frozen(&self, node: &mut Node, frozen: &Frozen);
    /// The block of a slot can never become valid.
    fn dead(&self, node: &mut Node, slot: Slot);
    /// The leader of a slot provably signed two blocks.
    fn duplicate(&self, _node: &mut Node, _slot: Slot) {}
    /// Peers agree on these bank hashes of a slot and its ancestors.
    fn ancestors(&self, _node: &mut Node, _hashes: &[(Slot, Hash)]) {}
    /// Bulk sync brings another version of a slot, whose last FEC set has this root. Returns whether it may replace ours.
    fn make_room_for(&self, node: &mut Node, slot: Slot, last_root: Option<Hash>) -> bool;
    /// The blocks of an earlier run have been replayed.
    fn reexecuted(&self, _node: &mut Node) {}
    /// The node's root moved.
    fn root_moved(&self, node: &mut Node);

    /// Gossip delivered a vote transaction, which is not verified yet.
    fn gossip_vote(&self, _node: &mut Node, _from: Pubkey, _transaction: VersionedTransaction) {}
    /// Vote transactions on their way into a block have valid signatures.
    fn checked_votes(&self, _node: &mut Node, _votes: &mut dyn Iterator<Item = &VersionedTransaction>) {}
    /// A vote transaction from gossip has valid signatures.
    fn verified_vote(&self, _node: &mut Node, _transaction: &VersionedTransaction) {}
    /// A peer sent a consensus message directly.
    fn message(&self, _node: &mut Node, _from: Pubkey, _bytes: &[u8]) {}
    /// A job that the protocol handed out is done.
    fn done(&self, _node: &mut Node, _done: Done) {}
    /// The list of peers changed.
    fn peers(&self, _node: &mut Node) {}
    /// A peer says that it has these slots.
    fn announced(&self, _node: &mut Node, _from: Pubkey, _slots: &[Slot]) {}
    /// The votes given to [`Node::save_votes`] with this id are durable.
    fn saved(&self, node: &mut Node, id: u64);

    /// Gives the protocol's state machine its turn.
    fn timeout(&self, node: &mut Node);
    /// Begins or ends a leader slot, if it is time.
    fn lead_timeout(&self, node: &mut Node);
    /// When one of the two has work.
    fn poll_timeout(&self, node: &Node) -> Option<Now>;
    /// Does the periodic work that no input triggers.
    fn tend(&self, node: &mut Node);
    /// Runs after every input, before the queued effects are handled.
    fn after_input(&self, node: &mut Node);

    /// Whether our block of a slot may hold only votes.
    fn is_vote_only(&self, _node: &Node, _slot: Slot) -> bool {
        false
    }
    /// Adds an entry to our block's hash chain, and calls [`Node::recorded`] or [`Node::refused`], now or later.
    fn record(&self, node: &mut Node, id: u64, slot: Slot, mixin: Hash);
    /// Our block's bank is available again: executes the next batch, or ends the block.
    fn continue_block(&self, node: &mut Node);
    /// Ends our block now, before its slot is over.
    fn end_block(&self, node: &mut Node, slot: Slot);
    /// The bank of our block is frozen. The protocol passes it to [`Node::complete_own_block`].
    fn own_bank_frozen(&self, node: &mut Node, bank: Box<Bank>);
    /// A batch of our block was shredded into FEC sets with these Merkle roots.
    fn own_sets_made(&self, node: &mut Node, slot: Slot, roots: &[Hash]);
    /// Our unfinished block was abandoned.
    fn own_block_abandoned(&self, node: &mut Node);

    /// The slot of the block that RPC calls `processed`.
    fn tip(&self, node: &Node) -> Slot;
    /// The slot that the chain's clock is in.
    fn clock_slot(&self, node: &Node, now: Now) -> Slot;
    /// The same for readers, who measure a stall by it.
    fn shown_slot(&self, node: &Node) -> Slot {
        self.clock_slot(node, node.now)
    }
    /// Whether the chain has used up the slots before `end`, the first one without a known leader.
    fn has_reached(&self, node: &Node, end: Slot) -> bool {
        node.slots.highest().saturating_add(super::leading::ROUNDS_SLOTS) >= end
    }
    /// What readers see in place of a tower.
    fn report(&self, _node: &Node) -> Option<alpenglow::Report> {
        None
    }
    /// What keeps the node from voting or leading.
    fn holds(&self, node: &Node) -> Vec<Hold>;
}

impl Node {
    /// The slot that the chain's clock is in.
    #[must_use]
    pub fn clock_slot(&self, now: Now) -> Slot {
        self.protocol.clock_slot(self, now)
    }

    /// Makes our votes durable, after the blocks that they are for. [`Protocol::saved`] follows.
    pub(super) fn save_votes(&mut self, id: u64, bytes: Vec<u8>) {
        self.disk.unsaved = Some((id, bytes));
    }

    /// The highest slot that more than `thirds` thirds of the stake have voted for or beyond, whether or not this node has
    /// it. With one third, Byzantine validators cannot move it as long as they have less than a third of the stake.
    pub(super) fn voted_beyond(&self, thirds: u128) -> Option<Slot> {
        self.voted_beyond_without(thirds, None)
    }

    /// As [`Self::voted_beyond`], but without the votes of one account.
    pub(super) fn voted_beyond_without(&self, thirds: u128, left_out: Option<Pubkey>) -> Option<Slot> {
        let stakes = self.slots.root_bank().current_epoch_stakes();
        let voters = self.cluster.newest_votes.iter().filter(|(account, _)| Some(**account) != left_out);
        let mut votes: Vec<(Slot, u64)> =
            voters.map(|(account, slot)| (*slot, stakes.of_vote_account(account))).collect();
        votes.sort_unstable_by(|a, b| b.cmp(a));
        let total = u128::from(stakes.total());
        let mut voted = 0_u128;
        votes.into_iter().find_map(|(slot, stake)| {
            voted += u128::from(stake);
            (voted * 3 > total * thirds).then_some(slot)
        })
    }

    /// Whether a slot is above the root, and its block neither executed nor dead here.
    pub(super) fn lacks(&self, slot: Slot) -> bool {
        slot > self.slots.root() && self.slots.get(slot).is_none() && !self.slots.is_dead(slot)
    }
}
