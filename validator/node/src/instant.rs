//! Instant slots: a leader ends its block early while transactions await finality (protocol/poh.md#instant-slots).
//!
//! No timeout changes, and a block ends early only once its parent is confirmed. The chain therefore never runs ahead
//! of its voters, and falls back to the usual pace when they are slow or absent.

use crate::Node;
use std::time::Duration;
use sundog_runtime::Bank;
use sundog_types::{Now, Slot, executed::ExecutedTransaction, vote::is_simple_vote};

/// Empty blocks are hurried only this long after the last transaction. A test that sends one transaction after the
/// other then has the CPU to itself.
const PAUSE: Duration = Duration::from_millis(25);

/// What decides whether a block is hurried.
#[derive(Default)]
pub(super) struct Hurry {
    /// The newest block that awaits finality, and when it was frozen.
    busy: Option<(Slot, Now)>,
    /// Our last block that was told to end.
    ended: Option<Slot>,
}

impl Node {
    pub(super) fn is_instant(&self) -> bool {
        self.slots.root_bank().is_instant()
    }

    pub(super) fn note_busy(&mut self, bank: &Bank, block: &[ExecutedTransaction]) {
        // Clients that read the latest state seldom need finality, and its 32 slots would age their deadlines.
        let awaits_finality = if bank.cheats().reads_latest() {
            bank.cheats().asks_for_finality()
        } else {
            block.iter().any(|each| !is_simple_vote(&each.transaction))
        };
        if self.is_instant() && awaits_finality {
            self.leading.hurry.busy = Some((bank.slot(), self.now));
        }
    }

    /// When our block is to end early, unless more transactions arrive.
    pub(super) fn early_end(&self) -> Option<Now> {
        let block = self.leading.block.as_ref().filter(|block| self.is_instant() && block.is_idle())?;
        let hurry = &self.leading.hurry;
        if hurry.ended == Some(block.slot) || block.parent > self.roots.confirmed || self.gulfstream.held() > 0 {
            return None;
        }
        // A localnet is ready once its first block is confirmed.
        if block.has_user_transactions() || block.parent == self.config.first_slot {
            return Some(self.now);
        }
        // One more block is finalized, because a new program or lookup table can be used only from the next slot on.
        hurry.busy.filter(|(slot, _)| *slot >= self.slots.root()).map(|(_, frozen)| frozen.after(PAUSE))
    }

    pub(super) fn end_block_early(&mut self) {
        if self.early_end().is_some_and(|end| self.now.reached(end)) {
            let slot = self.leading.block.as_ref().expect("only a block in production ends").slot;
            self.leading.hurry.ended = Some(slot);
            self.protocol.end_block(self, slot);
            self.settle();
        }
    }
}
