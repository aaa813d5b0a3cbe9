//! Blocks whose results refer to their shreds give the same answers as blocks that are stored standalone.

mod removals;

use crate::*;
use bytes::Bytes;
use proptest::prelude::*;
use solana_account::Account;
use solana_transaction::{Transaction, versioned::VersionedTransaction};
use std::{
    ops::Range,
    sync::{Arc, LazyLock},
};
use sundog_types::{
    FecSetIndex, Hash, Pubkey, ShredIndex, Signature, Slot,
    block::{AccountWrite, BlockDetails},
    entry::{Entry, encode_batch},
    executed::{ExecutedTransaction, StatusMeta},
    shred::{
        Shred, Signed,
        bare::write_proofs,
        variant::{DATA_HEADERS, DATA_SHRED_SIZE, Kind, Variant},
        wire::{CommonHeader, DATA_COMPLETE, DataHeader},
    },
    store::{Batch, Space, Store as _, Write},
};

const EVERYONE: Pubkey = Pubkey::new_from_array([7; 32]);

/// These addresses begin alike, as those of a vanity generator do.
fn address(number: u32) -> Pubkey {
    let mut bytes = [1; 32];
    bytes[28..].copy_from_slice(&number.to_le_bytes());
    bytes.into()
}

fn signature(number: u32) -> Signature {
    let word = u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes();
    Signature::from(std::array::from_fn(|at| word[at % 8]))
}

fn executed(number: u32) -> ExecutedTransaction {
    let mut transaction = Transaction {
        signatures: vec![signature(number)],
        ..Transaction::default()
    };
    transaction.message.header.num_required_signatures = 1;
    transaction.message.account_keys = vec![address(number % 97), EVERYONE];
    let mut meta = StatusMeta {
        fee: number.into(),
        ..StatusMeta::default()
    };
    meta.loaded_addresses.readonly = vec![address(1_000 + number)];
    ExecutedTransaction {
        transaction: VersionedTransaction::from(transaction),
        meta,
    }
}

/// A block with two entry batches, so that some transactions follow the padding of an FEC set.
fn block(slot: u64, numbers: Range<u32>) -> (FrozenBlock, Vec<Shred<Signed>>) {
    let transactions: Vec<_> = numbers.map(executed).collect();
    let entry = |some: &[ExecutedTransaction]| Entry {
        transactions: some.iter().map(|each| each.transaction.clone()).collect(),
        ..Entry::default()
    };
    let entries: Vec<Entry> = transactions.chunks(5).map(entry).chain([Entry::default()]).collect();
    let mut shreds = Vec::new();
    for batch in entries.chunks(entries.len().div_ceil(2).max(2)) {
        shred(Slot::new(slot), &encode_batch(batch), &mut shreds);
    }
    let meta = SlotMeta {
        blockhash: Hash::from([1; 32]),
        ..SlotMeta::default()
    };
    let details = BlockDetails {
        entries: entries.iter().map(Into::into).collect(),
        ..BlockDetails::default()
    };
    (
        FrozenBlock::new(
            Block {
                slot: Slot::new(slot),
                meta,
                transactions,
            },
            details,
        ),
        shreds,
    )
}

fn shred(slot: Slot, batch: &[u8], shreds: &mut Vec<Shred<Signed>>) {
    let variant = Variant::standard(Kind::Data, false);
    let mut pieces = batch.chunks(variant.capacity());
    while pieces.len() > 0 {
        let first = shreds.len() as u32;
        let mut set = vec![vec![0; DATA_SHRED_SIZE]; 32];
        for (index, payload) in (first..).zip(&mut set) {
            let data = pieces.next().unwrap_or_default();
            let (index, fec_set_index) = (ShredIndex::new(index), FecSetIndex::new(first));
            CommonHeader {
                variant,
                slot,
                index,
                version: 1,
                fec_set_index,
            }
            .write(payload);
            let flags = if index.get() == first + 31 && pieces.len() == 0 {
                DATA_COMPLETE
            } else {
                0
            };
            DataHeader {
                parent_offset: 1,
                flags,
                end: (DATA_HEADERS + data.len()) as u16,
            }
            .write(payload);
            payload[DATA_HEADERS..][..data.len()].copy_from_slice(data);
        }
        assert!(write_proofs(&mut set, &[9; 20]));
        shreds.extend(
            set.into_iter()
                .map(|bytes| Shred::raw(bytes.into()).parse().unwrap().trust_own_ledger().unwrap()),
        );
    }
}

