//! The clock of a chain whose genesis has a timeline.

use super::{cheats::*, rules::v3_program, *};
use solana_address_lookup_table_interface::instruction as tables;
use solana_message::{AddressLoader as _, v0::MessageAddressTableLookup};
use solana_signer::Signer as _;
use sundog_cheats::{Cheat, Destination, Refusal};

/// The second block of a new chain with cheatcodes.
pub(super) fn open() -> Bank {
    let mut genesis = localnet(64);
    genesis.brought.insert(
        authority().pubkey(),
        solana_account::Account::empty(SOL, &Pubkey::default()),
    );
    genesis
        .brought
        .extend(sundog_cheats::genesis_accounts(&authority().pubkey()));
    next(&start_under(&keyed(Rules::V4_4, &genesis), &genesis))
}

pub(super) fn restarted(bank: &Arc<Bank>) -> Arc<Bank> {
    let store = Arc::clone(bank.rooted_accounts().store());
    store.commit(&bank.root_batch(), false).unwrap();
    Bank::restore(Arc::new(RootedAccounts::new(store))).unwrap()
}

fn travel(bank: Bank, slot: u64) -> Bank {
    after(bank, Cheat::TimeTravel(Destination::Slot(slot)))
}

fn slots(hashes: Vec<(u64, Hash)>) -> Vec<u64> {
    hashes.into_iter().map(|(slot, _)| slot).collect()
}

fn assert_votes(bank: &mut Bank) {
    let vote = vote_for_parent(bank);
    assert_eq!(status(bank, &[vote]), Ok(()));
}

#[test]
fn programs_see_the_traveled_slots_in_slot_hashes_and_votes_the_ledgers_also_after_a_restart() {
    let mut bank = travel(travel(open(), 1_000), 5_000);
    assert_eq!(bank.clock().slot, 5_001);
    assert_eq!(slots(bank.state.sysvar(&sysvar::slot_hashes::ID)), [5_000, 1_000, 0]);
    assert_eq!(slots(bank.slot_hashes()), [2, 1, 0]);
    assert_votes(&mut bank);
    let bank = finish(bank);
    assert_eq!(finish(next(&restarted(&bank))).hash(), finish(next(&bank)).hash());
}

#[test]
fn a_table_made_from_a_traveled_slot_cools_down_like_any_other() {
    let mut bank = travel(open(), 1_000);
    let (create, table) = tables::create_lookup_table(FAUCET, FAUCET, 1_000);
    let extend = tables::extend_lookup_table(table, FAUCET, Some(FAUCET), vec![TARGET]);
    assert_eq!(
        status(
            &mut bank,
            &[create, extend, tables::deactivate_lookup_table(table, FAUCET)]
        ),
        Ok(())
    );
    let mut bank = next(&finish(bank));
    let lookup = MessageAddressTableLookup {
        account_key: table,
        writable_indexes: vec![0],
        readonly_indexes: vec![],
    };
    assert_eq!((&bank).load_addresses(&[lookup]).unwrap().writable, [TARGET]);
    assert!(status(&mut bank, &[tables::close_lookup_table(table, FAUCET, FAUCET)]).is_err());
}

#[test]
fn a_pause_freezes_the_slot_while_votes_land_and_travel_from_it_is_exact() {
    let mut bank = after(open(), Cheat::PauseClock);
    let paused = bank.clock();
    for _ in 0..5 {
        assert_votes(&mut bank);
        bank = next(&finish(bank));
    }
    assert_eq!((bank.clock(), paused.slot), (paused.clone(), 1));
    let bank = travel(bank, 6);
    assert_eq!(
        (bank.clock().slot, bank.clock().unix_timestamp),
        (6, paused.unix_timestamp + 2)
    );
    let bank = travel(bank, 500);
    assert_eq!(bank.clock().slot, 500);
    assert_eq!(after(bank, Cheat::ResumeClock).clock().slot, 502);
}

