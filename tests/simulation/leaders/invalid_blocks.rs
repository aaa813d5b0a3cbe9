//! Leaders that make invalid blocks: the other nodes report why, and go on.

use crate::support::{byzantine, holds, root, run_to_root, three};
use sundog_faults::{Fault, Flaw};
use sundog_types::Slot;

/// The node with the middle stake makes one invalid block, from slot 12 on; the others must detect it and report
/// `cause`.
fn found_out(how: Flaw, cause: &str) {
    let mut world = three(11);
    let slot = byzantine::one_block(&mut world, 1, Fault::Spoil { how }, Slot::new(12));
    run_to_root(&mut world, slot.get() + 40);
    for honest in [0, 2] {
        let why = world.hosts[honest]
            .observed
            .dead
            .get(&slot)
            .unwrap_or_else(|| panic!("node {honest} took slot {slot}"));
        assert!(why.contains(cause), "node {honest} says of slot {slot}: {why}");
        assert!(
            !world.hosts[honest].observed.blocks.contains_key(&slot),
            "a dead block is never frozen"
        );
    }
    for host in 0..3 {
        let chain = world.hosts[host].rooted_chain(root(&world, host));
        assert!(!chain.is_empty() && !chain.contains(&slot), "no chain holds the lie");
    }
    holds(&world);
}

#[test]
fn a_wrong_entry_hash_kills_the_slot_and_the_cluster_goes_on() {
    found_out(Flaw::Hash, "does not follow from the one before it");
}

#[test]
fn a_missing_tick_kills_the_slot_and_the_cluster_goes_on() {
    found_out(Flaw::Ticks, "tick");
}

#[test]
fn a_transaction_that_cannot_pay_kills_the_slot_and_the_cluster_goes_on() {
    found_out(Flaw::Transaction, "a transaction is not valid in this block");
}
