//! Cheats in banks.

use super::{rules::v3_program, *};
use solana_instruction_error::InstructionError;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_stake_interface::{
    instruction as stake,
    state::{Authorized, Lockup},
};
use solana_system_interface::instruction::transfer;
use solana_transaction_error::TransactionError;
use sundog_cheats::{AccountChange, Cheat, Destination, PROGRAM, Payload};

pub(super) const TARGET: Pubkey = address(50);
pub(super) const SOL: u64 = 1_000_000_000;
pub(super) const YEAR: i64 = 365 * 86_400;

pub(super) fn authority() -> Keypair {
    Keypair::new_from_array([6; 32])
}

fn open(names_authority: bool) -> Bank {
    let mut genesis = localnet(64);
    genesis.brought.insert(
        authority().pubkey(),
        solana_account::Account::empty(SOL, &Pubkey::default()),
    );
    genesis
        .brought
        .extend(names_authority.then(|| (PROGRAM, sundog_cheats::program_account(&authority().pubkey()))));
    next(&start_under(&keyed(Rules::V4_4, &genesis), &genesis))
}

pub(super) fn signed(bank: &Bank, signer: &Keypair, cheat: Cheat) -> VersionedTransaction {
    Payload::Apply(vec![cheat]).sign(signer, bank.last_blockhash(), 0)
}

/// Ends the bank's block with a cheat, and opens the next.
pub(super) fn after(mut bank: Bank, cheat: Cheat) -> Bank {
    let transaction = signed(&bank, &authority(), cheat);
    assert_eq!(run(&mut bank, transaction).unwrap().status, Ok(()));
    next(&finish(bank))
}

pub(super) fn status(bank: &mut Bank, instructions: &[Instruction]) -> Result<(), TransactionError> {
    let transaction = unsigned(instructions, &FAUCET, bank.last_blockhash());
    run(bank, transaction)?.status
}

pub(super) fn fund(address: Pubkey, lamports: u64) -> Cheat {
    Cheat::SetAccount {
        address,
        change: AccountChange {
            lamports: Some(lamports),
            ..AccountChange::default()
        },
    }
}

pub(super) fn write_program(code: u8) -> Cheat {
    Cheat::WriteProgram {
        program: TARGET,
        offset: 0,
        bytes: v3_program(code),
        authority: Some(FAUCET),
    }
}

pub(super) fn call(bank: &mut Bank) -> Result<(), TransactionError> {
    status(bank, &[Instruction::new_with_bytes(TARGET, &[], Vec::new())])
}

pub(super) const fn custom(code: u32) -> Result<(), TransactionError> {
    Err(TransactionError::InstructionError(0, InstructionError::Custom(code)))
}

pub(super) fn a_year_later(bank: Bank) -> Bank {
    let timestamp = bank.clock().unix_timestamp + YEAR;
    after(bank, Cheat::TimeTravel(Destination::Timestamp(timestamp)))
}

#[test]
fn only_the_authority_of_the_genesis_can_cheat_and_not_on_a_validator() {
    let mut bank = open(false);
    let cheat = signed(&bank, &authority(), fund(TARGET, SOL));
    assert_eq!(
        run(&mut bank, cheat).unwrap().status,
        Err(TransactionError::ProgramAccountNotFound)
    );
    assert_eq!(finish(bank).balance(&TARGET), 0);

    let stranger = Keypair::new_from_array([7; 32]);
    let mut bank = after(open(true), fund(stranger.pubkey(), SOL));
    let targets = [
        NODE,
        address(3),
        address(4),
        authority().pubkey(),
        Rules::MARKER,
        sysvar::rent::ID,
    ];
    let refused = targets.map(|target| signed(&bank, &authority(), fund(target, SOL)));
    for transaction in refused.into_iter().chain([signed(&bank, &stranger, fund(TARGET, SOL))]) {
        assert_eq!(
            run(&mut bank, transaction),
            Err(TransactionError::InvalidProgramForExecution)
        );
    }
}

#[test]
fn a_block_has_the_same_hash_however_it_is_batched_and_its_supply_adds_up() {
    let hashes = [1, 3].map(|batch| {
        let mut bank = open(true);
        let pay = |lamports| unsigned(&[transfer(&FAUCET, &TARGET, lamports)], &FAUCET, bank.last_blockhash());
        let block = [
            pay(SOL),
            signed(&bank, &authority(), fund(TARGET, 9 * SOL)),
            pay(2 * SOL),
        ];
        block
            .chunks(batch)
            .for_each(|batch| drop(bank.commit(bank.execute(batch))));
        let bank = finish(bank);
        let mut supply = 0;
        bank.visit(&mut |_, account| {
            supply += account.lamports();
            true
        });
        assert_eq!((bank.balance(&TARGET), bank.capitalization()), (9 * SOL, supply));
        bank.hash()
    });
    assert_eq!(hashes[0], hashes[1]);
}

