//! Admission, commission and collectors under the 4.4 rules.

use super::*;
use crate::genesis::Inflation;
use solana_account::WritableAccount as _;
use solana_system_interface::instruction::transfer;
use solana_vote_interface::state::VoteStateVersions;
use sundog_types::{Epoch, executed::RewardKind};

const EPOCH: u64 = 64;
const VOTE: Pubkey = address(3);
const STAKE: Pubkey = address(4);
const OTHER_VOTE: Pubkey = address(13);
const COLLECTOR: Pubkey = address(40);

/// Slot 1 of a chain with two validators and inflation.
fn open() -> Bank {
    let mut genesis = localnet(EPOCH);
    genesis.validators.push(GenesisValidator {
        stake: address(14),
        ..validator(address(12), OTHER_VOTE)
    });
    genesis.inflation = Inflation::FULL;
    next(&start_under(&keyed(Rules::V4_4, &genesis), &genesis))
}

fn edit(bank: &mut Bank, key: Pubkey, change: impl FnOnce(&mut VoteStateV4)) {
    let mut state = VoteStateV4::clone(&bank.state.stakes.votes[&key]);
    change(&mut state);
    let mut account = bank.account(&key).unwrap();
    bincode::serialize_into(account.data_as_mut_slice(), &VoteStateVersions::new_v4(state)).unwrap();
    bank.state.store(key, account);
}

/// Gives the first validator credits, and returns the first block of the next epoch.
fn next_epoch(mut bank: Bank) -> Bank {
    let epoch = bank.epoch().get();
    edit(&mut bank, VOTE, |state| {
        state.epoch_credits.push((epoch, 100 * (epoch + 1), 100 * epoch))
    });
    Bank::child(&finish(bank), Slot::new((epoch + 1) * EPOCH), NODE)
}

fn paid(bank: &Bank, kind: RewardKind) -> Vec<(Pubkey, i64)> {
    bank.rewards()
        .iter()
        .filter(|reward| reward.kind == kind)
        .map(|reward| (reward.pubkey, reward.lamports))
        .collect()
}

fn after(bank: Bank) -> Bank {
    next(&finish(bank))
}

#[test]
fn a_vote_account_needs_a_bls_key_and_its_rent_to_get_epoch_stake() {
    let admitted = |change: &dyn Fn(&mut Bank)| {
        let mut bank = open();
        change(&mut bank);
        let stakes = next_epoch(bank).epoch_stakes(Epoch::new(2)).unwrap();
        stakes.by_vote_account.contains_key(&OTHER_VOTE)
    };
    assert!(admitted(&|_| ()));
    assert!(!admitted(&|bank| edit(bank, OTHER_VOTE, |state| state
        .bls_pubkey_compressed =
        None)));
    assert!(!admitted(&|bank| {
        let mut account = bank.account(&OTHER_VOTE).unwrap();
        account.set_lamports(account.lamports() - 1);
        bank.state.store(OTHER_VOTE, account);
    }));
}

#[test]
fn a_commission_in_basis_points_applies_once_the_epoch_stakes_have_it() {
    let mut bank = open();
    edit(&mut bank, VOTE, |state| state.inflation_rewards_commission_bps = 1_234);
    let mut shares = Vec::new();
    for _ in 0..3 {
        assert_eq!(
            bank.can_be_rebuilt(),
            shares.len() == 2,
            "older terms apply until epoch 2"
        );
        bank = next_epoch(bank);
        let commission = paid(&bank, RewardKind::Voting)[0].1;
        bank = after(bank);
        let staker = paid(&bank, RewardKind::Staking)[0].1;
        shares.push((commission as f64 / (commission + staker) as f64 * 10_000.0).round());
    }
    assert_eq!(shares, [0.0, 0.0, 1_234.0]);
}

