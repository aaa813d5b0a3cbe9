//! Where the 3.1 and the 4.4 rules execute differently.

use super::*;
use crate::{
    genesis::{BuildError, LoadError, check_program, code_address, program_accounts},
    rules::gates,
};
use solana_account::Account;
use solana_instruction_error::InstructionError;
use solana_message::v1::{self, TransactionConfig};
use solana_sdk_ids::{bpf_loader_upgradeable, feature, system_program};
use solana_system_interface::instruction::transfer;
use solana_transaction_error::TransactionError;

const BOTH: [Rules; 2] = [Rules::V3_1, Rules::V4_4];
const PROGRAM: Pubkey = address(50);

/// The smallest SBPF v3 program: `mov r0, code; exit`.
pub(super) fn v3_program(code: u8) -> Vec<u8> {
    v3_running(&[[0xb7, 0, 0, 0, code, 0, 0, 0]])
}

/// An SBPF v3 program that runs these instructions and exits.
pub(super) fn v3_running(instructions: &[[u8; 8]]) -> Vec<u8> {
    let code = [instructions.as_flattened(), &[0x95, 0, 0, 0, 0, 0, 0, 0]].concat();
    let (start, bytes) = (1_u64 << 32, code.len() as u64);
    let ident = *b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0";
    let header = (
        ident,
        3_u16,
        247_u16,
        1_u32,
        start,
        64_u64,
        0_u64,
        3_u32,
        [64_u16, 56, 1, 64, 0, 0],
    );
    let segment = (1_u32, 1_u32, [120, start, start, bytes, bytes, 8]);
    [bincode::serialize(&(header, segment)).unwrap(), code].concat()
}

/// Slot 1 of a chain with these rules.
fn open(rules: Rules, genesis: &LocalnetGenesis) -> Bank {
    next(&start_under(&keyed(rules, genesis), genesis))
}

fn version_1(bank: &Bank, instructions: &[Instruction], config: TransactionConfig) -> VersionedTransaction {
    let mut transaction = unsigned(instructions, &FAUCET, bank.last_blockhash());
    let VersionedMessage::Legacy(Message {
        header,
        account_keys,
        recent_blockhash,
        instructions,
    }) = transaction.message
    else {
        unreachable!("`unsigned` makes a legacy message")
    };
    let message = v1::Message {
        header,
        config,
        lifetime_specifier: recent_blockhash,
        account_keys,
        instructions,
    };
    transaction.message = VersionedMessage::V1(message);
    transaction
}

fn pending() -> Account {
    Account {
        lamports: 1_000_000,
        data: vec![0; 9],
        owner: feature::ID,
        ..Account::default()
    }
}

#[test]
fn the_rules_come_from_the_genesis_and_survive_a_restart() {
    let genesis = localnet(64);
    for rules in BOTH {
        assert_eq!(Rules::of(&genesis.build(&keyed(rules, &genesis)).unwrap()), rules);
        let bank = finish(open(rules, &genesis));
        bank.set_block_id(Hash::new_from_array([8; 32]));
        let store = Arc::clone(bank.rooted_accounts().store());
        store.commit(&bank.root_batch(), false).unwrap();
        let restored = Bank::restore(Arc::new(RootedAccounts::new(store))).unwrap();
        assert_eq!((restored.rules(), restored.block_id()), (rules, bank.block_id()));
        assert_eq!(restored.state.epoch_terms, bank.state.epoch_terms);
        assert_eq!(finish(next(&restored)).hash(), finish(next(&bank)).hash());
    }
    assert_eq!(
        genesis.build(&GenesisRules::default()),
        Err(BuildError::NoBlsKey(address(3)))
    );
}

#[test]
fn a_fixture_replaces_the_stake_config_only_under_the_3_1_rules() {
    let mut genesis = localnet(64);
    let address = Pubkey::from_str_const("StakeConfig11111111111111111111111111111111");
    genesis.brought.insert(
        address,
        Account {
            lamports: 5,
            ..Account::default()
        },
    );
    assert_eq!(BOTH.map(|rules| open(rules, &genesis).balance(&address)), [5, 960_480]);
}

