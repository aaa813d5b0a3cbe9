//! Large values in segments: where they go, when their space is freed, and what a power cut does to them.

use super::*;
use crate::segments::{self, SEGMENT_BYTES};
use rand::{RngCore as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{fs, ops::Range};

fn key(number: u32) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

/// Bytes that do not compress.
fn noise(number: u32, bytes: usize) -> Bytes {
    let mut piece = vec![0; bytes.min(80_000)];
    ChaCha8Rng::seed_from_u64(number.into()).fill_bytes(&mut piece);
    piece.repeat(bytes / piece.len()).into()
}

fn put(store: &FjallStore, numbers: Range<u32>, bytes: usize) {
    for number in numbers {
        let mut batch = Batch::default();
        batch.put(Space::FecSets, key(number), noise(number, bytes));
        batch.put(Space::Accounts, key(number), vec![1]);
        store.commit(&batch, false).unwrap();
    }
}

fn remove(store: &FjallStore, numbers: Range<u32>) {
    let mut batch = Batch::default();
    numbers.for_each(|number| batch.delete(Space::FecSets, key(number)));
    store.commit(&batch, false).unwrap();
}

fn segments(ledger: &Path) -> Vec<String> {
    let mut names = ledger_files::entries(&ledger.join(segments::DIRECTORY)).unwrap();
    names.sort();
    names
}

#[test]
fn a_segment_is_deleted_once_the_removal_of_its_last_value_is_on_disk() {
    let directory = tempfile::tempdir().unwrap();
    let open = || FjallStore::open_left_to_system(directory.path()).unwrap();
    let (store, third) = (open(), SEGMENT_BYTES as usize / 3 + 80_000);
    put(&store, 0..7, third);
    assert_eq!(segments(directory.path()), ["0", "1", "2"]);
    assert!(
        store.keyspace(Space::FecSets).tree.active_memtable().size() < 4_096,
        "the database has only pointers"
    );
    let stale = store.row(Space::FecSets, &key(0)).unwrap().unwrap();
    put(&store, 0..1, 100);
    remove(&store, 1..5);
    assert_eq!(segments(directory.path()), ["0", "1", "2"]);
    store.sync().unwrap();
    assert_eq!(segments(directory.path()), ["1", "2"]);
    // A reader may have taken the pointer before its segment went.
    assert_eq!(
        store.value(Space::FecSets, &key(0), stale.clone()).unwrap(),
        Some(noise(0, 100))
    );
    assert_eq!(store.value(Space::FecSets, &key(1), stale).unwrap(), None);
    remove(&store, 5..6);
    drop(store);
    let store = open();
    store.sync().unwrap();
    assert_eq!(segments(directory.path()), ["2"]);
    drop(store);
    // The journal still has pointers into the deleted segments.
    fs::remove_file(directory.path().join(seal::SYNCED_FILE)).unwrap();
    assert!(open().get(Space::FecSets, &key(6)).unwrap() == Some(noise(6, third)));
}

#[test]
fn a_power_cut_that_takes_values_also_takes_their_batches_and_all_later_ones() {
    for (damaged, is_cut) in [(2, true), (2, false), (5, true), (7, false)] {
        let directory = tempfile::tempdir().unwrap();
        let store = FjallStore::open_left_to_system(directory.path()).unwrap();
        put(&store, 0..5, 1_000);
        store.sync().unwrap();
        put(&store, 5..10, 1_000);
        let row = store.row(Space::FecSets, &key(damaged)).unwrap().unwrap();
        let at = u64::from(Pointer::decode(Space::FecSets, &row).unwrap().offset) + 500;
        drop(store);
        let segment = File::options()
            .write(true)
            .open(directory.path().join("segments/0"))
            .unwrap();
        if is_cut {
            segment.set_len(at)
        } else {
            segment.write_all_at(&[0; 100], at)
        }
        .unwrap();
        if damaged < 5 {
            let error = FjallStore::open(directory.path())
                .err()
                .expect("it had reached the disk")
                .to_string();
            assert!(
                error.contains("segments/0 is corrupt") && error.contains("sundog ledger renew"),
                "{error}"
            );
            continue;
        }
        let store = FjallStore::open(directory.path()).unwrap();
        for space in [Space::FecSets, Space::Accounts] {
            assert_eq!(store.range(space, &[], &[9], 99).unwrap().len(), damaged as usize);
        }
        put(&store, 20..21, 1_000);
        drop(store);
        let store = FjallStore::open(directory.path()).unwrap();
        assert_eq!(store.get(Space::FecSets, &key(20)).unwrap(), Some(noise(20, 1_000)));
    }
}

#[test]
fn a_value_that_is_damaged_later_is_an_error_and_its_ledger_is_not_copied() {
    let directory = tempfile::tempdir().unwrap();
    let [ours, other] = ["ours", "other"].map(|name| directory.path().join(name));
    let store = FjallStore::open(&other).unwrap();
    put(&store, 0..2, 1_000);
    store.sync().unwrap();
    File::options()
        .write(true)
        .open(other.join("segments/0"))
        .unwrap()
        .write_all_at(&[0; 9], 99)
        .unwrap();
    assert!(
        store
            .get(Space::FecSets, &key(0))
            .unwrap_err()
            .to_string()
            .contains("segments/0 is corrupt")
    );
    assert_eq!(
        store.keys(Space::FecSets, &[], &[9], 9).unwrap().len(),
        2,
        "it can still be purged"
    );
    fs::remove_file(other.join("segments/0")).unwrap();
    assert!(
        store
            .range(Space::FecSets, &key(1), &[9], 9)
            .unwrap_err()
            .to_string()
            .contains("segments/0 is missing")
    );
    drop((store, FjallStore::open(&ours).unwrap()));
    let refused = ledger_files::renew::renew(&ours, Some(&other)).unwrap_err().to_string();
    assert!(
        refused.contains("cannot be copied") && refused.contains("segments/0 is missing"),
        "{refused}"
    );
}

#[test]
fn damage_is_found_in_values_that_only_a_table_points_to() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path()).unwrap();
    put(&store, 0..3, 1_000);
    store
        .keyspaces
        .iter()
        .for_each(|keyspace| keyspace.rotate_memtable_and_wait().unwrap());
    drop(store);
    // The database deletes a journal once all of it is in tables.
    fs::remove_file(ledger_files::journal_path(directory.path(), 0)).unwrap();
    fs::write(ledger_files::journal_path(directory.path(), 1), []).unwrap();
    put(&FjallStore::open(directory.path()).unwrap(), 3..5, 1_000);
    File::options()
        .write(true)
        .open(directory.path().join("segments/0"))
        .unwrap()
        .write_all_at(&[0; 9], 99)
        .unwrap();
    let error = FjallStore::open(directory.path())
        .err()
        .expect("it is damaged")
        .to_string();
    assert!(error.contains("segments/0 is corrupt"), "{error}");
}