struct Fixture {
    store: Arc<MemoryStore>,
    ledger: Ledger,
}

impl Fixture {
    fn new() -> Self {
        let store = Arc::new(MemoryStore::new());
        Self {
            ledger: Ledger::new(store.clone()),
            store,
        }
    }

    fn write(&self, change: impl FnOnce(&mut Batch)) {
        let mut batch = Batch::default();
        change(&mut batch);
        self.commit(&batch);
    }

    fn commit(&self, batch: &Batch) {
        self.store.commit(batch, true).unwrap();
    }

    fn add(&self, (block, shreds): &(FrozenBlock, Vec<Shred<Signed>>)) {
        self.write(|batch| put_shreds(batch, shreds));
        self.write(|batch| put_meta(batch, block.slot, &block.meta));
        self.commit(&self.ledger.block_batch(block).unwrap());
    }

    fn add_standalone(&self, (block, _): &(FrozenBlock, Vec<Shred<Signed>>)) {
        self.write(|batch| put_meta(batch, block.slot, &block.meta));
        self.write(|batch| put_block(batch, block.slot, &block.transactions, &block.details));
    }

    /// Returns how many runs it made.
    fn root_and_merge(&self, root: u64) -> usize {
        self.write(|batch| set_root(batch, Slot::new(root), &[]));
        let batches = std::iter::repeat_with(|| self.ledger.merge_indexes(RUN_BLOCKS).unwrap());
        batches
            .take_while(|batch| !batch.is_empty())
            .map(|batch| self.commit(&batch))
            .count()
    }

    fn purge(&self, below: u64) {
        self.ledger.clean_up_below(Slot::new(below)).unwrap();
        let batches = std::iter::repeat_with(|| self.ledger.purge(100).unwrap());
        batches
            .take_while(|batch| !batch.is_empty())
            .for_each(|batch| self.commit(&batch));
    }

    fn history(&self, of: &Pubkey, before: Option<u32>, until: Option<u32>, limit: usize) -> Vec<AddressRecord> {
        let page = Page {
            before: before.map(signature),
            until: until.map(signature),
            limit,
        };
        self.ledger
            .signatures_for_address(of, &page, &|slot| slot.get() % 10 != 9)
            .unwrap()
    }

    fn index_rows(&self) -> usize {
        self.store.len(Space::Signatures) + self.store.len(Space::Addresses)
    }
}

#[test]
fn a_transaction_is_stored_only_in_its_shreds_and_has_no_row_of_its_own() {
    let (fixture, made) = (Fixture::new(), block(4, 0..700));
    fixture.add(&made);
    assert_eq!(fixture.index_rows(), 0);
    for (_, row) in fixture.store.range(Space::Transactions, &[], &[0xff; 20], 99).unwrap() {
        assert!(!row.windows(32).any(|bytes| bytes == EVERYONE.as_array()));
    }
    let (read, details) = fixture.ledger.whole_block(made.0.slot).unwrap().unwrap();
    assert_eq!(FrozenBlock::new(read, details), made.0);
    for (index, executed) in (0..).zip(&made.0.transactions) {
        let found = fixture.ledger.transaction(&executed.signature()).unwrap().unwrap();
        assert_eq!((found.index, &found.record), (index, executed));
    }
    assert_eq!(fixture.ledger.transaction_at(made.0.slot, 700).unwrap(), None);
}

