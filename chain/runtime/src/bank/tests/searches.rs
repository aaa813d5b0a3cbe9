//! The index and the rankings give what a scan gives, whatever happens to the accounts and to the store.

use super::{address, finish, localnet, next, start};
use crate::{Bank, RootedAccounts, index::rankings::RANKED_MAX};
use proptest::{collection::vec, prelude::*};
use solana_account::{Account, AccountSharedData};
use std::sync::Arc;
use sundog_types::{
    Pubkey,
    search::{Key, Measure, Rank, Search, TOKEN_PROGRAMS},
    store::Space,
};

const PROGRAMS: [Pubkey; 3] = [TOKEN_PROGRAMS[0], TOKEN_PROGRAMS[1], address(60)];
/// The mints, owners and delegates.
const FIELDS: [Pubkey; 2] = [address(70), address(71)];
const SIZES: [usize; 3] = [0, 82, 165];

#[derive(Clone, Debug)]
enum Step {
    /// A block on the newest one. With `is_abandoned`, the next block does not build on it.
    Block {
        writes: Vec<(u8, AccountSharedData)>,
        is_abandoned: bool,
    },
    /// The oldest unrooted block becomes the root.
    Root {
        is_written: bool,
    },
    Build,
    /// A build that is abandoned at once.
    Interrupt,
    /// Everything that the store does not have is lost.
    Restart,
}

fn token_account(program: usize, [mint, owner]: [usize; 2], delegate: Option<usize>, amount: u64) -> Account {
    let delegate = delegate.map_or([0; 36].to_vec(), |field| {
        [&[1, 0, 0, 0], FIELDS[field].as_ref()].concat()
    });
    let mut data = [
        FIELDS[mint].as_ref(),
        FIELDS[owner].as_ref(),
        &amount.to_le_bytes(),
        &delegate,
    ]
    .concat();
    data.resize(165, 0);
    Account {
        lamports: 1 + amount,
        data,
        owner: PROGRAMS[program],
        ..Account::default()
    }
}

fn any_account() -> impl Strategy<Value = AccountSharedData> {
    let token = (
        0..3_usize,
        [0..2_usize, 0..2_usize],
        prop::option::of(0..2_usize),
        0..9_u64,
    );
    (token, 0..6_usize, 0..5).prop_map(|((program, fields, delegate, amount), size, closed)| {
        let mut account = token_account(program, fields, delegate, amount);
        account.data.truncate(SIZES[size.min(2)]);
        account.lamports *= u64::from(closed != 0);
        account.into()
    })
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        5 => (vec((100..112_u8, any_account()), 0..8), prop::bool::weighted(0.2))
            .prop_map(|(writes, is_abandoned)| Step::Block { writes, is_abandoned }),
        4 => any::<bool>().prop_map(|is_written| Step::Root { is_written }),
        2 => Just(Step::Build),
        1 => Just(Step::Interrupt),
        1 => Just(Step::Restart),
    ]
}

fn block(parent: &Arc<Bank>, writes: impl IntoIterator<Item = (u8, AccountSharedData)>) -> Arc<Bank> {
    let mut child = next(parent);
    for (number, account) in writes {
        child.state.store(address(number), account);
    }
    finish(child)
}

pub(super) fn write_root(bank: &Bank) {
    bank.rooted_accounts().store().commit(&bank.root_batch(), true).unwrap();
    bank.squash();
    bank.written();
}

fn restart(bank: &Bank) -> Arc<Bank> {
    Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(
        bank.rooted_accounts().store(),
    ))))
    .unwrap()
}

/// The root of a new chain. Its genesis has accounts of the loaders, which only a build adds to the index.
fn genesis() -> Arc<Bank> {
    let bank = start(&localnet(8_192));
    write_root(&bank);
    bank
}

