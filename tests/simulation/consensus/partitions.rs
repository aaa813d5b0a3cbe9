//! Networks that are partitioned and heal. This is not tied to a single outage; in December 2020 the cluster stood
//! in three minority partitions that did not rejoin by themselves. Here, while a network is in two halves, in three
//! thirds, or cut one way only, at most one part holds two thirds of the stake and goes on rooting; blocks of the
//! others are abandoned or adopted. After it heals, all agree on a new root within 64 slots after the longest lockout
//! that kept them apart is over, and no two nodes have rooted conflicting blocks.

use crate::support::{agrees_after, finalized, holds, run_for, run_to_root, sample};
use std::time::Duration;
use sundog_sim::{World, WorldConfig};

/// Validators with these stakes.
fn cluster(seed: u64, stakes: &[u64]) -> World {
    sundog_shell::log_to_stderr("off");
    World::new(WorldConfig {
        seed,
        stakes: stakes.to_vec(),
        ..WorldConfig::default()
    })
}

/// Partitions a cluster for `slots` slots, heals it, and asserts that it recovers in time. Returns the finalized slots
/// of all nodes after 20 slots of the partition, and at its end.
fn parted(world: &mut World, slots: u32, cut: impl FnOnce(&mut World)) -> [Vec<u64>; 2] {
    run_to_root(world, 12);
    cut(world);
    let slot = world.config.slot;
    run_for(world, slot * 20);
    let all = 0..world.hosts.len();
    let early = all.clone().map(|host| finalized(world, host)).collect();
    run_for(world, slot * slots.saturating_sub(20));
    holds(world);
    let late = all.map(|host| finalized(world, host)).collect();
    world.heal();
    agrees_after(world);
    [early, late]
}

/// Each side leads half of the slots, so 90 slots would be enough to fill a tower on its own fork.
#[test]
fn two_equal_validators_finalize_nothing_apart_and_agree_after_the_heal() {
    let mut world = cluster(204, &[500, 500]);
    let [early, late] = parted(&mut world, 90, |world| world.part(&[&[0], &[1]]));
    assert_eq!(early, late, "neither has two thirds");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn two_halves_finalize_nothing_and_together_again_they_agree() {
    for seed in [201, 202, 203] {
        let mut world = cluster(seed, &[500, 500, 500, 500]);
        let [early, late] = parted(&mut world, 100, |world| world.part(&[&[0, 1], &[2, 3]]));
        assert_eq!(early, late, "seed {seed}: neither half has two thirds");
    }
}

#[test]
fn three_thirds_finalize_nothing_and_together_again_they_agree() {
    for seed in sample(1, [211, 212]) {
        let mut world = cluster(seed, &[500, 500, 500]);
        let [early, late] = parted(&mut world, 100, |world| world.part(&[&[0], &[1], &[2]]));
        assert_eq!(early, late, "seed {seed}: no third has two thirds");
    }
}

#[test]
fn a_supermajority_keeps_finalizing_and_the_minority_rejoins_it() {
    let mut world = cluster(221, &[1_000, 600, 400]);
    let [early, late] = parted(&mut world, 120, |world| world.part(&[&[0, 1]]));
    assert!(
        late[0] >= early[0] + 60 && late[1] >= early[1] + 60,
        "eighty percent finalize: {early:?} to {late:?}"
    );
    assert_eq!(early[2], late[2], "twenty percent do not");
}

#[test]
fn a_node_that_cannot_send_does_not_stop_the_cluster_and_rejoins() {
    let mut world = cluster(231, &[1_000, 600, 400]);
    let [early, late] = parted(&mut world, 120, |world| {
        world.cut_one_way(2, 0);
        world.cut_one_way(2, 1);
    });
    assert!(
        late[0] >= early[0] + 60 && late[2] >= early[2] + 60,
        "it follows: {early:?} to {late:?}"
    );
}

#[test]
fn a_node_that_cannot_receive_does_not_stop_the_cluster_and_rejoins() {
    let mut world = cluster(232, &[1_000, 600, 400]);
    let [early, late] = parted(&mut world, 120, |world| {
        world.cut_one_way(0, 2);
        world.cut_one_way(1, 2);
    });
    assert!(late[0] >= early[0] + 60, "the others go on: {early:?} to {late:?}");
}

#[test]
fn a_one_way_cut_between_two_nodes_is_bridged_by_the_third() {
    let mut world = cluster(233, &[700, 700, 700]);
    let [early, late] = parted(&mut world, 120, |world| world.cut_one_way(0, 1));
    for host in 0..3 {
        assert!(late[host] >= early[host] + 40, "node {host}: {early:?} to {late:?}");
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_partition_that_moves_three_times_leaves_one_chain() {
    let mut world = cluster(241, &[500, 500, 500, 500]);
    run_to_root(&mut world, 12);
    for groups in [[[0, 1], [2, 3]], [[0, 2], [1, 3]], [[0, 3], [1, 2]]] {
        world.part(&[&groups[0], &groups[1]]);
        run_for(&mut world, Duration::from_secs(12));
        holds(&world);
    }
    world.heal();
    agrees_after(&mut world);
}
