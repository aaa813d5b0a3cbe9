use crate::{
    Retention,
    roots::{WRITE_AFTER_TRANSACTIONS, WRITE_EVERY},
    storage::retention::RetainedBlocks,
    test_harness::TestHarness,
};
use std::sync::Arc;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_types::{
    Slot,
    store::{Space, Store as _, Write},
};

/// A node with some roots in memory that are not on disk, and the newest of these roots.
fn with_unwritten_roots() -> (TestHarness, Slot) {
    let mut harness = TestHarness::new(&[1_000]);
    harness.run_until(|node| {
        (3..WRITE_EVERY).contains(&node.roots.unwritten.len())
            && node.bank_forks().root().get() > 16
            && node.roots.moving.is_none()
    });
    let root = harness.node.bank_forks().root();
    (harness, root)
}

#[test]
fn a_clean_shutdown_writes_the_newest_root() {
    let (mut harness, root) = with_unwritten_roots();
    let store = Arc::clone(&harness.store);
    let restored = || {
        let accounts = RootedAccounts::new(Arc::<MemoryStore>::clone(&store));
        Bank::restore(Arc::new(accounts)).expect("it was written here")
    };
    assert!(restored().slot() < root);

    let node = &mut harness.node;
    let last_write = node
        .roots
        .last_write(node.bank_forks())
        .expect("the root is not on disk");
    store.commit(&last_write, false).expect("memory");
    let bank = restored();
    assert_eq!((bank.slot(), bank.hash()), (root, node.bank_forks().root_bank().hash()));
    let ledger = Ledger::new(Arc::<MemoryStore>::clone(&store));
    assert_eq!(ledger.root().expect("memory"), Some(root));
    assert!(
        node.roots
            .unwritten
            .iter()
            .all(|slot| ledger.is_rooted(*slot).expect("memory"))
    );

    node.roots.moving = Some(root.next());
    assert!(
        node.roots.last_write(node.bank_forks()).is_none(),
        "a newer one may be on its way to the disk"
    );
}

#[test]
fn a_block_is_durably_cleaned_up_before_any_row_of_it_goes_and_never_above_the_bank_on_disk() {
    let (mut harness, root) = with_unwritten_roots();
    let bounds = Retention {
        slots: 1,
        ..Retention::default()
    };
    let ledger = harness.node.ledger().clone();
    harness.node.storage.retention = RetainedBlocks::new(bounds, &ledger, root).expect("memory");

    // The retention alone removes nothing.
    harness.node.storage.purge(&[], &mut harness.node.out);
    assert!(harness.node.out.is_empty());

    let stored_root = ledger.root().expect("memory");
    harness.run_until(|node| node.ledger().root().expect("memory") > stored_root);
    harness.store.crash();
    let first = ledger.available_from().expect("memory");
    assert!(first >= root.saturating_sub(1) && Some(first) <= ledger.root().expect("memory"));

    let purge = ledger.purge(usize::MAX).expect("memory");
    let removed_shreds = purge.writes.iter().filter_map(|write| match write {
        Write::Delete(Space::FecSets, key) => Some(key[..8].to_vec()),
        _ => None,
    });
    assert!(removed_shreds.max().expect("shreds go") < first.get().to_be_bytes().to_vec());
}

#[test]
fn a_busy_block_is_written_when_it_is_rooted() {
    let mut harness = TestHarness::new(&[1_000]);
    harness.run_until(|node| node.producer.block().is_some_and(|block| block.slot.get() == 3));
    let payer = harness.keys[0].0.insecure_clone();
    let blockhash = harness.node.bank_forks().root_bank().last_blockhash();
    for number in 0..WRITE_AFTER_TRANSACTIONS {
        let transfer = sundog_types::payments::transfer(&payer, &[9; 32].into(), 1_000_000 + number, blockhash);
        let packet = sundog_types::transaction::encode_transaction(&transfer).into();
        harness.give(crate::Input::Submit {
            packet,
            last_valid_block_height: None,
            retries_max: None,
        });
    }

    let mut unwritten = Vec::new();
    for root in 2..=5 {
        harness.run_until(|node| node.bank_forks().root().get() == root);
        unwritten.push(harness.node.roots.unwritten.len());
    }
    assert_eq!(unwritten, [2, 0, 1, 2]);
}