#[track_caller]
fn check(bank: &Bank) {
    let all = bank.scan(usize::MAX, &|_, _| true);

    let sizes = SIZES.map(|size| Key::Size(size as u64));
    let by_field = FIELDS.map(|field| [Key::of_mint(&field), Key::TokenOwner(field), Key::TokenDelegate(field)]);
    let keys = sizes.iter().chain(by_field.as_flattened());
    let mut searches = Vec::from_iter(keys.flat_map(|key| PROGRAMS.map(|program| Search::by(program, *key))));
    searches.extend(PROGRAMS.map(Search::all_of));
    searches.extend([solana_sdk_ids::native_loader::ID, solana_sdk_ids::sysvar::ID].map(Search::all_of));
    for search in searches {
        let mut found = Vec::new();
        bank.search(&search, &mut |key, account| {
            found.push((*key, account.clone()));
            true
        });
        let expected = all.iter().filter(|(_, account)| search.finds(account));
        assert_eq!(found, Vec::from_iter(expected.cloned()), "{search:?}");
    }

    for measure in [
        Measure::Lamports,
        Measure::Tokens(FIELDS[0]),
        Measure::Tokens(FIELDS[1]),
    ] {
        let mut ranks = Vec::from_iter(all.iter().filter_map(|(key, account)| measure.rank(key, account)));
        ranks.sort_by(|one, other| other.cmp(one));
        ranks.truncate(3);
        assert_eq!(bank.largest(measure, 3, &|_| true), ranks, "{measure:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn every_search_finds_what_a_scan_finds_on_every_fork(steps in vec(any_step(), 20..40)) {
        // The root comes first.
        let mut fork = vec![genesis()];
        for step in steps {
            match step {
                Step::Block { writes, is_abandoned } => {
                    let bank = block(&fork[fork.len() - 1], writes);
                    if is_abandoned {
                        check(&bank);
                    } else {
                        fork.push(bank);
                    }
                }
                Step::Root { is_written } if fork.len() > 1 => {
                    fork.remove(0);
                    if is_written { write_root(&fork[0]) } else { fork[0].squash() }
                }
                Step::Root { .. } => {}
                Step::Build => fork[0].rooted_accounts().build_index(&mut || true).unwrap(),
                Step::Interrupt => fork[0].rooted_accounts().build_index(&mut || false).unwrap(),
                Step::Restart => fork = vec![restart(&fork[0])],
            }
            check(&fork[0]);
            check(&fork[fork.len() - 1]);
        }
    }
}

#[test]
fn an_index_outlives_a_restart_only_if_it_was_complete_as_of_the_stored_root() {
    let root = genesis();
    root.rooted_accounts().build_index(&mut || false).unwrap();
    assert!(!root.rooted_accounts().has_index());
    root.rooted_accounts().build_index(&mut || true).unwrap();
    assert!(root.rooted_accounts().has_index() && !restart(&root).rooted_accounts().has_index());

    let second = block(&root, []);
    write_root(&second);
    assert!(restart(&second).rooted_accounts().has_index());

    // An earlier release moves the root, and leaves the index as it is.
    let third = block(&second, [(100, token_account(0, [0, 0], None, 1).into())]);
    let mut batch = third.root_batch();
    batch
        .writes
        .retain(|write| !matches!(write, sundog_types::store::Write::Put(Space::Addresses, ..)));
    third.rooted_accounts().store().commit(&batch, true).unwrap();
    let restarted = restart(&third);
    assert!(!restarted.rooted_accounts().has_index());
    restarted.rooted_accounts().build_index(&mut || true).unwrap();
    check(&restarted);
}

#[test]
fn a_search_reads_only_what_it_finds_and_a_closed_account_leaves_no_row() {
    let root = genesis();
    root.rooted_accounts().build_index(&mut || true).unwrap();
    let search = Search::by(PROGRAMS[0], Key::TokenOwner(FIELDS[1]));
    let owned_by = |owner| token_account(0, [0, owner], None, 1).into();

    let created = block(&root, [(100, owned_by(0)), (101, owned_by(1)), (102, owned_by(1))]);
    write_root(&created);
    let addresses = || root.rooted_accounts().addresses(&search, &[], None);
    assert_eq!(addresses(), Some(vec![address(101), address(102)]));

    write_root(&block(
        &created,
        [(101, AccountSharedData::default()), (102, owned_by(0))],
    ));
    assert_eq!(addresses(), Some(Vec::new()));
}

#[test]
fn the_largest_accounts_are_right_after_all_that_were_ranked_have_shrunk() {
    let holding = |number: u8, amount: u64| (number, token_account(0, [0, 0], None, amount).into());
    let holders = 100..100 + 2 * RANKED_MAX as u8;
    let root = block(&genesis(), holders.clone().map(|number| holding(number, number.into())));
    write_root(&root);
    check(&root);

    let shrunk = block(&root, holders.skip(RANKED_MAX / 2).map(|number| holding(number, 1)));
    check(&shrunk);
    shrunk.squash();
    check(&shrunk);

    let grown = block(&shrunk, [holding(100, 999)]);
    check(&grown);
    grown.squash();
    let largest = grown.largest(Measure::Tokens(FIELDS[0]), 1, &|_| true);
    assert_eq!(largest, [Rank::new(999, address(100))]);
}
