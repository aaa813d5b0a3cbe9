//! Keeps a node behind: shreds reach it late. Votes come in time, so it knows that it is behind.
//!
//! The lag is a number of slots. Slots last longer than planned on a busy machine, so a fixed delay would keep the node
//! fewer slots behind there. The wait follows the slots of the arriving shreds instead.

use crate::Input;
use std::{collections::VecDeque, time::Duration};
use sundog_types::{Now, Slot, shred::View};

/// The most shreds held back, 80 MB. When it is full, the oldest is let in early.
const HELD_MAX: usize = 65_536;

#[derive(Default)]
pub(super) struct Lag {
    slots: u32,
    slot_time: Duration,
    /// The highest slot of any shred so far.
    newest: Slot,
    /// When the first shred of that slot came.
    newest_came: Now,
    held: VecDeque<Held>,
}

struct Held {
    input: Input,
    slot: Slot,
    came: Now,
    /// The highest slot when it came. The wait starts there, so that a shred of an old slot waits as long as any other.
    newest: Slot,
}

impl Lag {
    /// Zero slots end the lag.
    pub(super) const fn set(&mut self, slots: u32, slot_time: Duration) {
        self.slots = slots;
        self.slot_time = slot_time;
    }

    /// What goes into the node now.
    pub(super) fn admit(&mut self, now: Now, input: Input) -> Option<Input> {
        let slot = |bytes| View::read(bytes).map(|shred| shred.slot()).unwrap_or_default();
        match &input {
            Input::Shred { bytes, .. } if self.slots > 0 => self.hold(now, slot(bytes), input),
            // Repair fills holes in what was let in, and must not bring the node ahead.
            Input::RepairResponse { bytes, .. } if self.held.front().is_some_and(|next| slot(bytes) >= next.slot) => {
                None
            }
            _ => Some(input),
        }
    }

    /// Returns the oldest shred if there is no room for this one.
    fn hold(&mut self, now: Now, slot: Slot, input: Input) -> Option<Input> {
        if slot > self.newest {
            (self.newest, self.newest_came) = (slot, now);
        }
        self.held.push_back(Held {
            input,
            slot,
            came: now,
            newest: self.newest,
        });

        let is_full = self.held.len() > HELD_MAX;
        self.held.pop_front_if(|_| is_full).map(|held| held.input)
    }

    pub(super) fn due(&self) -> Option<Now> {
        let next = self.held.front()?;
        let slots_passed = u32::try_from(self.newest.get() - next.newest.get()).unwrap_or(u32::MAX);

        // The remaining slots are counted by time, because the chain may be waiting for this node's votes.
        let by_chain = self
            .newest_came
            .after(self.slot_time * self.slots.saturating_sub(slots_passed));
        Some(by_chain.max(next.came.after(self.slot_time * self.slots)))
    }

    pub(super) fn release(&mut self, now: Now) -> Option<Input> {
        let is_due = now.reached(self.due()?);
        self.held.pop_front_if(|_| is_due).map(|held| held.input)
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
            assert!(lag.hold(now, Slot::new(slot), shred()).is_none());
        }
        lag.held.len()
    }

    #[test]
    fn the_node_stays_as_far_behind_when_slots_take_longer_than_planned() {
        assert_eq!(
            [100, 150, 199, 300].map(|slot_ms| slots_behind(&mut lagging(50), slot_ms)),
            [50, 50, 50, 48]
        );
    }

    #[test]
    fn a_chain_that_stands_still_does_not_hold_shreds_for_good() {
        let mut lag = lagging(50);
        slots_behind(&mut lag, 200);
        while lag.release(at(200 * 200 + 50 * 100)).is_some() {}
        assert_eq!(lag.due(), None);
    }

    #[test]
    fn a_forged_slot_neither_shortens_the_wait_nor_blocks_later_shreds() {
        let mut lag = lagging(50);
        for slot in [1, u64::MAX, 2] {
            lag.hold(at(0), Slot::new(slot), shred());
        }
        assert!(lag.release(at(4_999)).is_none());
        assert_eq!(std::iter::from_fn(|| lag.release(at(5_000))).count(), 3);
    }

    #[test]
    fn a_full_queue_releases_its_oldest_shreds_early_and_loses_none() {
        let (mut lag, now) = (lagging(10), Now::default());
        assert_eq!((0..HELD_MAX + 3).filter_map(|_| lag.admit(now, shred())).count(), 3);
        assert!(lag.release(now).is_none());
        lag.set(0, SLOT_TIME);
        assert_eq!(std::iter::from_fn(|| lag.release(now)).count(), HELD_MAX);
    }
}
