//! A batch has the result of its transactions in order, also where they meet only in accounts that they do not list.

use super::*;
use crate::{
    bank::reference::{dependencies, execute_alone, execute_divided},
    genesis::program_accounts,
    rules::gates,
};
use solana_account::Account;
use solana_address_lookup_table_interface::state::{AddressLookupTable, LookupTableMeta};
use solana_instruction_error::InstructionError;
use solana_message::{AddressLookupTableAccount, v0};
use solana_nonce::{
    state::{DurableNonce, State},
    versions::Versions,
};
use solana_sdk_ids::{address_lookup_table, bpf_loader_upgradeable, compute_budget, system_program};
use solana_system_interface::instruction as system;
use sundog_types::{sbpf, search::TOKEN_PROGRAMS};

const SOL: u64 = 1_000_000_000;
const BOTH_RULES: [Rules; 2] = [Rules::V3_1, Rules::V4_4];
const PAYERS: [Pubkey; 3] = [address(100), address(101), address(102)];
const PROGRAM: Pubkey = address(50);
const OTHER: Pubkey = address(51);

fn account(owner: Pubkey, data: Vec<u8>) -> Account {
    Account {
        data,
        ..Account::empty(10 * SOL, &owner)
    }
}

fn genesis_with(accounts: impl IntoIterator<Item = (Pubkey, Account)>) -> LocalnetGenesis {
    let mut genesis = localnet(8_192);
    let payers = PAYERS.map(|payer| (payer, account(system_program::ID, Vec::new())));
    genesis.brought.extend(payers.into_iter().chain(accounts));
    genesis
}

fn chain(rules: Rules, genesis: &LocalnetGenesis) -> Arc<Bank> {
    finish(next(&start_under(&keyed(rules, genesis), genesis)))
}

/// A chain on which [`PROGRAM`] is closed, and the address of its old data account.
fn closed_program(rules: Rules) -> (Arc<Bank>, Pubkey) {
    let [program, (data, _)] = program_accounts(PROGRAM, b"", None);
    (chain(rules, &genesis_with([program])), data)
}

fn by(payer: usize, instructions: &[Instruction], bank: &Bank) -> VersionedTransaction {
    unsigned(instructions, &PAYERS[payer], bank.last_blockhash())
}

fn payment(payer: usize, to: &Pubkey, bank: &Bank) -> VersionedTransaction {
    by(payer, &[system::transfer(&PAYERS[payer], to, SOL)], bank)
}

/// A payment that also lists these accounts, and so needs the SVM.
fn listing(keys: &[Pubkey]) -> Instruction {
    let mut instruction = system::transfer(&PAYERS[0], &address(110), SOL);
    let listed = keys.iter().map(|key| AccountMeta::new_readonly(*key, false));
    instruction.accounts.extend(listed);
    instruction
}

/// A transaction that may load just as many bytes as it does now.
fn exact(instruction: Instruction, bank: &Bank) -> VersionedTransaction {
    let limited = |bytes: u32| {
        let limit = Instruction::new_with_bincode(compute_budget::ID, &(4_u8, bytes), Vec::new());
        by(0, &[limit, instruction.clone()], bank)
    };
    limited(bank.simulate(limited(1 << 20), None).loaded_bytes)
}

/// Executes a batch on this many threads, in many interleavings, and requires the effects that its transactions have one at
/// a time.
#[track_caller]
fn check(parent: &Arc<Bank>, batch: &[VersionedTransaction], threads: usize) -> Executed {
    let mut bank = next(parent);
    let mut expected = Vec::new();
    for transaction in batch {
        let alone = execute_alone(&bank, transaction.clone());
        expected.extend(alone.effects());
        bank.commit(alone);
    }

    let execute = |seed| {
        let division = Division {
            threads,
            thread_units_min: 1,
            seed,
        };
        let executed = execute_divided(&next(parent), batch.to_vec(), division);
        assert_eq!(executed.effects(), expected, "seed {seed:?}");
        executed
    };
    for seed in 0..16 {
        execute(Some(seed));
    }
    execute(None)
}

fn statuses(executed: &Executed) -> Vec<Result<(), TransactionError>> {
    executed
        .effects()
        .into_iter()
        .map(|effect| effect?.meta.status)
        .collect()
}

