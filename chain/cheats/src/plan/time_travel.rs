//! The cheats that move, pause and reset the clock.
//!
//! No slot is skipped. Each cheat changes the [`Offset`] from the ledger's own clock, and derives the Clock sysvar from it.

use super::Draft;
use crate::{
    Destination, Refusal, TIMELINE, Timeline,
    clock::{LEDGER_CLOCK, Offset},
    gate_schedule::{GATE_SCHEDULE, GateSchedule},
};
use solana_account::Account;
use solana_clock::Clock;
use solana_sdk_ids::sysvar;

/// The end of the year 9999. Date libraries fail on later timestamps.
const TIMESTAMP_MAX: i64 = 253_402_300_799;

/// The highest slot that a cheat can set. JavaScript rounds larger numbers.
const SLOT_MAX: u64 = 1 << 53;

/// The longest hold, in seconds. The ledger's clock trails the sender's by about one, unless a fault skews them.
const HOLD_SECONDS_MAX: i64 = 3;

/// The clock's state while a cheat changes it.
struct Travel {
    /// The Clock sysvar before the cheat.
    shown: Clock,
    offset: Offset,
    timeline: Option<Timeline>,
    gates: GateSchedule,
}

impl Travel {
    /// Moves the slot forward. A slot that has passed changes nothing.
    fn reach_slot(&mut self, slot: u64) -> Result<(), Refusal> {
        if slot > SLOT_MAX {
            return Err(Refusal::TooFar);
        }
        let distance = slot.saturating_sub(self.offset.ledger.slot + self.offset.slots);
        self.offset.slots += distance;
        self.gates.follow_travel(self.offset.ledger.slot, distance);

        let Some(timeline) = &mut self.timeline else {
            return Ok(());
        };
        if distance > 0 {
            timeline.jump(self.offset.ledger.slot, self.offset.slots);
        }
        timeline.paused_at = timeline.paused_at.map(|paused| paused.max(slot));
        Ok(())
    }

    fn add_seconds(&mut self, seconds: i64) {
        if self.offset.paused_at.is_none() && seconds > 0 {
            // During a hold, the offset is lower than the time that is shown.
            self.offset.seconds = self
                .shown
                .unix_timestamp
                .saturating_sub(self.offset.ledger.unix_timestamp);
        }
        self.offset.seconds = self.offset.seconds.saturating_add(seconds);
        self.offset.paused_at = self.offset.paused_at.map(|timestamp| timestamp.saturating_add(seconds));
    }

    fn set_time(&mut self, timestamp: i64) {
        self.offset.seconds = timestamp.saturating_sub(self.offset.ledger.unix_timestamp);
        self.offset.paused_at = self.offset.paused_at.map(|_| timestamp);
        self.shown.unix_timestamp = timestamp;
        self.shown.epoch_start_timestamp = self.shown.epoch_start_timestamp.min(timestamp);
    }
}

