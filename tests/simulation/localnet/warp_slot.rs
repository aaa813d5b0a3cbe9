//! A chain that begins at a later slot: all start from the same first block, and late nodes find their way there.

use crate::support::{holds, run_to_root};
use std::time::Duration;
use sundog_sim::{World, WorldConfig};
use sundog_types::Epoch;

const EPOCH: u64 = 128;
/// In the middle of an epoch, and beyond everything that SlotHistory remembers.
const FIRST: u64 = 2_000_000 * EPOCH + 60;
/// A node without stake that joins late.
const NEWCOMER: usize = 3;

fn world(seed: u64) -> World {
    let (stakes, slot) = (vec![1_000, 600, 400, 0], Duration::from_millis(200));
    World::new(WorldConfig {
        seed,
        stakes,
        slot,
        slots_per_epoch: EPOCH,
        first_slot: FIRST,
        ..WorldConfig::default()
    })
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_warped_cluster_crosses_epochs_and_new_or_wiped_nodes_follow() {
    let mut world = world(951);
    world.kill(NEWCOMER);
    run_to_root(&mut world, FIRST + 40);
    world.kill(2);
    run_to_root(&mut world, FIRST + 90);
    // All that a node without a disk has is the genesis.
    world.hosts[2].store = std::sync::Arc::default();
    for host in [2, NEWCOMER] {
        world.start(host);
    }
    run_to_root(&mut world, FIRST + 200);
    holds(&world);
    let finalized = |host: usize| &world.hosts[host].observed.view.as_ref().expect("it runs").finalized;
    for host in 0..world.hosts.len() {
        let bank = finalized(host);
        assert!(
            bank.epoch() >= Epoch::new(2_000_002),
            "node {host} is in epoch {}",
            bank.epoch()
        );
        // The real time since the start, and not that of the slots before.
        let since = bank.clock().unix_timestamp - world.genesis.creation_time;
        assert!((40..=160).contains(&since), "node {host} is {since} s after the start");
        let blocks = &world.hosts[host].observed.blocks;
        assert!(blocks.iter().all(|(slot, hash)| {
            world.hosts[0]
                .observed
                .blocks
                .get(slot)
                .is_none_or(|other| other == hash)
        }));
    }
}
