//! Keeps a node behind: shreds reach it late. Votes come in time, so it knows that it is behind.
//!
//! The lag is a number of slots. Slots last longer than planned on a busy machine, so a fixed delay would keep the node
//! fewer slots behind there. The wait follows the slots of the arriving shreds instead.

use crate::Input;
use std::{collections::VecDeque, time::Duration};
use sundog_types::{Now, Slot, shred::View};

/// The most shreds held back, 80 MB. When it is full, the oldest is let in early.
const DELAYED_MAX: usize = 65_536;

#[derive(Default)]
pub(super) struct Lag {
    slots: u32,
    slot_time: Duration,
    /// The highest slot of any shred so far.
    newest: Slot,
    /// When the first shred of that slot came.
    newest_arrival: Now,
    delayed: VecDeque<DelayedShred>,
}

struct DelayedShred {
    input: Input,
    slot: Slot,
    arrival: Now,
    /// The highest slot when it came. The wait starts there, so that a shred of an old slot waits as long as any other.
    newest: Slot,
}

impl Lag {
    /// Zero slots end the lag.
    pub(super) const fn set(&mut self, slots: u32, slot_time: Duration) {
        self.slots = slots;
        self.slot_time = slot_time;
    }

    /// Returns the input that the node gets now, if any.
    pub(super) fn admit(&mut self, now: Now, input: Input) -> Option<Input> {
        let slot = |bytes| View::read(bytes).map(|shred| shred.slot()).unwrap_or_default();
        match &input {
            Input::Shred { bytes, .. } if self.slots > 0 => self.delay(now, slot(bytes), input),
            // Repair fills holes in what was let in, and must not bring the node ahead.
            Input::RepairResponse { bytes, .. }
                if self.delayed.front().is_some_and(|next| slot(bytes) >= next.slot) =>
            {
                None
            }
            _ => Some(input),
        }
    }

    /// Returns the oldest shred if there is no room for this one.
    fn delay(&mut self, now: Now, slot: Slot, input: Input) -> Option<Input> {
        if slot > self.newest {
            self.newest = slot;
            self.newest_arrival = now;
        }
        self.delayed.push_back(DelayedShred {
            input,
            slot,
            arrival: now,
            newest: self.newest,
        });

        if self.delayed.len() <= DELAYED_MAX {
            return None;
        }
        self.delayed.pop_front().map(|shred| shred.input)
    }

    pub(super) fn due(&self) -> Option<Now> {
        let next = self.delayed.front()?;
        let slots_passed = u32::try_from(self.newest.get() - next.newest.get()).unwrap_or(u32::MAX);

        // The remaining slots are counted by time, because the chain may be waiting for this node's votes.
        let slots_left = self.slots.saturating_sub(slots_passed);
        let by_chain = self.newest_arrival.after(self.slot_time * slots_left);
        // A shred with a forged slot must not shorten the wait.
        let by_clock = next.arrival.after(self.slot_time * self.slots);
        Some(by_chain.max(by_clock))
    }

    pub(super) fn release(&mut self, now: Now) -> Option<Input> {
        if !now.reached(self.due()?) {
            return None;
        }
        self.delayed.pop_front().map(|shred| shred.input)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT_TIME: Duration = Duration::from_millis(100);

    fn lagging(slots: u32) -> Lag {
        let mut lag = Lag::default();
        lag.set(slots, SLOT_TIME);
        lag
    }

    fn shred() -> Input {
        Input::Shred {
            from: sundog_turbine::Sender::Peer(Default::default()),
            bytes: Default::default(),
        }
    }

    fn at(ms: u64) -> Now {
        Now::default().after(Duration::from_millis(ms))
    }

    /// Feeds one shred for each of 200 slots of this length, and returns how many are still held.
    fn slots_behind(lag: &mut Lag, slot_ms: u64) -> usize {
        for slot in 1..=200 {
            let now = at(slot * slot_ms);
            while lag.release(now).is_some() {}
            assert!(lag.delay(now, Slot::new(slot), shred()).is_none());
        }
        lag.delayed.len()
    }

    #[test]
    fn the_node_stays_as_far_behind_when_slots_take_longer_than_planned() {
        assert_eq!(
            [100, 150, 199, 300].map(|slot_ms| slots_behind(&mut lagging(50), slot_ms)),
            [50, 50, 50, 48]
        );
    }

    #[test]
    fn delayed_shreds_are_released_even_if_the_chain_stalls() {
        let mut lag = lagging(50);
        slots_behind(&mut lag, 200);
        while lag.release(at(200 * 200 + 50 * 100)).is_some() {}
        assert_eq!(lag.due(), None);
    }

    #[test]
    fn a_forged_slot_neither_shortens_the_wait_nor_blocks_later_shreds() {
        let mut lag = lagging(50);
        for slot in [1, u64::MAX, 2] {
            lag.delay(at(0), Slot::new(slot), shred());
        }
        assert!(lag.release(at(4_999)).is_none());
        assert_eq!(std::iter::from_fn(|| lag.release(at(5_000))).count(), 3);
    }

    #[test]
    fn a_full_queue_releases_its_oldest_shreds_early_and_loses_none() {
        let mut lag = lagging(10);
        let now = Now::default();
        assert_eq!((0..DELAYED_MAX + 3).filter_map(|_| lag.admit(now, shred())).count(), 3);
        assert!(lag.release(now).is_none());
        lag.set(0, SLOT_TIME);
        assert_eq!(std::iter::from_fn(|| lag.release(now)).count(), DELAYED_MAX);
    }
}