#[test]
fn commission_goes_to_the_collector_and_is_burnt_if_that_is_unfit() {
    // What the first block of an epoch pays and mints, and what it counts as distributed.
    let outcome = |collector| {
        let mut bank = open();
        edit(&mut bank, VOTE, |state| state.inflation_rewards_commission_bps = 10_000);
        let mut bank = after(next_epoch(after(next_epoch(bank))));
        edit(&mut bank, VOTE, |state| state.inflation_rewards_collector = collector);
        let before = bank.capitalization();
        let bank = next_epoch(bank);
        let sysvar = bank.account(&sysvar::epoch_rewards::ID).unwrap();
        let distributed = u64::from_le_bytes(sysvar.data()[72..80].try_into().unwrap());
        (
            paid(&bank, RewardKind::Voting),
            bank.capitalization() - before,
            distributed,
        )
    };
    let (to_itself, minted, distributed) = outcome(VOTE);
    assert_eq!((to_itself, distributed), (vec![(VOTE, minted as i64)], minted));
    assert_eq!(outcome(COLLECTOR), (vec![(COLLECTOR, minted as i64)], minted, minted));
    for unfit in [OTHER_VOTE, STAKE, sysvar::instructions::ID] {
        assert_eq!(outcome(unfit), (vec![], 0, minted), "{unfit}");
    }
}

#[test]
fn fees_go_to_the_collector_that_the_epoch_stakes_name() {
    let mut bank = open();
    edit(&mut bank, VOTE, |state| state.block_revenue_collector = COLLECTOR);
    let mut collectors = Vec::new();
    for _ in 0..3 {
        let pay = unsigned(
            &[transfer(&FAUCET, &COLLECTOR, 1_000_000_000)],
            &FAUCET,
            bank.last_blockhash(),
        );
        run(&mut bank, pay).unwrap();
        let frozen = finish(bank);
        collectors.extend(paid(&frozen, RewardKind::Fee));
        bank = Bank::child(&frozen, Slot::new((frozen.epoch().get() + 1) * EPOCH), NODE);
    }
    assert_eq!(collectors, [(NODE, 2_500), (NODE, 2_500), (COLLECTOR, 2_500)]);
}

#[test]
fn a_delegation_is_cut_to_what_its_account_holds_above_the_rent() {
    let idle = address(14);
    let cut_to = |lamports: u64| {
        let mut bank = open();
        let mut account = bank.account(&idle).unwrap();
        account.set_lamports(bank.rent_minimum(200) + lamports);
        bank.state.store(idle, account);
        let delegation = after(next_epoch(bank)).state.stakes.delegations[&idle].delegation;
        (delegation.stake, delegation.deactivation_epoch)
    };
    assert_eq!([cut_to(5), cut_to(0)], [(5, u64::MAX), (0, 0)]);
}

#[test]
fn a_stake_that_has_cooled_down_no_longer_observes_credits() {
    let observed = |has_gate: bool| {
        let mut genesis = localnet(EPOCH);
        genesis.validators.push(GenesisValidator {
            stake: address(14),
            ..validator(address(12), OTHER_VOTE)
        });
        genesis.inflation = Inflation::FULL;
        genesis
            .deactivated
            .extend((!has_gate).then_some(crate::rules::gates::remove_inactive_stakes::ID));
        let mut bank = next(&start_under(&keyed(Rules::V4_4, &genesis), &genesis));

        // It was never active, and it has seen more credits than its vote account has, which used to reset them.
        let mut account = bank.account(&STAKE).unwrap();
        let (activation_at, credits_at) = (164, 188);
        account.data_as_mut_slice()[activation_at..activation_at + 16].fill(0);
        account.data_as_mut_slice()[credits_at..credits_at + 8].copy_from_slice(&999_u64.to_le_bytes());
        bank.state.store(address(41), account);

        let bank = after(after(next_epoch(bank)));
        u64::from_le_bytes(
            *bank.account(&address(41)).unwrap().data()[credits_at..]
                .first_chunk()
                .unwrap(),
        )
    };
    assert_eq!([observed(false), observed(true)], [100, 999]);
}