#[test]
fn lookups_agree_with_standalone_blocks_before_and_after_merging() {
    let (new, old) = (Fixture::new(), Fixture::new());
    for slot in 1..=600 {
        // Every tenth block is on another fork, and has the transactions of the next one.
        let first = 3 * (slot + u32::from(slot % 10 == 9));
        let made = block(slot.into(), first..first + slot % 4);
        old.add_standalone(&made);
        // An upgraded ledger has older blocks, and blocks that were replayed after the upgrade.
        if slot <= 30 || slot % 100 == 0 {
            new.add_standalone(&made);
        }
        if slot > 20 && slot % 7 == 0 {
            new.add(&(made.0, Vec::new()));
        } else if slot > 20 && slot % 100 != 0 {
            new.add(&made);
        }
    }
    for (root, runs) in [(300, 0), (590, 1)] {
        assert_eq!(new.root_and_merge(root), runs);
        for number in 0..1_810 {
            assert_eq!(
                new.ledger.positions(&signature(number)).unwrap(),
                old.ledger.positions(&signature(number)).unwrap()
            );
        }
        for of in [
            EVERYONE,
            address(3),
            address(1_000 + 150),
            address(1_000 + 1_794),
            address(99_999),
        ] {
            for (before, until, limit) in [
                (None, None, 1_000),
                (None, None, 0),
                (Some(1_500 + 6), None, 400),
                (Some(3 * 103 + 1), Some(3 * 11 + 1), 1_000),
                (None, Some(3 * 503), 1_000),
            ] {
                assert_eq!(
                    new.history(&of, before, until, limit),
                    old.history(&of, before, until, limit)
                );
            }
        }
    }
    assert!(new.history(&EVERYONE, None, None, 1_000).len() > 700);
}

#[test]
fn busy_blocks_fill_a_run_sooner_and_a_run_is_purged_with_its_last_slot() {
    let fixture = Fixture::new();
    for slot in 1..=9 {
        fixture.add(&block(slot.into(), slot * 8_192..(slot + 1) * 8_192));
    }
    assert_eq!((fixture.root_and_merge(3), fixture.root_and_merge(9)), (0, 2));
    assert_eq!(fixture.index_rows(), 4 * 1_024, "a row for each bucket");
    let purge = |below| {
        fixture.purge(below);
        (1..=9)
            .filter(|slot| {
                fixture
                    .ledger
                    .transaction(&signature(slot * 8_192 + 77))
                    .unwrap()
                    .is_some()
            })
            .count()
    };
    assert_eq!((purge(4), fixture.index_rows()), (6, 4 * 1_024));
    assert_eq!((purge(5), fixture.index_rows()), (5, 2 * 1_024));
    assert_eq!(fixture.history(&address(1_000 + 5 * 8_192), None, None, 9).len(), 1);
    assert_eq!(purge(10), 0);
    assert!(
        Space::ALL
            .iter()
            .all(|space| *space == Space::Singles || fixture.store.len(*space) == 0)
    );
}

#[test]
fn a_block_is_stored_standalone_if_its_shreds_are_missing_or_of_another_version() {
    let (made, other) = (block(4, 0..300), block(4, 1..301));
    for shreds in [&[][..], &made.1[..40], &made.1[1..], &other.1] {
        let fixture = Fixture::new();
        fixture.write(|batch| put_shreds(batch, shreds));
        fixture.commit(&fixture.ledger.block_batch(&made.0).unwrap());
        assert_eq!(fixture.ledger.transactions(made.0.slot).unwrap(), made.0.transactions);
        assert_eq!(fixture.ledger.positions(&signature(0)).unwrap(), [(made.0.slot, 0)]);

        // A leader stores most of its own blocks this way, so they must be as cheap to index and to remove.
        assert_eq!(fixture.index_rows(), 0);
        let removal = fixture.ledger.forget(made.0.slot, 0).unwrap();
        let is_index_row = |write: &Write| matches!(write, Write::Delete(Space::Signatures | Space::Addresses, _));
        assert!(!removal.writes.iter().any(is_index_row));
    }
}

#[test]
fn results_are_never_joined_with_the_shreds_of_another_version() {
    let (fixture, slot) = (Fixture::new(), Slot::new(4));
    fixture.add(&block(4, 0..100));
    let other = block(4, 200..240);
    fixture.write(|batch| put_shreds(batch, &other.1));
    assert_eq!(
        (
            fixture.ledger.block(slot).unwrap(),
            fixture.ledger.transaction_at(slot, 0).unwrap()
        ),
        (None, None)
    );
    fixture.add(&other);
    assert_eq!(fixture.ledger.transactions(slot).unwrap(), other.0.transactions);
    assert_eq!(fixture.history(&EVERYONE, None, None, 1_000).len(), 40);
    fixture.commit(&fixture.ledger.forget(slot, 0).unwrap());
    assert!(fixture.store.is_empty());
    fixture.add(&other);
    fixture.commit(&fixture.ledger.purge_above(Slot::new(3), 999).unwrap());
    assert!(fixture.store.is_empty());
}

