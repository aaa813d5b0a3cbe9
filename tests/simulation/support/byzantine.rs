//! Makes a leader misbehave in exactly one block, with the faults that users give a localnet.

use super::PATIENCE;
use sundog_faults::Fault;
use sundog_sim::World;
use sundog_types::Slot;

/// Gives a leader a fault for its first block from slot `from` on. Returns that slot once the block has been sent.
pub(crate) fn one_block(world: &mut World, leader: usize, fault: Fault, from: Slot) -> Slot {
    one_block_with(world, leader, fault, from, |_| {})
}

/// Like [`one_block`], and calls `at_start` before the block's first shreds arrive.
pub(crate) fn one_block_with(
    world: &mut World,
    leader: usize,
    fault: Fault,
    from: Slot,
    at_start: fn(&mut World),
) -> Slot {
    let has_reached = |world: &World| world.hosts[leader].observed.started.range(from..).next().is_some();
    assert!(world.run_until(PATIENCE, has_reached), "the leader reaches slot {from}");

    let command = fault.of(leader);
    world.act(&command).expect("the fault fits the cluster");
    let faulty_slot = |world: &World| world.hosts[leader].byzantine_slots().range(from..).next().copied();
    world.run_until(PATIENCE, |world| faulty_slot(world).is_some());
    let slot = faulty_slot(world).expect("the leader gets a slot");
    at_start(world);

    // A block gets its id from its last FEC set.
    let block_id = |world: &World| world.hosts[leader].node.as_ref()?.bank_forks().get(slot)?.block_id;
    assert!(
        world.run_until(PATIENCE, |world| block_id(world).is_some()),
        "the leader finishes slot {slot}"
    );
    world.undo(&command);

    assert_eq!(
        world.hosts[leader].byzantine_slots().last(),
        Some(&slot),
        "the fault ends before the next block"
    );
    slot
}
