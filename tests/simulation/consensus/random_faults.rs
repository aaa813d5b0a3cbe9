//! Random faults on whole nodes: partitions, one-way cuts, power cuts, loss, wrong clocks and fast recorders at random
//! moments. During a storm no roots may conflict; after it all nodes must agree. `full_node_chaos` runs a hundred
//! seeds of chaos.

use crate::support::{Dice, agrees_after, holds, run_for, run_to_root};
use std::time::Duration;
use sundog_sim::{Network, World, WorldConfig};

/// Applies a random fault to a cluster.
fn strike(world: &mut World, dice: &mut Dice) {
    let nodes = world.hosts.len();
    let mut pick = |below: usize| usize::try_from(dice.roll(below as u64)).expect("small");
    let (one, other) = (pick(nodes), pick(nodes));
    match pick(8) {
        0 => world.part(&[&[one]]),
        1 => world.part(&[&[one, other]]),
        2 => world.part(&[&[one], &[(one + 1) % nodes]]),
        3 if one != other => world.cut_one_way(one, other),
        4 => world.skew(one, [-2_000, -100, 0, 100, 2_000][pick(5)]),
        5 => world.poh_rate(one, [90, 100, 110][pick(3)]),
        6 => {
            let running = world.hosts[one].node.is_some();
            if running { world.kill(one) } else { world.start(one) }
        }
        _ => world.heal(),
    }
}

/// Runs a cluster of three or four nodes through a storm of five seconds, and checks that it recovers.
fn storm(seed: u64) {
    storm_with(seed, Duration::from_millis(200));
}

/// Like [`storm`], with slots of this length.
fn storm_with(seed: u64, slot: Duration) {
    let mut dice = Dice(seed);
    let stakes = [
        vec![1_000, 600, 400],
        vec![500, 500, 500],
        vec![700, 650, 650],
        vec![400, 400, 400, 400],
    ];
    let stakes = stakes[usize::try_from(seed % 4).expect("small")].clone();
    let loss_ppm = u32::try_from(dice.roll(3) * 20_000).expect("small");
    let delay_max = Duration::from_millis(2 + dice.roll(20));
    let network = Network {
        delay_min: Duration::from_millis(1),
        delay_max,
        loss_ppm,
    };
    let mut world = World::new(WorldConfig {
        seed,
        slot,
        network,
        stakes,
        ..WorldConfig::default()
    });
    run_to_root(&mut world, 1);
    for _ in 0..8 {
        strike(&mut world, &mut dice);
        run_for(
            &mut world,
            Duration::from_micros(dice.roll(6 * u64::try_from(slot.as_micros()).expect("short"))),
        );
    }
    holds(&world);
    world.heal();
    for host in 0..world.hosts.len() {
        world.skew(host, 0);
        world.poh_rate(host, 100);
        if world.hosts[host].node.is_none() {
            world.start(host);
        }
    }
    agrees_after(&mut world);
}

/// A little more than a third of the stake votes far ahead on its own fork. The others must not take that as a sign
/// that they are behind: unless they make blocks on the fork that binds most of the stake, nothing is rooted again.
#[test]
fn a_third_far_ahead_on_another_fork_does_not_stop_block_production() {
    storm_with(610, Duration::from_millis(80));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn roots_never_conflict_under_random_faults_and_all_nodes_agree_afterward() {
    (600..610).for_each(storm);
}

#[test]
fn nodes_agree_in_time_with_usual_and_with_short_slots() {
    storm(0);
    storm_with(1, Duration::from_millis(80));
}
