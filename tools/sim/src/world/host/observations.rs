//! Records what a host's node reports, and answers questions about it. Nothing here affects the node.

use super::Host;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_node::{Effect, Event, View};
use sundog_types::{Hash, Now, Pubkey, Slot, shred, vote::VoteOnWire, vote::parse_vote};

/// What a node has reported, across restarts.
#[derive(Default)]
pub struct Observations {
    /// The last view that it published.
    pub view: Option<Arc<View>>,
    /// The leader of each slot that it saw start.
    pub started: BTreeMap<Slot, Pubkey>,
    /// The bank hash of every block that it froze.
    pub blocks: BTreeMap<Slot, Hash>,
    /// The parent of every block that it froze.
    pub parents: BTreeMap<Slot, Slot>,
    /// The slots in which it froze a second block without dumping the first. There should be none.
    pub refrozen: BTreeSet<Slot>,
    /// The bank hashes of the blocks that it dumped because the cluster chose another version.
    pub lost: BTreeMap<Slot, Hash>,
    /// The parents of the blocks that it dumped.
    pub lost_parents: BTreeMap<Slot, Slot>,
    /// The slots that it marked dead, and why.
    pub dead: BTreeMap<Slot, String>,
    /// The slots that it marked duplicate, and why.
    pub duplicates: BTreeMap<Slot, String>,
    /// The slots that it voted for, in order.
    pub voted: Vec<Slot>,
    /// Its votes, as it sent them to the upcoming leaders.
    pub votes: Vec<VoteOnWire>,
    /// The slots that it rooted, in order.
    pub rooted: Vec<Slot>,
    /// The highest slot that it knows to be finalized.
    pub finalized: Slot,
    /// Its gossip connectivity warnings.
    pub troubles: Vec<String>,
    /// The views and events that [readers](crate::Setup::readers) have yet to take.
    pub published: Vec<Effect>,
}

impl Host {
    /// The last slot that the node rooted.
    #[must_use]
    pub fn root(&self) -> Slot {
        self.observed.rooted.last().copied().unwrap_or_default()
    }

    /// The blocks after genesis up to `root`, oldest first. Empty if the node has not replayed all of them.
    #[must_use]
    pub fn rooted_chain(&self, root: Slot) -> Vec<Slot> {
        let mut chain = Vec::new();
        let mut slot = root;
        while slot > Slot::ZERO {
            chain.push(slot);
            let Some(parent) = self.observed.parents.get(&slot) else {
                return Vec::new();
            };
            slot = *parent;
        }

        chain.reverse();
        chain
    }

    /// The leader slots in which a fault made the node spoil its block or equivocate.
    #[must_use]
    pub const fn byzantine_slots(&self) -> &BTreeSet<Slot> {
        &self.faults.byzantine_slots
    }

    /// Whether the node has exited, or refused to start.
    pub(crate) const fn has_failed(&self) -> bool {
        self.process.failure.is_some()
    }

    /// Why the node exited or refused to start, if it did.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        self.process.failure.as_deref()
    }

    /// The current slot by the node's own clock, if it is up.
    pub(crate) fn clock_slot(&self, now: Now) -> Option<Slot> {
        Some(self.node.as_ref()?.clock_slot(self.faults.clock.read(now)))
    }

    /// A slot's parent according to the shreds in the ledger, which the node may never have replayed.
    pub(crate) fn stored_parent(&self, slot: Slot) -> Option<Slot> {
        let shred = self.ledger().highest_data_shred(slot).ok()??;
        shred::View::read(&shred).ok()?.parent()
    }

    /// Keeps a view or an event, if the world has readers.
    pub(crate) fn publish(&mut self, effect: &Effect) {
        if self.process.setup.readers.is_none() {
            return;
        }
        match effect {
            Effect::Publish(view) => self.observed.published.push(Effect::Publish(Arc::clone(view))),
            Effect::Event(event) => self.observed.published.push(Effect::Event(event.clone())),
            _ => {}
        }
    }

    pub(crate) fn observe(&mut self, event: &Event) {
        match event {
            Event::SlotStarted { slot, leader, .. } => {
                self.observed.started.insert(*slot, *leader);
            }
            Event::BlockComplete {
                slot,
                parent,
                bank_hash,
                ..
            } => {
                if self
                    .observed
                    .blocks
                    .insert(*slot, *bank_hash)
                    .is_some_and(|previous| previous != *bank_hash)
                {
                    self.observed.refrozen.insert(*slot);
                }
                self.observed.parents.insert(*slot, *parent);
            }
            // The node dumped its block, because the cluster chose another version.
            Event::Lost { slot, hash } => {
                self.observed.blocks.remove(slot);
                self.observed.lost.insert(*slot, *hash);
                self.observed
                    .lost_parents
                    .extend(self.observed.parents.remove_entry(slot));
            }
            Event::Dead { slot, why } => {
                self.observed.dead.insert(*slot, why.clone());
            }
            Event::Duplicate { slot, why } => {
                self.observed.duplicates.insert(*slot, why.clone());
            }
            Event::Voted { slot, .. } => self.observed.voted.push(*slot),
            Event::Ballot { vote, mine: true, .. } => self.observed.voted.push(vote.slot()),
            Event::Rooted { slot } => self.observed.rooted.push(*slot),
            Event::Finalized { slot } => self.observed.finalized = self.observed.finalized.max(*slot),
            Event::Gossip(warning) => self.observed.troubles.push(warning.to_string()),
            _ => {}
        }
    }

    /// Records and returns the vote in a datagram that the node sends, unless it is forged in another validator's name.
    pub(crate) fn observe_vote(&mut self, bytes: &[u8]) -> Option<&VoteOnWire> {
        let transaction: VersionedTransaction = bincode::deserialize(bytes).ok()?;
        let vote = parse_vote(&transaction).filter(|vote| vote.vote_account == self.vote.pubkey())?;
        self.observed.votes.push(vote.voted);
        self.observed.votes.last()
    }
}
