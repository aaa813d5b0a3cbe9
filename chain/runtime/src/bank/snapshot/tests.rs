//! A bank comes out of its snapshot as it went in.

use super::*;
use crate::{
    accounts::RootedAccounts,
    bank::{
        Bank,
        tests::{FAUCET, Memory, NODE, finish, keyed, localnet, next, run, start, start_under, unsigned},
    },
};
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_types::{HardForks, Pubkey, Slot};

/// Bytes by name, as in an archive.
type Archive = Vec<(String, Vec<u8>)>;

fn pay(bank: &Bank, to: u8, lamports: u64) -> VersionedTransaction {
    unsigned(
        &[transfer(&FAUCET, &Pubkey::new_from_array([to; 32]), lamports)],
        &FAUCET,
        bank.last_blockhash(),
    )
}

/// Some blocks with a payment in each, and the payment in the last.
fn chain(blocks: u8) -> (Arc<Bank>, VersionedTransaction) {
    let mut genesis = localnet(64);
    genesis.inflation = crate::genesis::Inflation::FULL;
    let mut bank = start(&genesis);
    let mut last = pay(&bank, 1, 1);
    for number in 0..blocks {
        let mut child = next(&bank);
        last = pay(&bank, number, 1_000_000_000);
        run(&mut child, last.clone()).expect("the faucet has enough");
        bank = finish(child);
    }
    (bank, last)
}

fn archive(bank: &Bank) -> Archive {
    let mut accounts = Vec::new();
    let part = write_parts(bank, PART_BYTES, &mut |_, bytes| {
        std::io::Write::write_all(&mut accounts, bytes)
    })
    .expect("memory");
    let parts = parts(bank, &part);
    let [bank_file, statuses, account_file] = files(bank.slot().get());
    let all = [
        (VERSION_FILE.to_owned(), VERSION.into()),
        (bank_file, parts.bank),
        (statuses, parts.statuses),
    ];
    all.into_iter().chain([(account_file, accounts)]).collect()
}

fn import(archives: &[&Archive], of: &Bank) -> Result<Imported, SnapshotError> {
    let mut import = Import::new(Arc::new(Memory::default()), of.genesis_hash());
    for (name, bytes) in archives.iter().flat_map(|archive| archive.iter()) {
        import.file(name, &mut &bytes[..], bytes.len() as u64)?;
    }
    import.finish()
}

#[test]
fn a_bank_goes_on_from_its_snapshot_as_if_it_had_never_stopped() {
    let (bank, last) = chain(20);
    let packed = archive(&bank);
    let Imported { bank: read, hard_forks } = import(&[&packed], &bank).expect("it is whole");
    assert_eq!(
        (read.hash(), read.slot(), hard_forks),
        (bank.hash(), bank.slot(), HardForks::default())
    );
    // The next blocks, over the end of the epoch with its rewards, have the same hashes.
    let (mut ours, mut theirs) = (Arc::clone(&bank), Arc::clone(&read));
    for slot in [21, 22, 63, 64, 65, 66, 130, 131] {
        let payment = pay(&ours, 200, slot);
        let [ours_next, theirs_next] = [&ours, &theirs].map(|parent| {
            let mut child = Bank::child(parent, Slot::new(slot), NODE);
            assert_eq!(
                run(&mut child, last.clone()),
                Err(TransactionError::AlreadyProcessed),
                "slot {slot}"
            );
            run(&mut child, payment.clone()).expect("the faucet has enough");
            finish(child)
        });
        assert_eq!(ours_next.hash(), theirs_next.hash(), "slot {slot}");
        (ours, theirs) = (ours_next, theirs_next);
    }
    // What the first snapshot said of old transactions is in the next one, too.
    let read = import(&[&archive(&theirs)], &theirs).expect("it is whole").bank;
    let mut child = Bank::child(&read, read.slot().next(), NODE);
    assert_eq!(run(&mut child, last), Err(TransactionError::AlreadyProcessed));
}

#[test]
fn a_snapshot_under_the_4_4_rules_carries_the_block_id_and_the_terms_of_each_epoch() {
    let genesis = localnet(64);
    let bank = finish(next(&start_under(&keyed(crate::Rules::V4_4, &genesis), &genesis)));
    bank.set_block_id(Hash::new_from_array([6; 32]));
    let read = import(&[&archive(&bank)], &bank).expect("it is whole").bank;
    assert_eq!((read.rules(), read.block_id()), (crate::Rules::V4_4, bank.block_id()));
    assert_eq!(
        (read.state.epoch_terms.len(), &read.state.epoch_terms),
        (2, &bank.state.epoch_terms)
    );
}

#[test]
fn accounts_of_an_incremental_archive_replace_older_ones() {
    let (old, _) = chain(3);
    let (new, _) = chain(5);
    let older = archive(&old);
    let newer = archive(&new);
    let (first, second) = (import(&[&older, &newer], &new), import(&[&newer], &new));
    assert_eq!(
        first.expect("it is whole").bank.hash(),
        second.expect("it is whole").bank.hash()
    );
}

#[test]
fn a_snapshot_that_is_not_what_it_says_is_refused() {
    let (bank, _) = chain(2);
    let packed = archive(&bank);
    for missing in 0..packed.len() {
        let mut less = packed.clone();
        let (name, _) = less.remove(missing);
        assert!(import(&[&less], &bank).is_err(), "without {name}");
    }
    for (place, offset) in [(1, 300), (2, 9), (3, 50)] {
        let mut changed = packed.clone();
        let at = changed[place].1.len().min(offset) - 1;
        changed[place].1[at] ^= 0x55;
        assert!(import(&[&changed], &bank).is_err(), "{}", changed[place].0);
    }
    let mut cut = packed;
    for (_, bytes) in &mut cut {
        let half = bytes.len() / 2;
        bytes.truncate(half);
    }
    assert!(import(&[&cut], &bank).is_err());
}

#[test]
fn the_root_may_reach_a_bank_whose_accounts_are_copied() {
    let (bank, _) = chain(40);
    let before = archive(&bank);
    let store = Arc::clone(bank.rooted_accounts().store());
    store.commit(&bank.root_batch(), false).expect("memory");
    bank.squash();
    bank.written();
    assert_eq!(archive(&bank)[3].1.len(), before[3].1.len());
    let accounts = Arc::new(RootedAccounts::new(store));
    assert_eq!(Bank::restore(accounts).expect("it was written").hash(), bank.hash());
}