#[test]
fn a_payment_to_a_closed_programs_data_address_does_not_overtake_a_transaction_that_lists_the_program() {
    for rules in BOTH_RULES {
        let (bank, data) = closed_program(rules);
        let batch = [exact(listing(&[PROGRAM]), &bank), payment(1, &data, &bank)];
        let executed = check(&bank, &batch, 1);
        assert_eq!(statuses(&executed), [Ok(()), Ok(())]);
        assert_eq!(executed.fast_transfers(), 1);
    }
}

#[test]
fn a_payment_to_a_closed_programs_data_address_runs_before_those_that_list_the_program() {
    for rules in BOTH_RULES {
        let (bank, data) = closed_program(rules);
        // The second looks like a plain transfer until its accounts are read.
        for instruction in [listing(&[PROGRAM]), system::transfer(&PAYERS[0], &PROGRAM, 1)] {
            let batch = [
                payment(1, &data, &bank),
                payment(2, &OTHER, &bank),
                exact(instruction, &bank),
            ];
            let executed = check(&bank, &batch, 64);
            let too_large = Err(TransactionError::MaxLoadedAccountsDataSizeExceeded);
            assert_eq!(statuses(&executed), [Ok(()), Ok(()), too_large]);
            assert!(executed.chunks() > 1);
        }
    }
}

#[test]
fn a_preflight_does_not_share_a_batch_with_a_payment_to_its_programs_data_address() {
    for rules in BOTH_RULES {
        let (bank, data) = closed_program(rules);
        let batch = [payment(1, &data, &bank), exact(listing(&[PROGRAM]), &bank)];
        assert_eq!(bank.would_succeed(&batch), [Some(true), None]);
    }
}

#[test]
fn a_bundle_that_fails_names_the_data_account_that_it_does_not_list() {
    let (bank, data) = closed_program(Rules::V4_4);
    let batch = [payment(1, &data, &bank), exact(listing(&[PROGRAM]), &bank)];
    let failure = bundle::outcome(&bank, &bank.execute(&batch)).unwrap_err();
    assert!(failure.index == 1 && failure.accounts.contains(&data), "{failure:?}");
}

#[test]
fn token_balances_show_a_mint_that_an_earlier_transaction_created() {
    let [token, _] = TOKEN_PROGRAMS;
    let (holder, mint) = (address(60), address(61));
    let mut data = [mint.as_ref(), &[0; 133]].concat();
    // Its state is "initialized".
    data[108] = 1;
    let genesis = genesis_with([(holder, account(token, data))]);

    for rules in BOTH_RULES {
        let bank = chain(rules, &genesis);
        let initialize = (20_u8, 6_u8, PAYERS[1], None::<Pubkey>);
        let create = [
            system::create_account(&PAYERS[1], &mint, SOL, 82, &token),
            Instruction::new_with_bincode(token, &initialize, vec![AccountMeta::new(mint, false)]),
        ];
        let batch = [
            by(1, &create, &bank),
            payment(2, &OTHER, &bank),
            by(0, &[listing(&[holder, token])], &bank),
        ];
        let executed = check(&bank, &batch, 64);
        assert_eq!(executed.effects()[2].as_ref().unwrap().meta.pre_token_balances.len(), 1);
        assert!(executed.chunks() > 1);
    }
}

#[test]
fn readers_wait_for_the_writer_before_them_and_not_for_each_other() {
    let bank = chain(Rules::V4_4, &genesis_with([]));
    let read = |payer: usize| {
        let mut instruction = system::transfer(&PAYERS[payer], &PAYERS[payer], 1);
        instruction.accounts.push(AccountMeta::new_readonly(OTHER, false));
        by(payer, &[instruction], &bank)
    };
    let batch = [payment(0, &OTHER, &bank), read(1), read(2), payment(1, &OTHER, &bank)];

    let graph = dependencies(&next(&bank), &batch);
    let predecessors = [0, 1, 2, 3].map(|position| graph.predecessors(position));
    assert_eq!(predecessors, [&[][..], &[0], &[0], &[0, 1, 2]]);
    assert!(check(&bank, &batch, 2).chunks() >= 3);
}

