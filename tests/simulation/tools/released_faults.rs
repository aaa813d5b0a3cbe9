//! The simulator's released `Fault` still takes effect. The other tests use the faults of a localnet.

use crate::support::{PATIENCE, run_for, three};
use std::time::Duration;
use sundog_types::Slot;
use sundog_validator::sim::{Fault, World};

/// Runs until two seconds after node 1's fault has taken effect, and returns the slot.
fn run_past_fault(world: &mut World) -> Slot {
    world.run_until(PATIENCE, |world| world.hosts[1].lied_in().is_some());
    run_for(world, Duration::from_secs(2));
    world.hosts[1].lied_in().expect("node 1 gets a slot")
}

fn with_fault(fault: Option<Fault>) -> World {
    let mut world = three(11);
    world.hosts[1].fault = fault.map(|fault| (fault, Slot::new(4)));
    world
}

#[test]
fn an_invalid_block_is_dead_for_the_reason_that_its_fault_names() {
    for (fault, cause) in [
        (Fault::WrongEntryHash, "does not follow from the one before it"),
        (Fault::WrongTickCount, "tick"),
        (Fault::InvalidTransaction, "a transaction is not valid in this block"),
    ] {
        let mut world = with_fault(Some(fault));
        let slot = run_past_fault(&mut world);
        assert!(world.hosts[0].dead[&slot].contains(cause), "{fault:?}: {:?}", world.hosts[0].dead);
    }
}

#[test]
fn a_leader_equivocates_once_and_again_on_request() {
    let mut world = with_fault(Some(Fault::TwoVersions));
    world.hosts[1].versions = vec![0, 0, 1];
    let first = run_past_fault(&mut world);

    let next_slot = world.clock_slot().next();
    world.hosts[1].lie_again(next_slot);
    let second = run_past_fault(&mut world);
    assert_eq!(Vec::from_iter(world.signed_twice()), [&first, &second]);
}

#[test]
fn an_undecodable_block_has_coding_shreds_full_of_garbage() {
    let mut world = with_fault(Some(Fault::NotDecodable));
    world.wire.kept = Some(Vec::new());
    run_past_fault(&mut world);

    // Each is filled with its index in the FEC set.
    assert!(world.wire.kept.iter().flatten().any(|sent| sent.bytes[200..900] == [40; 700]));
}

#[test]
fn a_flood_multiplies_the_packets() {
    let [calm, flooded] = [None, Some(Fault::Floods)].map(|fault| {
        let mut world = with_fault(fault);
        assert!(world.run_until(PATIENCE, |world| world.hosts[1].blocks.len() >= 4));
        world.outcome().delivered
    });
    assert!(flooded > 2 * calm, "{flooded} events with the flood, and {calm} without");
}
