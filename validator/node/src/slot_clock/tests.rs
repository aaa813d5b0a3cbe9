//! The slot clock, without a node. Slots take 400 ms, and the clock starts at slot 1.

use super::*;
use crate::fixture::{Fixture, START};

const SLOT: Duration = Duration::from_millis(400);

struct Harness {
    fixture: Fixture,
    clock: SlotClock,
    expected: Expected<'static>,
}

impl Harness {
    fn new(limit: Option<u64>) -> Self {
        let anchor = ClockAnchor {
            slot: Slot::new(1),
            at: START,
        };
        let mut fixture = Fixture::with_genesis(&[1_000, 1_000], |genesis| genesis.slots_per_epoch = 64);
        fixture.config.timing.shares_machine = false;
        Self {
            fixture,
            clock: SlotClock::new(anchor, limit.map(Slot::new), SLOT),
            expected: Expected {
                open: anchor.slot,
                timeouts: None,
                lacks_header: false,
                is_saving_slots: false,
                awaits_hashes_since: None,
            },
        }
    }

    /// Lets this many slot times pass, and returns how long the clock has waited.
    fn pass(&mut self, running_slots: u32, stalled_slots: u32) -> Duration {
        let passed = Elapsed {
            running: SLOT * running_slots,
            stalled: SLOT * stalled_slots,
        };
        self.fixture.now = self.fixture.now.after(passed.running + passed.stalled);
        self.clock
            .advance(passed, Stopped::default(), &self.expected, &self.fixture.clock_view())
    }

    /// The same on a shared machine whose clock was stopped for a part of that time, in milliseconds.
    fn pass_on_machine(&mut self, passed_ms: u64, stopped_ms: u64) -> u128 {
        let passed = Elapsed {
            running: Duration::from_millis(passed_ms),
            stalled: Duration::ZERO,
        };
        let stopped = Stopped {
            time: Duration::from_millis(stopped_ms),
            own_work: None,
        };
        self.fixture.config.timing.shares_machine = true;
        self.fixture.now = self.fixture.now.after(passed.running);
        self.clock
            .advance(passed, stopped, &self.expected, &self.fixture.clock_view())
            .as_millis()
    }

    fn slot(&self) -> u64 {
        self.clock
            .slot_at(self.fixture.now, &self.fixture.schedules.leaders)
            .get()
    }

    fn elapsed_slot(&self) -> u64 {
        self.clock
            .elapsed_slot(self.fixture.now, &self.fixture.schedules.leaders)
            .get()
    }
}

#[test]
fn the_clock_does_not_wait_for_a_silent_leader() {
    let mut harness = Harness::new(None);
    assert_eq!(harness.pass(5, 0), Duration::ZERO);
    assert_eq!(harness.slot(), 6);
}

#[test]
fn the_clock_waits_during_a_stall_and_catching_up_takes_back_no_more_than_that() {
    let mut harness = Harness::new(None);
    assert!(!harness.clock.can_catch_up());
    assert_eq!(harness.pass(0, 3), SLOT * 3);
    assert_eq!(harness.slot(), 1);

    harness.clock.catch_up(1);
    assert_eq!(harness.slot(), 2);
    harness.clock.catch_up(100);
    assert_eq!(harness.slot(), 4);
    assert!(!harness.clock.can_catch_up());
}

#[test]
fn on_a_shared_machine_the_clock_waits_only_while_a_block_is_overdue_and_the_machines_clock_is_stopped() {
    let mut harness = Harness::new(None);
    assert_eq!(harness.pass_on_machine(300, 300), 0);
    assert_eq!(harness.pass_on_machine(1_000, 1_000), 800);
    assert_eq!(harness.pass_on_machine(1_000, 0), 0);
    assert_eq!(harness.pass_on_machine(1_000, 700), 700);
    assert_eq!(harness.slot(), 5);
}

#[test]
fn a_timeout_that_a_stopped_clock_has_nearly_reached_is_not_polled_at_once() {
    let mut harness = Harness::new(None);
    harness.pass_on_machine(1_000, 1_000);
    let after = |us| harness.fixture.now.after(Duration::from_micros(us));
    let wakeups = [START, after(1), after(5_000)].map(|due| harness.clock.wakeup_for(due));
    assert_eq!(wakeups, [START, after(2_000), after(5_000)]);
}

#[test]
fn the_clock_starts_over_after_half_of_the_known_schedule() {
    let mut harness = Harness::new(None);
    assert_eq!(harness.fixture.schedules.leaders.known_end(), Slot::new(128));
    harness.pass(62, 0);
    assert_eq!(harness.slot(), 63);
    harness.pass(1, 0);
    assert_eq!(harness.slot(), 1);
}

#[test]
fn the_clock_stays_at_its_limit_while_elapsed_time_goes_on() {
    let mut harness = Harness::new(Some(4));
    harness.pass(9, 0);
    assert_eq!((harness.slot(), harness.elapsed_slot()), (4, 10));
}

#[test]
fn the_reserve_sets_the_clock_back_while_elapsed_time_goes_on() {
    let mut harness = Harness::new(None);
    harness.expected.is_saving_slots = true;
    assert_eq!(harness.pass(9, 0), SLOT * 8);
    assert_eq!((harness.slot(), harness.elapsed_slot()), (2, 10));
}

#[test]
fn a_wait_for_hashes_includes_a_stall_only_once() {
    let mut harness = Harness::new(None);
    harness.expected.awaits_hashes_since = Some(START);
    assert_eq!(harness.pass(2, 3), SLOT * 5);
}