impl Draft<'_> {
    /// The Clock sysvar as programs see it.
    pub(super) fn shown_clock(&self) -> Clock {
        self.get(&sysvar::clock::ID)
            .and_then(|clock| bincode::deserialize(&clock.data).ok())
            .unwrap_or_default()
    }

    fn read_clock(&self) -> Travel {
        let shown = self.shown_clock();
        let stored = self.get(&LEDGER_CLOCK).as_ref().and_then(Offset::read);
        let offset = stored.unwrap_or_else(|| Offset {
            ledger: shown.clone(),
            ..Offset::default()
        });
        let timeline = self.get(&TIMELINE).as_ref().and_then(Timeline::read);
        Travel {
            shown,
            offset,
            timeline,
            gates: self.gate_schedule(),
        }
    }

    /// The block's ledger slot, and how far its number is ahead of that.
    pub(super) fn ledger_position(&self) -> (u64, u64) {
        let Offset { ledger, slots, .. } = self.read_clock().offset;
        (ledger.slot, slots)
    }

    fn write_clock(&mut self, travel: &Travel) -> Result<(), Refusal> {
        let clock = travel
            .offset
            .show_on(travel.timeline.as_ref(), &travel.shown, &self.state.pace());
        if clock.unix_timestamp > TIMESTAMP_MAX {
            return Err(Refusal::TooFar);
        }

        let data = bincode::serialize(&clock).expect("plain numbers always encode");
        self.put(
            sysvar::clock::ID,
            Account {
                data,
                ..self.get(&sysvar::clock::ID).unwrap_or_default()
            },
        );
        self.put(LEDGER_CLOCK, travel.offset.to_account());
        if let Some(timeline) = &travel.timeline {
            self.put(TIMELINE, timeline.to_account());
        }
        if travel.gates != self.gate_schedule() {
            self.put(GATE_SCHEDULE, travel.gates.to_account());
        }
        Ok(())
    }

    /// Moves the slot and the time forward together.
    pub(super) fn travel(&mut self, destination: Destination) -> Result<(), Refusal> {
        let mut travel = self.read_clock();
        let now = &travel.shown;
        let pace = self.state.pace();

        let to_slot = |slot: u64| {
            let slots = slot.saturating_sub(now.slot);
            (slots, pace.seconds(slots))
        };
        let (slots, seconds) = match destination {
            Destination::Slot(slot) => to_slot(slot),
            Destination::Epoch(epoch) => to_slot(pace.schedule.get_first_slot_in_epoch(epoch)),
            Destination::Timestamp(timestamp) => {
                let seconds = timestamp.saturating_sub(now.unix_timestamp).max(0);
                (pace.slots(seconds), seconds)
            }
        };

        travel.reach_slot(travel.shown.slot.saturating_add(slots))?;
        travel.add_seconds(seconds);
        self.write_clock(&travel)
    }

    /// Stops the clock at its present value, or lets it run on from there.
    pub(super) fn pause(&mut self, pauses: bool) -> Result<(), Refusal> {
        let mut travel = self.read_clock();
        let now = travel.shown.unix_timestamp;
        travel.offset.seconds = now.saturating_sub(travel.offset.ledger.unix_timestamp);
        travel.offset.paused_at = pauses.then_some(now);
        if let Some(timeline) = &mut travel.timeline {
            timeline.paused_at = pauses.then_some(travel.shown.slot);
        }
        self.write_clock(&travel)
    }

    pub(super) fn set_clock(&mut self, slot: u64, timestamp: i64) -> Result<(), Refusal> {
        let mut travel = self.read_clock();
        travel.reach_slot(slot)?;
        travel.set_time(timestamp);
        self.write_clock(&travel)
    }

    /// Keeps the timestamp still until the ledger's clock reaches `until`. Slots continue.
    pub(super) fn hold_time(&mut self, until: i64) -> Result<(), Refusal> {
        let mut travel = self.read_clock();
        if travel.timeline.is_none() || travel.offset.paused_at.is_some() {
            return Ok(());
        }

        let now = travel.offset.ledger.unix_timestamp;
        let until = until.clamp(now, now.saturating_add(HOLD_SECONDS_MAX));
        travel.offset.seconds = travel.shown.unix_timestamp.saturating_sub(until);
        self.write_clock(&travel)
    }

    /// Moves forward to a slot and a timestamp. A clock that is paused or was set back keeps its time.
    pub(super) fn catch_up(&mut self, slot: u64, timestamp: i64) -> Result<(), Refusal> {
        let mut travel = self.read_clock();
        let keeps_time = travel.offset.paused_at.is_some() || travel.offset.seconds < 0;
        let seconds = if keeps_time {
            0
        } else {
            timestamp.saturating_sub(travel.shown.unix_timestamp).max(0)
        };
        if slot <= travel.shown.slot && seconds == 0 {
            return Ok(());
        }
        travel.reach_slot(slot)?;
        travel.add_seconds(seconds);
        self.write_clock(&travel)
    }

    /// Returns to the ledger's own slot and time.
    pub(super) fn reset_clock(&mut self) -> Result<(), Refusal> {
        let mut travel = self.read_clock();
        let ledger = travel.offset.ledger;
        if let Some(timeline) = &mut travel.timeline {
            if let Some(mut slot_hashes) = self.get(&sysvar::slot_hashes::ID) {
                timeline.slot_hashes_to_ledger(&mut slot_hashes.data);
                self.put(sysvar::slot_hashes::ID, slot_hashes);
            }
            timeline.restart(ledger.slot);
        }

        travel.shown = ledger.clone();
        travel.offset = Offset {
            ledger,
            ..Offset::default()
        };
        self.write_clock(&travel)
    }
}
