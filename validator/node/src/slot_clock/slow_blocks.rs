//! Decides how long the slot clock waits for a block that is slow rather than missing (protocol/poh.md#slow-blocks).
//!
//! Both protocols skip a leader whose block is not replayed in time. Safety rests on no timeout, so a node is free to wait
//! longer. There are two rules:
//!
//! - On a shared machine, the next leader would fare no better, and skipping only adds forks to replay. So the node waits
//!   for any block that is being worked on.
//! - On separate hosts, that would let one validator hold up all others. So every window gets the same extra time, which
//!   [`LateLeaders`] sets.
//!
//! Under both, the clock also stops for our own overdue block and during our own stalls. To the others, that is no worse
//! than a crash of this node.

use super::{
    late_leaders::{LateLeaders, TimedBlock},
    view::ClockView,
    waits::{Reason, Wait},
};
use crate::replay::bank_forks::Block;
use std::time::Duration;
use sundog_types::{
    Now, Slot,
    bounded::{BoundedMap, Evict},
    schedule::LEADER_WINDOW_SLOTS,
};

/// A leader that has begun its block gets at least this long beyond its slot: Agave's two slots of grace at 400 ms.
/// Shorter slots do not make programs run faster.
const GRACE: Duration = Duration::from_millis(800);
/// The longest wait for another leader's window on a shared machine, however slow its work has been.
const WINDOW_WAIT_MAX: Duration = Duration::from_secs(30);
/// A slow batch is remembered for this long, plus [`MEMORY_BATCHES`] times its own time. By then every leader has had
/// its turn with the same work.
const MEMORY: Duration = Duration::from_secs(30);
const MEMORY_BATCHES: u32 = 16;
/// How many blocks after the tip are looked at. A node that has more is catching up, and is not waiting for any.
const BLOCKS_SEARCHED: usize = 64;
/// The most slots above the root whose waits are kept. Beyond them, no leader is waited for until the root has moved.
const SPENT_SLOTS_MAX: usize = 8_192;

/// When the next blocks are due.
pub(super) struct Deadlines<'a> {
    /// The block that the next one should build on.
    pub(super) tip: Slot,
    /// The first slot after it that can still get a block.
    pub(super) open: Slot,
    /// The last slot whose end the clock has reached. If the protocol has its own timeouts, this is `open`.
    pub(super) last_due: Slot,
    pub(super) slot_time: Duration,
    /// When a slot's block is due, unless that no longer matters.
    pub(super) slot_end: &'a dyn Fn(Slot) -> Option<Now>,
}

/// What the clock stands still for.
#[derive(Clone, Copy)]
enum Awaited {
    /// A job of this node on the slot's block. The wait ends when the job does.
    OwnWork(Slot),
    Leader(Slot),
}

impl Awaited {
    const fn slot(self) -> Slot {
        let (Self::OwnWork(slot) | Self::Leader(slot)) = self;
        slot
    }
}

#[derive(Clone, Copy, Default)]
struct TimedBatch {
    took: Duration,
    finished: Now,
}

pub(super) struct SlowBlocks {
    /// The longest recent batch.
    slowest: TimedBatch,
    /// Until when a slower node may still be replaying the batches that we have finished, or be stalled as we were.
    others_busy_until: Now,
    late_leaders: LateLeaders,
    /// How long we have waited for the leader of each slot. The sum over a window's slots counts against its budget.
    spent: BoundedMap<Slot, Duration>,
    last_awaited: Slot,
    /// The part of the wait for `last_awaited` that has not been applied to the clock yet.
    unapplied: Duration,
}

impl Default for SlowBlocks {
    fn default() -> Self {
        Self {
            slowest: TimedBatch::default(),
            others_busy_until: Now::default(),
            late_leaders: LateLeaders::default(),
            spent: BoundedMap::new(SPENT_SLOTS_MAX, Evict::Highest),
            last_awaited: Slot::ZERO,
            unapplied: Duration::ZERO,
        }
    }
}

