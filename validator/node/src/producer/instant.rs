//! Instant slots: a leader ends its block early while transactions await finality (protocol/poh.md#instant-slots).
//!
//! No timeout changes, and a block ends early only once its parent is confirmed. The chain therefore never runs ahead
//! of its voters, and falls back to the usual pace when they are slow or absent.

use super::{block::WorkingBlock, ports::ProducerView};
use std::time::Duration;
use sundog_gulfstream::Gulfstream;
use sundog_runtime::Bank;
use sundog_types::{Now, Slot, executed::ExecutedTransaction, vote::is_simple_vote};

/// Empty blocks end early only this long after the last transaction. A test that sends one transaction after the
/// other then has the CPU to itself.
const PAUSE: Duration = Duration::from_millis(25);

#[derive(Default)]
pub(super) struct InstantSlots {
    /// The newest block that awaits finality, and when it was frozen.
    busy: Option<(Slot, Now)>,
    /// Our last block that was told to end.
    ended: Option<Slot>,
}

impl InstantSlots {
    pub(super) fn block_inserted(&mut self, now: Now, bank: &Bank, block: &[ExecutedTransaction]) {
        // Clients that read the latest state seldom need finality, and its 32 slots would age their deadlines.
        let awaits_finality = if bank.cheats().reads_latest() {
            bank.cheats().asks_for_finality()
        } else {
            block.iter().any(|each| !is_simple_vote(&each.transaction))
        };
        if bank.is_instant() && awaits_finality {
            self.busy = Some((bank.slot(), now));
        }
    }

    /// When our block is to end early, unless more transactions arrive.
    pub(super) fn early_end(&self, block: &WorkingBlock, view: &ProducerView<'_>, pool: &Gulfstream) -> Option<Now> {
        let may_end = view.forks.root_bank().is_instant() && block.is_idle() && self.ended != Some(block.slot);
        if !may_end || block.parent > view.confirmed || pool.held() > 0 {
            return None;
        }
        // A localnet is ready once its first block is confirmed.
        if block.has_user_transactions() || block.parent == view.config.first_slot {
            return Some(view.now);
        }
        // One more block is finalized, because a new program or lookup table can be used only from the next slot on.
        self.busy.filter(|(slot, _)| *slot >= view.forks.root()).map(|(_, frozen)| frozen.after(PAUSE))
    }

    /// Whether the block is to end now. Returns true once for each block.
    pub(super) fn try_end(&mut self, block: &WorkingBlock, view: &ProducerView<'_>, pool: &Gulfstream) -> bool {
        let is_due = self.early_end(block, view, pool).is_some_and(|end| view.now.reached(end));
        if is_due {
            self.ended = Some(block.slot);
        }
        is_due
    }
}
