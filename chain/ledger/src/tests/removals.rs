//! A block is whole or absent, wherever a purge, a merge or a dump overtakes a read, and wherever a kill ends one.

use super::{EVERYONE, Fixture, block, signature};
use crate::{available::READ_ATTEMPTS, *};
use std::{collections::BTreeSet, fmt::Debug, ops::Range, sync::Arc};
use sundog_types::{
    Hash, ShredIndex, Slot,
    header::Header,
    shred::{Shred, Signed},
    store::{Batch, Space, Store as _},
};

const ROOT: u64 = 8;
/// The slot below which the tests purge.
const KEPT: u64 = 6;
const SKIPPED: u64 = 4;
const LAST: Slot = Slot::new(u64::MAX);

/// A block with a header and a parent, as every block after genesis has. Its transactions decide its blockhash.
fn child(slot: u64, numbers: Range<u32>) -> (FrozenBlock, Vec<Shred<Signed>>) {
    let blockhash = Hash::from([1 + numbers.start as u8; 32]);
    let (mut block, shreds) = block(slot, numbers);
    block.meta.blockhash = blockhash;
    block.meta.previous_blockhash = Hash::from([255; 32]);
    block.meta.last_index = shreds.last().map(|shred| shred.index().get());
    Arc::make_mut(&mut block.details).header = Some(Header {
        blockhash,
        ..Header::default()
    });
    (block, shreds)
}

/// A rooted chain with two transactions in each block, and with every layout that a node writes.
struct Chain {
    store: Arc<InterruptedStore>,
    ledger: Ledger,
    memory: Arc<MemoryStore>,
}

impl Chain {
    fn new() -> Self {
        let fixture = Fixture::new();
        fixture.ledger.claim(&Hash::default()).unwrap();
        for slot in (1..=ROOT).filter(|slot| *slot != SKIPPED) {
            let (block, shreds) = child(slot, 2 * slot as u32..2 * slot as u32 + 2);
            match slot {
                // A leader stores its results before its shreds.
                2 => {
                    fixture.add(&(block, Vec::new()));
                    fixture.write(|batch| put_shreds(batch, &shreds));
                }
                // Repair brings shreds one by one.
                3 => {
                    for shred in shreds.chunks(1) {
                        fixture.write(|batch| put_shreds(batch, shred));
                    }
                    fixture.add(&(block, Vec::new()));
                }
                _ => fixture.add(&(block, shreds)),
            }
            fixture.write(|batch| set_root(batch, Slot::new(slot), &[]));
        }
        fixture.commit(&fixture.ledger.merge_indexes(2).unwrap());

        let store = InterruptedStore::new(Arc::clone(&fixture.store));
        Self {
            ledger: Ledger::new(Arc::<InterruptedStore>::clone(&store)),
            store,
            memory: fixture.store,
        }
    }

    fn purge(&self, rows: usize) -> Vec<Batch> {
        let batches = self.store.plan(mark(KEPT), || self.ledger.purge(rows).unwrap());
        assert!(batches.len() > 5, "the purge takes several steps");
        batches
    }

    /// The different results of a read that these batches overtake.
    fn results_during<T: Debug>(&self, batches: &[Batch], read: impl Fn(&Ledger) -> T) -> BTreeSet<String> {
        BTreeSet::from_iter(self.store.read_during(batches, || format!("{:?}", read(&self.ledger))))
    }

    fn result_after<T: Debug>(&self, batches: &[Batch], read: impl Fn(&Ledger) -> T) -> String {
        self.store.read_after(batches, || format!("{:?}", read(&self.ledger)))
    }
}

fn mark(slot: u64) -> Batch {
    let mut batch = Batch::default();
    put_available_from(&mut batch, Slot::new(slot));
    batch
}

type Read = Box<dyn Fn(&Ledger) -> String>;

fn reader<T: Debug>(read: impl Fn(&Ledger) -> Result<T, LedgerError> + 'static) -> Read {
    Box::new(move |ledger| match read(ledger) {
        Err(LedgerError::CleanedUp { .. }) => "cleaned up".to_owned(),
        found => format!("{:?}", found.unwrap()),
    })
}

