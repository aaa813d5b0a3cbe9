//! How long the slot clock of a node on its own host waits for a slow block (protocol/poh.md#slow-blocks).
//!
//! Waiting for a particular leader would let one validator hold up all others. So every window gets the same extra time,
//! which [`LateLeaders`] sets. The clock also stops for our own overdue block, which is no worse to the others than a crash
//! of this node.

use super::{
    late_leaders::{LateLeaders, TimedBlock},
    view::ClockView,
    waits::{Reason, Wait},
};
use std::time::Duration;
use sundog_marks::Mark;
use sundog_types::{
    Now, Slot,
    bounded::{BoundedMap, Evict},
    schedule::LEADER_WINDOW_SLOTS,
};

/// The most windows above the root whose waits are kept. Beyond them, no leader is waited for until the root has moved.
const SPENT_WINDOWS_MAX: usize = 8_192;

/// When the next blocks are due.
pub(super) struct Deadlines<'a> {
    /// The first slot after the tip that can still get a block.
    pub(super) open: Slot,
    /// The last slot whose end the clock has reached. If the protocol has its own timeouts, this is `open`.
    pub(super) last_due: Slot,
    pub(super) slot_time: Duration,
    /// When a slot's block is due, unless that no longer matters.
    pub(super) slot_end: &'a dyn Fn(Slot) -> Option<Now>,
}

pub(super) struct SlowBlocks {
    late_leaders: LateLeaders,
    /// How long we have waited for each leader window, by its first slot.
    spent: BoundedMap<Slot, Duration>,
    last_awaited: Slot,
    /// The part of the wait for `last_awaited` that has not been applied to the clock yet.
    unapplied: Duration,
}

impl Default for SlowBlocks {
    fn default() -> Self {
        Self {
            late_leaders: LateLeaders::default(),
            spent: BoundedMap::new(SPENT_WINDOWS_MAX, Evict::Highest),
            last_awaited: Slot::ZERO,
            unapplied: Duration::ZERO,
        }
    }
}

impl SlowBlocks {
    pub(super) fn note_block(&mut self, block: &TimedBlock<'_>, slot_time: Duration, view: &ClockView<'_>) {
        self.spent.keep_from(&window_start(view.root));
        self.late_leaders.note_block(view.now, block, slot_time);
    }

    /// How much of the time that the node has been `running` went by while a slow block was overdue.
    pub(super) fn wait(&mut self, running: Duration, deadlines: &Deadlines<'_>, view: &ClockView<'_>) -> Option<Wait> {
        let (slot, reason) = awaited(deadlines, view)?;
        if self.last_awaited != slot {
            self.last_awaited = slot;
            self.unapplied = Duration::ZERO;
        }

        let overdue = view.now.since((deadlines.slot_end)(slot)?);
        let mut waited = running.min(overdue);
        if reason == Reason::LateStake {
            waited = self.spend(slot, waited, self.late_leaders.allowance());
        }

        // Every block is frozen a little after its slot, and that must not slow the chain.
        self.unapplied += waited;
        if self.unapplied <= deadlines.slot_time / 4 {
            return None;
        }

        if reason == Reason::LateStake {
            Mark::LateStakeAwaited.hit();
        }
        let time = std::mem::take(&mut self.unapplied);
        Some(Wait { reason, time })
    }

    /// Charges a wait to the `allowance` of a slot's window, and returns how much of it is granted.
    fn spend(&mut self, slot: Slot, wait: Duration, allowance: Duration) -> Duration {
        if wait.is_zero() || allowance.is_zero() {
            return Duration::ZERO;
        }
        let Some(spent) = self.spent.get_or_insert_with(window_start(slot), Duration::default) else {
            return Duration::ZERO;
        };

        let granted = wait.min(allowance.saturating_sub(*spent));
        *spent += granted;
        granted
    }
}

/// The slot that the clock should wait for once its block is overdue, if there is one.
fn awaited(deadlines: &Deadlines<'_>, view: &ClockView<'_>) -> Option<(Slot, Reason)> {
    if let Some(slot) = view.producing {
        return Some((slot, Reason::OwnWork(slot)));
    }

    // What has arrived plays no part here, so a leader cannot extend the wait by sending shreds.
    let slot = deadlines.open.max(window_start(deadlines.last_due));
    if view.leaders.leader(slot) == Some(view.config.identity) {
        None
    } else {
        Some((slot, Reason::LateStake))
    }
}

const fn window_start(slot: Slot) -> Slot {
    slot.saturating_sub(slot.get() % LEADER_WINDOW_SLOTS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT: Duration = Duration::from_millis(400);
    const ALLOWANCE: Duration = Duration::from_secs(1);

    #[test]
    fn the_slots_of_a_window_share_one_allowance() {
        let mut waits = SlowBlocks::default();
        let granted = [8, 9, 8, 11, 12].map(|slot| waits.spend(Slot::new(slot), WAIT, ALLOWANCE).as_millis());
        assert_eq!(granted, [400, 400, 200, 0, 400]);
    }

    #[test]
    fn a_full_table_grants_no_wait_for_a_later_window() {
        let mut waits = SlowBlocks::default();
        for window in 0..SPENT_WINDOWS_MAX as u64 {
            assert_eq!(
                waits.spend(Slot::new(window * LEADER_WINDOW_SLOTS), WAIT, ALLOWANCE),
                WAIT
            );
        }
        assert_eq!(
            [7, 90_000].map(|slot| waits.spend(Slot::new(slot), WAIT, ALLOWANCE)),
            [WAIT, Duration::ZERO]
        );
    }
}
