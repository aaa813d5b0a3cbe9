//! What must recover once all faults are over, and by when.

use super::{Host, World, halt::HaltWatch, votes::Violation};
use std::time::Duration;
use sundog_types::Slot;

/// All nodes must have a new root within this many slots after the longest lockout that keeps them apart.
pub(super) const SLOTS_MORE: u64 = 64;

/// The wait for a new root lasts at least this many slots. Two sides that have both rooted nothing are kept apart by
/// at most 2^8 slots of lockout, since deeper lockouts have two thirds of the stake behind them.
const PATIENCE_SLOTS: u64 = 640;

/// Lockouts created after the faults prolong the wait by at most this many slots. No deeper one keeps nodes apart.
pub(super) const LONGEST_SLOTS: u64 = 1 << 9;

/// Stalls that come and go prolong the wait up to this many slots after the faults.
pub(super) const STALLS_MAX_SLOTS: u64 = 4 * LONGEST_SLOTS;

/// Slots between two checks of the lockouts.
pub(super) const LOOKED_SLOTS: u32 = 4;

/// How a cluster recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The newest root of any node when the faults were over.
    pub root: Slot,
    /// Slots until every running node had a newer root, or `None` if that never happened.
    pub slots: Option<u64>,
    /// How many slots the longest lockout still had to run, counted from the slot that the slowest node had reached.
    /// Only votes above the newest common block count: the newest that every node had voted for, directly or through a
    /// descendant.
    pub promised: u64,
    /// The same, counted from the end of the faults and including lockouts created since. A node that does not know yet
    /// that the faults are over may vote on its own fork once more, which doubles its lockout (tools/sim/README.md).
    pub promised_since: u64,
}

impl Recovery {
    /// Slots that recovery was allowed to take.
    #[must_use]
    pub const fn allowed(&self) -> u64 {
        self.promised + SLOTS_MORE
    }

    /// Slots after which nothing explains the lack of a new root.
    #[must_use]
    pub const fn explained(&self) -> u64 {
        self.promised_since + SLOTS_MORE
    }

    /// Some of these `roots` is not new although nothing explains it.
    pub(super) fn stuck(&self, healed: Slot, roots: Vec<Slot>) -> Violation {
        Violation::Stuck { healed, by: healed.saturating_add(self.explained()), root: self.root, roots }
    }

    /// Whether the new root came in time.
    #[must_use]
    pub fn in_time(&self) -> bool {
        self.slots.is_some_and(|slots| slots <= self.allowed())
    }
}

impl World {
    /// The current slot, by the node that is furthest ahead.
    #[must_use]
    pub fn clock_slot(&self) -> Slot {
        self.hosts.iter().filter_map(|host| self.clock_of(host)).max().unwrap_or_default()
    }

    fn clock_of(&self, host: &Host) -> Option<Slot> {
        Some(host.node.as_ref()?.clock_slot(host.clock.read(self.engine.now())))
    }

    /// The slot that the slowest running node has reached. A node that was down for long continues where it stopped, so
    /// its fork still has to pass all the slots up to those that others voted for meanwhile.
    fn slowest(&self) -> Slot {
        let come_to = |host: &Host| self.clock_of(host).max(host.voted.last().copied());
        let running = self.hosts.iter().filter(|host| host.node.is_some());
        running.filter_map(come_to).min().unwrap_or_default()
    }

    /// Call when the faults are over: waits until every running node has a root that is newer than any root was then.
    pub fn recover(&mut self) -> Recovery {
        let root = self.hosts.iter().map(Host::root).max().unwrap_or_default();
        let (began, slot) = (self.engine.now(), self.config.slot);
        let promised = self.slots_until(self.judge.bound_until());
        let mut recovery = Recovery { root, slots: None, promised, promised_since: promised };
        let mut watch = HaltWatch::default();
        self.halt = None;
        for looked in 1.. {
            let left = (slot * LOOKED_SLOTS * looked).saturating_sub(self.engine.now().since(began));
            let done = self.run_until(left, |world| world.rooted_everywhere() > root);
            let passed = slots_in(self.engine.now().since(began), slot);
            if done || self.violation().is_some() {
                recovery.slots = done.then_some(passed);
                break;
            }
            // Only Tower BFT permits a halt, and only after a Byzantine leader.
            if self.votor.is_none() && self.hosts.iter().any(|host| !host.lies.is_empty()) {
                let tower = |voter: usize| Some(self.hosts[voter].node.as_ref()?.tower_bft());
                watch.update(passed, || self.judge.halt(tower, |voter, slot| self.hosts[voter].stored_parent(slot)));
            }
            let locked = self.slots_until(self.judge.conflicting_until());
            if locked > 0 {
                recovery.promised_since = recovery.promised_since.max((passed + locked).min(LONGEST_SLOTS));
            }
            if watch.is_stalled() {
                recovery.promised_since = recovery.promised_since.max(passed.min(STALLS_MAX_SLOTS));
            }
            if passed >= PATIENCE_SLOTS && (watch.halt().is_some() || passed > recovery.explained()) {
                self.halt = watch.halt();
                break;
            }
        }
        recovery
    }

    /// Slots until the slowest node has passed the end of a lockout. A lockout beyond [`LONGEST_SLOTS`] is on the
    /// supermajority's fork, and nobody waits for it to expire.
    fn slots_until(&self, end: u64) -> u64 {
        end.min(self.clock_slot().get() + LONGEST_SLOTS).saturating_sub(self.slowest().get())
    }
}

/// The number of slots in a period of time, rounded up.
fn slots_in(time: Duration, slot: Duration) -> u64 {
    u64::try_from(time.as_micros().div_ceil(slot.as_micros())).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_root_comes_in_time_until_64_slots_after_the_longest_promise() {
        let came = |slots| Recovery { root: Slot::new(9), slots, promised: 30, promised_since: 50 }.in_time();
        assert_eq!([Some(1), Some(94), Some(95), None].map(came), [true, true, false, false]);
    }

    #[test]
    fn a_begun_slot_has_passed() {
        let slot = Duration::from_millis(400);
        assert_eq!([0, 1, 400, 401].map(|ms| slots_in(Duration::from_millis(ms), slot)), [0, 1, 1, 2]);
    }
}