#[test]
fn the_first_block_has_the_leader_that_agave_computes_when_it_loads_a_snapshot() {
    let mut genesis = localnet(64);
    // The stakes tie, and the higher vote account belongs to the lower identity.
    genesis.validators.push(GenesisValidator {
        stake: address(5),
        ..validator(address(0xf0), address(0x10))
    });
    genesis.validators[0] = validator(NODE, address(0x20));
    let first = |rules, genesis: &LocalnetGenesis| start_under(&keyed(rules, genesis), genesis);
    assert_eq!(BOTH.map(|rules| first(rules, &genesis).leader()), [address(0xf0), NODE]);

    genesis.first_slot = 64_010;
    let warped = first(Rules::V4_4, &genesis);
    let schedule = sundog_types::schedule::LeaderSchedule::new(warped.epoch(), 64, &warped.current_epoch_stakes());
    assert_eq!(Some(warped.leader()), schedule.get(10));
}

#[test]
fn an_unsupported_gate_is_refused_by_name_whether_active_or_pending() {
    let genesis = localnet(64);
    let mut rules = keyed(Rules::V4_4, &genesis);
    let mut config = genesis.build(&rules).unwrap();
    let gate = Rules::V4_4
        .gates()
        .iter()
        .find(|gate| gate.name == "block_revenue_sharing")
        .unwrap();
    rules.activated.insert(gate.id);
    assert_eq!(genesis.build(&rules), Err(BuildError::Unsupported(gate.name)));
    config.accounts.insert(gate.id, pending());
    let accounts = Arc::new(RootedAccounts::new(Arc::new(Memory::default())));
    assert_eq!(
        Bank::from_genesis(&config, accounts).err(),
        Some(BankError::Unsupported(gate.name))
    );
}

#[test]
fn an_sbpf_v3_program_runs_only_under_the_4_4_rules() {
    let mut genesis = localnet(64);
    genesis.brought.extend(program_accounts(PROGRAM, &v3_program(7), None));
    let ends = [InstructionError::UnsupportedProgramId, InstructionError::Custom(7)];
    for (rules, end) in BOTH.into_iter().zip(ends) {
        let mut bank = open(rules, &genesis);
        let call = unsigned(
            &[Instruction::new_with_bytes(PROGRAM, &[], vec![])],
            &FAUCET,
            bank.last_blockhash(),
        );
        assert_eq!(
            run(&mut bank, call).unwrap().status,
            Err(TransactionError::InstructionError(0, end))
        );
    }
    let loads = |rules| check_program(&v3_program(0), &|id| bank_has(rules, id));
    assert_eq!(BOTH.map(loads), [Err(LoadError::SbpfV3), Ok(())]);
}

fn bank_has(rules: Rules, gate: &Pubkey) -> bool {
    GenesisRules::new(rules).activates(gate, &Default::default())
}

#[test]
fn extend_program_checked_works_only_under_the_3_1_rules() {
    let mut genesis = localnet(64);
    let memo = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");
    let accounts = program_accounts(
        PROGRAM,
        &genesis.build(&GenesisRules::new(Rules::V3_1)).unwrap().accounts[&memo].data,
        Some(FAUCET),
    );
    let code = code_address(&accounts[0].1).unwrap();
    genesis.brought.extend(accounts);
    let extends = |rules| {
        let mut bank = open(rules, &genesis);
        let metas = [
            (code, false),
            (PROGRAM, false),
            (FAUCET, true),
            (system_program::ID, false),
            (FAUCET, true),
        ];
        let metas = metas.map(|(key, signs)| AccountMeta::new(key, signs)).to_vec();
        let extend = Instruction::new_with_bincode(bpf_loader_upgradeable::ID, &(9_u32, 20_000_u32), metas);
        let transaction = unsigned(&[extend], &FAUCET, bank.last_blockhash());
        run(&mut bank, transaction).unwrap().status.is_ok()
    };
    assert_eq!(BOTH.map(extends), [true, false]);
}