/// Every kind of read, each of something that the purge removes.
fn reads() -> Vec<(&'static str, Read)> {
    let mut reads = vec![
        ("first", reader(Ledger::first_available)),
        ("lowest", reader(Ledger::lowest_slot)),
        ("roots", reader(|ledger| ledger.rooted_slots(Slot::ZERO, LAST, 3))),
        ("slots", reader(|ledger| ledger.slots(Slot::ZERO, LAST, 3))),
        (
            "sync",
            reader(|ledger| ledger.rooted_blocks(Slot::new(5), 2, usize::MAX, &[])),
        ),
    ];
    for slot in [2, 3, 5] {
        let (wanted, slot) = (signature(2 * slot + 1), Slot::new(slot.into()));
        let repair = move |ledger: &Ledger| SingleShreds::new(ledger.clone()).highest(slot);
        reads.extend([
            ("block", reader(move |ledger| ledger.block(slot))),
            ("whole block", reader(move |ledger| ledger.whole_block(slot))),
            ("meta", reader(move |ledger| ledger.slot_meta(slot))),
            ("header", reader(move |ledger| ledger.header(slot))),
            ("entries", reader(move |ledger| ledger.entries(slot))),
            (
                "shred",
                reader(move |ledger| ledger.data_shred(slot, ShredIndex::new(31))),
            ),
            ("repair", reader(repair)),
            ("transactions", reader(move |ledger| ledger.transactions(slot))),
            ("transaction", reader(move |ledger| ledger.transaction(&wanted))),
            ("in a slot", reader(move |ledger| ledger.transaction_in(slot, &wanted))),
        ]);
    }
    for order in [Order::NewestFirst, Order::OldestFirst] {
        let window = Window {
            order,
            limit: 11,
            ..Window::default()
        };
        let history =
            move |ledger: &Ledger| ledger.history(&EVERYONE, &window, &|slot| ledger.is_rooted(slot).unwrap());
        reads.push(("history", reader(history)));
    }
    let in_memory = |ledger: &Ledger| {
        let mut rooted = RootedSignatures::default();
        rooted.update(ledger)?;
        rooted.candidates(&signature(7), Depth::All).find(ledger, &|_| true)
    };
    reads.push(("in memory", reader(in_memory)));
    reads
}

#[test]
fn after_a_kill_at_any_step_of_a_purge_reads_are_as_after_its_last_step() {
    let chain = Chain::new();
    let purge = chain.purge(7);
    for (name, read) in reads() {
        let after = chain.result_after(&purge, &read);
        assert_ne!(chain.result_after(&[], &read), after, "{name}");
        for done in 1..purge.len() {
            assert_eq!(chain.result_after(&purge[..done], &read), after, "{name}, step {done}");
        }
    }
}

#[test]
fn a_read_that_a_purge_overtakes_gives_the_result_from_before_it_or_from_after_it() {
    let chain = Chain::new();
    let purge = chain.purge(16);
    for (name, read) in reads() {
        let whole = BTreeSet::from([chain.result_after(&[], &read), chain.result_after(&purge, &read)]);
        let results = chain.results_during(&purge, &read);
        assert!(!results.is_empty() && results.is_subset(&whole), "{name}: {results:#?}");
    }
}

#[test]
fn a_merge_that_overtakes_a_read_or_is_killed_changes_no_result() {
    let chain = Chain::new();
    let merge = || chain.ledger.merge_indexes(2).unwrap();
    let merges = chain.store.plan(merge(), merge);
    assert_eq!(merges.len(), 2);
    for (name, read) in reads() {
        let unchanged = BTreeSet::from([chain.result_after(&[], &read)]);
        assert_eq!(chain.results_during(&merges, &read), unchanged, "{name}");
    }
}

#[test]
fn a_merge_that_is_committed_after_a_purge_of_its_blocks_brings_none_back() {
    let chain = Chain::new();
    let purge = chain.purge(16);
    let late = [&purge[..], &[chain.ledger.merge_indexes(3).unwrap()]].concat();
    for (name, read) in reads() {
        assert_eq!(
            chain.result_after(&late, &read),
            chain.result_after(&purge, &read),
            "{name}"
        );
    }
}

#[test]
fn a_read_that_purges_keep_overtaking_fails_as_cleaned_up() {
    let fixture = Fixture::new();
    let mut attempts = 0;
    let result = fixture.ledger.read_from(Slot::ZERO, |first| {
        attempts += 1;
        fixture.ledger.clean_up_below(first.next())
    });
    assert!(matches!(result, Err(LedgerError::CleanedUp { .. })));
    assert_eq!(attempts, READ_ATTEMPTS);
}

#[test]
fn the_mark_survives_a_power_cut_and_never_falls() {
    let fixture = Fixture::new();
    for slot in [5, 3] {
        fixture.ledger.clean_up_below(Slot::new(slot)).unwrap();
        fixture.store.crash();
        assert_eq!(fixture.ledger.available_from().unwrap(), Slot::new(5));
    }
}

/// The batches with which a node stores a block, after `first`.
fn store_block(
    chain: &Chain,
    first: Batch,
    (block, shreds): &(FrozenBlock, Vec<Shred<Signed>>),
    is_ours: bool,
) -> Vec<Batch> {
    let mut step = 0;
    chain.store.plan(first, || {
        let mut batch = Batch::default();
        step += 1;
        match (step, is_ours) {
            (1, false) | (3, true) => put_shreds(&mut batch, shreds),
            (2, false) | (1, true) => put_meta(&mut batch, block.slot, &block.meta),
            (3, false) | (2, true) => batch = chain.ledger.block_batch(block).unwrap(),
            _ => {}
        }
        batch
    })
}

