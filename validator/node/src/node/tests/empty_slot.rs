//! Pins the work of an empty slot. Counts show a small regression that timing hides.

use crate::test_harness::TestHarness;
use std::collections::BTreeMap;

#[test]
fn sixteen_empty_slots_cost_a_leader_the_pinned_amount_of_work() {
    let mut harness = TestHarness::new(&[1_000]);
    harness.run_until(|node| node.bank_forks().highest().get() == 48);
    harness.work.clear();
    harness.run_until(|node| node.bank_forks().highest().get() == 64);

    let pinned = [
        ("check_transactions", 16),
        ("durable write", 19),
        ("execute", 16),
        ("freeze", 16),
        ("poh command", 20),
        ("root", 16),
        ("shred", 32),
        ("tower save", 16),
        ("view", 48),
        ("write", 109),
    ];
    assert_eq!(harness.work, BTreeMap::from(pinned));
}
