//! The feature gates that need the SVM of Agave 4.4.0, and those that Sundog lacks.

use super::*;
use crate::{
    bank::failure_notes::failure_note,
    genesis::{BuildError, Inflation, program_accounts},
    rules::{UnimplementedGate, gates, newer_gates},
};
use solana_account::Account;
use solana_sdk_ids::{bpf_loader_upgradeable, feature};
use solana_system_interface::instruction::transfer;
use sundog_types::sbpf;

const PROGRAM: Pubkey = address(50);
const BUFFER: Pubkey = address(51);
const SOL: u64 = 1_000_000_000;
/// The loader's state in front of a program's code.
const PROGRAM_DATA_HEADER: usize = 45;

fn open(genesis: &LocalnetGenesis, activated: &[Pubkey]) -> Bank {
    let mut rules = keyed(Rules::V4_4, genesis);
    rules.activated.extend(activated);
    next(&start_under(&rules, genesis))
}

/// Upgrades a program of two instructions. Returns the bank, the result, and the new length of the program's code.
fn upgrade_to(elf: &[u8], deactivated: &[Pubkey]) -> (Bank, StatusMeta, usize) {
    let [program, data] = program_accounts(PROGRAM, &sbpf::elf(&[sbpf::set(0, 0), sbpf::EXIT]), Some(FAUCET));
    let data_address = data.0;
    let buffer = [&bincode::serialize(&(1_u32, Some(FAUCET))).unwrap(), elf].concat();
    let buffer = (BUFFER, Account::new_with_data(SOL, buffer, &bpf_loader_upgradeable::ID));

    let mut genesis = localnet(64);
    genesis.brought.extend([program, data, buffer]);
    genesis.deactivated.extend(deactivated);
    let mut bank = open(&genesis, &[]);

    let written = [data_address, PROGRAM, BUFFER, FAUCET].map(|key| AccountMeta::new(key, key == FAUCET));
    let read = [sysvar::rent::ID, sysvar::clock::ID, FAUCET].map(|key| AccountMeta::new_readonly(key, false));
    let upgrade = Instruction::new_with_bincode(bpf_loader_upgradeable::ID, &3_u32, [&written[..], &read].concat());
    let transaction = unsigned(&[upgrade], &FAUCET, bank.last_blockhash());
    let meta = run(&mut bank, transaction).unwrap();

    let length = bank.account(&data_address).unwrap().data().len() - PROGRAM_DATA_HEADER;
    (bank, meta, length)
}

#[test]
fn an_upgrade_resizes_the_program_to_its_new_length() {
    let gate = gates::loader_v3_set_program_data_to_elf_length::ID;
    let longer = sbpf::elf(&[sbpf::set(0, 0), sbpf::set(0, 0), sbpf::EXIT]);
    for elf in [&longer, &sbpf::elf(&[sbpf::EXIT])] {
        let (_, meta, length) = upgrade_to(elf, &[]);
        assert_eq!((meta.status, length), (Ok(()), elf.len()));
    }
    assert!(upgrade_to(&longer, &[gate]).1.status.is_err());
}

#[test]
fn an_sbpf_v0_deployment_fails_with_the_gate_the_fix_and_the_flag() {
    let old = sbpf::elf_v0(&[sbpf::set(0, 0), sbpf::EXIT]);
    let (bank, meta, _) = upgrade_to(&old, &[]);
    let note = failure_note(&bank, &meta).expect("it fails");
    assert!(note.contains("--arch v3") && note.contains("--deactivate-feature disable_sbpf_v0_v1_v2_deployment"));

    let (bank, meta, _) = upgrade_to(&old, &[gates::disable_sbpf_v0_v1_v2_deployment::ID]);
    assert_eq!((failure_note(&bank, &meta), meta.status), (None, Ok(())));
}

#[test]
fn only_replay_accepts_a_transaction_that_cannot_pay_and_only_with_its_gate() {
    let gate = gates::relax_fee_payer_constraint::ID;
    let is_in_block = |activated: &[Pubkey], is_replay: bool| {
        let mut bank = open(&localnet(64), activated);
        if is_replay {
            bank.begin_replay();
        }
        let unfunded = unsigned(&[transfer(&address(99), &NODE, 1)], &address(99), bank.last_blockhash());
        run(&mut bank, unfunded).map(|meta| (meta.fee, meta.status))
    };

    let not_found = TransactionError::AccountNotFound;
    assert_eq!(is_in_block(&[gate], true), Ok((0, Err(not_found.clone()))));
    assert_eq!(is_in_block(&[gate], false), Err(not_found.clone()));
    assert_eq!(is_in_block(&[], true), Err(not_found));
}

#[test]
fn double_disinflation_doubles_the_taper_from_the_same_rate() {
    let mut genesis = localnet(64);
    genesis.inflation = Inflation {
        initial: 0.08,
        terminal: 0.015,
        taper: 0.15,
        ..genesis.inflation
    };
    let bank = open(&genesis, &[gates::double_disinflation_rate::ID]);
    let inflation = &bank.state.parameters.inflation;
    assert_eq!((inflation.initial, inflation.taper), (0.08, 0.3));
}

fn gate_account(activated: Option<u64>) -> Account {
    let mut data = bincode::serialize(&activated).unwrap();
    data.resize(9, 0);
    Account::new_with_data(SOL, data, &feature::ID)
}

#[test]
fn a_gate_of_a_later_release_is_refused_in_a_genesis_and_noticed_once_it_is_requested() {
    let floor = newer_gates()
        .iter()
        .find(|gate| gate.name == "loaderv3_programdata_size_floor")
        .unwrap()
        .id;
    for gate in [floor, address(77)] {
        let mut genesis = localnet(64);
        genesis.brought.insert(gate, gate_account(Some(0)));
        let refused = genesis.build(&keyed(Rules::V4_4, &genesis));
        assert_eq!(refused, Err(BuildError::Unimplemented(UnimplementedGate(gate))));
    }

    let mut bank = open(&localnet(64), &[]);
    assert_eq!(
        (bank.unimplemented_gate(), bank.search_unimplemented_gate()),
        (None, None)
    );

    // Anybody can create a pending account, so one that we do not know means nothing.
    bank.state.store(address(77), gate_account(None).into());
    assert_eq!(
        (bank.unimplemented_gate(), bank.search_unimplemented_gate()),
        (None, None)
    );
    bank.state.store(address(77), gate_account(Some(1)).into());
    assert_eq!(bank.search_unimplemented_gate(), Some(UnimplementedGate(address(77))));

    bank.state.store(floor, gate_account(None).into());
    let said = bank.unimplemented_gate().expect("it is pending").to_string();
    assert!(
        said.starts_with("loaderv3_programdata_size_floor (a program's data account"),
        "{said}"
    );
}
