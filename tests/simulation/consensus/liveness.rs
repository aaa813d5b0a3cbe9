//! Recovery after a fault: within 64 slots after the longest lockout that still binds a node, every running node has a
//! new root, and all have the same chain.

use crate::support::{PATIENCE, agrees_after, clock, finalized, holds, identity, root, run_for, run_to_root, sample};
use std::time::Duration;
use sundog_sim::{World, WorldConfig};
use sundog_types::Slot;

/// Validators with these stakes and slots of a tenth of a second.
fn cluster(seed: u64, stakes: &[u64]) -> World {
    sundog_shell::log_to_stderr("off");
    let slot = Duration::from_millis(100);
    World::new(WorldConfig {
        seed,
        slot,
        stakes: stakes.to_vec(),
        ..WorldConfig::default()
    })
}

/// More than a third of the stake is away. This is not tied to a single outage. On 30 April 2022 a flood of
/// transactions kept votes out, nothing was rooted for seven hours, and nodes that kept every fork since the last root
/// ran out of memory. Here nothing is finalized either, which is right, because the missing nodes may stand on a fork
/// of their own. The rest goes on making blocks with bounded memory, and when the stake is back, all open blocks are
/// settled.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn blocks_continue_unfinalized_in_bounded_memory_without_a_third_of_the_stake() {
    let mut world = cluster(301, &[350, 350, 350, 550]);
    run_to_root(&mut world, 12);
    world.kill(3);
    let slot = world.config.slot;
    run_for(&mut world, slot * 20);
    let stopped: Vec<u64> = (0..3).map(|host| finalized(&world, host)).collect();
    let blocks = world.hosts[0].observed.blocks.len();
    run_for(&mut world, slot * 300);
    assert_eq!(
        stopped,
        (0..3).map(|host| finalized(&world, host)).collect::<Vec<_>>(),
        "65 percent finalize nothing"
    );
    let made = world.hosts[0].observed.blocks.len() - blocks;
    assert!(
        made >= 100,
        "{made} blocks in 300 slots, a third of which have no leader"
    );
    for (number, host) in world.hosts[..3].iter().enumerate() {
        let forks = host.node.as_ref().expect("it runs").bank_forks();
        assert!(
            forks.iter().count() <= 400,
            "node {number} keeps a block per slot at most"
        );
    }
    world.start(3);
    agrees_after(&mut world);
}

/// Every leader of a window is down: its slots stay empty, and the next leader builds on the block before the window.
#[test]
fn when_every_leader_of_a_window_is_dead_the_next_one_builds_across_it() {
    let mut world = cluster(311, &[500, 500, 500, 500]);
    run_to_root(&mut world, 12);
    let view = world.hosts[0].observed.view.clone().expect("a view");
    let window = (view.clock_slot.get() / 4 + 2) * 4;
    let leader = view.leaders.leader(Slot::new(window)).expect("the schedule is known");
    let dead = (0..4)
        .find(|host| identity(&world, *host) == leader)
        .expect("one of them");
    world.kill(dead);
    let passed = world.run_until(PATIENCE, |world| clock(world) > window + 6);
    assert!(passed);
    world.start(dead);
    agrees_after(&mut world);
    let other = (dead + 1) % 4;
    run_to_root(&mut world, window + 8);
    let chain = world.hosts[other].rooted_chain(root(&world, other));
    assert!(
        (window..window + 4).all(|slot| !chain.contains(&Slot::new(slot))),
        "nobody fills a dead leader's slots"
    );
    assert!(
        chain.iter().any(|slot| slot.get() > window + 3),
        "and the chain goes on"
    );
}

