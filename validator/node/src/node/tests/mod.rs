//! Tests of how the parts work together in one node.

mod duplicate_blocks;
mod empty_slot;
mod leading;
mod roots;
mod signatures;

use crate::{Done, Input, test_harness::Rig};
use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};
use sundog_types::{Machine as _, Slot};

#[test]
fn a_corruption_is_caught_at_the_input_that_caused_it() {
    let mut rig = Rig::new(&[1_000, 600]);
    rig.execute(0, [1, 2]);
    rig.node.check_invariants();
    // A job result that no job asked for makes a block the root, although consensus has not rooted it.
    let bank = Arc::clone(&rig.node.slots().get(Slot::new(1)).expect("it is frozen").bank);
    rig.node.handle(rig.now, Input::Done(Done::Rooted { bank, batch: None }), &mut Vec::new());
    let panic = catch_unwind(AssertUnwindSafe(|| rig.node.check_invariants())).expect_err("the roots are inconsistent");
    assert_eq!(panic.downcast_ref::<String>().expect("a message"), "the root 1 is not both rooted here and finalized");
}

#[test]
fn a_block_that_chains_to_another_block_id_than_its_parents_is_dead() {
    let mut rig = Rig::new(&[1_000, 1]);
    rig.execute(0, [1]);
    let chained = rig.block(2, 1);
    rig.node.replay(crate::replay::Input::BlockId { slot: Slot::new(1), id: [9; 32].into() });
    rig.give(Input::Stored { shreds: chained.iter().map(|shred| shred.payload().clone()).collect() });
    assert!(rig.node.slots().is_dead(Slot::new(2)));
    rig.execute(1, [3]);
}

#[test]
fn a_deferred_block_is_replayed_from_the_ledger() {
    let mut rig = Rig::new(&[1_000, 600]);
    let mut batch = sundog_types::store::Batch::default();
    sundog_ledger::put_shreds(&mut batch, &rig.block(1, 0));
    sundog_types::store::Store::commit(&*rig.store, &batch, false).expect("memory");
    rig.node.replay(crate::replay::Input::Defer { slot: Slot::new(1), parent: Slot::ZERO });
    rig.node.replay(crate::replay::Input::ResumeDeferred);
    rig.finish();
    assert!(rig.hash(1).is_some());
}
