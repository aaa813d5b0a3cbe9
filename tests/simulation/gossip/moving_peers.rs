//! Validators that return at new addresses, and know each other only by names that DNS caches.

use crate::support::{PATIENCE, holds_under, run_for, run_to_root, sample};
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use std::time::Duration;
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::alpenglow::Scheme;

/// As long as CoreDNS caches by default.
const DNS_CACHE: Duration = Duration::from_secs(30);
const HOSTS: [usize; 4] = [0, 1, 2, 3];

/// Four equal validators that have rooted some slots, and then stopped. No half of them can confirm a block.
fn stopped_cluster(seed: u64, setup: Setup) -> World {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        seed,
        stakes: vec![500; 4],
        setup,
        ..WorldConfig::default()
    });
    run_to_root(&mut world, 4);
    HOSTS.into_iter().for_each(|host| world.kill(host));
    world
}

/// Asserts that all nodes root blocks that none of them has made yet.
fn recovers(world: &mut World, setup: Setup) {
    let newest = world
        .hosts
        .iter()
        .filter_map(|host| host.observed.blocks.keys().next_back())
        .max()
        .expect("it has run");
    run_to_root(world, newest.get() + 1);
    holds_under(setup, world);
}

/// Restarts all nodes twice in a random order, so that the second time the cache has the addresses of the first.
fn all_move(seed: u64, setup: Setup, names: &[&[usize]]) {
    let mut world = stopped_cluster(seed, setup);
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    world.use_entrypoint_names(names, DNS_CACHE);
    HOSTS.into_iter().for_each(|host| world.start(host));
    run_for(&mut world, Duration::from_secs(2));
    HOSTS.into_iter().for_each(|host| world.kill(host));

    let mut order = HOSTS;
    order.shuffle(&mut rng);
    for host in order {
        world.relocate(host, 10 + host);
        world.start(host);
        run_for(&mut world, Duration::from_millis(rng.gen_range(0..4_000)));
    }
    recovers(&mut world, setup);
}

#[test]
fn a_cluster_whose_nodes_all_move_finds_itself_through_the_names_of_two() {
    for seed in sample(1, 0..12) {
        all_move(seed, Setup::default(), &[&[0], &[1]]);
    }
}

#[test]
fn a_cluster_whose_nodes_all_move_finds_itself_through_one_name_for_all() {
    for seed in sample(1, 20..26) {
        all_move(seed, Setup::alpenglow(Scheme::StandIn), &[&HOSTS]);
    }
}

#[test]
fn two_halves_that_started_apart_at_new_addresses_meet() {
    let mut world = stopped_cluster(30, Setup::default());
    HOSTS.into_iter().for_each(|host| world.relocate(host, 10 + host));
    world.use_entrypoint_names(&[&[0], &[2]], DNS_CACHE);

    // The first half looks up the other's name while it has no address, and the other half's requests are lost.
    world.part(&[&[0, 1], &[2, 3]]);
    for half in [[0, 1], [2, 3]] {
        half.into_iter().for_each(|host| world.start(host));
        run_for(&mut world, Duration::from_secs(3));
    }
    world.cut_one_way(2, 0);
    world.cut_one_way(3, 0);
    world.part(&[]);

    let knows_all = |world: &World| {
        world.hosts[1]
            .observed
            .view
            .as_ref()
            .is_some_and(|view| view.online_peers == 3)
    };
    assert!(world.run_until(PATIENCE, knows_all));
    world.heal();
    recovers(&mut world, Setup::default());
}

#[test]
fn halves_meet_even_if_a_stale_name_leads_each_to_a_node_that_responds() {
    let mut world = stopped_cluster(31, Setup::default());
    HOSTS.into_iter().for_each(|host| world.relocate(host, 10 + host));
    world.use_entrypoint_names(&[&[0, 1]], DNS_CACHE);
    [0, 1].into_iter().for_each(|host| world.start(host));
    run_for(&mut world, Duration::from_secs(32));

    // Nodes 2 and 3 get the addresses that the cache has for nodes 0 and 1.
    for host in [0, 1] {
        world.kill(host);
        world.relocate(host, 20 + host);
        world.relocate(host + 2, 10 + host);
    }
    world.part(&[&[0, 1], &[2, 3]]);
    HOSTS.into_iter().for_each(|host| world.start(host));
    run_for(&mut world, Duration::from_secs(5));
    assert_eq!(
        world.hosts[2].observed.view.as_ref().map(|view| view.online_peers),
        Some(1)
    );

    // By then, nodes 0 and 1 know only each other's addresses.
    run_for(&mut world, Duration::from_secs(40));
    world.heal();
    recovers(&mut world, Setup::default());
}