#[test]
fn a_token_account_that_is_opened_in_a_batch_orders_its_users_with_the_writers_of_its_mint() {
    let [_, token] = TOKEN_PROGRAMS;
    let (holder, mint) = (address(60), address(61));
    let bank = chain(Rules::V4_4, &genesis_with([(holder, account(token, vec![0; 165]))]));
    let call = |data: &[u8], accounts| Instruction::new_with_bytes(token, data, accounts);
    let [writes, reads] = [AccountMeta::new, AccountMeta::new_readonly];

    // The mint has a close authority. Its creator also opens the account, and somebody else closes it.
    let authority = PAYERS[2].as_ref();
    let open = [
        system::create_account(&PAYERS[1], &mint, SOL, 202, &token),
        call(&[&[25, 1], authority].concat(), vec![writes(mint, false)]),
        call(&[&[20, 6], authority, &[0]].concat(), vec![writes(mint, false)]),
        call(
            &[&[18], authority].concat(),
            vec![writes(holder, false), reads(mint, false)],
        ),
    ];
    let close = call(
        &[9],
        vec![writes(mint, false), writes(OTHER, false), reads(PAYERS[2], true)],
    );
    let batch = [
        by(1, &open, &bank),
        by(0, &[listing(&[holder, token])], &bank),
        by(2, &[close], &bank),
    ];

    assert_eq!(dependencies(&next(&bank), &batch).predecessors(2), [0]);
    let executed = check(&bank, &batch, 64);
    assert_eq!(statuses(&executed), [Ok(()), Ok(()), Ok(())]);
    assert_eq!(executed.effects()[1].as_ref().unwrap().meta.pre_token_balances.len(), 1);
}

#[test]
fn before_simd_0186_a_call_depends_on_the_owner_of_its_program_even_if_that_was_just_assigned() {
    let owner = address(70);
    let mut genesis = genesis_with([(PROGRAM, account(owner, Vec::new()))]);
    genesis
        .deactivated
        .insert(gates::formalize_loaded_transaction_data_size::ID);
    let bank = chain(Rules::V3_1, &genesis);
    let call = |program| by(0, &[Instruction::new_with_bytes(program, &[], Vec::new())], &bank);
    let pay = payment(1, &owner, &bank);
    let (missing, invalid) = (
        Err(TransactionError::ProgramAccountNotFound),
        Err(TransactionError::InvalidProgramForExecution),
    );

    for threads in [1, 64] {
        let run = |batch: &[VersionedTransaction]| statuses(&check(&bank, batch, threads));
        assert_eq!(run(&[call(PROGRAM), pay.clone()]), [missing.clone(), Ok(())]);
        assert_eq!(run(&[pay.clone(), call(PROGRAM)]), [Ok(()), invalid.clone()]);

        let assign = by(2, &[system::assign(&PAYERS[2], &owner)], &bank);
        assert_eq!(run(&[assign.clone(), call(PAYERS[2]), pay.clone()])[1], missing);
        assert_eq!(run(&[assign, pay.clone(), call(PAYERS[2])])[2], invalid);
    }
}

#[test]
fn a_legacy_nonce_can_be_used_in_the_batch_that_upgrades_it() {
    let old = DurableNonce::from_blockhash(&Hash::default());
    let legacy = Versions::Legacy(Box::new(State::new_initialized(&PAYERS[0], old, 5_000)));
    let genesis = genesis_with([(OTHER, account(system_program::ID, bincode::serialize(&legacy).unwrap()))]);
    let upgraded = *DurableNonce::from_blockhash(old.as_hash()).as_hash();

    for rules in BOTH_RULES {
        let bank = chain(rules, &genesis);
        let used = unsigned(
            &[system::advance_nonce_account(&OTHER, &PAYERS[0])],
            &PAYERS[0],
            upgraded,
        );
        let batch = [
            by(1, &[system::upgrade_nonce_account(OTHER)], &bank),
            used.clone(),
            used,
        ];
        assert_eq!(
            statuses(&check(&bank, &batch, 64)),
            [Ok(()), Ok(()), Err(TransactionError::BlockhashNotFound)]
        );
    }
}