#[test]
fn a_ledger_of_format_4_or_5_is_marked_so_that_earlier_versions_refuse_it() {
    for format in [4_u64, 5] {
        let fixture = Fixture::new();
        fixture.ledger.claim(&Hash::default()).unwrap();
        fixture.write(|batch| batch.put(Space::Singles, keys::FORMAT_NAME, format.to_be_bytes().to_vec()));
        // Both formats keep even a large account in its block's row.
        let mut made = block(4, 0..9);
        let account = Account {
            lamports: 1,
            data: vec![7; 100_000],
            ..Account::default()
        };
        Arc::make_mut(&mut made.0.details).writes = vec![AccountWrite {
            address: address(2),
            account: account.into(),
            writer: None,
        }];
        fixture.write(|batch| put_shreds(batch, &made.1));
        fixture.add_standalone(&made);

        fixture.ledger.claim(&Hash::default()).unwrap();
        assert_eq!(fixture.ledger.number(keys::FORMAT_NAME, "a format").unwrap(), Some(6));
        let (read, details) = fixture.ledger.whole_block(Slot::new(4)).unwrap().unwrap();
        assert_eq!(
            (read.transactions, details),
            (made.0.transactions, (*made.0.details).clone())
        );
    }
}

#[test]
fn a_truncated_result_is_an_error_and_not_a_missing_transaction() {
    let (fixture, slot) = (Fixture::new(), Slot::new(4));
    fixture.add(&block(4, 0..1));
    let key = Bytes::from(keys::results(slot, 0).to_vec());
    let row = fixture.store.get(Space::Transactions, &key).unwrap().unwrap();
    for length in 0..row.len() {
        fixture.write(|batch| batch.put(Space::Transactions, key.clone(), row.slice(..length)));
        assert!(fixture.ledger.transactions(slot).is_err() && fixture.ledger.transaction(&signature(0)).is_err());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn mutated_rows_never_panic(flips in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..8)) {
        let (fixture, made) = (Fixture::new(), block(4, 0..3));
        fixture.add(&made);
        for space in [Space::Transactions, Space::Slots, Space::FecSets] {
            for (key, row) in fixture.store.range(space, &[], &[0xff; 20], 99).unwrap() {
                let mut mutated = [&row[..], &[0][..usize::from(row.is_empty())]].concat();
                for (at, flip) in &flips {
                    let at = at % mutated.len();
                    mutated[at] ^= flip;
                }
                fixture.write(|batch| batch.put(space, key.clone(), mutated));
                let (ledger, page) = (&fixture.ledger, Page { limit: 9, ..Page::default() });
                let _ = (ledger.whole_block(made.0.slot), ledger.transaction(&signature(1)), ledger.block_batch(&made.0));
                let _ = ledger.signatures_for_address(&EVERYONE, &page, &|_| true);
                fixture.write(|batch| batch.put(space, key.clone(), row.clone()));
            }
        }
    }
}

