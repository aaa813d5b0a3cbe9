//! A leader makes two valid versions of its block, and the smaller part of the stake executes the one that loses. These
//! nodes discard it with everything that they built on it, fetch the other version, and go on.

use crate::support::{
    PATIENCE,
    duplicates::{LOSERS, WINNERS, all_go_on, away_for, forked_with, run_to_lie, seeds, standing},
    run_for,
};
use std::time::Duration;
use sundog_sim::World;
use sundog_types::Slot;

/// A world in which the leader made two versions, and neither part has heard of the other's version; and the slot.
fn forked(seed: u64) -> (World, Slot) {
    forked_with(seed, |_| {})
}

/// Asserts that no node froze another version of a slot in the same run without reporting first that it discards the
/// old one.
fn told_before_frozen_anew(world: &World) {
    let seed = world.config.seed;
    assert!(
        world.hosts.iter().all(|host| host.observed.refrozen.is_empty()),
        "seed {seed}: what is thrown away is told"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_minority_and_the_equivocating_leader_replace_the_losing_duplicate() {
    for seed in seeds(&[61, 62, 63]) {
        let (mut world, slot) = forked(seed);
        run_for(&mut world, Duration::from_secs(2));
        world.heal();
        all_go_on(&mut world, &[slot]);
        told_before_frozen_anew(&world);
        for loser in LOSERS {
            assert!(
                world.hosts[loser].observed.lost.contains_key(&slot),
                "seed {seed}: node {loser} threw its version away"
            );
        }
        for winner in WINNERS {
            assert!(
                world.hosts[winner].observed.lost.is_empty(),
                "seed {seed}: node {winner} had nothing to throw away"
            );
        }
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn returning_nodes_detect_the_losing_duplicate_from_the_winners_descendants() {
    for seed in seeds(&[71, 72, 73]) {
        let (mut world, slot) = forked(seed);
        run_for(&mut world, Duration::from_secs(2));
        away_for(&mut world, 20);
        all_go_on(&mut world, &[slot]);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn nodes_that_return_long_after_their_duplicate_lost_follow_the_cluster() {
    for seed in seeds(&[91, 92]) {
        let (mut world, slot) = forked(seed);
        run_for(&mut world, Duration::from_secs(4));
        away_for(&mut world, 150);
        all_go_on(&mut world, &[slot]);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_crash_during_the_replacement_leaves_nothing_of_the_losing_duplicate() {
    for seed in seeds(&[81, 82, 83]) {
        let (mut world, slot) = forked(seed);
        run_for(&mut world, Duration::from_secs(1));
        world.heal();
        for loser in LOSERS {
            let lost = world.run_until(PATIENCE, |world| world.hosts[loser].observed.lost.contains_key(&slot));
            assert!(lost, "seed {seed}: node {loser} throws its version away");
            world.kill(loser);
            world.start(loser);
        }
        all_go_on(&mut world, &[slot]);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn consecutive_losing_duplicates_are_each_replaced() {
    for seed in seeds(&[101, 103]) {
        let (mut world, first) = forked(seed);
        let mut slots = vec![first];
        for _ in 0..2 {
            // A node that hears of two versions before it has voted votes for neither.
            run_for(&mut world, Duration::from_secs(1));
            world.heal();
            let last = slots[slots.len() - 1];
            let replaced = |world: &World| {
                LOSERS
                    .into_iter()
                    .all(|loser| world.hosts[loser].observed.lost.contains_key(&last))
            };
            let done = world.run_until(PATIENCE, replaced);
            assert!(done, "seed {seed}: {last} is thrown away: {}", standing(&world, last));
            slots.push(run_to_lie(&mut world, last.next()));
        }
        run_for(&mut world, Duration::from_secs(1));
        world.heal();
        all_go_on(&mut world, &slots);
        told_before_frozen_anew(&world);
    }
}
