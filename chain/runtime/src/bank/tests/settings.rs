//! Chains whose genesis has settings or underfunded accounts.

use super::*;
use crate::genesis::ChainSettings;
use solana_account::Account;
use solana_instruction_error::InstructionError;
use solana_sdk_ids::compute_budget;
use solana_system_interface::instruction as system;

const MEMO: Pubkey = Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr");
const CREATED: i64 = 1_700_000_000;
const NEXT_MORNING: i64 = CREATED + 8 * 3_600;

fn genesis_with(settings: ChainSettings) -> LocalnetGenesis {
    let mut genesis = localnet(128);
    genesis
        .brought
        .extend(settings.to_account().map(|account| (ChainSettings::ADDRESS, account)));
    genesis
}

/// The block of slot 1, the first one whose blockhash charges fees.
fn chain(settings: ChainSettings) -> Arc<Bank> {
    finish(next(&start(&genesis_with(settings))))
}

fn restarted(bank: &Bank) -> Arc<Bank> {
    let store = Arc::new(Memory::default());
    store.commit(&bank.root_batch(), true).expect("memory");
    Bank::restore(Arc::new(RootedAccounts::new(store))).expect("it was written")
}

fn execute(parent: &Arc<Bank>, instructions: &[Instruction]) -> StatusMeta {
    run(
        &mut next(parent),
        unsigned(instructions, &FAUCET, parent.last_blockhash()),
    )
    .expect("it lands")
}

/// A block with a successful vote for its parent.
fn with_vote(parent: &Arc<Bank>, timestamp: i64) -> Arc<Bank> {
    let slot = parent.slot().get();
    let mut tower = VoteOnWire::consecutive(address(3), slot..=slot, parent.hash());
    tower.timestamp = Some(timestamp);
    let vote = unsigned(&[tower.instruction(address(3))], &NODE, parent.last_blockhash());
    let mut bank = next(parent);
    assert_eq!(run(&mut bank, vote).expect("it lands").status, Ok(()));
    finish(bank)
}

fn memo() -> Instruction {
    Instruction::new_with_bytes(MEMO, b"a", vec![AccountMeta::new_readonly(FAUCET, true)])
}

fn transfer() -> Instruction {
    system::transfer(&FAUCET, &address(100), 1_000_000)
}

#[test]
fn the_clock_returns_to_the_present_only_if_the_genesis_says_so() {
    for (clock_catches_up, expected) in [(true, NEXT_MORNING), (false, CREATED + 2)] {
        let running = chain(ChainSettings {
            clock_catches_up,
            ..ChainSettings::default()
        });
        let after_restart = finish(next(&with_vote(&restarted(&running), NEXT_MORNING)));
        let after_sleep = finish(next(&with_vote(&running, NEXT_MORNING)));
        assert_eq!(after_sleep.clock().unix_timestamp, expected);
        assert_eq!(after_restart.hash(), after_sleep.hash());
    }
}

#[test]
fn the_first_blockhash_is_free_unless_the_genesis_says_otherwise() {
    for (fees_from_genesis, fee) in [(false, 0), (true, 5_000)] {
        let genesis = genesis_with(ChainSettings {
            fees_from_genesis,
            ..ChainSettings::default()
        });
        for first_slot in [0, 1_000] {
            let first = start(&LocalnetGenesis {
                first_slot,
                ..genesis.clone()
            });
            assert_eq!(execute(&first, &[transfer()]).fee, fee);
        }
    }
}

#[test]
fn the_log_limit_can_be_raised_and_lowered() {
    let is_truncated = |log_messages_bytes_limit, instructions: &[Instruction]| {
        let bank = chain(ChainSettings {
            log_messages_bytes_limit,
            ..ChainSettings::default()
        });
        execute(&bank, instructions)
            .logs
            .expect("logs")
            .contains(&"Log truncated".to_owned())
    };
    assert!(is_truncated(None, &vec![memo(); 45]));
    assert!(!is_truncated(Some(100_000), &vec![memo(); 45]));
    assert!(!is_truncated(None, &[transfer()]));
    assert!(is_truncated(Some(60), &[transfer()]));
}

#[test]
fn a_low_compute_limit_fails_transfers_but_not_votes() {
    let bank = chain(ChainSettings {
        compute_unit_limit: Some(149),
        ..ChainSettings::default()
    });
    let exceeded = TransactionError::InstructionError(0, InstructionError::ComputationalBudgetExceeded);
    assert_eq!(execute(&bank, &[transfer()]).status, Err(exceeded));
    with_vote(&bank, CREATED);
}

