//! Whether a Tower BFT leader that is late still leads its slots.

use super::*;
use crate::{
    replay::{bank_forks::Block, progress::Replaying},
    slot_clock::{
        stalls::Elapsed,
        view::{Expected, Stopped},
    },
};
use std::time::Duration;

/// The slots that one of two equal validators begins within 40 slot times after `change`.
fn slots_led(change: impl FnOnce(&mut Harness)) -> Vec<u64> {
    let mut harness = Harness::new(Fixture::new(&[1_000, 1_000]));
    harness.begun.clear();
    change(&mut harness);

    for _ in 0..40 {
        harness.fixture.now = harness.fixture.now.after(harness.fixture.clock.slot_time());
        harness.handle(Input::Timeout);
    }
    harness.begun.iter().map(|(slot, _)| *slot).collect()
}

fn stall(harness: &mut Harness) {
    let fixture = &mut harness.fixture;
    fixture.config.timing.shares_machine = false;
    let slot_time = fixture.clock.slot_time();
    let passed = Elapsed {
        running: Duration::ZERO,
        stalled: 2 * slot_time,
    };
    let expected = Expected {
        open: Slot::new(1),
        timeouts: None,
        lacks_header: false,
        is_saving_slots: false,
        awaits_hashes_since: None,
    };

    fixture.now = fixture.now.after(passed.stalled);
    let mut clock = harness
        .consensus
        .first_clock(Slot::ZERO, crate::fixture::START, slot_time);
    let delay = clock.advance(passed, Stopped::default(), &expected, &fixture.clock_view());
    fixture.clock = clock;
    harness.handle(Input::ClockWaited(delay));
}

/// The other validator has begun two blocks beyond the slots that [`slots_led`] covers.
fn move_cluster_ahead(harness: &mut Harness) {
    let other = harness.fixture.keys[0].0.pubkey();
    for slot in [60, 61] {
        harness.fixture.cluster.begun_blocks.add(other, Slot::new(slot));
    }
}

#[test]
fn a_stalled_leader_yields_to_the_cluster_but_not_to_one_stray_block() {
    let led = slots_led(stall);
    assert!(!led.is_empty());

    let after_stray_block = slots_led(|harness| {
        stall(harness);
        harness.fixture.cluster.highest_shred = Slot::new(61);
    });
    assert_eq!(after_stray_block, led);

    let after_progress = slots_led(|harness| {
        stall(harness);
        move_cluster_ahead(harness);
    });
    assert_eq!(after_progress, [0_u64; 0]);
}

#[test]
fn a_leader_does_not_fork_off_while_it_replays_the_clusters_later_block() {
    assert!(!slots_led(move_cluster_ahead).is_empty());

    let while_replaying = slots_led(|harness| {
        move_cluster_ahead(harness);
        let block = Block::Replaying(Replaying::running(Slot::ZERO).into());
        harness.fixture.forks.set(Slot::new(60), block);
    });
    assert_eq!(while_replaying, [0_u64; 0]);
}
