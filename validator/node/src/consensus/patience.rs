//! Holds the slot clock for a block that is slow rather than missing (protocol/poh.md#slow-blocks).
//!
//! Both protocols skip a leader whose block is not replayed in time. If the cause is the work in the block, or a machine
//! that all nodes share, the next leader fares no better, and skipping only adds forks to replay. Safety rests on no
//! timeout, so a node is free to wait longer.

use super::chain_view::ChainView;
use crate::replay::slots::Block;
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

#[derive(Default)]
pub(super) struct Patience {
    /// The longest recent batch, and when it finished.
    slowest: (Duration, Now),
    /// Until when a slower node may still be replaying the batches that we have finished.
    others_busy_until: Now,
    /// The slot whose leader we last waited for, and for how long so far.
    waited: (Slot, Duration),
}

impl Patience {
    pub(super) fn note_batch(&mut self, now: Now, took: Duration) {
        if took >= self.slowest_batch(now) {
            self.slowest = (took, now);
        }
        self.others_busy_until = self.others_busy_until.max(now.after(LEADER_WAIT_MAX.min(2 * took)));
    }

    /// How far to set the clock back, so that it stays at the end of the slot that the chain is waiting for. `tip` is the
    /// last block, and `slot_end` tells when a slot's block is due, unless it no longer matters.
    pub(super) fn hold(
        &mut self,
        tip: Slot,
        slot_time: Duration,
        slot_end: impl Fn(Slot) -> Option<Now>,
        chain: &ChainView<'_>,
    ) -> Option<Duration> {
        // Every block is frozen a little after its slot, and that must not slow the chain.
        let overdue = |slot| slot_end(slot).map(|end| chain.now.since(end)).filter(|late| *late > slot_time / 4);
        if chain.is_producing() {
            return overdue(chain.producer.last_begun()?);
        }

        let mut newest_begun = None;
        for (slot, block) in chain.forks.above(tip).take(BLOCKS_SEARCHED) {
            match block {
                Block::Replaying(block) if block.parent != tip || slot_end(slot).is_none() => {}
                // The delay is our own, and it ends when the job does.
                Block::Replaying(block) if block.is_running() => return overdue(slot),
                Block::Replaying(_) => newest_begun = Some(slot),
                Block::Frozen(_) | Block::Deferred(_) | Block::Dead => {}
            }
        }
        match newest_begun {
            Some(slot) => self.wait_for_leader(chain.now, slot, overdue(slot)?, slot_time),
            // The next leader cannot begin before it has replayed the tip.
            None => overdue(tip.next()).filter(|_| !chain.now.reached(self.others_busy_until)),
        }
    }

    /// A leader in a long batch is as silent as one that has crashed, so this wait has a limit. If that is too short, the
    /// block is skipped, but its batch raises the limit for the next attempt.
    fn wait_for_leader(&mut self, now: Now, slot: Slot, overdue: Duration, slot_time: Duration) -> Option<Duration> {
        let limit = GRACE.max(2 * self.slowest_batch(now)).min(LEADER_WAIT_MAX).saturating_sub(2 * slot_time);
        let waited = if self.waited.0 == slot { self.waited.1 } else { Duration::ZERO };
        let delay = overdue.min(limit.saturating_sub(waited));
        self.waited = (slot, waited + delay);
        (!delay.is_zero()).then_some(delay)
    }

    fn slowest_batch(&self, now: Now) -> Duration {
        let (took, finished) = self.slowest;
        if now.since(finished) < MEMORY + took * MEMORY_BATCHES { took } else { Duration::ZERO }
    }
}
