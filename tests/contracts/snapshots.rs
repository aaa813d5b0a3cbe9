//! Reads snapshots that Agave wrote.

use std::{fs::File, path::Path, sync::Arc};
use sundog_ledger::MemoryStore;
use sundog_runtime::{
    Bank,
    snapshot::{self, Import, SnapshotError},
};
use sundog_types::Hash;

const GENESIS: &str = "6WYMTRWXyoKsFjMyRfKd9thjUUuxtVP25uvb629D4Kgm";
const FULL: &str = "snapshot-300-FoB4RCoe4cW9gmmHAWz5NFLK4LfPENLjs1TGdYLre2ax.tar.zst";
const INCREMENTAL: &str = "incremental-snapshot-300-350-BT5yfmBAiZJNDDDzs4DtAZgczGoMQCTn6mcdCPQrLBWV.tar.zst";

fn unpack(archive: &Path, into: &mut Import) -> Result<(), SnapshotError> {
    let mut tar = tar::Archive::new(zstd::Decoder::new(File::open(archive)?)?);
    for entry in tar.entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_file() {
            let (name, length) = (entry.path()?.to_string_lossy().into_owned(), entry.size());
            into.file(&name, &mut entry, length)?;
        }
    }
    Ok(())
}

fn import(archives: &[&str]) -> Result<Arc<Bank>, SnapshotError> {
    let mut import = Import::new(Arc::new(MemoryStore::new()), GENESIS.parse().expect("a hash"));
    let folder = sundog_tests::vectors("snapshots");
    archives
        .iter()
        .try_for_each(|name| unpack(&folder.join(name), &mut import))?;
    Ok(import.finish()?.bank)
}

/// Checks the bank of these archives: its slot, the bank hash that Agave logged, and the hash of all accounts
/// that it put into the last name.
#[track_caller]
fn check(archives: &[&str], slot: u64, bank_hash: &str) {
    let bank = import(archives).unwrap_or_else(|why| panic!("{archives:?}: {why}"));
    assert_eq!(
        (bank.slot().get(), bank.hash()),
        (slot, bank_hash.parse::<Hash>().expect("a hash"))
    );
    let accounts = snapshot::write_parts(&bank, snapshot::PART_BYTES, &mut |_, _| Ok(())).expect("it goes nowhere");
    let named = format!("-{}.tar.zst", snapshot::parts(&bank, &accounts).hash);
    assert!(archives.last().is_some_and(|name| name.ends_with(&named)), "{named}");
}

#[test]
fn agaves_full_and_incremental_snapshots_load_with_its_bank_hashes() {
    check(&[FULL], 300, "GqyxS1Y71EiuyfmRUmCbJGdHXLjVq5TxxfLLHErK8Ne1");
    check(
        &[FULL, INCREMENTAL],
        350,
        "HRQhEt4f3PDRBm6hKExYHfLyP9r9ty4RXHhsaPAXm8b5",
    );
}

#[test]
fn an_incremental_snapshot_alone_is_refused() {
    assert!(import(&[INCREMENTAL]).is_err());
}
