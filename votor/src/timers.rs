//! When a node gives up waiting for a slot's block (protocol/alpenglow.md#time).

use std::{collections::BTreeMap, ops::Range, time::Duration};
use sundog_types::{Now, Slot, bounded::before, schedule::LEADER_WINDOW_SLOTS};

/// How long after its slot's end a block may still arrive.
pub const TIMEOUT_MARGIN: Duration = Duration::from_millis(400);
/// After this long without finality the network may be slower than the margin allows, so the margin grows.
const STALL_AFTER: Duration = Duration::from_secs(10);
/// During a stall, each window adds this fraction to the margin: 5%.
const MARGIN_GROWTH_DIVISOR: u32 = 20;
const MARGIN_MAX: Duration = Duration::from_secs(3_600);

/// The slots of the leader window that contains a slot.
#[must_use]
pub fn window_of(slot: Slot) -> Range<Slot> {
    let first = slot.saturating_sub(slot.get() % LEADER_WINDOW_SLOTS);
    first..first.saturating_add(LEADER_WINDOW_SLOTS)
}

pub(crate) fn slots_in(slots: Range<Slot>) -> impl Iterator<Item = Slot> {
    (slots.start.get()..slots.end.get()).map(Slot::new)
}

/// The timeout of each slot that is waiting for its block.
pub(crate) struct Timers {
    /// Only slots above the finalized one have a deadline, and certificates reach only so far beyond that.
    deadlines: BTreeMap<Slot, Now>,
    /// The end of the newest window whose timers were started.
    started_until: Slot,
    /// [`TIMEOUT_MARGIN`], or more during a stall.
    margin: Duration,
    finalized_at: Now,
    /// The last call to [`Self::expire_early`], which also applies to windows that start later.
    early_expiry: Option<(Slot, Now)>,
}

impl Timers {
    pub(crate) const fn new(now: Now) -> Self {
        Self {
            deadlines: BTreeMap::new(),
            started_until: Slot::ZERO,
            margin: TIMEOUT_MARGIN,
            finalized_at: now,
            early_expiry: None,
        }
    }

    /// Sets the deadlines from `first` to the end of its window, unless that window or a later one was already started.
    pub(crate) fn start_window(&mut self, now: Now, first: Slot, slot_time: Duration) {
        let window = window_of(first);
        if window.end <= self.started_until {
            return;
        }
        self.started_until = window.end;

        if now.since(self.finalized_at) >= STALL_AFTER {
            self.margin = (self.margin + self.margin / MARGIN_GROWTH_DIVISOR).min(MARGIN_MAX);
        }

        // A slot's deadline depends on its position in the whole window, even if we join in the middle.
        for (slot, position) in slots_in(window).zip(1..) {
            if slot >= first {
                self.deadlines
                    .insert(slot, now.after(self.margin + slot_time * position));
            }
        }
        if let Some((end, at)) = self.early_expiry {
            self.expire_early(end, at);
        }
    }

    /// Makes the slots before `end` time out by `at`.
    pub(crate) fn expire_early(&mut self, end: Slot, at: Now) {
        self.early_expiry = Some((end, at));
        for (_, deadline) in self.deadlines.range_mut(..end) {
            *deadline = at.min(*deadline);
        }
    }

    /// When the block of a slot is due, if the slot has yet to time out.
    pub(crate) fn slot_end(&self, slot: Slot) -> Option<Now> {
        self.deadlines.get(&slot).map(|deadline| before(*deadline, self.margin))
    }

    pub(crate) fn postpone(&mut self, delay: Duration) {
        for deadline in self.deadlines.values_mut() {
            *deadline = deadline.after(delay);
        }
    }

    /// Cancels the timers up to a final slot, and resets the margin.
    pub(crate) fn on_finalized(&mut self, now: Now, slot: Slot) {
        self.deadlines = self.deadlines.split_off(&slot.next());
        self.margin = TIMEOUT_MARGIN;
        self.finalized_at = now;
    }

    pub(crate) fn take_due(&mut self, now: Now) -> Vec<Slot> {
        self.deadlines
            .extract_if(.., |_, due| now.reached(*due))
            .map(|(slot, _)| slot)
            .collect()
    }

    pub(crate) fn next(&self) -> Option<Now> {
        self.deadlines.values().min().copied()
    }
}
