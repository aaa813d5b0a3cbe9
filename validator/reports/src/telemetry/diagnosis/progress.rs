//! Measures how long a node has seen no new confirmed or finalized block.

use crate::telemetry::{Cause, State};

/// A cluster is halted after this many slots without a confirmation: eight leader windows.
const HALTED_SLOTS: u64 = 32;
/// Finalization has stalled after this many slots: four times the depth of a full tower.
const UNFINALIZED_SLOTS: u64 = 128;
/// A stock node's slot moves only with new blocks, so its halt is measured in time: three of the longest slots.
const FROZEN_MS: u64 = 30_000;

/// One node's recent progress, in slots of its own clock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    pub clock: u64,
    pub confirmed: u64,
    pub finalized: u64,
    pub unconfirmed_slots: u64,
    unfinalized_slots: u64,
    /// Slots since anything happened that could end a halt: a change of faults, a lockout or timeout running down, or bulk sync.
    pub idle_slots: u64,
    /// Slots since the faults last changed.
    pub calm_slots: u64,
    clock_moved_at: u64,
    frozen_ms: u64,
}

impl Progress {
    /// Without earlier notes, the last confirmation is assumed to have come right after its block.
    pub(crate) fn starting_at(at: u64, state: &State) -> Self {
        Self {
            clock: state.confirmed,
            confirmed: state.confirmed,
            clock_moved_at: at,
            ..Self::default()
        }
    }

    /// Takes the node's state at the time `at`, in milliseconds.
    pub(crate) fn update(&mut self, at: u64, state: &State) {
        // Only steps forward count, since the clock starts over when no blocks come for long.
        let elapsed = state.clock.saturating_sub(self.clock);
        let count = |slots: u64, starts_over: bool| if starts_over { 0 } else { slots.saturating_add(elapsed) };
        let confirms = state.confirmed != self.confirmed;
        let waits = state
            .holds
            .iter()
            .any(|hold| matches!(hold.cause, Cause::Lockout | Cause::LongTimeout | Cause::Behind));
        self.unconfirmed_slots = count(self.unconfirmed_slots, confirms);
        self.unfinalized_slots = count(self.unfinalized_slots, state.finalized != self.finalized);
        self.idle_slots = count(self.idle_slots, confirms || waits);
        self.calm_slots = count(self.calm_slots, false);
        if state.clock != self.clock {
            self.clock_moved_at = at;
        }
        self.frozen_ms = at.saturating_sub(self.clock_moved_at);
        self.clock = state.clock;
        self.confirmed = state.confirmed;
        self.finalized = state.finalized;
    }

    /// Whether the node has gone long enough without a confirmation to call it a halt.
    pub(crate) const fn has_stopped(&self) -> bool {
        self.unconfirmed_slots >= HALTED_SLOTS || self.frozen_ms >= FROZEN_MS
    }

    /// Whether its finalized slot has moved recently.
    pub(crate) const fn finalizes(&self) -> bool {
        self.unfinalized_slots < UNFINALIZED_SLOTS
    }
}
