//! Tells whether a block is confirmed, on another fork or rolled back, as one node sees it.

use crate::view::timeline;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_reports::queries::forks::{LostFork, Standing};
use sundog_rpc::Commitment;
use sundog_types::{RpcSlot, Slot};

/// The most ancestors that are followed from a block.
const ANCESTORS_MAX: usize = 512;
/// The most blocks that are listed of the fork that won.
const WINNERS_MAX: usize = 8;

/// Whether a list at this commitment includes a block. At `processed`, it includes every fork.
pub(crate) fn is_listed_at(standing: Standing, commitment: Commitment) -> bool {
    match commitment {
        Commitment::Processed => true,
        Commitment::Confirmed => standing >= Standing::Confirmed,
        Commitment::Finalized => standing == Standing::Finalized,
    }
}

/// One node's forks at one moment.
pub(crate) struct Forks<'a> {
    pub(crate) ledger: &'a Ledger,
    pub(crate) view: &'a View,
    pub(crate) timeline: Arc<Timeline>,
    /// The confirmed blocks above the finalized one, ascending.
    confirmed: Vec<Slot>,
}

impl<'a> Forks<'a> {
    pub(crate) fn new(ledger: &'a Ledger, view: &'a View) -> Result<Self, LedgerError> {
        // A node that is locked out builds on another fork than the confirmed one, so `view.fork` may lack these.
        let mut off_fork = Vec::new();
        let mut slot = view.confirmed.slot();
        while slot > view.finalized.slot() && !view.fork.contains(&slot) && off_fork.len() < ANCESTORS_MAX {
            off_fork.push(slot);
            slot = ledger.slot_meta(slot)?.map(|meta| meta.parent).unwrap_or_default();
        }

        let shared = view.fork.iter().copied().take_while(|ours| *ours <= slot);
        let confirmed = shared.chain(off_fork.into_iter().rev()).collect();
        Ok(Self {
            ledger,
            view,
            timeline: timeline(view),
            confirmed,
        })
    }

    /// The standing of a slot in which the node has executed a block.
    pub(crate) fn standing(&self, slot: Slot) -> Result<Standing, LedgerError> {
        let view = self.view;
        Ok(if slot <= view.finalized.slot() {
            let is_rooted = view.unwritten_roots.contains(&slot) || self.ledger.is_rooted(slot)?;
            if is_rooted {
                Standing::Finalized
            } else {
                Standing::RolledBack
            }
        } else if self.confirmed.binary_search(&slot).is_ok() {
            Standing::Confirmed
        } else if view.fork.binary_search(&slot).is_ok() {
            Standing::Processed
        } else if slot < view.confirmed.slot() {
            Standing::RolledBack
        } else {
            Standing::OtherFork
        })
    }

    /// The highest slot of the forks that the node reads from.
    pub(crate) fn tip(&self) -> Slot {
        self.view.processed.slot().max(self.view.confirmed.slot())
    }

    /// The number by which RPC clients know a slot.
    pub(crate) fn number(&self, slot: Slot) -> RpcSlot {
        self.timeline.rpc_slot(slot)
    }

    /// A slot's number, if time travel has made it differ from the ledger's.
    pub(crate) fn app_slot(&self, slot: Slot) -> Option<RpcSlot> {
        Some(self.number(slot)).filter(|number| number.get() != slot.get())
    }

    /// The oldest slot that has been neither purged nor undone by a network reset.
    pub(crate) fn first_slot(&self) -> Result<Slot, LedgerError> {
        Ok(self
            .ledger
            .lowest_slot()?
            .unwrap_or_default()
            .max(self.timeline.first_slot()))
    }

    /// The fork of a block that was rolled back.
    pub(crate) fn lost_fork(&self, slot: Slot) -> Result<Option<LostFork>, LedgerError> {
        if self.standing(slot)? != Standing::RolledBack {
            return Ok(None);
        }

        // Walk back to the last confirmed ancestor, where the two forks split.
        let mut lost = Vec::new();
        let mut base = slot;
        while self.standing(base)? < Standing::Confirmed {
            let meta = self.ledger.slot_meta(base)?.filter(|_| lost.len() < ANCESTORS_MAX);
            let Some(meta) = meta else { return Ok(None) };
            lost.push(self.number(base));
            base = meta.parent;
        }
        lost.reverse();

        let mut won = Vec::new();
        for (later, _) in self.ledger.slots(base.next(), self.tip(), ANCESTORS_MAX)? {
            if won.len() < WINNERS_MAX && self.standing(later)? >= Standing::Confirmed {
                won.push(self.number(later));
            }
        }
        Ok(Some(LostFork {
            base: self.number(base),
            lost,
            won,
        }))
    }
}