#[test]
fn a_program_that_is_upgraded_during_a_pause_changes_on_its_own_fork_only() {
    let loader = solana_sdk_ids::bpf_loader_upgradeable::ID;
    let buffer = address(51);
    let data = [&[1, 0, 0, 0, 1][..], FAUCET.as_ref(), &v3_program(2)].concat();
    let account = solana_account::Account {
        lamports: SOL,
        data,
        owner: loader,
        ..Default::default()
    };
    let bank = after(
        after(open(), write_program(1)),
        Cheat::SetAccount {
            address: buffer,
            change: account.into(),
        },
    );
    let mut bank = after(bank, Cheat::PauseClock);
    assert_eq!(call(&mut bank), custom(1));
    let parent = finish(bank);

    let mut upgraded = next(&parent);
    let data = sundog_cheats::program::data_address(&parent.account(&TARGET).unwrap()).unwrap();
    let mut accounts = [data, TARGET, buffer, FAUCET]
        .map(|key| AccountMeta::new(key, false))
        .to_vec();
    accounts.extend([sysvar::rent::ID, sysvar::clock::ID].map(|key| AccountMeta::new_readonly(key, false)));
    accounts.push(AccountMeta::new(FAUCET, true));
    assert_eq!(
        status(
            &mut upgraded,
            &[Instruction::new_with_bincode(loader, &3_u32, accounts)]
        ),
        Ok(())
    );
    assert_eq!(call(&mut next(&finish(upgraded))), custom(2));
    assert_eq!(call(&mut Bank::child(&parent, Slot::new(20), NODE)), custom(1));
}

#[test]
fn the_time_can_be_set_back_and_an_import_then_raises_only_the_slot() {
    let now = open().clock().unix_timestamp;
    let catch_up = Cheat::CatchUp {
        slot: 900,
        timestamp: now + 5,
    };
    let caught_up = after(open(), catch_up.clone()).clock();
    assert_eq!((caught_up.slot, caught_up.unix_timestamp), (901, now + 5));

    let bank = after(
        open(),
        Cheat::SetClock {
            slot: 0,
            timestamp: now - YEAR,
        },
    );
    assert_eq!((bank.clock().slot, bank.clock().epoch_start_timestamp), (2, now - YEAR));
    let bank = after(bank, catch_up);
    assert_eq!(
        (bank.clock().slot, bank.clock().unix_timestamp),
        (901, bank.cheats.clock.ledger_clock(&bank.state).unix_timestamp - YEAR)
    );
}

#[test]
fn a_reset_returns_to_the_ledgers_clock_and_removes_only_unprotected_accounts() {
    let bank = after(a_year_later(after(open(), fund(TARGET, SOL))), Cheat::PauseClock);
    let mut bank = after(
        bank,
        Cheat::ResetNetwork {
            remove: vec![TARGET, NODE, address(3), sysvar::rent::ID],
        },
    );
    assert_eq!(
        (bank.clock(), bank.clock().slot),
        (bank.cheats.clock.ledger_clock(&bank.state), 5)
    );
    assert_eq!(slots(bank.state.sysvar(&sysvar::slot_hashes::ID)), [4, 3, 2, 1, 0]);
    let exists = [TARGET, NODE, address(3), sysvar::rent::ID].map(|key| bank.account(&key).is_some());
    assert_eq!(exists, [false, true, true, true]);
    assert_votes(&mut bank);
    let mut bank = travel(bank, 100);
    assert_eq!(slots(bank.slot_hashes()), [5, 4, 3, 2, 1, 0]);
    assert_votes(&mut bank);
}

#[test]
fn of_two_cheats_that_cannot_both_apply_the_later_one_lands_and_is_reported_as_refused() {
    const LAMPORTS: u64 = 10_000_000_000_000_000_000;
    let mut bank = open();
    let cheats = [60, 61, 62].map(|number| signed(&bank, &authority(), fund(address(number), LAMPORTS)));
    bank.commit(bank.execute(&cheats[..2]));
    let mut bank = next(&finish(bank));
    assert_eq!(run(&mut bank, cheats[2].clone()).unwrap().status, Ok(()));
    let bank = finish(bank);
    let refusals = cheats.map(|cheat| bank.cheats().refusal(&cheat.signatures[0]).cloned());
    assert_eq!(refusals, [None, Some(Refusal::Supply), Some(Refusal::Supply)]);
    assert_eq!(
        [60, 61, 62].map(|number| bank.balance(&address(number))),
        [LAMPORTS, 0, 0]
    );
}