impl SlowBlocks {
    pub(super) fn note_batch(&mut self, now: Now, took: Duration) {
        if took >= self.slowest_batch(now) {
            self.slowest = TimedBatch { took, finished: now };
        }
        self.others_busy_until = self.others_busy_until.max(now.after(2 * took));
    }

    pub(super) fn note_block(&mut self, block: &TimedBlock<'_>, slot_time: Duration, view: &ClockView<'_>) {
        self.spent.keep_from(&window_start(view.root));
        if !view.config.timing.shares_machine {
            self.late_leaders.note_block(view.now, block, slot_time);
        }
    }

    pub(super) fn note_stall(&mut self, now: Now, stalled: Duration) {
        self.others_busy_until = self.others_busy_until.max(now.after(2 * stalled));
    }

    /// How much of the time that the node has been `running` went by while a slow block was overdue.
    pub(super) fn wait(&mut self, running: Duration, deadlines: &Deadlines<'_>, view: &ClockView<'_>) -> Option<Wait> {
        let awaited = self.awaited(deadlines, view)?;
        if self.last_awaited != awaited.slot() {
            self.last_awaited = awaited.slot();
            self.unapplied = Duration::ZERO;
        }

        let due = (deadlines.slot_end)(awaited.slot())?;
        let overdue = view.now.since(due);
        let mut waited = running.min(overdue);
        if let Awaited::Leader(slot) = awaited
            && !waited.is_zero()
        {
            let budget = self.budget(slot, deadlines.tip, deadlines.slot_time, view);
            waited = self.spend(slot, waited.min(budget));
        }

        // Every block is frozen a little after its slot, and that must not slow the chain.
        self.unapplied += waited;
        if self.unapplied <= deadlines.slot_time / 4 {
            return None;
        }

        let reason = match awaited {
            Awaited::OwnWork(slot) => Reason::OwnWork(slot),
            Awaited::Leader(slot) if view.config.timing.shares_machine => Reason::Leader(slot),
            Awaited::Leader(_) => Reason::LateStake,
        };
        let time = std::mem::take(&mut self.unapplied);
        Some(Wait { reason, time })
    }

    /// How much longer the leader of a slot may be waited for.
    fn budget(&self, slot: Slot, tip: Slot, slot_time: Duration, view: &ClockView<'_>) -> Duration {
        let first = window_start(slot);
        let window = self.spent.range(first..first.saturating_add(LEADER_WINDOW_SLOTS));
        let spent_on_window: Duration = window.map(|(_, spent)| *spent).sum();
        if !view.config.timing.shares_machine {
            return self.late_leaders.allowance().saturating_sub(spent_on_window);
        }

        let left = WINDOW_WAIT_MAX.saturating_sub(spent_on_window);
        if has_recent_heartbeat(slot, view) || view.is_leader_busy(slot, tip, slot_time) {
            return left;
        }

        // A leader that was slow to replay its parent begins late. Its first shred ends the silence, and its first
        // heartbeat is still to come.
        let mut silent_for = self.spent.get(&slot).copied().unwrap_or_default();
        if let Some(Block::Replaying(block)) = view.forks.block(slot) {
            silent_for = silent_for.min(view.now.since(block.first_seen));
        }
        left.min(self.silence_max(view.now, slot_time).saturating_sub(silent_for))
    }

    /// Charges a wait to a slot, and returns how much of it is granted.
    fn spend(&mut self, slot: Slot, wait: Duration) -> Duration {
        if wait.is_zero() {
            return wait;
        }
        let Some(spent) = self.spent.get_or_insert_with(slot, Duration::default) else {
            return Duration::ZERO;
        };
        *spent += wait;
        wait
    }

    /// The block that the clock should wait for once it is overdue, if there is one.
    fn awaited(&self, deadlines: &Deadlines<'_>, view: &ClockView<'_>) -> Option<Awaited> {
        if let Some(slot) = view.producing {
            return Some(Awaited::OwnWork(slot));
        }
        if view.config.timing.shares_machine {
            return self.block_in_progress(deadlines, view);
        }

        // What has arrived plays no part here, so a leader cannot extend the wait by sending shreds.
        let slot = deadlines.open.max(window_start(deadlines.last_due));
        if view.leaders.leader(slot) == Some(view.config.identity) {
            None
        } else {
            Some(Awaited::Leader(slot))
        }
    }

