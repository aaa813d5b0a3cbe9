//! A node that fetches a state compares it with its own root.

use crate::support::{PATIENCE, is_safe, run_for, run_to_root, three};
use std::{sync::Arc, time::Duration};
use sundog_faults::Order;
use sundog_ledger::Ledger;
use sundog_node::rejoin::{Descent, DescentError};
use sundog_runtime::Bank;
use sundog_sim::{Setup, World, WorldConfig, stress::offer_state};
use sundog_types::{Slot, alpenglow::Scheme};

const SEED: u64 = 1;
const REJOINER: usize = 2;

/// A cluster whose smallest validator has stored a root, and was then paused while the others finalized `slot`.
fn left_behind(slot: u64) -> World {
    let mut world = three(SEED);
    assert!(world.run_until(PATIENCE, |world| stored_root(world) > Some(Slot::ZERO)));
    world.pause(REJOINER);
    finalize(&mut world, slot);
    world.resume(REJOINER);
    world
}

fn stored_root(world: &World) -> Option<Slot> {
    Ledger::new(world.hosts[REJOINER].store.clone())
        .root()
        .expect("memory does not fail")
}

fn finalize(world: &mut World, slot: u64) -> Arc<Bank> {
    let bank = |world: &World| Some(Arc::clone(&world.hosts[0].observed.view.as_ref()?.finalized));
    assert!(world.run_until(PATIENCE, |world| {
        bank(world).is_some_and(|bank| bank.slot().get() >= slot)
    }));
    bank(world).expect("it runs")
}

#[test]
fn a_node_refuses_a_finalized_state_from_another_fork_and_accepts_one_from_its_own() {
    let mut world = left_behind(48);
    let root = stored_root(&world);

    // The same validators finalize another chain from the same genesis.
    let mut other = three(SEED);
    other.kill(REJOINER);
    let foreign = finalize(&mut other, 48);
    let refused = offer_state(&mut world, REJOINER, &foreign);
    assert!(
        matches!(
            refused,
            Err(DescentError::OtherFork(_) | DescentError::OtherBankHash(_))
        ),
        "invariant violated by node-{REJOINER}: it left its root for a state from another fork: {refused:?}"
    );
    assert_eq!(stored_root(&world), root);

    let ours = finalize(&mut world, 48);
    assert_eq!(offer_state(&mut world, REJOINER, &ours), Ok(Descent::Proven));
    run_to_root(&mut world, ours.slot().get() + 8);
    is_safe(&world);
}

/// A snapshot has the id of its block, but under Alpenglow not the Merkle root that the next block's shreds chain to.
#[test]
fn an_alpenglow_leader_can_build_on_the_state_that_it_has_fetched() {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        seed: SEED,
        setup: Setup::alpenglow(Scheme::StandIn),
        ..WorldConfig::default()
    });
    assert!(world.run_until(PATIENCE, |world| stored_root(world) > Some(Slot::ZERO)));
    world.pause(REJOINER);
    finalize(&mut world, 24);

    for order in ["skip 0", "skip 1"] {
        world.act(&order.parse::<Order>().unwrap().verb).unwrap();
    }
    run_for(&mut world, Duration::from_secs(3));
    let tip = finalize(&mut world, 24);
    world.resume(REJOINER);
    assert_eq!(offer_state(&mut world, REJOINER, &tip), Ok(Descent::Proven));

    assert!(
        world.run_until(PATIENCE, |world| world.rooted_everywhere() > tip.slot()),
        "invariant violated by node-0: it accepts no block on the fetched state"
    );
    is_safe(&world);
}