#[test]
fn unwritten_blocks_read_as_they_will_once_they_are_written() {
    let blocks = [1, 2, 3, 4].map(|slot| Arc::new(block(slot.into(), 2 * slot..2 * slot + 2).0));
    let ledger_of = |blocks: &[Arc<FrozenBlock>]| {
        let store = Arc::new(MemoryStore::default());
        let ledger = Ledger::new(Arc::<MemoryStore>::clone(&store));
        for block in blocks {
            let mut batch = ledger.block_batch(block).unwrap();
            put_meta(&mut batch, block.slot, &block.meta);
            store.commit(&batch, true).unwrap();
        }
        ledger
    };

    // Slot 2 reached the disk after the queue was read, and slot 3 is on another fork.
    let (whole, stalled) = (ledger_of(&blocks), ledger_of(&blocks[..2]));
    let overlay = Overlay::new(&stalled, blocks[1..].to_vec());
    let on_fork = &|slot| slot != Slot::new(3);
    for slot in (0..6).map(Slot::new) {
        assert_eq!(overlay.block(slot).unwrap(), whole.block(slot).unwrap());
    }

    let signatures = || (1..10).map(signature);
    for each in signatures() {
        assert_eq!(
            overlay.transaction_on(&each, on_fork).unwrap(),
            whole.transaction_on(&each, on_fork).unwrap()
        );
    }

    for (each, slot) in signatures().flat_map(|each| [2, 4].map(|slot| (each, Slot::new(slot)))) {
        let expected = whole.transaction_on(&each, &|other| other == slot).unwrap();
        assert_eq!(overlay.transaction_in(slot, &each).unwrap(), expected);
    }

    let bounds = || {
        (2..10)
            .map(|number| Some((Slot::new(number / 2), number as u32 % 2)))
            .chain([None])
    };
    for (before, after) in bounds().flat_map(|before| bounds().map(move |after| (before, after))) {
        for (named, limit) in [(EVERYONE, 1), (EVERYONE, 4), (EVERYONE, 9), (address(8), 9)] {
            for order in [Order::NewestFirst, Order::OldestFirst] {
                let window = Window {
                    after,
                    before,
                    order,
                    limit,
                };
                let expected = whole.history(&named, &window, on_fork).unwrap();
                assert_eq!(
                    overlay.history(&named, &window, on_fork).unwrap(),
                    expected,
                    "{window:?}"
                );
            }
        }
    }
}

const SCANNED_SLOTS: u32 = 600;

fn is_on_fork(slot: Slot) -> bool {
    slot.get() % 10 != 9
}

/// A ledger with two runs, recent tables, standalone blocks and other forks, and its transactions in order.
static SCANNED: LazyLock<(Fixture, Vec<Located>)> = LazyLock::new(|| {
    let fixture = Fixture::new();
    let mut all = Vec::new();
    for slot in 1..=SCANNED_SLOTS {
        // A block of another fork has the transactions of the next one.
        let first = 3 * (slot + u32::from(slot % 10 == 9));
        let made = block(slot.into(), first..first + 1 + slot % 3);
        if slot % 50 == 0 {
            fixture.add_standalone(&made)
        } else {
            fixture.add(&made)
        }

        let slot = made.0.slot;
        let located = (0..)
            .zip(made.0.transactions)
            .map(|(index, record)| Located { slot, index, record });
        all.extend(located.filter(|found| is_on_fork(found.slot)));
    }
    assert_eq!(fixture.root_and_merge(SCANNED_SLOTS.into()), 2);
    (fixture, all)
});

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_window_of_a_history_is_what_a_scan_finds(
        ends in [proptest::option::of((0..610_u64, 0..3_u32)), proptest::option::of((0..610_u64, 0..3_u32))],
        is_oldest_first: bool,
        limit in 0..400_usize,
        named in prop_oneof![Just(EVERYONE), (0..9_u32).prop_map(address)],
    ) {
        let (fixture, all) = &*SCANNED;
        let [after, before] = ends.map(|end| end.map(|(slot, index)| (Slot::new(slot), index)));
        let order = if is_oldest_first { Order::OldestFirst } else { Order::NewestFirst };

        let naming = all.iter().filter(|found| found.record.addresses().any(|each| *each == named));
        let mut expected = Vec::from_iter(naming.map(|found| (found.slot, found.index)));
        expected.retain(|place| Some(*place) > after && before.is_none_or(|before| *place < before));
        if !is_oldest_first {
            expected.reverse();
        }
        expected.truncate(limit);

        let found = fixture.ledger.history(&named, &Window { after, before, order, limit }, &is_on_fork).unwrap();
        prop_assert_eq!(Vec::from_iter(found.iter().map(AddressRecord::place)), expected);
    }
}

