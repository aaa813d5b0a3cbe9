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
    let message = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or(panic.downcast_ref::<&str>().copied());
    assert!(message.unwrap().contains(invariant), "{message:?}");
}

#[test]
fn a_part_that_disagrees_with_the_block_tree_violates_an_invariant() {
    assert_caught("must stay within its capacity", |machine| machine.config.max_blocks = 3);
    assert_caught("to build on must be in the tree", |machine| {
        machine.progress.purge(slot(3));
    });
    assert_caught("only a rooted block", |machine| {
        machine.commitment_cache = BlockCommitmentCache::new(slot(1))
    });
    assert_caught("tallies must follow the root", |machine| {
        machine.commitment = Commitment::new(slot(1))
    });
    assert_caught("marked slots must be above the root", |machine| {
        assert!(machine.duplicates.mark_dead(slot(0)))
    });
    assert_caught("every root must be verified", |machine| {
        machine.optimistic_verifier.add(key(0))
    });
    assert_caught("the tower's root must not trail", |machine| {
        machine.progress.set_root(key(1));
        machine.commitment.set_root(slot(1));
    });
}

const STORED_ID: Hash = Hash::new_from_array([7; 32]);
/// Far enough after slot 4 for a node that has not replayed that slot to be stranded.
const LATER: u64 = 4 + STRANDED_SLOTS;

fn vote(voter: u8, number: u64, block_id: Hash) -> Input {
    let (slot, hash) = key(number);
    Input::VoteSeen {
        vote_account: account(voter),
        slot,
        hash,
        block_id,
    }
}

/// The block ID of slot [`LATER`], if we have stored a block of `leader` for it and then get these inputs. Validators 2
/// (51%) and 3 (1%) and we (10%) vote for it and for slot 4, but validator 2 names no ID.
fn chosen_id(leader: u8, inputs: &[Input]) -> Option<Hash> {
    chosen_id_at(T0, machine(), leader, inputs)
}

fn chosen_id_at(now: Now, mut machine: Consensus, leader: u8, inputs: &[Input]) -> Option<Hash> {
    let votes = [4, LATER].map(|at| {
        [
            vote(2, at, Hash::default()),
            vote(3, at, STORED_ID),
            vote(0, at, STORED_ID),
        ]
    });
    for input in votes.iter().flatten().chain(inputs) {
        machine.handle(T0, input.clone(), &mut Vec::new());
    }
    machine
        .duplicate_confirmed_version_of_stored(now, slot(LATER), &account(leader), STORED_ID)
        .expect("62% voted for it")
        .1
}

#[test]
fn only_the_leaders_vote_counts_for_the_block_that_it_signed() {
    assert_eq!(chosen_id(2, &[]), Some(STORED_ID));
    assert_eq!(chosen_id(1, &[]), None, "the vote without an ID is not the leader's");
    assert_eq!(chosen_id(3, &[]), None, "the leader's own stake is too small");
}

#[test]
fn a_leaders_vote_implies_no_block_id_for_a_duplicate_or_replayed_slot() {
    for input in [
        Input::Duplicate(slot(LATER)),
        Input::Dead(slot(LATER)),
        Input::Frozen(block(LATER, 3)),
    ] {
        assert_eq!(chosen_id(2, std::slice::from_ref(&input)), None, "{input:?}");
    }
}

#[test]
fn a_node_that_follows_the_confirmed_fork_infers_no_block_id() {
    assert_eq!(chosen_id(2, &[Input::Frozen(block(4, 3))]), None);
}

#[test]
fn a_node_that_is_stuck_just_below_a_halted_cluster_infers_the_block_id_only_in_the_reserve() {
    let id_after = |waited, is_in_reserve| {
        let mut machine = machine();
        machine.keep_lockouts_short(is_in_reserve);
        chosen_id_at(T0.after(waited), machine, 2, &[Input::Frozen(block(4, 3))])
    };
    assert_eq!(id_after(STRANDED_TIME / 2, true), None);
    assert_eq!(id_after(STRANDED_TIME, true), Some(STORED_ID));
    assert_eq!(id_after(STRANDED_TIME, false), None);
}

#[test]
fn a_block_id_that_a_third_names_outranks_the_leaders_vote() {
    assert_eq!(chosen_id(2, &[vote(1, LATER, OTHER_HASH)]), Some(OTHER_HASH));
}

/// A node without a vote account, to whose identity the schedule gives the slots of validator 2 (51%).
fn temporary_node(blocks: &[(u64, u64)]) -> Consensus {
    let mut machine = Consensus::new(ConsensusConfig::default(), None, key(0), None, signer());
    machine.act_as_temporary_node();
    for &(number, parent) in blocks {
        let mut block = block(number, parent);
        let voters = &mut Arc::make_mut(&mut block.epoch_stakes).by_vote_account;
        voters.get_mut(&account(2)).unwrap().node = signer().identity();
        block.mine = true;
        machine.handle(T0, Input::Frozen(block), &mut Vec::new());
    }
    machine
}

#[test]
fn a_temporary_node_builds_on_the_fork_that_its_validator_cannot_leave() {
    let mut machine = temporary_node(&[(1, 0), (2, 0), (3, 2), (9, 1)]);
    let mut parent_after = |voter: u8, number| {
        machine.handle(
            T0.after(Duration::from_secs(voter.into())),
            vote(voter, number, Hash::default()),
            &mut Vec::new(),
        );
        machine.reset_block()
    };
    assert_eq!(parent_after(1, 9), key(9));
    assert_eq!(parent_after(2, 2), key(3), "38% are no switch proof");
    assert_eq!(parent_after(3, 9), key(9));
}

#[test]
fn a_temporary_node_counts_its_validators_stake_toward_propagation() {
    assert!(temporary_node(&[(1, 0), (2, 1)]).is_propagated(slot(2)));
}
