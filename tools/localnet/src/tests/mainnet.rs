//! What `--like mainnet` gives a new chain, and what a stored one keeps.

use super::*;
use crate::{flags::feature_choice::rent_of, supervisor::registry::Registry};
use std::cell::RefCell;
use sundog_runtime::genesis::GenesisConfig;

/// The genesis after a start, and what the start said.
fn start(directory: &Path, line: &[&str]) -> (GenesisConfig, String) {
    let said = RefCell::new(String::new());
    let args = in_directory(directory, line).expect("valid flags");
    let (plan, run) = prepare(args, &|line| said.borrow_mut().push_str(line)).expect("a chain");
    Registry::open(&run, plan).expect("a registry").mark_tried();
    (
        sundog_storage::files::read_genesis(&run.layout.genesis()).expect("a genesis"),
        said.take(),
    )
}

#[test]
fn a_stored_chain_keeps_its_rent_and_gates_until_it_is_reset() {
    let directory = tempfile::tempdir().expect("a directory");
    let (stored, _) = start(directory.path(), &["--like=mainnet", "--lamports-per-byte=5080"]);
    for line in [&[][..], &["--like=mainnet"]] {
        let (resumed, said) = start(directory.path(), line);
        assert_eq!(resumed.hash(), stored.hash());
        assert!(said.contains("its rent of 5080") && !said.contains("ignored"), "{said}");
    }

    for line in [&["--like=mainnet", "--reset"][..], &[]] {
        let (genesis, said) = start(directory.path(), line);
        assert_eq!(rent_of(&genesis), 2_575);
        assert!(
            said.contains("gates as of 2026-12-29, and its rent as of 2026-12"),
            "{said}"
        );
    }
    assert!(!start(directory.path(), &["--reset"]).1.contains("mainnet"));
}
