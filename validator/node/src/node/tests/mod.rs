//! Tests of how the parts work together in one node.

mod duplicate_blocks;
mod empty_slot;
mod leading;
mod roots;
mod signatures;

use crate::{Done, Input, test_harness::TestHarness};
use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};
use sundog_types::{Machine as _, Slot};

#[test]
fn a_corruption_is_caught_at_the_input_that_caused_it() {
    let mut harness = TestHarness::new(&[1_000, 600]);
    harness.execute(0, [1, 2]);
    harness.node.check_invariants();
    // A job result that no job asked for makes a block the root, although consensus has not rooted it.
    let bank = Arc::clone(&harness.node.bank_forks().get(Slot::new(1)).expect("it is frozen").bank);
    harness.node.handle(
        harness.now,
        Input::Done(Done::Rooted { bank, batch: None }),
        &mut Vec::new(),
    );
    let panic =
        catch_unwind(AssertUnwindSafe(|| harness.node.check_invariants())).expect_err("the roots are inconsistent");
    assert_eq!(
        panic.downcast_ref::<String>().expect("a message"),
        "the root 1 is not both rooted here and finalized"
    );
}

#[test]
fn a_block_that_does_not_chain_to_its_parents_block_id_is_dead() {
    let mut harness = TestHarness::new(&[1_000, 1]);
    harness.execute(0, [1]);
    let chained = harness.block(2, 1);
    harness.node.replay(crate::replay::Input::BlockId {
        slot: Slot::new(1),
        id: [9; 32].into(),
    });
    harness.give(Input::Stored {
        shreds: chained.iter().map(|shred| shred.payload().clone()).collect(),
    });
    assert!(harness.node.bank_forks().is_dead(Slot::new(2)));
    harness.execute(1, [3]);
}

#[test]
fn a_deferred_block_is_replayed_from_the_ledger() {
    let mut harness = TestHarness::new(&[1_000, 600]);
    let mut batch = sundog_types::store::Batch::default();
    sundog_ledger::put_shreds(&mut batch, &harness.block(1, 0));
    sundog_types::store::Store::commit(&*harness.store, &batch, false).expect("memory");
    harness.node.replay(crate::replay::Input::Defer {
        slot: Slot::new(1),
        parent: Slot::ZERO,
    });
    harness.node.replay(crate::replay::Input::ResumeDeferred);
    harness.finish();
    assert!(harness.hash(1).is_some());
}
