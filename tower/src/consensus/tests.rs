//! Planted corruptions, which the invariant checks must catch at once.

use super::samples::{T0, account, block, key, signer, slot};
use super::*;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A machine that has replayed three blocks, and is saving its vote for the first.
fn machine() -> Consensus {
    let mut machine = Consensus::new(ConsensusConfig::default(), Some(account(0)), key(0), None, signer());
    for number in 1..=3 {
        machine.handle(T0, Input::Frozen(block(number, number - 1)), &mut Vec::new());
        machine.check_invariants();
    }
    machine
}

#[track_caller]
fn assert_caught(invariant: &str, corrupt: fn(&mut Consensus)) {
    let mut machine = machine();
    corrupt(&mut machine);
    let panic = catch_unwind(AssertUnwindSafe(|| machine.check_invariants())).expect_err(invariant);
    let message = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
    assert!(message.unwrap().contains(invariant), "{message:?}");
}

#[test]
fn a_part_that_disagrees_with_the_block_tree_violates_an_invariant() {
    assert_caught("must stay within its capacity", |machine| machine.config.max_blocks = 3);
    assert_caught("to build on must be in the tree", |machine| drop(machine.progress.purge(slot(3))));
    assert_caught("only a rooted block", |machine| machine.commitment_cache = BlockCommitmentCache::new(slot(1)));
    assert_caught("tallies must follow the root", |machine| machine.commitment = Commitment::new(slot(1)));
    assert_caught("marked slots must be above the root", |machine| assert!(machine.duplicates.mark_dead(slot(0))));
    assert_caught("every root must be verified", |machine| machine.optimistic_verifier.add(key(0)));
    assert_caught("the tower's root must not trail", |machine| {
        machine.progress.set_root(key(1));
        machine.commitment.set_root(slot(1));
    });
}