/// The leaders of three windows in a row are down at once, whatever their stake.
#[test]
fn the_cluster_recovers_from_dead_leaders_in_three_windows_in_a_row() {
    for seed in sample(1, [312, 313]) {
        let mut world = cluster(seed, &[400, 400, 400, 400, 400]);
        run_to_root(&mut world, 12);
        let view = world.hosts[0].observed.view.clone().expect("a view");
        let first = (view.clock_slot.get() / 4 + 2) * 4;
        let leaders: Vec<_> = (0..3)
            .filter_map(|window| view.leaders.leader(Slot::new(first + window * 4)))
            .collect();
        let dead: Vec<usize> = (0..5)
            .filter(|host| leaders.contains(&identity(&world, *host)))
            .collect();
        dead.iter().for_each(|host| world.kill(*host));
        let slot = world.config.slot;
        run_for(&mut world, slot * 24);
        dead.iter().for_each(|host| world.start(*host));
        agrees_after(&mut world);
    }
}

/// A node's clocks are off by two seconds, which is five slots of a public cluster and twenty of this one.
#[test]
fn a_node_whose_clock_is_two_seconds_wrong_does_not_hold_the_others_up() {
    for (seed, ms) in [(321, 2_000), (322, -2_000)] {
        let mut world = cluster(seed, &[1_000, 600, 400]);
        run_to_root(&mut world, 12);
        world.skew(1, ms);
        let slot = world.config.slot;
        let before = finalized(&world, 0);
        run_for(&mut world, slot * 100);
        assert!(
            finalized(&world, 0) >= before + 50,
            "seed {seed}: the cluster goes on: {:?}",
            world.outcome()
        );
        holds(&world);
        world.skew(1, 0);
        agrees_after(&mut world);
    }
}

/// As in Agave's issue 14140, a leader hashes a tenth faster than the others, and so finishes its slots earlier. It
/// gains no slots by that: its blocks have the same number of ticks, and its slots start at their scheduled times.
#[test]
fn a_leader_whose_proof_of_history_runs_a_tenth_fast_fills_its_slots_and_no_others() {
    let mut world = cluster(331, &[1_000, 600, 400]);
    world.poh_rate(1, 110);
    run_to_root(&mut world, 80);
    holds(&world);
    let chain = world.hosts[0].rooted_chain(root(&world, 0));
    let filled = chain.iter().filter(|slot| slot.get() <= 80).count();
    assert!(filled >= 74, "{filled} of 80 slots carry a block");
    let view = world.hosts[0].observed.view.clone().expect("a view");
    let fast = identity(&world, 1);
    let own = chain
        .iter()
        .filter(|slot| view.leaders.leader(**slot) == Some(fast))
        .count();
    assert!(
        own > 0 && world.hosts.iter().all(|host| host.observed.dead.is_empty()),
        "its blocks are good"
    );
    world.poh_rate(1, 100);
    agrees_after(&mut world);
}

/// 35 % of the stake went far ahead on its own fork while the others were down. These are locked out on another fork,
/// and hold too much stake to be outvoted. When they are back, they must go on extending their own fork, since nothing
/// else can ever be rooted. They must not take the votes far ahead as a sign that they are catching up, and wait for
/// ever.
#[test]
fn a_third_far_ahead_on_another_fork_does_not_stop_locked_out_validators() {
    let mut world = cluster(341, &[700, 650, 650]);
    let slot = world.config.slot;
    run_to_root(&mut world, 12);
    world.part(&[&[0], &[1, 2]]);
    run_for(&mut world, slot * 24);
    [1, 2].into_iter().for_each(|host| world.kill(host));
    run_for(&mut world, slot * 120);
    let ahead = world.hosts[0].observed.voted.last().copied().unwrap_or_default();
    // Both voted for it. Of the blocks after it, each may have known some that the other did not.
    let bound = world.hosts[1]
        .observed
        .voted
        .iter()
        .rev()
        .find(|slot| world.hosts[2].observed.voted.contains(slot));
    let bound = bound.copied().unwrap_or_default();
    assert!(
        ahead.get() > bound.get() + 40,
        "one voted for {ahead}, the others for {bound}"
    );
    assert!(!world.hosts[0].rooted_chain(ahead).contains(&bound), "on another fork");
    world.heal();
    [1, 2].into_iter().for_each(|host| world.start(host));
    agrees_after(&mut world);
    run_to_root(&mut world, ahead.get() + 1);
    assert!(
        world.hosts[0].rooted_chain(root(&world, 0)).contains(&bound),
        "65 % cannot be outvoted"
    );
}
