//! Planted corruptions, which the invariant checks must catch at once.

use super::*;
use crate::ports::Block;
use std::panic::{AssertUnwindSafe, catch_unwind};
use sundog_types::{sign::Identity, stakes::EpochStakes};

const ACCOUNT: Pubkey = Pubkey::new_from_array([1; 32]);

fn key(slot: u8) -> BlockKey {
    (Slot::new(slot.into()), Hash::new_from_array([slot; 32]))
}

/// A machine that has replayed three blocks, and is saving its vote for the first.
fn machine() -> Consensus {
    let signer = Arc::new(Identity::new(solana_keypair::Keypair::new_from_array([7; 32])));
    let mut machine = Consensus::new(ConsensusConfig::default(), Some(ACCOUNT), key(0), None, signer);
    for number in 1..=3 {
        let (slot, hash) = key(number);
        let (parent, parent_hash) = key(number - 1);
        let own = VoterState { vote_account: ACCOUNT, stake: 1, lockouts: Vec::new(), root: None, last_timestamp: 0 };
        let block = Block {
            slot,
            parent,
            parent_hash,
            hash,
            block_id: hash,
            leader: Pubkey::default(),
            mine: false,
            votes: vec![own],
            total_stake: 1,
            epoch_stakes: Arc::new(EpochStakes::default()),
        };
        machine.handle(Now::default(), Input::Frozen(block), &mut Vec::new());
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
fn a_corrupt_block_tree_violates_an_invariant() {
    assert_caught("must have the tree's blocks", |machine| assert!(machine.choice.remove_leaf(&key(3))));
    assert_caught("must have the tree's root", |machine| assert!(machine.choice.set_root(&key(1))));
    assert_caught("to build on must be in the tree", |machine| machine.remove_leaf(key(3).0));
    assert_caught("only a rooted block may be finalized", |machine| machine.finalized = key(1).0);
    assert_caught("tallies must follow the root", |machine| machine.commitment = Commitment::new(key(1).0));
}

#[test]
fn a_corrupt_tower_violates_an_invariant() {
    assert_caught("the pending vote must be the last", |machine| machine.tower = Tower::new(Slot::ZERO));
    assert_caught("the durable root must not be ahead", |machine| machine.durable_root = Some(key(1).0));
}
