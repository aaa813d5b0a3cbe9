//! Holds the slot clock for a block that is slow rather than missing (protocol/poh.md#slow-blocks).
//!
//! Both protocols skip a leader whose block is not replayed in time. If the cause is the work in the block, or a machine
//! that all nodes share, the next leader fares no better, and skipping only adds forks to replay. Safety rests on no
//! timeout, so a node is free to wait longer.

use super::chain_view::ChainView;
use crate::{replay::slots::Block, stalls::Passed};
use std::time::Duration;
use sundog_types::{Now, Slot};

/// A leader that has begun its block gets at least this long beyond its slot: Agave's two slots of grace at 400 ms.
/// Shorter slots do not make programs run faster.
const GRACE: Duration = Duration::from_millis(800);
/// The longest wait for another leader, however slow its work has been.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(30);
/// A slow batch is remembered for this long, plus [`MEMORY_BATCHES`] times its own time. By then every leader has had
/// its turn with the same work.
const MEMORY: Duration = Duration::from_secs(30);
const MEMORY_BATCHES: u32 = 16;
/// How many blocks after the tip are looked at. A node that has more is catching up, and is not waiting for any.
const BLOCKS_SEARCHED: usize = 64;

/// What a protocol's clock says after some time has passed.
pub(super) struct Reading<'a> {
    /// The time since the last reading.
    pub(super) passed: Passed,
    /// The block that the next one should build on.
    pub(super) tip: Slot,
    /// The first slot after it that can still get a block.
    pub(super) open: Slot,
    pub(super) slot_time: Duration,
    /// When a slot's block is due, unless that no longer matters.
    pub(super) slot_end: &'a dyn Fn(Slot) -> Option<Now>,
}

#[derive(Default)]
pub(super) struct Patience {
    /// The longest recent batch, and when it finished.
    slowest: (Duration, Now),
    /// Until when a slower node may still be replaying the batches that we have finished, or be stalled as we were.
    others_busy_until: Now,
    wait: Wait,
}

/// The wait for one overdue block.
#[derive(Default)]
struct Wait {
    slot: Slot,
    /// How much of it was for its leader, as opposed to our own work.
    for_leader: Duration,
    /// How much of it the clock has not been set back by yet.
    unapplied: Duration,
}

impl Patience {
    pub(super) fn note_batch(&mut self, now: Now, took: Duration) {
        if took >= self.slowest_batch(now) {
            self.slowest = (took, now);
        }
        self.others_busy_until = self.others_busy_until.max(now.after(2 * took));
    }

    /// How far to set the clock back, so that it stands still while a slow block is overdue.
    pub(super) fn hold(&mut self, clock: &Reading<'_>, chain: &ChainView<'_>) -> Option<Duration> {
        self.others_busy_until = self.others_busy_until.max(chain.now.after(2 * clock.passed.stalled));
        let (slot, is_our_work) = self.awaited(clock, chain)?;
        if self.wait.slot != slot {
            self.wait = Wait { slot, ..Wait::default() };
        }

        let mut waited = clock.passed.running.min(chain.now.since((clock.slot_end)(slot)?));
        if !is_our_work && !waited.is_zero() {
            let is_working = has_recent_heartbeat(slot, chain);
            let limit = if is_working { LEADER_WAIT_MAX } else { self.silence_max(chain.now, clock.slot_time) };
            waited = waited.min(limit.saturating_sub(self.wait.for_leader));
            self.wait.for_leader += waited;
        }

        // Every block is frozen a little after its slot, and that must not slow the chain.
        self.wait.unapplied += waited;
        (self.wait.unapplied > clock.slot_time / 4).then(|| std::mem::take(&mut self.wait.unapplied))
    }

    /// The slot whose block is under way, and whether it waits for this node. Such a wait ends when the job does.
    fn awaited(&self, clock: &Reading<'_>, chain: &ChainView<'_>) -> Option<(Slot, bool)> {
        if chain.is_producing() {
            return Some((chain.producer.last_begun()?, true));
        }

        // The next leader cannot begin before it has replayed the tip.
        let mut awaited = (!chain.now.reached(self.others_busy_until)).then_some((clock.open, false));
        for (slot, block) in chain.forks.above(clock.tip).take(BLOCKS_SEARCHED) {
            match block {
                Block::Replaying(block) if block.parent != clock.tip => {}
                // The block was skipped, and the next leader is probably running the same work.
                Block::Replaying(block) if block.is_running() && slot < clock.open => return Some((clock.open, true)),
                Block::Replaying(_) if (clock.slot_end)(slot).is_none() => {}
                Block::Replaying(block) if block.is_running() => return Some((slot, true)),
                Block::Replaying(_) => awaited = Some((slot, false)),
                Block::Frozen(_) | Block::Deferred(_) | Block::Dead => {}
            }
        }
        awaited
    }

    /// The wait for a silent leader, which may have crashed, or may be slow to replay its parent. The protocols' own
    /// timeouts already allow about two slots.
    fn silence_max(&self, now: Now, slot_time: Duration) -> Duration {
        GRACE.max(2 * self.slowest_batch(now)).min(LEADER_WAIT_MAX).saturating_sub(2 * slot_time)
    }

    fn slowest_batch(&self, now: Now) -> Duration {
        let (took, finished) = self.slowest;
        if now.since(finished) < MEMORY + took * MEMORY_BATCHES { took } else { Duration::ZERO }
    }
}

/// Whether the leader of a slot has just published its contact info, as it keeps doing during a long batch.
fn has_recent_heartbeat(slot: Slot, chain: &ChainView<'_>) -> bool {
    let received = chain.leaders.leader(slot).and_then(|leader| chain.gossip.contact_received(&leader));
    received.is_some_and(|at| chain.now.since(at) < GRACE)
}
