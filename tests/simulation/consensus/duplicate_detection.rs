//! How a node finds out that its version of a block lost: each way alone, where the other ways cannot help.

use crate::support::{
    PATIENCE,
    duplicates::{LOSERS, WINNERS, all_go_on, away_for, forked_with, gone_for, seeds},
    finalized, identity, oracle, root, run_for, run_to_root, three,
};
use std::{sync::Arc, time::Duration};
use sundog_node::{Counters, Input};
use sundog_sim::{SyncFault, World};
use sundog_turbine::{Sender, Shredder};
use sundog_types::{Hash, Slot, sign::Identity};

/// Removes block ids from all votes from here on, so that no chosen block can be traced back.
fn tell_no_block_ids(world: &mut World) {
    for host in 0..world.hosts.len() {
        world
            .act(&sundog_faults::Fault::Downgrade.of(host))
            .expect("there is such a node");
    }
}

fn counters(world: &World, host: usize) -> Arc<Counters> {
    Arc::clone(&world.hosts[host].observed.view.as_ref().expect("it runs").counters)
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn recent_votes_without_block_ids_reveal_the_losing_duplicate() {
    for seed in seeds(&[64, 65]) {
        let (mut world, slot) = forked_with(seed, tell_no_block_ids);
        run_for(&mut world, Duration::from_secs(2));
        world.heal();
        all_go_on(&mut world, &[slot]);
        for loser in LOSERS {
            assert!(
                world.hosts[loser].observed.lost.contains_key(&slot),
                "seed {seed}: node {loser} threw its version away"
            );
        }
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn ancestor_hashes_reveal_the_losing_duplicate_once_the_votes_are_gone() {
    for seed in seeds(&[74, 75]) {
        let (mut world, slot) = forked_with(seed, tell_no_block_ids);
        run_for(&mut world, Duration::from_secs(2));
        away_for(&mut world, 20);
        all_go_on(&mut world, &[slot]);
        for loser in LOSERS {
            let counted = counters(&world, loser);
            assert!(
                world.hosts[loser].observed.lost.contains_key(&slot),
                "seed {seed}: node {loser} threw its version away"
            );
            assert!(
                counted.lost_by_ancestors > 0,
                "seed {seed}: node {loser}: {:?}",
                world.outcome()
            );
        }
    }
}

/// The node that gets only a few shreds of another version.
const VICTIM: usize = 2;

/// The leader of a slot sends one node a few shreds of another version before it makes the block. No node has the rest
/// of them, they do not fit the shreds that the others have, and no node serves blocks in bulk.
fn mixed(seed: u64, with: fn(&mut World), (parent, set): (u64, usize)) -> (World, Slot) {
    let mut world = three(seed);
    with(&mut world);
    for server in [0, 1] {
        world.hosts[server].faults.sync_fault = Some(SyncFault::Silent);
    }
    run_to_root(&mut world, 4);
    let view = world.hosts[0].observed.view.clone().expect("it runs");
    let (from, leader) = (view.clock_slot.get(), identity(&world, 0));
    let leads = |slot: &u64| view.leaders.leader(Slot::new(*slot)) == Some(leader);
    let slot = Slot::new((from + 2..from + 4_000).find(leads).expect("it leads some time"));
    let version = world.genesis.shred_version();
    let mut shredder = Shredder::new(slot, slot.saturating_sub(parent), version, Hash::default()).expect("near");
    let keys = Identity::new(world.hosts[0].identity.insecure_clone());
    let mut sets = (0..=set).flat_map(|_| shredder.shred(&[7; 2_000], 1, false, &keys).expect("short"));
    for shred in &sets.nth(set).expect("each batch is a set").data[..4] {
        let from = Sender::Peer(identity(&world, 0));
        world.deliver(
            VICTIM,
            Duration::ZERO,
            Input::Shred {
                from,
                bytes: shred.payload().clone(),
            },
        );
    }
    // The victim gets the block by repair alone, without code shreds. The others vote before they hear that there are
    // two versions; otherwise they would vote for neither.
    world.part(&[&[0, 1]]);
    let voted = world.run_until(PATIENCE, |world| {
        (0..2).all(|host| world.hosts[host].observed.voted.last() >= Some(&slot))
    });
    assert!(voted, "seed {seed}: the others vote for {slot}");
    world.heal();
    (world, slot)
}

/// Asserts that the node with parts of a version that no node has gets the whole block that the others have.
fn gets_the_whole(mut world: World, slot: Slot) {
    let seed = world.config.seed;
    let target = Slot::new(slot.get() + 80);
    let done = world.run_until(PATIENCE, |world| world.rooted_everywhere() >= target);
    assert!(done, "seed {seed}: {slot}: {:?}", world.outcome());
    assert!(
        world.hosts[0].rooted_chain(root(&world, 0)).contains(&slot),
        "seed {seed}: the others built on it"
    );
    assert_eq!(
        world.hosts[VICTIM].observed.blocks.get(&slot),
        world.hosts[0].observed.blocks.get(&slot),
        "seed {seed}"
    );
    assert!(
        world.hosts[VICTIM].observed.duplicates.contains_key(&slot),
        "seed {seed}: it knows of the lie"
    );
    assert_eq!(world.outcome().conflict, None, "seed {seed}");
    oracle::lockouts_kept(&world);
}

/// The false shreds, as the distance to their parent in slots, and their FEC set. The first lie where the block has
/// shreds too. The second lie beyond its end and have another parent, so that the node accepts none of the block's
/// shreds.
const PARTS: [(u64, usize); 2] = [(1, 0), (2, 40)];

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_partial_duplicate_is_replaced_by_the_parent_of_a_confirmed_block() {
    for (seed, parts) in seeds(&[110, 111]).into_iter().zip(PARTS.into_iter().cycle()) {
        let (world, slot) = mixed(seed, |_| {}, parts);
        gets_the_whole(world, slot);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_partial_duplicate_is_replaced_when_votes_have_no_block_id() {
    for (seed, parts) in seeds(&[112, 113]).into_iter().zip(PARTS.into_iter().cycle()) {
        let (world, slot) = mixed(seed, tell_no_block_ids, parts);
        gets_the_whole(world, slot);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn bulk_sync_brings_the_winning_duplicate_to_nodes_that_return_late() {
    for seed in seeds(&[120, 121]) {
        let (mut world, slot) = forked_with(seed, |_| {});
        run_for(&mut world, Duration::from_secs(4));
        gone_for(&mut world, 150);
        // They start one after the other. Two that come back together look at each other first, see no node that is
        // ahead, and look again after ten seconds; by then repair has brought everything.
        for loser in LOSERS.into_iter().rev() {
            world.start(loser);
            let target = finalized(&world, WINNERS[0]);
            let arrived = world.run_until(PATIENCE, |world| root(world, loser).get() > target);
            assert!(arrived, "seed {seed}: node {loser}: {:?}", world.outcome());
            let view = world.hosts[loser].observed.view.as_ref().expect("it runs");
            assert!(
                view.sync.blocks_released > 0,
                "seed {seed}: node {loser} fetched blocks in bulk"
            );
            let why = &world.hosts[loser].observed.duplicates[&slot];
            assert!(
                why.contains("finalized a different version"),
                "seed {seed}: node {loser}: {why}"
            );
        }
        all_go_on(&mut world, &[slot]);
    }
}