#[test]
fn a_value_that_looks_like_a_pointer_is_read_back_as_it_was() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open(directory.path()).unwrap();
    let value = Pointer {
        segment: 7,
        offset: 0,
        length: 9,
        checksum: 0,
    }
    .encode();
    let mut batch = Batch::default();
    Space::ALL
        .into_iter()
        .for_each(|space| batch.put(space, key(1), value.clone()));
    store.commit(&batch, true).unwrap();
    drop(store);
    let store = FjallStore::open(directory.path()).unwrap();
    assert!(
        Space::ALL
            .into_iter()
            .all(|space| store.get(space, &key(1)).unwrap().as_deref() == Some(&value[..]))
    );
}

#[test]
fn a_new_journal_has_every_space_written_out_before_the_next_pointer_is_committed() {
    let directory = tempfile::tempdir().unwrap();
    let store = FjallStore::open_left_to_system(directory.path()).unwrap();
    let pointers = || store.keyspace(Space::FecSets).tree.active_memtable().len();
    put(&store, 0..5, 1_000);
    assert!(pointers() >= 5);
    fs::write(ledger_files::journal_path(directory.path(), 1), []).unwrap();
    put(&store, 5..6, 1_000);
    assert_eq!(pointers(), 2, "one pointer and its seal");
}

#[test]
fn files_that_macos_leaves_in_a_ledger_do_no_harm() {
    fn litter(directory: &Path) {
        for name in ledger_files::entries(directory).unwrap() {
            fs::write(directory.join(format!("._{name}")), "AppleDouble").unwrap();
            if directory.join(&name).is_dir() {
                litter(&directory.join(name));
            }
        }
        fs::write(directory.join(".DS_Store"), "Bud1").unwrap();
    }
    let directory = tempfile::tempdir().unwrap();
    drop(FjallStore::open(directory.path()).unwrap());
    litter(directory.path());
    put(&FjallStore::open(directory.path()).unwrap(), 0..1, 1_000);
    litter(directory.path());
    assert_eq!(ledger_files::journal_paths(directory.path()).unwrap().len(), 1);
    let store = FjallStore::open(directory.path()).unwrap();
    assert_eq!(store.get(Space::FecSets, &key(0)).unwrap(), Some(noise(0, 1_000)));
}
