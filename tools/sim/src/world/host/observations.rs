//! Records what a host's node reports, and answers questions about it. Nothing here affects the node.

use super::Host;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::collections::BTreeSet;
use sundog_node::Event;
use sundog_types::{Now, Slot, shred, vote::VoteOnWire, vote::parse_vote};

impl Host {
    /// The last slot that the node rooted.
    #[must_use]
    pub fn root(&self) -> Slot {
        self.rooted.last().copied().unwrap_or_default()
    }

    /// The blocks after genesis up to `root`, oldest first. Empty if the node has not replayed all of them.
    #[must_use]
    pub fn rooted_chain(&self, root: Slot) -> Vec<Slot> {
        let mut chain = Vec::new();
        let mut slot = root;
        while slot > Slot::ZERO {
            chain.push(slot);
            let Some(parent) = self.parents.get(&slot) else { return Vec::new() };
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

    /// The current slot by the node's own clock, if it is up.
    pub(crate) fn clock_slot(&self, now: Now) -> Option<Slot> {
        Some(self.node.as_ref()?.clock_slot(self.faults.clock.read(now)))
    }

    /// A slot's parent according to the shreds in the ledger, which the node may never have replayed.
    pub(crate) fn stored_parent(&self, slot: Slot) -> Option<Slot> {
        let shred = self.ledger().highest_data_shred(slot).ok()??;
        shred::View::read(&shred).ok()?.parent()
    }

    pub(crate) fn observe(&mut self, event: &Event) {
        match event {
            Event::SlotStarted { slot, leader, .. } => {
                self.started.insert(*slot, *leader);
            }
            Event::BlockComplete { slot, parent, bank_hash, .. } => {
                if self.blocks.insert(*slot, *bank_hash).is_some_and(|previous| previous != *bank_hash) {
                    self.refrozen.insert(*slot);
                }
                self.parents.insert(*slot, *parent);
            }
            // The node dumped its block, because the cluster chose another version.
            Event::Lost { slot, hash } => {
                self.blocks.remove(slot);
                self.lost.insert(*slot, *hash);
                self.lost_parents.extend(self.parents.remove_entry(slot));
            }
            Event::Dead { slot, why } => {
                self.dead.insert(*slot, why.clone());
            }
            Event::Duplicate { slot, why } => {
                self.duplicates.insert(*slot, why.clone());
            }
            Event::Voted { slot, .. } => self.voted.push(*slot),
            Event::Ballot { vote, mine: true, .. } => self.voted.push(vote.slot()),
            Event::Rooted { slot } => self.rooted.push(*slot),
            Event::Finalized { slot } => self.finalized = self.finalized.max(*slot),
            Event::Gossip(warning) => self.troubles.push(warning.to_string()),
            _ => {}
        }
    }

    /// Records and returns the vote in a datagram that the node sends, unless it is forged in another validator's name.
    pub(crate) fn observe_vote(&mut self, bytes: &[u8]) -> Option<&VoteOnWire> {
        let transaction: VersionedTransaction = bincode::deserialize(bytes).ok()?;
        let vote = parse_vote(&transaction).filter(|vote| vote.vote_account == self.vote.pubkey())?;
        self.votes.push(vote.voted);
        self.votes.last()
    }
}