#[test]
fn a_high_compute_limit_overrides_the_request_without_overfilling_the_block() {
    let request_200_units = Instruction::new_with_bytes(compute_budget::ID, &[2, 200, 0, 0, 0], Vec::new());
    let instructions = [request_200_units, memo(), memo(), memo()];
    assert!(execute(&chain(ChainSettings::default()), &instructions).status.is_err());

    let bank = chain(ChainSettings {
        compute_unit_limit: Some(u32::MAX),
        ..ChainSettings::default()
    });
    let reserved = bank
        .cost_before(&unsigned(&instructions, &FAUCET, bank.last_blockhash()))
        .expect("well-formed");
    let meta = execute(&bank, &instructions);
    assert_eq!(meta.status, Ok(()));
    assert!(meta.compute_units > Some(reserved.units()), "{meta:?}");
    assert!(meta.cost_units.expect("a cost") <= reserved.units(), "{meta:?}");
}

#[test]
fn a_transfer_to_the_settings_address_changes_no_setting() {
    for clock_catches_up in [false, true] {
        let settings = ChainSettings {
            clock_catches_up,
            ..ChainSettings::default()
        };
        let parent = chain(settings);
        let mut bank = next(&parent);
        let gift = system::transfer(&FAUCET, &ChainSettings::ADDRESS, 1_000_000);
        let meta = run(&mut bank, unsigned(&[gift], &FAUCET, parent.last_blockhash())).expect("it lands");
        assert_eq!(meta.status, Ok(()));
        assert_eq!(restarted(&finish(bank)).state.parameters.settings, settings);
    }
}

#[test]
fn the_settings_format_is_frozen_and_an_unknown_one_is_refused() {
    let settings = ChainSettings {
        clock_catches_up: true,
        compute_unit_limit: Some(7),
        ..ChainSettings::default()
    };
    let mut genesis = genesis_with(settings)
        .build(&GenesisRules::new(Rules::V3_1))
        .expect("a genesis");
    let data = &mut genesis
        .accounts
        .get_mut(&ChainSettings::ADDRESS)
        .expect("the account")
        .data;
    assert_eq!(*data, [1, 1, 7, 0, 0, 0, 0, 0]);
    data.push(1);
    assert!(GenesisConfig::decode(&genesis.encode()).is_err_and(|why| why.to_string().contains("newer version")));
}

#[test]
fn underfunded_genesis_accounts_survive_a_restart_and_cannot_pay_fees() {
    for (lamports, error) in [
        (0, TransactionError::AccountNotFound),
        (1, TransactionError::InsufficientFundsForFee),
    ] {
        let poor = address(50);
        let mut genesis = localnet(128);
        genesis.brought.insert(
            poor,
            Account {
                lamports,
                ..Account::default()
            },
        );
        let bank = restarted(&finish(next(&start(&genesis))));
        assert_eq!(bank.balance(&poor), lamports);
        let payment = unsigned(&[system::transfer(&poor, &FAUCET, 0)], &poor, bank.last_blockhash());
        assert_eq!(run(&mut next(&bank), payment), Err(error));
    }
}

#[test]
fn on_an_instant_chain_an_old_blockhash_pays_once_and_replay_needs_no_memory_of_it() {
    let settings = ChainSettings {
        instant: true,
        ..ChainSettings::default()
    };
    let first = chain(settings);
    let pay = |lamports| {
        unsigned(
            &[system::transfer(&FAUCET, &NODE, lamports)],
            &FAUCET,
            first.last_blockhash(),
        )
    };
    let mut bank = next(&first);
    run(&mut bank, pay(1)).expect("it lands");
    let old = (0..500).fold(finish(bank), |parent, _| {
        parent.squash();
        finish(next(&parent))
    });
    assert_eq!(
        old.last_valid_block_height(&first.last_blockhash()),
        Some(first.block_height() + 16_384)
    );

    let mut led = next(&old);
    assert_eq!(run(&mut led, pay(1)).err(), Some(TransactionError::AlreadyProcessed));
    let unknown = unsigned(&[memo()], &FAUCET, Hash::new_from_array([0xab; 32]));
    assert_eq!(run(&mut led, unknown).err(), Some(TransactionError::BlockhashNotFound));
    assert_eq!(run(&mut led, pay(2)).expect("it lands").fee, 5_000);

    let forgetful = restarted(&old);
    assert_eq!(
        run(&mut next(&forgetful), pay(1)).err(),
        Some(TransactionError::BlockhashNotFound)
    );
    let mut replayed = next(&forgetful);
    replayed.begin_replay();
    run(&mut replayed, pay(2)).expect("it lands");
    assert_eq!(finish(replayed).hash(), finish(led).hash());
}

#[test]
fn the_clock_of_an_instant_chain_ignores_how_many_slots_have_passed() {
    let first = chain(ChainSettings {
        instant: true,
        ..ChainSettings::default()
    });
    let later = (0..100).fold(with_vote(&first, CREATED + 1), |parent, _| finish(next(&parent)));
    assert_eq!(later.clock().unix_timestamp, CREATED + 1);
}
