//! What `/ready` says of nodes that are cut off, and of a cluster that has halted.

use crate::support::{PATIENCE, holds_under, run_for};
use std::time::Duration;
use sundog_faults::{FaultCommand, Flow, LinkFaults, LinkOrder};
use sundog_node::View;
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{
    alpenglow::Scheme,
    health::{Health, Readiness},
};

/// How far a node may be behind and still be ready. The tests cut one off for twice as long.
const DISTANCE_SLOTS: u64 = 32;

fn view(world: &World, host: usize) -> &View {
    world.hosts[host].observed.view.as_ref().expect("it has run")
}

fn states(world: &World) -> Vec<&'static str> {
    (0..world.hosts.len())
        .map(|host| view(world, host).readiness.name())
        .collect()
}

/// Runs until all nodes follow the cluster.
fn all_follow(world: &mut World, setup: Setup) {
    assert!(
        world.run_until(PATIENCE, |world| states(world) == ["following"; 4]),
        "{:?}",
        states(world)
    );
    holds_under(setup, world);
}

fn four(seed: u64, setup: Setup) -> World {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        seed,
        stakes: vec![500; 4],
        setup,
        ..WorldConfig::default()
    });
    assert_eq!(states(&world), ["starting"; 4]);
    all_follow(&mut world, setup);
    world
}

#[test]
fn a_node_that_is_cut_off_is_not_ready_until_it_has_caught_up_again() {
    for setup in [Setup::default(), Setup::alpenglow(Scheme::StandIn)] {
        let mut world = four(40, setup);
        world.part(&[&[3]]);
        world.run_until(Duration::from_secs(17), |world| {
            assert_eq!(states(world)[..3], ["following"; 3]);
            false
        });
        let alone = view(&world, 3);
        assert_eq!(
            (alone.readiness, alone.online_peers),
            (Readiness::CutOff { online_percent: 25 }, 0)
        );
        assert_eq!(alone.health(), Health::Ok, "as in Agave");

        run_for(&mut world, Duration::from_secs(10));
        let missed = view(&world, 0).confirmed.slot();
        world.heal();
        all_follow(&mut world, setup);
        assert!(view(&world, 3).confirmed.slot().get() + DISTANCE_SLOTS >= missed.get());
    }
}

#[test]
fn the_nodes_of_a_halted_cluster_are_ready_also_after_each_restarts() {
    for setup in [Setup::default(), Setup::alpenglow(Scheme::StandIn)] {
        let mut world = four(41, setup);
        [0, 1].into_iter().for_each(|host| world.kill(host));

        // A rolling update goes on to the next node only once the last one is ready.
        let is_halted = |world: &World, host| view(world, host).readiness == Readiness::Halted { online_percent: 50 };
        for host in [3, 2] {
            assert!(
                world.run_until(PATIENCE, |world| is_halted(world, host)),
                "{:?}",
                states(&world)
            );
            world.kill(host);
            world.start(host);
            assert!(!view(&world, host).readiness.is_ready());
            assert!(
                world.run_until(PATIENCE, |world| is_halted(world, host)),
                "{:?}",
                states(&world)
            );
        }

        [1, 0].into_iter().for_each(|host| world.start(host));
        all_follow(&mut world, setup);
    }
}

#[test]
fn a_node_that_gets_nothing_but_gossip_does_not_take_that_for_a_halt() {
    for setup in [Setup::default(), Setup::alpenglow(Scheme::StandIn)] {
        let mut world = four(42, setup);
        let mut order = LinkOrder::one_way(
            None,
            Some(3),
            LinkFaults {
                block: true,
                ..LinkFaults::default()
            },
        );
        order.protocols = Flow::ALL.into_iter().filter(|flow| *flow != Flow::Gossip).collect();
        world.act(&FaultCommand::Link(order)).expect("the node exists");

        run_for(&mut world, Duration::from_secs(25));
        assert_eq!(view(&world, 3).online_peers, 3);
        assert!(!view(&world, 3).readiness.is_ready(), "{:?}", states(&world));
    }
}

#[test]
fn under_alpenglow_a_minority_of_over_a_third_is_cut_off_and_not_halted() {
    let setup = Setup::alpenglow(Scheme::StandIn);
    let mut world = World::new(WorldConfig {
        seed: 44,
        stakes: vec![1_300, 400, 300],
        setup,
        ..WorldConfig::default()
    });
    assert!(world.run_until(PATIENCE, |world| states(world) == ["following"; 3]));
    world.part(&[&[0]]);
    run_for(&mut world, Duration::from_secs(25));
    assert_eq!(states(&world), ["following", "cut-off", "cut-off"]);
}

#[test]
fn an_overloaded_node_that_verifies_no_votes_knows_from_the_blocks_that_it_is_behind() {
    let setup = Setup {
        separate_hosts: true,
        ..Setup::default()
    };
    let mut world = four(45, setup);
    let blocked = LinkOrder::one_way(
        None,
        Some(3),
        LinkFaults {
            block: true,
            ..LinkFaults::default()
        },
    );
    world
        .act(&FaultCommand::Link(LinkOrder {
            protocols: vec![Flow::Gossip],
            ..blocked
        }))
        .expect("a link");
    world.slow_down(3, 10_000);

    let behind = |world: &World| view(world, 0).confirmed.slot().get() - view(world, 3).confirmed.slot().get();
    assert!(
        world.run_until(PATIENCE, |world| world.hosts[0].root() > world.hosts[3].root()
            && behind(world) > 3 * DISTANCE_SLOTS)
    );
    assert!(matches!(view(&world, 3).health(), Health::Behind(_)) && !view(&world, 3).readiness.is_ready());
}