#[test]
fn a_history_from_the_oldest_on_misses_no_block_that_is_merged_meanwhile() {
    let fixture = Fixture::new();
    for slot in 1..=300 {
        fixture.add(&block(slot.into(), slot..slot + 1));
    }
    let merges_once = |slot: Slot| {
        if slot.get() == 5 {
            assert_eq!(fixture.root_and_merge(300), 1);
        }
        true
    };
    let window = Window {
        order: Order::OldestFirst,
        limit: 1_000,
        ..Window::default()
    };
    let found = fixture.ledger.history(&EVERYONE, &window, &merges_once).unwrap();
    assert!(found.iter().map(|record| record.slot.get()).eq(1..=300));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4))]

    #[test]
    fn signatures_in_memory_are_found_where_a_scan_finds_them(
        capacity in prop_oneof![Just(40_usize), Just(600), Just(100_000)],
        mut roots in proptest::collection::vec(1..u64::from(SCANNED_SLOTS), 0..30),
    ) {
        // The roots move through a copy of a ledger that is already merged, as a reader that is behind sees it.
        let (original, all) = &*SCANNED;
        let fixture = Fixture::new();
        for space in Space::ALL {
            for (key, row) in original.store.range(space, &[], &[0xff; 99], usize::MAX).unwrap() {
                fixture.write(|batch| batch.put(space, key, row));
            }
        }
        let mut rooted = RootedSignatures::with_capacity(capacity);
        roots.sort_unstable();
        for root in roots.into_iter().chain([SCANNED_SLOTS.into()]) {
            fixture.write(|batch| set_root(batch, Slot::new(root), &[]));
            rooted.update(&fixture.ledger).unwrap();
            // A generation ends with a whole run, of up to 768 signatures here.
            prop_assert!(rooted.count() <= 2 * (capacity + 768));
        }

        let find = |signature, depth| rooted.candidates(&signature, depth).find(&fixture.ledger, &is_on_fork).unwrap();
        for expected in all {
            prop_assert_eq!(find(expected.record.signature(), Depth::All), Some(expected.clone()));
        }
        for expected in all.iter().rev().take(capacity / 2) {
            prop_assert_eq!(find(expected.record.signature(), Depth::Recent), Some(expected.clone()));
        }
        prop_assert_eq!(find(signature(99_999), Depth::All), None);
    }
}

#[test]
fn an_upload_stores_its_buffer_whole_once_in_each_window_and_every_kept_block_reads_back() {
    const CHUNK: usize = 100;
    let fixture = Fixture::new();
    let mut buffer = Account::new_with_data(1, vec![0; 60_000], &address(1));
    let mut blocks = Vec::new();
    for slot in 1..=600 {
        let before = vec![Some(buffer.clone().into())];
        buffer.data[CHUNK * (slot - 1)..][..CHUNK].fill(1 + (slot % 255) as u8);
        let writes = vec![AccountWrite {
            address: address(2),
            account: buffer.clone().into(),
            writer: None,
        }];

        let mut made = block(slot as u64, 0..0);
        let details = Arc::make_mut(&mut made.0.details);
        details.writes = writes;
        details.before = before;
        fixture.add(&made);
        blocks.push(made.0);
    }
    let stored: u64 = blocks
        .iter()
        .map(|block| fixture.ledger.block_bytes(block.slot).unwrap())
        .sum();
    assert!(stored < 600_000, "{stored} bytes, where whole copies take 18 MB");

    fixture.purge(300);
    for block in blocks[299..].iter().step_by(7) {
        let (_, details) = fixture.ledger.whole_block(block.slot).unwrap().unwrap();
        assert_eq!(details.writes, block.details.writes);
    }

    // A repair drops a damaged patch with its whole window, and a block that is replayed then is whole again.
    let key = fixture
        .store
        .keys(Space::Slots, &keys::large_data(Slot::new(600), &[0; 32]), b"m", 1)
        .unwrap();
    assert!(
        slots_of_row(Space::Slots, &key[0])
            .into_iter()
            .eq((512..768).map(Slot::new))
    );
    fixture.write(|batch| remove_row(batch, &fixture.ledger, Space::Slots, &key[0]).unwrap());
    assert_eq!(fixture.ledger.whole_block(Slot::new(600)).unwrap(), None);
    fixture.commit(&fixture.ledger.block_batch(&blocks[599]).unwrap());
    assert!(fixture.ledger.whole_block(Slot::new(600)).unwrap().is_some());

    fixture.purge(768);
    assert_eq!(fixture.store.len(Space::Slots), 0);
}
