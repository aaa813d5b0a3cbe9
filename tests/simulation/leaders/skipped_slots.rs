//! Gaps: many slots in a row without a block, because every node that could make one was halted. Nodes that were up go
//! on, and nodes that were away get across the gap.

use crate::support::{PATIENCE, holds, root, run_for, run_to_root};
use std::time::Duration;
use sundog_faults::Order;
use sundog_sim::{Network, World, WorldConfig};
use sundog_turbine::sync::Refusal;

/// Validators with slots of a tenth of a second on a fast network, and a machine without stake that is started later.
fn world(seed: u64, slots_per_epoch: u64, stakes: [u64; 3]) -> World {
    sundog_shell::log_to_stderr("off");
    let network = Network {
        delay_min: Duration::from_millis(2),
        delay_max: Duration::from_millis(8),
        loss_ppm: 0,
    };
    let (slot, stakes) = (Duration::from_millis(100), [&stakes[..], &[0]].concat());
    let mut world = World::new(WorldConfig {
        seed,
        stakes,
        slots_per_epoch,
        slot,
        network,
        ..WorldConfig::default()
    });
    world.kill(NEWCOMER);
    world
}

const NEWCOMER: usize = 3;
const EPOCH: u64 = 8_192;
const STAKES: [u64; 3] = [1_000, 600, 400];

/// Halts machines for `slots` slots.
fn halt(world: &mut World, hosts: &[usize], slots: u32) {
    hosts.iter().for_each(|host| world.pause(*host));
    run_for(world, world.config.slot * slots);
    hosts.iter().for_each(|host| world.resume(*host));
}

/// The longest distance, in slots, from a block to its parent on a node's rooted chain.
fn longest_gap(world: &World, host: usize) -> u64 {
    let chain = world.hosts[host].rooted_chain(root(world, host));
    chain
        .windows(2)
        .map(|pair| pair[1].get() - pair[0].get())
        .max()
        .unwrap_or_default()
}

/// Runs until these nodes have rooted what the first node has rooted at the call, and 40 slots more.
fn run_on(world: &mut World, hosts: &[usize]) {
    let target = root(world, 0).get() + 40;
    let done = world.run_until(PATIENCE, |world| {
        hosts.iter().all(|host| root(world, *host).get() >= target)
    });
    assert!(
        done,
        "seed {}: not all are at {target}: {:?}",
        world.config.seed,
        world.outcome()
    );
    holds(world);
}

/// The reasons for which a node dropped peers in bulk sync.
fn refused(world: &World, host: usize) -> Vec<Refusal> {
    let metrics = &world.hosts[host].observed.view.as_ref().expect("it runs").sync;
    Refusal::ALL
        .iter()
        .copied()
        .filter(|why| metrics.refused[*why] > 0)
        .collect()
}

/// A leader that was about to begin its slot when it was halted begins it afterwards, and no slot is skipped. These
/// seeds halt the nodes at other moments.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_that_was_away_and_a_new_one_get_across_a_gap_of_any_length() {
    for (seed, slots) in [(902, 300), (903, 1_000), (905, 7_000)] {
        let mut world = world(seed, EPOCH, STAKES);
        run_to_root(&mut world, 8);
        world.kill(2);
        run_on(&mut world, &[0, 1]);
        halt(&mut world, &[0, 1], slots);
        // The root may be 40 slots further and still below the gap, since a third node's slots are empty.
        run_on(&mut world, &[0, 1]);
        run_on(&mut world, &[0, 1]);
        let gap = longest_gap(&world, 0);
        assert!(
            gap + 20 >= u64::from(slots.min(800)),
            "after {slots} slots the gap is {gap}"
        );
        world.start(2);
        world.start(NEWCOMER);
        run_on(&mut world, &[0, 1, 2, NEWCOMER]);
        assert_eq!(
            (refused(&world, 2), refused(&world, NEWCOMER)),
            (vec![], vec![]),
            "seed {seed}: all were honest"
        );
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_cluster_resumes_after_all_its_nodes_were_paused() {
    for (seed, slots) in [(911, 300), (913, 3_050), (915, 20_000)] {
        let mut world = world(seed, EPOCH, STAKES);
        run_to_root(&mut world, 8);
        halt(&mut world, &[0, 1, 2], slots);
        run_on(&mut world, &[0, 1, 2]);
        world.start(NEWCOMER);
        run_on(&mut world, &[0, 1, 2, NEWCOMER]);
    }
}

/// One node has two thirds of the stake. If two nodes had to agree, each could lock itself out on its own fork for
/// longer than such short epochs last.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn skipped_slots_may_span_an_epoch_boundary_or_whole_epochs() {
    for (seed, first, slots) in [
        (921, 40, 60),
        (922, 70, 130),
        (923, 90, 300),
        (924, 100, 1_000),
        (927, 126, 300),
    ] {
        let mut world = world(seed, 128, [1_400, 300, 300]);
        run_to_root(&mut world, first);
        world.kill(2);
        run_on(&mut world, &[0, 1]);
        halt(&mut world, &[0, 1], slots);
        run_on(&mut world, &[0, 1]);
        world.start(2);
        world.start(NEWCOMER);
        run_on(&mut world, &[0, 1, 2, NEWCOMER]);
        assert_eq!(
            (refused(&world, 2), refused(&world, NEWCOMER)),
            (vec![], vec![]),
            "seed {seed}: all were honest"
        );
    }
}

#[test]
fn the_leader_schedule_lasts_until_half_of_the_stake_is_back() {
    let mut world = world(931, 64, STAKES);
    run_to_root(&mut world, 8);
    world.kill(0);
    run_for(&mut world, Duration::from_secs(30));
    world.start(0);
    run_to_root(&mut world, 140);
    holds(&world);
}

/// For 64 slots, a validator that replays blocks without voting looks like one that is locked out and needs more of
/// them. This schedule is only one epoch ahead, and the votes stop just before the next one would become known.
#[test]
fn a_cluster_that_runs_out_of_leaders_says_so() {
    let mut world = world(931, 64, STAKES);
    assert!(world.run_until(PATIENCE, |world| world.clock_slot().get() >= 62));
    world
        .act(&"withhold 0 votes".parse::<Order>().expect("a command").verb)
        .expect("node 0 runs");
    let leaderless = |world: &World| world.hosts[1].observed.view.as_ref().expect("it runs").leaderless;
    run_for(&mut world, Duration::from_secs(5));
    assert_eq!(leaderless(&world), None, "blocks are still made");
    assert!(
        world.run_until(PATIENCE, |world| leaderless(world).is_some()),
        "{:?}",
        world.outcome()
    );
    let message = leaderless(&world).expect("it was just seen").to_string();
    assert!(
        message.contains("from slot 128 on") && message.contains("--hard-fork"),
        "{message}"
    );
}

/// The genesis is that of `localnet --fast --slots-per-epoch 128`. The pause begins just before a root would have made
/// further leaders known.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn short_epochs_go_on_after_half_of_the_stake_paused_for_most_of_one() {
    for (seed, first) in [(941, 108), (943, 126)] {
        let (slot, leaders_ahead) = (Duration::from_millis(100), Some(256));
        let mut world = World::new(WorldConfig {
            seed,
            slot,
            slots_per_epoch: 128,
            leaders_ahead,
            ..WorldConfig::default()
        });
        run_to_root(&mut world, first);
        halt(&mut world, &[0], 90);
        run_to_root(&mut world, 260);
        holds(&world);
    }
}
