//! A leader that makes two versions of a block, among whole nodes.

use crate::support::{PATIENCE, byzantine, identity, oracle, root, run_to_root, sample};
use std::{collections::BTreeSet, sync::Arc};
use sundog_faults::{Fault, Flaw, Flood};
use sundog_ledger::{Ledger, MemoryStore};
use sundog_sim::{World, WorldConfig};
use sundog_types::{Pubkey, Slot};

/// Slots that must be rooted after the one with two versions.
const GO_ON: u64 = 40;

/// All nodes except the faulty one.
const HONEST: [usize; 4] = [0, 1, 3, 4];

/// Five nodes with equal stake.
fn five(seed: u64) -> World {
    World::new(WorldConfig {
        seed,
        stakes: vec![100; 5],
        ..WorldConfig::default()
    })
}

/// Asserts that the cluster safely roots well past a slot.
fn goes_on(world: &mut World, slot: Slot) {
    run_to_root(world, slot.get() + GO_ON);
    assert_eq!(world.outcome().conflict, None, "seed {}", world.config.seed);
    oracle::lockouts_kept(world);
}

/// A cluster that has gone on after one faulty block of node 2, and that block's slot.
fn faulty(seed: u64, fault: Fault) -> (World, Slot) {
    let mut world = five(seed);
    world.wire.accusations = Some(BTreeSet::new());
    let slot = byzantine::one_block(&mut world, 2, fault, Slot::new(12));
    goes_on(&mut world, slot);
    (world, slot)
}

#[test]
fn a_duplicate_block_is_proven_to_every_node_once_and_the_cluster_goes_on() {
    for seed in sample(1, [51, 52]) {
        // Nodes 1 and 3 get one valid block, nodes 0 and 4 the other.
        let (world, slot) = faulty(seed, Fault::Equivocate { to: vec![1, 3] });
        assert_eq!(
            world.signed_twice(),
            &BTreeSet::from([slot]),
            "both versions are on the wire, of that slot alone"
        );
        for number in HONEST {
            let host = &world.hosts[number];
            let reported: Vec<_> = host.observed.duplicates.keys().collect();
            assert_eq!(
                reported,
                [&slot],
                "seed {seed}: node {number} reports {:?}",
                host.observed.duplicates
            );
            let ledger = Ledger::new(Arc::<MemoryStore>::clone(&host.store));
            assert!(
                ledger.duplicate(slot).unwrap().is_some(),
                "seed {seed}: node {number} keeps no proof"
            );
            assert!(root(&world, number) >= slot.saturating_add(GO_ON));
        }
        let accusations = world.wire.accusations.as_ref().expect("they are kept");
        assert!(
            accusations.iter().all(|(of, ..)| *of == slot),
            "seed {seed}: honest leaders accused: {accusations:?}"
        );
        let mut accusers: Vec<Pubkey> = accusations.iter().map(|(_, from, _)| *from).collect();
        let mut expected: Vec<Pubkey> = HONEST.iter().map(|number| identity(&world, *number)).collect();
        accusers.sort();
        expected.sort();
        accusers.retain(|accuser| *accuser != identity(&world, 2));
        assert_eq!(
            accusers, expected,
            "seed {seed}: each of them publishes one proof, once"
        );
    }
}

/// If only those who had to decode took it for dead, the cluster could part over it for good.
#[test]
fn a_block_with_bad_code_shreds_is_executed_everywhere_from_its_data_shreds() {
    let (world, slot) = faulty(54, Fault::Spoil { how: Flaw::Erasure });
    for number in HONEST {
        assert!(
            world.hosts[number].observed.dead.is_empty() && world.hosts[number].observed.duplicates.is_empty(),
            "node {number}"
        );
        assert!(world.hosts[number].rooted_chain(root(&world, number)).contains(&slot));
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_that_floods_the_others_with_replays_and_forgeries_stops_nothing() {
    let mut world = five(55);
    world
        .act(
            &Fault::Flood {
                with: Flood::Shreds,
                rate: 50_000,
                price: 0,
            }
            .of(2),
        )
        .expect("there is such a node");

    // The run includes a leader slot of the flooding node.
    let current = |world: &World| {
        world.hosts[2]
            .observed
            .started
            .last_key_value()
            .map(|(slot, leader)| (*slot, *leader))
    };
    let flooder = identity(&world, 2);
    let leads = |world: &World| current(world).is_some_and(|(slot, leader)| slot.get() >= 12 && leader == flooder);
    assert!(world.run_until(PATIENCE, leads));
    let slot = world.clock_slot();
    goes_on(&mut world, slot);

    for (number, host) in world.hosts.iter().enumerate() {
        assert!(
            host.observed.dead.is_empty() && host.observed.duplicates.is_empty(),
            "node {number}: {:?}",
            host.observed.dead
        );
        let last = root(&world, number);
        let rooted = host.rooted_chain(last).len() as u64;
        assert!(
            rooted + 2 >= last.get(),
            "node {number} skipped {} slots",
            last.get() - rooted
        );
    }
}
