//! Machines that stop at once, and restart from what was durable.

use crate::support::{PATIENCE, finalized, holds, identity, root, run_for, run_to_root, three};
use std::sync::Arc;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_sim::{World, WorldConfig};
use sundog_types::{Slot, shred::Shred};

/// Runs until a node itself has finalized `slot`.
fn run_to_finalized(world: &mut World, host: usize, slot: u64) {
    let done = world.run_until(PATIENCE, |world| finalized(world, host) >= slot);
    assert!(done, "node {host} did not finalize {slot}: {:?}", world.outcome());
}

/// Runs until all nodes have the same finalized block, at `slot` or later. Equal banks there have executed the same
/// transactions, each once.
fn same_banks(world: &mut World, slot: u64) {
    run_to_root(world, slot);
    let banks = |world: &World| -> Vec<_> {
        let views = world.hosts.iter().filter_map(|h| h.observed.view.as_ref());
        views
            .map(|v| (v.finalized.slot(), v.finalized.hash(), v.finalized.transaction_count()))
            .collect()
    };
    let level = world.run_until(PATIENCE, |world| {
        banks(world).windows(2).all(|pair| pair[0].0 == pair[1].0)
    });
    let banks = banks(world);
    assert!(level && banks.windows(2).all(|pair| pair[0] == pair[1]), "{banks:?}");
    holds(world);
}

#[test]
fn the_smallest_validator_crashes_catches_up_and_votes_again() {
    let mut world = three(21);
    run_to_root(&mut world, 20);
    world.kill(2);
    let before = finalized(&world, 0);
    run_to_finalized(&mut world, 0, before + 40);
    run_to_finalized(&mut world, 1, before + 40);
    let votes = world.hosts[2].observed.voted.len();
    world.start(2);
    let target = finalized(&world, 0) + 60;
    run_to_root(&mut world, target);
    assert!(world.hosts[2].observed.voted.len() > votes + 20, "it votes again");
    same_banks(&mut world, target + 4);
}

#[test]
fn finality_stops_without_half_of_the_stake_and_resumes_with_it() {
    let mut world = three(22);
    run_to_root(&mut world, 20);
    world.kill(0);
    let limit = world.config.slot * 20;
    run_for(&mut world, limit);
    let stopped: Vec<u64> = (1..3).map(|host| finalized(&world, host)).collect();
    run_for(&mut world, limit * 2);
    assert_eq!(
        stopped,
        (1..3).map(|host| finalized(&world, host)).collect::<Vec<_>>(),
        "finalized stops within 20 slots"
    );
    world.start(0);
    let target = stopped[0] + 60;
    for host in 0..3 {
        run_to_finalized(&mut world, host, target);
    }
    same_banks(&mut world, target);
}

#[test]
fn validators_killed_at_once_resume_from_their_ledgers_and_towers() {
    let mut world = three(23);
    run_to_root(&mut world, 50);
    for host in 0..3 {
        world.kill(host);
    }
    let durable: Vec<Slot> = (0..3).map(|host| durable_root(&world, host)).collect();
    assert!(durable.iter().all(|root| root.get() >= 40), "{durable:?}");
    let last: Vec<_> = world.hosts.iter().map(|h| h.observed.voted.last().copied()).collect();
    let votes: Vec<usize> = world.hosts.iter().map(|h| h.observed.voted.len()).collect();
    for (host, durable) in durable.iter().enumerate() {
        assert!(world.hosts[host].tower.is_some(), "a tower is on disk");
        world.start(host);
        let first = world.hosts[host].node.as_ref().expect("it runs").bank_forks().root();
        assert_eq!(first, *durable, "it starts from its durable root");
    }
    run_to_root(&mut world, 100);
    for (host, (last, votes)) in world.hosts.iter().zip(last.into_iter().zip(votes)) {
        assert!(
            host.observed.voted.get(votes).copied() > last,
            "the next vote is above the last one of the earlier run"
        );
        let chain = host.rooted_chain(host.observed.rooted.last().copied().expect("it rooted"));
        assert!(
            durable.iter().all(|root| chain.contains(root)),
            "the chain goes on from there"
        );
    }
    same_banks(&mut world, 110);
}

fn durable_root(world: &World, host: usize) -> Slot {
    let store = std::sync::Arc::clone(&world.hosts[host].store);
    sundog_ledger::Ledger::new(store)
        .root()
        .expect("memory does not fail")
        .expect("genesis at least")
}

#[test]
fn a_node_without_stake_and_without_a_ledger_joins_late_and_follows() {
    let config = WorldConfig {
        seed: 24,
        stakes: vec![1_000, 600, 400, 0],
        ..WorldConfig::default()
    };
    let mut world = World::new(config);
    world.kill(3);
    run_to_root(&mut world, 60);
    assert_eq!(root(&world, 3), Slot::ZERO, "it was not there");
    world.start(3);
    let behind = finalized(&world, 0);
    let caught_up = world.run_until(PATIENCE, |world| {
        world.hosts[3].observed.blocks.keys().last() > Some(&Slot::new(behind + 40))
    });
    assert!(caught_up, "{:?}", world.outcome());
    let view = world.hosts[3].observed.view.clone().expect("a view");
    assert!(view.turbine.repaired > 0, "what it missed came by repair");
    assert!(world.hosts[3].observed.voted.is_empty(), "without stake nobody votes");
    let tip = *world.hosts[0].observed.blocks.keys().last().expect("blocks");
    let own = *world.hosts[3].observed.blocks.keys().last().expect("blocks");
    assert!(tip.get() <= own.get() + 4, "it keeps up: {own} of {tip}");
    for (slot, hash) in &world.hosts[3].observed.blocks {
        if let Some(known) = world.hosts[0].observed.blocks.get(slot) {
            assert_eq!(hash, known, "slot {slot}");
        }
    }
    holds(&world);
}

/// Without the block of its last vote, a node could leave the fork that it promised to stay on.
#[test]
fn a_node_that_dies_right_after_a_vote_for_its_own_block_still_has_the_block() {
    let mut world = three(24);
    run_to_root(&mut world, 4);
    for _ in 0..12 {
        let (me, before) = (identity(&world, 0), world.hosts[0].observed.voted.last().copied());
        let own = |world: &World| {
            let leaders = &world.hosts[0].observed.view.as_ref()?.leaders;
            let voted = world.hosts[0]
                .observed
                .voted
                .last()
                .copied()
                .filter(|slot| Some(*slot) > before)?;
            (leaders.leader(voted) == Some(me)).then_some(voted)
        };
        assert!(
            world.run_until(PATIENCE, |world| own(world).is_some()),
            "it votes for a block of its own"
        );
        let voted = own(&world).expect("it just did");
        world.kill(0);
        let ledger = Ledger::new(Arc::<MemoryStore>::clone(&world.hosts[0].store));
        let shreds = ledger.data_shreds(voted).expect("memory does not fail");
        let last = shreds
            .last()
            .and_then(|shred| Shred::raw(shred.clone()).parse().ok())
            .expect("there are shreds");
        assert!(
            last.last_in_slot() && shreds.len() == last.index().get() as usize + 1,
            "slot {voted} is whole"
        );
        world.start(0);
    }
    same_banks(&mut world, 100);
}