#[test]
fn a_version_1_transaction_sets_its_limits_and_priority_fee_in_its_config() {
    let genesis = localnet(64);
    let pay = [transfer(&FAUCET, &address(60), 1_000_000_000)];
    let loads = TransactionConfig::empty().with_loaded_accounts_data_size_limit(1_000);
    let mut bank = open(Rules::V4_4, &genesis);
    let mut status = |config| {
        let transaction = version_1(&bank, &pay, config);
        run(&mut bank, transaction).map(|meta| (meta.status, meta.fee))
    };
    assert_eq!(
        status(loads.with_compute_unit_limit(150).with_priority_fee(77)),
        Ok((Ok(()), 5_077))
    );
    let exhausted = TransactionError::InstructionError(0, InstructionError::ComputationalBudgetExceeded);
    assert_eq!(status(loads), Ok((Err(exhausted), 5_000)), "an absent limit is 0");
    assert_eq!(
        status(TransactionConfig::empty()),
        Ok((Err(TransactionError::MaxLoadedAccountsDataSizeExceeded), 5_000))
    );
    assert_eq!(
        status(loads.with_heap_size(33_000)),
        Err(TransactionError::SanitizeFailure)
    );
    let cost = bank
        .cost_before(&version_1(&bank, &pay, loads.with_compute_unit_limit(900)))
        .unwrap();
    assert_eq!(cost.units(), 720 + 2 * 300 + 3 + 900 + 8);

    let mut old = open(Rules::V3_1, &genesis);
    let transaction = version_1(&old, &pay, loads);
    assert_eq!(run(&mut old, transaction), Err(TransactionError::UnsupportedVersion));
}

#[test]
fn the_4_4_rules_charge_from_slot_0_and_cost_votes_like_other_transactions() {
    let genesis = localnet(64);
    let observe = |rules| {
        let mut bank = open(rules, &genesis);
        let vote = unsigned(
            &[Instruction::new_with_bytes(vote::ID, &[], vec![])],
            &NODE,
            bank.last_blockhash(),
        );
        let is_flat = bank.cost_before(&vote).unwrap().is_vote;
        let accounts = vec![AccountMeta::new(FAUCET, true); 256];
        let wide = unsigned(
            &[Instruction::new_with_bytes(system_program::ID, &[], accounts)],
            &FAUCET,
            bank.last_blockhash(),
        );
        (
            run(&mut bank, vote).unwrap().fee,
            is_flat,
            bank.cost_before(&wide).is_ok(),
        )
    };
    assert_eq!(BOTH.map(observe), [(0, true, true), (5_000, false, false)]);
}

#[test]
fn rent_and_slot_time_gates_take_effect_at_epoch_boundaries() {
    let mut genesis = localnet(64);
    genesis.hashes_per_tick = Some(2);
    let gates = [
        gates::set_lamports_per_byte_to_2575::ID,
        gates::reduce_slot_time_to_200ms::ID,
    ];
    genesis.brought.extend(gates.map(|gate| (gate, pending())));
    let mut bank = finish(open(Rules::V4_4, &genesis));
    assert_eq!(
        bank.final_slot_time().hashes_per_tick,
        Some(31_250),
        "a pending gate counts"
    );
    let mut seen = Vec::new();
    for slot in [63, 64, 128] {
        bank = finish(Bank::child(&bank, Slot::new(slot), NODE));
        assert_eq!(bank.state.sysvar::<solana_rent::Rent>(&sysvar::rent::ID), *bank.rent());
        seen.push((
            bank.rent_minimum(0) / 128,
            bank.nanoseconds_per_slot(),
            bank.hashes_per_tick(),
            bank.state.limits.block,
        ));
    }
    let full = |rent| (rent, 400_000_000, Some(2), 100_000_000);
    assert_eq!(
        seen,
        [full(6_960), full(2_575), (2_575, 200_000_000, Some(31_250), 50_000_000)]
    );
}
