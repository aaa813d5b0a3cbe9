//! The stored blocks under the slot numbers that apps see (protocol/cheats.md#time-travel).
//!
//! Time travel does not make the ledger skip ahead. Instead, a block's *number* is its ledger slot plus the distance
//! traveled so far. Each method converts numbers to slots, reads the ledger, and converts the result back.

use super::NodeChain;
use std::ops::RangeInclusive;
use sundog_ledger::{AddressRecord, Block, Located, Place, Window};
use sundog_rpc::{Chain as _, Commitment, History, cheater::Landing as _};
use sundog_types::{Pubkey, Signature, Slot};

impl NodeChain {
    /// The number of a block. `None` if clients can no longer reach it, as after a network reset.
    pub(super) fn number(&self, slot: Slot) -> Option<Slot> {
        let timeline = self.timeline();
        (slot >= timeline.first_slot()).then(|| timeline.number(slot))
    }

    /// The signature under which a client's transaction is on chain. It differs if we signed on the client's behalf.
    pub(super) fn landed_signature(&self, signature: &Signature) -> Signature {
        self.client_view
            .as_ref()
            .map_or(*signature, |client_view| client_view.landing.resolve(signature))
    }
}

#[deny(clippy::missing_trait_methods)]
impl History for NodeChain {
    fn commitment(&self, number: Slot) -> Option<Commitment> {
        self.history.commitment(self.timeline().ledger_slot(number)?)
    }

    fn block(&self, number: Slot) -> Option<Block> {
        let timeline = self.timeline();
        let mut block = self.history.block(timeline.ledger_slot(number)?)?;
        block.slot = number;
        block.meta.parent = timeline.number(block.meta.parent);
        Some(block)
    }

    fn block_time(&self, number: Slot) -> Option<i64> {
        self.history.block_time(self.timeline().ledger_slot(number)?)
    }

    fn reward_partitions(&self, number: Slot) -> Option<u64> {
        self.history.reward_partitions(self.timeline().ledger_slot(number)?)
    }

    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Vec<Slot> {
        let timeline = self.timeline();
        let start = timeline
            .ledger_slot_from(Slot::new(*range.start()))
            .max(timeline.first_slot());
        let after = timeline.ledger_slot_from(Slot::new(range.end().saturating_add(1)));
        if after <= start {
            return Vec::new();
        }

        let slots = self
            .history
            .slots(start.get()..=after.get() - 1, self.served(at_least), limit);
        slots.into_iter().map(|slot| timeline.number(slot)).collect()
    }

    fn first_available(&self) -> Slot {
        let timeline = self.timeline();
        timeline.number(self.history.first_available().max(timeline.first_slot()))
    }

    fn transaction(&self, signature: &Signature) -> Option<Located> {
        let found = self.history.transaction(&self.landed_signature(signature))?;
        Some(Located {
            slot: self.number(found.slot)?,
            ..found
        })
    }

    fn signatures_of(&self, address: &Pubkey, window: &Window, at_least: Commitment) -> Vec<AddressRecord> {
        let timeline = self.timeline();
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
            .signatures_of(address, &window, self.served(at_least))
            .into_iter();
        records
            .filter_map(|record| {
                Some(AddressRecord {
                    slot: self.number(record.slot)?,
                    ..record
                })
            })
            .collect()
    }
}
