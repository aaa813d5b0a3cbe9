//! Vote and stake accounts that cheats have written.

use super::{
    cheats::{SOL, TARGET, after, status},
    timeline::{open, restarted},
    *,
};
use solana_stake_interface::instruction as stake;
use sundog_cheats::Cheat;

/// A copy of the validator's own stake account, which the faucet controls.
fn copy_of_stake(bank: &Bank) -> Cheat {
    let mut account = solana_account::Account::from(bank.account(&address(4)).unwrap());
    account.data[12..44].copy_from_slice(FAUCET.as_ref());
    Cheat::SetAccount {
        address: TARGET,
        change: account.into(),
    }
}

#[test]
fn stake_that_a_cheat_wrote_and_its_splits_never_count_also_after_a_restart() {
    let bank = open();
    let staked = bank.current_epoch_stakes();
    let vote = solana_account::Account::from(bank.account(&address(3)).unwrap());
    let stake = copy_of_stake(&bank);
    let mut bank = after(
        after(bank, stake),
        Cheat::SetAccount {
            address: address(52),
            change: vote.into(),
        },
    );

    let mut split = stake::split(&TARGET, &FAUCET, 100 * SOL, &address(51));
    split.insert(
        0,
        solana_system_interface::instruction::transfer(&FAUCET, &address(51), SOL),
    );
    assert_eq!(status(&mut bank, &split), Ok(()));
    let bank = finish(bank);
    assert_eq!(bank.balance(&address(51)), 101 * SOL);

    let hashes = [restarted(&bank), bank].map(|mut bank| {
        for epoch in 1..=3 {
            bank = finish(Bank::child(&bank, Slot::new(epoch * 64), NODE));
        }
        assert_eq!(bank.current_epoch_stakes(), staked);
        assert_eq!(bank.vote_accounts().len(), 1);
        assert_eq!(bank.state.stakes.delegations.len(), 1);
        bank.hash()
    });
    assert_eq!(hashes[0], hashes[1]);
}
