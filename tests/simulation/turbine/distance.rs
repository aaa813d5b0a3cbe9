//! Validators that are far apart, on links that lose packets or are full.

use crate::support::{holds, identity, run_for, run_to_root};
use std::time::Duration;
use sundog_faults::{Order, Region};
use sundog_scenario::{Period, Scenario};
use sundog_sim::{Network, SimStage, World, WorldConfig};
use sundog_types::Slot;

/// Four equal validators, whose links add nothing to the faults and the regions.
fn four(seed: u64, regions: &[Region]) -> World {
    let network = Network {
        delay_min: Duration::ZERO,
        delay_max: Duration::ZERO,
        loss_ppm: 0,
    };
    World::new(WorldConfig {
        seed,
        stakes: vec![500; 4],
        network,
        regions: regions.into(),
        ..WorldConfig::default()
    })
}

fn act(world: &mut World, line: &str) {
    world.act(&line.parse::<Order>().unwrap().verb).unwrap();
}

fn repair_requests(world: &World) -> u64 {
    world
        .hosts
        .iter()
        .map(|host| host.observed.view.as_ref().unwrap().turbine.repair_requests)
        .sum()
}

/// Runs for 20 seconds, in which no slot may be skipped and no shred repaired.
fn assert_turbine_suffices(world: &mut World) {
    let (first, earlier_requests) = (world.clock_slot(), repair_requests(world));
    run_for(world, Duration::from_secs(20));

    let blocks = Vec::from_iter(world.hosts[0].observed.parents.range(first..));
    assert!(
        blocks.len() > 40 && blocks.iter().all(|(slot, parent)| parent.next() == **slot),
        "{blocks:?}"
    );
    assert_eq!(repair_requests(world), earlier_requests);
    holds(world);
}

#[test]
fn loss_that_erasure_coding_covers_costs_no_slot_and_no_repair() {
    let mut world = four(1, &[]);
    run_for(&mut world, Duration::from_secs(3));
    act(&mut world, "link all all --delay 150 --loss 15");
    assert_turbine_suffices(&mut world);
}

#[test]
fn a_link_that_fits_only_the_data_shreds_costs_no_slot() {
    let mut world = four(2, &[]);
    run_for(&mut world, Duration::from_secs(3));
    // The next leader gets 3.1 Mbit/s of an empty chain's shreds, and half of that is data.
    act(&mut world, "link all all --protocol turbine --rate 2500");
    assert_turbine_suffices(&mut world);
}

#[test]
fn the_next_leader_has_a_block_after_one_hop_and_the_others_after_two() {
    let mut world = four(3, &[]);
    act(&mut world, "link all all --delay 100");
    run_for(&mut world, Duration::from_secs(3));

    let mut handovers = 0;
    for slot in (15..48).step_by(4).map(Slot::new) {
        let holders = |world: &World| {
            world
                .hosts
                .iter()
                .filter(|host| host.observed.blocks.contains_key(&slot))
                .count()
        };
        assert!(world.run_until(Duration::from_secs(9), |world| holders(world) > 0));
        run_for(&mut world, Duration::from_millis(150));
        let have_it = Vec::from_iter((0..4).filter(|host| world.hosts[*host].observed.blocks.contains_key(&slot)));

        run_for(&mut world, Duration::from_millis(600));
        let leaders = [slot, slot.next()].map(|slot| world.hosts[0].observed.started[&slot]);
        assert_eq!(
            have_it,
            Vec::from_iter((0..4).filter(|host| leaders.contains(&identity(&world, *host)))),
            "{slot}"
        );
        handovers += usize::from(leaders[0] != leaders[1]);
    }
    assert!(handovers >= 3);
}

#[test]
fn a_block_takes_as_long_as_the_distance_between_its_regions() {
    let regions = [Region::London, Region::London, Region::London, Region::Tokyo];
    let mut world = four(4, &regions);
    run_to_root(&mut world, 1);

    let has = |world: &World, host: usize, slot| world.hosts[host].observed.blocks.contains_key(&slot);
    let mut gaps_ms = Vec::new();
    for slot in (2..18)
        .map(|ahead| world.clock_slot().saturating_add(ahead))
        .collect::<Vec<_>>()
    {
        assert!(world.run_until(Duration::from_secs(9), |world| has(world, 0, slot)
            || has(world, 3, slot)));
        let first = world.engine.now();
        assert!(world.run_until(Duration::from_secs(9), |world| has(world, 0, slot)
            && has(world, 3, slot)));
        gaps_ms.push(world.engine.now().since(first).as_millis());
    }
    assert!(
        gaps_ms.iter().all(|ms| (110..120).contains(ms)),
        "half of 228 ms: {gaps_ms:?}"
    );
}

#[test]
fn a_scenario_places_its_nodes_and_those_that_it_adds() {
    let text = "title = 'apart'\n[cluster]\nnodes = 3\nslot-ms = 400\nregions = ['Frankfurt', 'São Paulo']\n\
                [[step]]\ndo = 'add --region tokyo'\n[[step]]\ndo = 'add'";
    let scenario: Scenario = text.parse().unwrap();
    assert_eq!(scenario.to_string().parse::<Scenario>().unwrap(), scenario);

    let mut stage = SimStage::new(&scenario);
    let (near, far) = (Region::Frankfurt, Region::SaoPaulo);
    assert_eq!(stage.world.config.regions, [near, far, near, Region::Tokyo, near]);
    assert_eq!(stage.play(&scenario, &|_, _| {}, Period::Scenario).broken, None);

    let without = text
        .replace("regions = ['Frankfurt', 'São Paulo']", "")
        .parse::<Scenario>();
    assert!(without.is_err_and(|why| why.to_string().contains("the cluster has no regions")));
}
