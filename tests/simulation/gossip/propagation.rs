//! A hundred and a thousand gossip machines: values spread fast and in few copies, partitions rejoin, and floods have
//! no effect. `docs/protocol/measurements.md` has the figures of larger runs.

use crate::support::gossip::{SECOND, origins};
use std::collections::BTreeMap;
use sundog_gossip::{GossipConfig, wire::value::Label};
use sundog_sim::{
    Network, Play as _,
    gossip::{GossipWorld, GossipWorldConfig, Plan, Row, measure},
};
use sundog_types::Hash;

/// A thousand nodes: 50 of them publish values, 3 of these vote.
fn thousand(loss_percent: u32) -> Row {
    let mut world = GossipWorld::new(GossipWorldConfig {
        seed: 11,
        nodes: 1_000,
        network: network(loss_percent),
        tracked: Some(50),
        ..GossipWorldConfig::default()
    });
    let plan = Plan {
        voters: 3,
        warm_s: 14,
        window_s: 8,
        ..Plan::usual(11, 1_000, loss_percent, 0)
    };
    plan.run(&mut world)
}

fn network(loss_percent: u32) -> Network {
    Network {
        loss_ppm: loss_percent * 10_000,
        ..GossipWorldConfig::default().network
    }
}

/// A hundred nodes: all publish values, 4 of them vote.
fn hundred(loss_percent: u32) -> Row {
    measure(&Plan {
        voters: 4,
        warm_s: 14,
        window_s: 9,
        ..Plan::usual(16, 100, loss_percent, 0)
    })
}

/// Asserts that values reach 99 % of the nodes within `rounds` rounds, both before any pruning and in the measured
/// window, and that in the window a vote arrives in fewer than four copies.
fn assert_soon(row: &Row, rounds: f64) {
    for spread in [&row.fresh, &row.settled] {
        assert!(spread.rounds[1].is_some_and(|reached| reached <= rounds), "{row:#?}");
    }
    assert!(row.copies["Vote"] < 4.0, "{row:#?}");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn values_reach_99_percent_of_1000_nodes_in_10_rounds_without_loss() {
    assert_soon(&thousand(0), 10.0);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn values_reach_99_percent_of_1000_nodes_in_20_rounds_with_30_percent_loss() {
    assert_soon(&thousand(30), 20.0);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn values_reach_100_publishing_nodes_as_fast_with_and_without_loss() {
    assert_soon(&hundred(0), 10.0);
    assert_soon(&hundred(30), 20.0);
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_hundred_nodes_keep_up_while_a_fifth_of_them_leaves_and_comes_back() {
    let row = measure(&Plan {
        voters: 5,
        warm_s: 12,
        window_s: 20,
        ..Plan::usual(12, 100, 10, 20)
    });
    for spread in [&row.fresh, &row.settled] {
        assert!(spread.rounds[0].is_some_and(|rounds| rounds <= 5.0), "{row:#?}");
        assert!(spread.reached > 0.99, "{row:#?}");
    }
}

/// The values that a machine holds, by label: wallclock and hash.
fn values(world: &GossipWorld, node: usize) -> BTreeMap<Label, (u64, Hash)> {
    let table = world.hosts[node].gossip.as_ref().expect("it runs").table();
    let all = table.origins().flat_map(|origin| table.values_of(origin));
    all.map(|(label, filed)| (label, (filed.value.wallclock(), *filed.value.hash())))
        .collect()
}

/// Whether all machines hold the same values, apart from those published in the last two seconds.
fn agree(world: &GossipWorld) -> bool {
    let tables: Vec<_> = (0..world.hosts.len()).map(|node| values(world, node)).collect();
    let mut newest = BTreeMap::new();
    for (label, value) in tables.iter().flatten() {
        let known = newest.entry(label).or_insert(value);
        *known = value.max(*known);
    }
    let settled = world.engine.now().unix_ms - 2_000;
    newest.into_iter().all(|(label, value)| {
        let held = |table: &BTreeMap<_, _>| table.get(label).is_some_and(|held| held == value || value.0 > settled);
        tables.iter().all(held)
    })
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn two_halves_converge_after_a_partition_of_twenty_minutes() {
    // Fewer rounds and pulls than usual, since twenty minutes take long to simulate.
    let tune = |config: &mut GossipConfig| {
        (config.round_every, config.pull_every, config.pull_every_young) = (SECOND / 2, SECOND, SECOND / 2);
    };
    let mut world = GossipWorld::new(GossipWorldConfig {
        seed: 13,
        nodes: 60,
        tune,
        ..GossipWorldConfig::default()
    });
    let everybody = |world: &GossipWorld| (0..60).all(|node| origins(world, node).len() == 60);
    assert!(
        world.run_looking(60 * SECOND, SECOND, everybody),
        "they find each other"
    );
    world.part(|node| node % 2);
    world.run_for(1_200 * SECOND);
    assert!(
        !everybody(&world),
        "nodes without stake are forgotten by the other half"
    );
    world.part(|_| 0);
    assert!(
        world.run_looking(120 * SECOND, SECOND, everybody),
        "they find each other again"
    );
    world.run_for(20 * SECOND);
    assert!(
        world.run_looking(7 * SECOND, SECOND / 4, agree),
        "values stay different"
    );
    assert!(everybody(&world));
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_newer_of_two_instances_with_one_identity_survives() {
    let mut world = GossipWorld::new(GossipWorldConfig {
        seed: 14,
        nodes: 30,
        ..GossipWorldConfig::default()
    });
    world.run_for(20 * SECOND);
    for node in [5, 29] {
        let twin = world.start_twin(node);
        let one = world.run_looking(60 * SECOND, SECOND, |world| !world.hosts[node].runs());
        assert!(one, "the older instance of node {node} runs on");
        world.run_for(30 * SECOND);
        assert!(world.hosts[twin].runs(), "the newer instance of node {node} stopped");
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_gossip_history_is_determined_by_its_seed() {
    let run = |seed| {
        measure(&Plan {
            voters: 3,
            warm_s: 4,
            window_s: 10,
            ..Plan::usual(seed, 40, 10, 20)
        })
    };
    assert_eq!(run(3), run(3));
    assert_ne!(run(3).history, run(4).history);
}
