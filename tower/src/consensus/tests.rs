//! Tests of the whole machine: planted corruptions, which the invariant checks must catch at once, and block IDs.

use super::samples::{OTHER_HASH, T0, account, block, key, signer, slot};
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

/// The block ID of slot 5, if we have stored a block of `leader` for it and then get these inputs. Validator 2 (51%)
/// votes without an ID, and validator 3 (1%) and we (10%) vote with `named_id`.
fn chosen_id(leader: u8, named_id: Hash, inputs: &[Input]) -> Option<Hash> {
    let mut machine = machine();
    let (slot, hash) = key(5);
    let votes = [(2, Hash::default()), (3, named_id), (0, named_id)].map(|(voter, block_id)| Input::VoteSeen {
        vote_account: account(voter),
        slot,
        hash,
        block_id,
    });
    for input in votes.iter().chain(inputs) {
        machine.handle(T0, input.clone(), &mut Vec::new());
    }
    machine.chosen_version_of_stored(slot, &account(leader), STORED_ID).expect("62% voted for it").1
}

const STORED_ID: Hash = Hash::new_from_array([7; 32]);

#[test]
fn only_the_leaders_vote_counts_for_the_block_that_it_signed() {
    assert_eq!(chosen_id(2, STORED_ID, &[]), Some(STORED_ID));
    assert_eq!(chosen_id(1, STORED_ID, &[]), None, "the vote without an ID is not the leader's");
    assert_eq!(chosen_id(3, STORED_ID, &[]), None, "the leader's own stake is too small");
}

#[test]
fn a_leaders_vote_names_no_block_that_is_duplicate_or_replayed() {
    for input in [Input::Duplicate(slot(5)), Input::Dead(slot(5)), Input::Frozen(block(5, 3))] {
        assert_eq!(chosen_id(2, STORED_ID, std::slice::from_ref(&input)), None, "{input:?}");
    }
}

#[test]
fn a_block_id_that_a_third_names_outranks_the_leaders_vote() {
    let (slot, hash) = key(5);
    let named = Input::VoteSeen { vote_account: account(1), slot, hash, block_id: OTHER_HASH };
    assert_eq!(chosen_id(2, OTHER_HASH, &[named]), Some(OTHER_HASH));
}
