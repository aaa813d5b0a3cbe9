//! Votes and leader marks across crashes: power cuts at random moments, checked by an independent oracle.

use crate::support::{Dice, finalized, holds, run_for, run_to_root};
use std::time::Duration;
use sundog_sim::{Network, World, WorldConfig};

/// Eight power cuts at random moments of random nodes; with every other seed, the network loses a twentieth of the
/// packets.
fn cut_the_power(seed: u64) {
    let slot = Duration::from_millis(100);
    let network = Network {
        loss_ppm: if seed.is_multiple_of(2) { 0 } else { 50_000 },
        ..Network::default()
    };
    let mut world = World::new(WorldConfig {
        seed,
        slot,
        network,
        ..WorldConfig::default()
    });
    let mut dice = Dice(seed);
    run_to_root(&mut world, 1);
    for _ in 0..8 {
        run_for(&mut world, Duration::from_micros(dice.roll(1_500_000)));
        let host = usize::try_from(dice.roll(3)).expect("small");
        world.kill(host);
        run_for(&mut world, Duration::from_micros(dice.roll(800_000)));
        world.start(host);
    }
    holds(&world);
    let target = (0..3).map(|host| finalized(&world, host)).max().expect("three") + 40;
    run_to_root(&mut world, target);
    holds(&world);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn power_cuts_cause_no_lockout_violation_and_no_duplicate_block() {
    (100..110).for_each(cut_the_power);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn power_cuts_cause_no_lockout_violation_and_no_duplicate_block_in_more_seeds() {
    (110..120).for_each(cut_the_power);
}