#[test]
fn a_written_program_replaces_the_cached_one_on_its_own_fork_only() {
    let mut bank = after(open(true), write_program(1));
    assert_eq!(call(&mut bank), custom(1));
    let parent = finish(bank);
    let mut rewritten = after(next(&parent), write_program(2));
    assert_eq!(call(&mut rewritten), custom(2));
    assert_eq!(call(&mut Bank::child(&parent, Slot::new(9), NODE)), custom(1));
}

#[test]
fn an_account_that_a_transaction_closed_is_not_imported() {
    let mut bank = after(open(true), fund(TARGET, SOL));
    assert_eq!(status(&mut bank, &[transfer(&TARGET, &FAUCET, SOL)]), Ok(()));
    let account = AccountChange {
        lamports: Some(SOL),
        ..AccountChange::default()
    };
    assert_eq!(
        after(
            bank,
            Cheat::Import {
                address: TARGET,
                account
            }
        )
        .balance(&TARGET),
        0
    );
}

#[test]
fn after_time_travel_votes_keep_the_ledgers_epoch_and_a_restart_keeps_the_clock() {
    let mut bank = a_year_later(open(true));
    assert_eq!((bank.clock().slot, bank.slot().get()), (78_840_002, 2));
    let vote = vote_for_parent(&bank);
    assert_eq!(status(&mut bank, &[vote]), Ok(()));
    assert_eq!(bank.authorized_voter(&address(3)), Some(address(3)));

    let bank = finish(bank);
    let store = Arc::clone(bank.rooted_accounts().store());
    store.commit(&bank.root_batch(), false).unwrap();
    let restored = Bank::restore(Arc::new(RootedAccounts::new(store))).unwrap();
    let [continued, restarted] = [&bank, &restored].map(|bank| finish(next(bank)));
    assert_eq!(
        (restarted.hash(), restarted.clock().slot),
        (continued.hash(), 78_840_003)
    );
}

#[test]
fn after_time_travel_a_program_closed_beside_a_vote_fails_in_any_batching() {
    let hashes = [1, 3].map(|batch| {
        let mut bank = a_year_later(after(open(true), write_program(0)));
        assert_eq!(call(&mut bank), Ok(()));
        let mut bank = next(&finish(bank));
        let data = sundog_cheats::program::data_address(&bank.account(&TARGET).unwrap()).unwrap();
        let accounts = [(data, false), (FAUCET, true), (FAUCET, true), (TARGET, false)];
        let accounts = accounts.map(|(key, signs)| AccountMeta::new(key, signs)).to_vec();
        let close = Instruction::new_with_bincode(solana_sdk_ids::bpf_loader_upgradeable::ID, &5_u32, accounts);
        let vote = vote_for_parent(&bank);
        let block = [close, vote, Instruction::new_with_bytes(TARGET, &[], vec![])]
            .map(|instruction| unsigned(&[instruction], &FAUCET, bank.last_blockhash()));
        let executed: Vec<_> = block
            .chunks(batch)
            .flat_map(|batch| bank.commit(bank.execute(batch)))
            .collect();
        assert_eq!(
            executed.iter().map(|each| each.meta.status.is_ok()).collect::<Vec<_>>(),
            [true, true, false]
        );
        finish(bank).hash()
    });
    assert_eq!(hashes[0], hashes[1]);
}

#[test]
fn stake_can_be_delegated_and_withdrawn_by_traveling_between_epochs() {
    let mut bank = a_year_later(open(true));
    let authorized = Authorized::auto(&FAUCET);
    let create = stake::create_account_and_delegate_stake(
        &FAUCET,
        &TARGET,
        &address(3),
        &authorized,
        &Lockup::default(),
        5 * SOL,
    );
    assert_eq!(status(&mut bank, &create), Ok(()));
    let next_epoch = |bank: Bank| {
        let epoch = bank.clock().epoch + 1;
        after(bank, Cheat::TimeTravel(Destination::Epoch(epoch)))
    };
    let withdraw = [stake::withdraw(&TARGET, &FAUCET, &FAUCET, 5 * SOL, None)];
    let mut bank = next_epoch(bank);
    assert_eq!(status(&mut bank, &[stake::deactivate_stake(&TARGET, &FAUCET)]), Ok(()));
    assert_eq!(
        status(&mut bank, &withdraw),
        Err(TransactionError::InstructionError(
            0,
            InstructionError::InsufficientFunds
        ))
    );
    assert_eq!(status(&mut next_epoch(bank), &withdraw), Ok(()));
}
