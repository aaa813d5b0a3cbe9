//! Keeps a node behind: shreds reach it late. Votes come in time, so it knows that it is behind.

use crate::Input;
use std::{collections::VecDeque, time::Duration};
use sundog_types::{Now, Slot, shred::View};

/// The most shreds held back, 80 MB. When it is full, the oldest is let in early.
const HELD_MAX: usize = 65_536;

#[derive(Default)]
pub(super) struct Lag {
    pub(super) delay: Duration,
    /// With the time at which each came, and its slot.
    held: VecDeque<(Now, Slot, Input)>,
}

impl Lag {
    /// What goes into the node now.
    pub(super) fn admit(&mut self, now: Now, input: Input) -> Option<Input> {
        let slot = |bytes| View::read(bytes).map(|shred| shred.slot()).unwrap_or_default();
        match &input {
            Input::Shred { bytes, .. } if !self.delay.is_zero() => {
                self.held.push_back((now, slot(bytes), input));
                let is_full = self.held.len() > HELD_MAX;
                self.held.pop_front_if(|_| is_full).map(|(.., input)| input)
            }
            // Repair fills holes in what was let in, and must not bring the node ahead.
            Input::RepairResponse { bytes, .. }
                if self.held.front().is_some_and(|(_, next, _)| slot(bytes) >= *next) =>
            {
                None
            }
            _ => Some(input),
        }
    }

    pub(super) fn due(&self) -> Option<Now> {
        self.held.front().map(|(came, ..)| came.after(self.delay))
    }

    pub(super) fn release(&mut self, now: Now) -> Option<Input> {
        self.held.pop_front_if(|(came, ..)| now.reached(came.after(self.delay))).map(|(.., input)| input)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn when_it_is_full_the_oldest_shreds_are_let_in_early_and_none_is_lost() {
        let (mut lag, now) = (Lag { delay: Duration::from_secs(1), ..Lag::default() }, Now::default());
        let shred =
            || Input::Shred { from: sundog_turbine::Sender::Peer(Default::default()), bytes: Default::default() };
        assert_eq!((0..HELD_MAX + 3).filter_map(|_| lag.admit(now, shred())).count(), 3);
        assert!(lag.release(now).is_none());
        lag.delay = Duration::ZERO;
        assert_eq!(std::iter::from_fn(|| lag.release(now)).count(), HELD_MAX);
    }
}
