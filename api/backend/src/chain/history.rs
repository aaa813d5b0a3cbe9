//! The stored blocks under the slot numbers that apps see (protocol/cheats.md#time-travel).
//!
//! Time travel does not make the ledger skip ahead. Instead, a block's *number* is its ledger slot plus the distance
//! traveled so far. Each method converts numbers to slots, reads the ledger, and converts the result back.

use super::NodeChain;
use crate::{history::ViewHistory, view};
use std::{ops::RangeInclusive, sync::Arc};
use sundog_cheats::Timeline;
use sundog_ledger::{AddressRecord, Block, LedgerError, Located, Place, Window};
use sundog_rpc::{Chain as _, Commitment, History, cheater::Landing as _};
use sundog_types::{Pubkey, Signature, Slot};

impl NodeChain {
    /// The stored blocks as the node's newest view sees them, by their slots in the ledger.
    pub(super) fn newest_history(&self) -> ViewHistory<'_> {
        self.history.at(self.view())
    }

    /// The same by the numbers that apps see.
    pub(super) fn numbered_history(&self) -> NumberedHistory<'_> {
        let history = self.newest_history();
        NumberedHistory {
            chain: self,
            timeline: view::timeline(&history.view),
            history,
        }
    }

    /// The number of a block. `None` if clients can no longer reach it, as after a network reset.
    pub(super) fn number(&self, slot: Slot) -> Option<Slot> {
        reachable_number(&self.timeline(), slot)
    }

    /// The signature under which a client's transaction is on chain. It differs if we signed on the client's behalf.
    pub(super) fn landed_signature(&self, signature: &Signature) -> Signature {
        self.client_view
            .as_ref()
            .map_or(*signature, |client_view| client_view.landing.resolve(signature))
    }
}

fn reachable_number(timeline: &Timeline, slot: Slot) -> Option<Slot> {
    (slot >= timeline.first_slot()).then(|| timeline.number(slot))
}

/// One view's history, under that view's timeline.
pub(super) struct NumberedHistory<'a> {
    chain: &'a NodeChain,
    history: ViewHistory<'a>,
    timeline: Arc<Timeline>,
}

impl NumberedHistory<'_> {
    /// Reads the slot that has this number, if one has.
    fn read<T>(
        &self,
        number: Slot,
        read: impl FnOnce(Slot) -> Result<Option<T>, LedgerError>,
    ) -> Result<Option<T>, LedgerError> {
        self.timeline.ledger_slot(number).map_or(Ok(None), read)
    }
}

#[deny(clippy::missing_trait_methods)]
impl History for NumberedHistory<'_> {
    fn finalized(&self) -> Slot {
        let bank = view::bank_at(&self.history.view, self.chain.served(Commitment::Finalized));
        self.timeline.number(bank.slot())
    }

    fn commitment(&self, number: Slot) -> Result<Option<Commitment>, LedgerError> {
        self.read(number, |slot| self.history.commitment(slot))
    }

    fn commitment_of_found(&self, number: Slot) -> Option<Commitment> {
        self.history.commitment_of_found(self.timeline.ledger_slot(number)?)
    }

    fn block(&self, number: Slot) -> Result<Option<Block>, LedgerError> {
        let Some(mut block) = self.read(number, |slot| self.history.block(slot))? else {
            return Ok(None);
        };
        block.slot = number;
        block.meta.parent = self.timeline.number(block.meta.parent);
        Ok(Some(block))
    }

    fn block_time(&self, number: Slot) -> Result<Option<i64>, LedgerError> {
        self.read(number, |slot| self.history.block_time(slot))
    }

    fn reward_partitions(&self, number: Slot) -> Result<Option<u64>, LedgerError> {
        self.read(number, |slot| self.history.reward_partitions(slot))
    }

    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        let timeline = &self.timeline;
        let start = timeline
            .ledger_slot_from(Slot::new(*range.start()))
            .max(timeline.first_slot());
        let after = timeline.ledger_slot_from(Slot::new(range.end().saturating_add(1)));
        if after <= start {
            return Ok(Vec::new());
        }

        let slots = self
            .history
            .slots(start.get()..=after.get() - 1, self.chain.served(at_least), limit)?;
        Ok(slots.into_iter().map(|slot| timeline.number(slot)).collect())
    }

    fn first_available(&self) -> Result<Slot, LedgerError> {
        let first = self.history.first_available()?.max(self.timeline.first_slot());
        Ok(self.timeline.number(first))
    }

    fn transaction(&self, signature: &Signature) -> Result<Option<Located>, LedgerError> {
        let found = self.history.transaction(&self.chain.landed_signature(signature))?;
        Ok(found.and_then(|found| {
            Some(Located {
                slot: reachable_number(&self.timeline, found.slot)?,
                ..found
            })
        }))
    }

    fn signatures_of(
        &self,
        address: &Pubkey,
        window: &Window,
        at_least: Commitment,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        let timeline = &self.timeline;
        // A number that was jumped over lies between two blocks.
        let before = |(number, index): Place| match timeline.ledger_slot(number) {
            Some(slot) => (slot, index),
            None => (timeline.ledger_slot_from(number), 0),
        };
        let end_before = |slot: Slot| Some((slot.previous()?, u32::MAX));
        let after = |(number, index): Place| match timeline.ledger_slot(number) {
            Some(slot) => Some((slot, index)),
            None => end_before(timeline.ledger_slot_from(number)),
        };
        let window = Window {
            before: window.before.map(before),
            after: window.after.and_then(after).max(end_before(timeline.first_slot())),
            ..*window
        };

        let records = self
            .history
            .signatures_of(address, &window, self.chain.served(at_least))?;
        let numbered = records.into_iter().filter_map(|record| {
            Some(AddressRecord {
                slot: reachable_number(timeline, record.slot)?,
                ..record
            })
        });
        Ok(numbered.collect())
    }
}