#[test]
fn a_block_that_is_dumped_and_replaced_reads_as_one_version_or_as_none() {
    let slot = Slot::new(ROOT + 1);
    let [losing, winning] = [40..42, 50..52].map(|numbers| child(slot.get(), numbers));
    for (is_ours, was_queued) in [(false, false), (false, true), (true, false), (true, true)] {
        let chain = Chain::new();
        // A dump does not see the results that still wait for the disk, and leaves them behind.
        let early_dump = chain.ledger.forget(slot, 32).unwrap();
        for batch in store_block(&chain, mark(0), &losing, is_ours) {
            chain.memory.commit(&batch, true).unwrap();
        }
        let dump = if was_queued {
            early_dump
        } else {
            chain.ledger.forget(slot, 32).unwrap()
        };
        let replace = store_block(&chain, dump, &winning, false);

        for read in [
            reader(move |ledger| ledger.block(slot)),
            reader(move |ledger| ledger.whole_block(slot)),
        ] {
            let versions = [0, 1, replace.len()].map(|done| chain.result_after(&replace[..done], &read));
            assert_eq!(BTreeSet::from(versions.clone()).len(), 3);
            assert!(chain.results_during(&replace, &read).is_subset(&versions.into()));
        }
    }
}

#[test]
fn a_block_whose_results_are_not_written_yet_is_absent_and_not_empty() {
    let chain = Chain::new();
    let made = child(ROOT + 1, 40..42);
    for is_ours in [false, true] {
        let batches = store_block(&chain, mark(0), &made, is_ours);
        let count = |ledger: &Ledger| ledger.block(made.0.slot).unwrap().map(|block| block.transactions.len());
        assert_eq!(
            chain.results_during(&batches, count),
            ["None", "Some(2)"].map(str::to_owned).into()
        );
    }
}

#[test]
fn a_rollback_that_is_killed_at_any_step_leaves_each_block_whole_or_absent() {
    let chain = Chain::new();
    let step = || chain.ledger.purge_above(Slot::new(1), 1).unwrap();
    let rollback = chain.store.plan(step(), step);
    assert!(rollback.len() > 50);
    for slot in [2, 3, 5].map(Slot::new) {
        let count = |ledger: &Ledger| ledger.block(slot).unwrap().map(|block| block.transactions.len());
        let results =
            BTreeSet::from_iter((0..=rollback.len()).map(|done| chain.result_after(&rollback[..done], count)));
        assert_eq!(results, ["None", "Some(2)"].map(str::to_owned).into());
    }
}

#[test]
fn a_purge_by_an_earlier_release_is_found_wherever_it_stopped() {
    let chain = Chain::new();
    let whole_blocks = |ledger: &Ledger, first: Slot| {
        Vec::from_iter((first.get()..=ROOT).map(|slot| ledger.whole_block(Slot::new(slot)).unwrap()))
    };
    let original = whole_blocks(&chain.ledger, Slot::ZERO);

    // Those releases removed the same rows in the same order, without a mark.
    let purge = chain.purge(1).split_off(1);
    let mut unmark = Batch::default();
    unmark.delete(Space::Singles, keys::AVAILABLE);
    let mut firsts = BTreeSet::new();
    for done in 0..=purge.len() {
        let stopped = [&purge[..done], &[unmark.clone()]].concat();
        chain.store.read_after(&stopped, || {
            chain.ledger.claim(&Hash::default()).unwrap();
            let first = chain.ledger.first_available().unwrap();
            assert_eq!(
                whole_blocks(&chain.ledger, first),
                original[first.get() as usize..],
                "step {done}"
            );
            firsts.insert(first.get());
        });
    }
    // The single shreds of slot 3 go first. No block is given up that the purge has not reached.
    assert_eq!(firsts, [1, 5, KEPT].into());

    // After a downgrade, the mark is there, and too low.
    let stopped = &purge[..purge.len() * 3 / 4];
    let reopened = |ledger: &Ledger| {
        ledger
            .claim(&Hash::default())
            .and_then(|()| ledger.available_from())
            .unwrap()
    };
    assert_eq!(
        chain.store.read_after(stopped, || reopened(&chain.ledger)),
        Slot::new(KEPT)
    );
}

#[test]
fn the_first_available_block_of_a_joined_node_is_its_first_rooted_one() {
    let fixture = Fixture::new();
    fixture.write(|batch| put_header(batch, Slot::new(100), &Header::default()));
    fixture.write(|batch| set_root(batch, Slot::new(100), &[]));
    fixture.ledger.mark_earlier_purges().unwrap();
    assert!(fixture.ledger.header(Slot::new(100)).unwrap().is_some());

    // Slot 102 is on a fork that loses.
    fixture.add(&child(102, 0..1));
    fixture.add(&child(103, 1..2));
    assert_eq!(fixture.ledger.first_available().unwrap(), Slot::new(101));
    fixture.write(|batch| set_root(batch, Slot::new(103), &[]));
    assert_eq!(fixture.ledger.first_available().unwrap(), Slot::new(103));
}