    /// The block on the tip that somebody on this machine is working on.
    fn block_in_progress(&self, deadlines: &Deadlines<'_>, view: &ClockView<'_>) -> Option<Awaited> {
        // The next leader cannot begin before it has replayed the tip.
        let mut awaited = None;
        if !view.now.reached(self.others_busy_until)
            || view.is_leader_busy(deadlines.open, deadlines.tip, deadlines.slot_time)
        {
            awaited = Some(Awaited::Leader(deadlines.open));
        }

        for (slot, block) in view.forks.above(deadlines.tip).take(BLOCKS_SEARCHED) {
            match block {
                Block::Replaying(block) if block.parent != deadlines.tip => {}
                // The block was skipped, and the next leader is probably running the same work.
                Block::Replaying(block) if block.is_running() && slot < deadlines.open => {
                    return Some(Awaited::OwnWork(deadlines.open));
                }
                Block::Replaying(_) if (deadlines.slot_end)(slot).is_none() => {}
                Block::Replaying(block) if block.is_running() => return Some(Awaited::OwnWork(slot)),
                Block::Replaying(_) => awaited = Some(Awaited::Leader(slot)),
                Block::Frozen(_) | Block::Deferred(_) | Block::Dead => {}
            }
        }
        awaited
    }

    /// The wait for a silent leader, which may have crashed, or may be slow to replay its parent. The protocols' own
    /// timeouts already allow about two slots.
    fn silence_max(&self, now: Now, slot_time: Duration) -> Duration {
        GRACE
            .max(2 * self.slowest_batch(now))
            .min(WINDOW_WAIT_MAX)
            .saturating_sub(2 * slot_time)
    }

    fn slowest_batch(&self, now: Now) -> Duration {
        let TimedBatch { took, finished } = self.slowest;
        if now.since(finished) < MEMORY + took * MEMORY_BATCHES {
            took
        } else {
            Duration::ZERO
        }
    }
}

const fn window_start(slot: Slot) -> Slot {
    slot.saturating_sub(slot.get() % LEADER_WINDOW_SLOTS)
}

/// Whether the leader of a slot has just published its contact info, as it keeps doing during a long batch.
fn has_recent_heartbeat(slot: Slot, view: &ClockView<'_>) -> bool {
    let received = view
        .leaders
        .leader(slot)
        .and_then(|leader| view.gossip.contact_received(&leader));
    received.is_some_and(|at| view.now.since(at) < GRACE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    const SLOT: Duration = Duration::from_millis(50);

    #[test]
    fn a_window_shares_one_wait_budget_and_each_slot_gets_its_grace_once() {
        let fixture = Fixture::new(&[1_000, 1_000]);
        let mut waits = SlowBlocks::default();
        let mut wait = |slot, seconds| {
            waits.spend(Slot::new(slot), Duration::from_secs(seconds));
            [8, 9, 10, 12].map(|slot| {
                waits
                    .budget(Slot::new(slot), Slot::ZERO, SLOT, &fixture.clock_view())
                    .as_millis()
            })
        };
        assert_eq!(wait(8, 10), [0, 700, 700, 700]);
        assert_eq!(wait(9, 10), [0, 0, 700, 700]);
        assert_eq!(wait(8, 10), [0, 0, 0, 700]);
    }

    #[test]
    fn a_full_table_grants_no_wait_for_a_later_slot() {
        let mut waits = SlowBlocks::default();
        for slot in 0..SPENT_SLOTS_MAX as u64 {
            assert_eq!(waits.spend(Slot::new(slot), SLOT), SLOT);
        }
        assert_eq!(
            [7, 9_000].map(|slot| waits.spend(Slot::new(slot), SLOT)),
            [SLOT, Duration::ZERO]
        );
    }
}
