//! Lets a validator vote under a new identity before the epoch that names it (protocol/alpenglow.md#key-rotation).
//!
//! A vote does not carry its rank, which follows from the sender's identity. Ranks are fixed an epoch ahead, so a
//! validator that changes its identity could not vote until an epoch's ranks name the new one. If the cluster needs
//! that validator's stake, it never reaches that epoch.
//!
//! A rank therefore also accepts votes from a *successor*: the identity that the rank's vote account names in a
//! replayed block.

use super::Alpenglow;
use crate::consensus::{chain_view::ChainView, ports::Out};
use std::sync::Arc;
use sundog_marks::Mark;
use sundog_runtime::Bank;
use sundog_types::alpenglow::{Rank, Ranks};
use sundog_votor::{EpochRanks, Input};

impl Alpenglow {
    /// In every known epoch, gives each vote account's rank to the identity that the account names in `bank`.
    pub(super) fn follow_identities(&mut self, bank: &Bank, chain: &ChainView<'_>, out: &mut Out) {
        let mut slot = self.votor.finalized().slot;
        while let Some(epoch) = self.votor.epoch(slot) {
            slot = epoch.slots.end;
            let changed = with_successors(&epoch.ranks, bank);
            let own = self.own_rank(changed.as_ref().unwrap_or(&epoch.ranks), chain);
            if changed.is_none() && own == epoch.own {
                continue;
            }

            let ranks = changed.unwrap_or_else(|| Arc::clone(&epoch.ranks));
            let epoch = EpochRanks {
                slots: epoch.slots.clone(),
                ranks,
                own,
                slot_time: epoch.slot_time,
            };
            self.feed(Input::Epoch(epoch), chain, out);
        }
    }

    /// The rank that this node votes with.
    pub(super) fn own_rank(&self, ranks: &Ranks, chain: &ChainView<'_>) -> Option<Rank> {
        let identity = &chain.config.identity;
        // This finds the rank whether we are its original identity or its successor.
        let rank = ranks.of_node(identity)?;
        // A rank is of no use without its BLS key.
        self.key_of(ranks, rank, chain)?;

        // The old identity may vote with this rank for as long as the ranks name it. If its node is still running, our
        // votes could conflict with that node's, and the validator would vote twice in a slot. So a successor votes
        // only if it has the old node's vote history, which shows that it has replaced that node.
        let is_successor = ranks.successor(rank) == Some(identity);
        if is_successor && !self.startup.has_history {
            None
        } else {
            Some(rank)
        }
    }
}

/// The ranks with the successors that a bank names, if any is new.
///
/// A successor keeps its rank even if the block that named it is skipped, because the old identity's node may have
/// stopped by then.
pub(super) fn with_successors(ranks: &Ranks, bank: &Bank) -> Option<Arc<Ranks>> {
    let mut changed = None;
    for (member, rank) in ranks.members().iter().zip(0..) {
        // `of_node` matches successors too, so an identity that was added earlier does not count as new.
        if let Some(named) = bank.validator_identity(&member.vote_account)
            && ranks.of_node(&named).is_none()
        {
            Mark::SuccessorRanked.hit();
            changed.get_or_insert_with(|| ranks.clone()).add_successor(rank, named);
        }
    }
    changed.map(Arc::new)
}
