//! Ends our block early while transactions await finality (protocol/poh.md#instant-slots).
//!
//! No timeout changes, and a block ends early only once its parent is confirmed. The chain therefore never runs ahead
//! of its voters, and falls back to the usual pace when they are slow or absent.

use super::{block::WorkingBlock, ports::ProducerView};
use std::time::Duration;
use sundog_gulfstream::Gulfstream;
use sundog_runtime::Bank;
use sundog_types::{Now, Slot, executed::ExecutedTransaction, vote::is_simple_vote};

/// Empty blocks end early only after a pause, so that a test that sends one transaction after the other has the CPU to
/// itself. The pause is this long, plus [`PAUSE_CONFIRMATIONS`] times what the last confirmation took, because a
/// machine that confirms slowly also runs the test slowly.
const PAUSE: Duration = Duration::from_millis(25);
const PAUSE_CONFIRMATIONS: u32 = 3;
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// After a restart of the cluster, this many blocks end early: one to vote for, one with those votes, and one whose
/// Clock sysvar shows their timestamps.
const RESUME_BLOCKS: u64 = 3;

#[derive(Default)]
pub(super) struct EarlyEnd {
    /// The newest block that awaits finality, and when it was frozen.
    awaiting_finality: Option<(Slot, Now)>,
    /// The pause after that block, once it is confirmed.
    pause: Option<Duration>,
    /// Our last block that was told to end.
    ended: Option<Slot>,
}

impl EarlyEnd {
    pub(super) fn block_inserted(&mut self, now: Now, bank: &Bank, block: &[ExecutedTransaction]) {
        // Clients that read the latest state seldom need finality, and its 32 slots would age their deadlines.
        let awaits_finality = if bank.cheats().reads_latest() {
            bank.cheats().asks_for_finality()
        } else {
            block.iter().any(|each| !is_simple_vote(&each.transaction))
        };
        if awaits_finality {
            self.awaiting_finality = Some((bank.slot(), now));
            self.pause = None;
        }
    }

    /// Sets the pause, once the block that awaits finality is confirmed.
    pub(super) fn note_confirmed(&mut self, view: &ProducerView<'_>) {
        if !view.config.policies.production.adapts_pause || self.pause.is_some() {
            return;
        }
        if let Some((slot, frozen_at)) = self.awaiting_finality
            && slot <= view.confirmed
        {
            let confirmation_time = view.now.since(frozen_at);
            self.pause = Some(PAUSE_MAX.min(PAUSE + confirmation_time * PAUSE_CONFIRMATIONS));
        }
    }

    /// When our block is to end early, unless more transactions arrive.
    pub(super) fn deadline(&self, block: &WorkingBlock, view: &ProducerView<'_>, pool: &Gulfstream) -> Option<Now> {
        let may_end =
            view.config.policies.production.ends_blocks_early && block.is_idle() && self.ended != Some(block.slot);
        if !may_end || pool.held() > 0 || pool.bundles.auction.has_bids(block.slot) {
            return None;
        }

        let parent = &view.forks.get(block.parent)?.bank;
        let blocks_since_resume = match view.resumed_at {
            // A height of zero means a new chain, not a restart.
            None | Some(0) => None,
            Some(height) => parent.block_height().checked_sub(height),
        };
        // The votes for the last block before a restart are gone, and only a new block brings new ones.
        if block.parent > view.confirmed && blocks_since_resume != Some(0) {
            return None;
        }
        if blocks_since_resume.is_some_and(|blocks| blocks < RESUME_BLOCKS) {
            return Some(view.now);
        }

        // A localnet is ready once its first block is confirmed.
        if block.has_user_transactions() || block.parent == view.config.first_slot {
            return Some(view.now);
        }

        // Empty blocks end early until the root has passed the awaited block, not just reached it, because a new
        // program or lookup table can be used only from the next slot on.
        let (slot, frozen_at) = self.awaiting_finality?;
        if slot < view.forks.root() {
            return None;
        }
        Some(frozen_at.after(self.pause.unwrap_or(PAUSE)))
    }

    /// Whether the block is to end now. Returns true once for each block.
    pub(super) fn try_end(&mut self, block: &WorkingBlock, view: &ProducerView<'_>, pool: &Gulfstream) -> bool {
        let is_due = self
            .deadline(block, view, pool)
            .is_some_and(|end| view.now.reached(end));
        if is_due {
            self.ended = Some(block.slot);
        }
        is_due
    }
}