#[test]
fn a_lookup_sees_what_an_earlier_transaction_did_to_its_table() {
    // A table from an older chain was last extended in a slot that is still to come. Its entries are hidden until then,
    // or until it is extended again.
    let meta = LookupTableMeta {
        last_extended_slot: 1_000_000,
        ..LookupTableMeta::new(PAYERS[1])
    };
    let addresses = vec![address(111)];
    let table = AddressLookupTable {
        meta,
        addresses: addresses.clone().into(),
    };
    let genesis = genesis_with([(
        OTHER,
        account(address_lookup_table::ID, table.serialize_for_tests().unwrap()),
    )]);
    let tables = [AddressLookupTableAccount { key: OTHER, addresses }];

    for rules in BOTH_RULES {
        let bank = chain(rules, &genesis);
        let pay = [system::transfer(&PAYERS[0], &address(111), SOL)];
        let message = v0::Message::try_compile(&PAYERS[0], &pay, &tables, bank.last_blockhash()).unwrap();
        let lookup = VersionedTransaction {
            signatures: vec![Signature::default()],
            message: VersionedMessage::V0(message),
        };
        let accounts = vec![AccountMeta::new(OTHER, false), AccountMeta::new(PAYERS[1], true)];
        let extend = Instruction::new_with_bincode(address_lookup_table::ID, &(2_u32, vec![PROGRAM]), accounts);

        assert!(
            bank.is_charged_to(&lookup, &address(111)),
            "a leader reserves room for it"
        );
        let batch = [lookup.clone(), by(1, &[extend], &bank), lookup];
        assert_eq!(
            statuses(&check(&bank, &batch, 64)),
            [Err(TransactionError::InvalidAddressLookupTableIndex), Ok(()), Ok(())]
        );
    }
}

#[test]
fn a_transaction_that_fails_to_load_has_no_logs_and_no_inner_instructions() {
    for rules in BOTH_RULES {
        let parent = chain(rules, &genesis_with([]));
        let missing_program = Instruction::new_with_bytes(OTHER, &[], Vec::new());
        let batch = [by(0, &[missing_program], &parent), payment(1, &PROGRAM, &parent)];

        let executed = check(&parent, &batch, 1);
        let details = executed
            .effects()
            .into_iter()
            .map(|effect| effect.unwrap().meta)
            .map(|meta| (meta.logs.is_some(), meta.inner_instructions.is_some()));
        assert_eq!(
            statuses(&executed),
            [Err(TransactionError::ProgramAccountNotFound), Ok(())]
        );
        assert_eq!(Vec::from_iter(details), [(false, false), (true, true)]);
    }
}

#[test]
fn a_second_copy_lands_if_the_first_was_refused() {
    let bank = chain(Rules::V4_4, &genesis_with([]));
    let unfunded = unsigned(
        &[system::transfer(&OTHER, &PAYERS[0], 1)],
        &OTHER,
        bank.last_blockhash(),
    );
    let batch = [unfunded.clone(), payment(1, &OTHER, &bank), unfunded.clone(), unfunded];
    assert_eq!(
        statuses(&check(&bank, &batch, 64)),
        [
            Err(TransactionError::AccountNotFound),
            Ok(()),
            Ok(()),
            Err(TransactionError::AlreadyProcessed)
        ]
    );
}

#[test]
fn an_upgrade_in_another_version_of_a_block_does_not_reach_this_one() {
    let returning = |code| sbpf::elf_v0(&[sbpf::set(0, code), sbpf::EXIT]);
    let [program, data] = program_accounts(PROGRAM, &returning(1), Some(PAYERS[0]));
    let buffer = [bincode::serialize(&(1_u32, Some(PAYERS[0]))).unwrap(), returning(2)].concat();
    let written = [data.0, PROGRAM, OTHER, PAYERS[0]].map(|key| AccountMeta::new(key, key == PAYERS[0]));
    let read = [sysvar::rent::ID, sysvar::clock::ID, PAYERS[0]].map(|key| AccountMeta::new_readonly(key, false));
    let upgrade = Instruction::new_with_bincode(bpf_loader_upgradeable::ID, &3_u32, [&written[..], &read].concat());
    let mut genesis = genesis_with([program, data, (OTHER, account(bpf_loader_upgradeable::ID, buffer))]);
    // Only SBPF v0 runs under both rules.
    genesis
        .deactivated
        .insert(crate::rules::gates::disable_sbpf_v0_v1_v2_deployment::ID);

    for rules in BOTH_RULES {
        let parent = chain(rules, &genesis);
        // The replay of a version that was given up is still running when the next one begins.
        let mut given_up = next(&parent);
        let kept = next(&parent);
        let upgraded = run(&mut given_up, by(0, std::slice::from_ref(&upgrade), &parent));
        assert_eq!(upgraded.unwrap().status, Ok(()));

        let call = by(1, &[Instruction::new_with_bytes(PROGRAM, &[], Vec::new())], &parent);
        for (bank, code) in [(kept, 1), (given_up, 2)] {
            let status = next(&finish(bank)).simulate(call.clone(), None).outcome.unwrap().status;
            let returned = TransactionError::InstructionError(0, InstructionError::Custom(code));
            assert_eq!(status, Err(returned));
        }
    }
}
