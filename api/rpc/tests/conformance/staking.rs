//! Responses that depend on stake accounts and sysvars: supply, rewards and time.

use crate::fake::{Fake, FakeBank, account, key};
use serde_json::json;
use solana_clock::Clock;
use solana_sdk_ids::{stake, sysvar};
use solana_stake_interface::state::{Lockup, Meta, StakeStateV2};
use sundog_rpc::{Commitment, rest};
use sundog_types::{
    Slot,
    executed::{Reward, RewardKind},
};

const SOL: u64 = 1_000_000_000;

fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    bincode::serialize(value).expect("it serializes")
}

/// The finalized bank, in epoch 5 at Unix time 1,000.
fn bank_with_clock() -> FakeBank {
    let mut bank = FakeBank::new(160);
    let clock = Clock {
        epoch: 5,
        unix_timestamp: 1_000,
        ..Clock::default()
    };
    bank.accounts
        .insert(sysvar::clock::ID, account(1, encode(&clock), sysvar::ID));
    bank
}

#[test]
fn stake_does_not_circulate_until_its_lockup_expires() {
    let meta = |epoch, unix_timestamp| Meta {
        lockup: Lockup {
            epoch,
            unix_timestamp,
            custodian: key(1),
        },
        ..Meta::default()
    };
    let mut bank = bank_with_clock();
    for (number, state, owner) in [
        (60, StakeStateV2::Initialized(meta(6, 0)), stake::ID),
        (
            61,
            StakeStateV2::Stake(meta(0, 1_001), Default::default(), Default::default()),
            stake::ID,
        ),
        (62, StakeStateV2::Initialized(meta(5, 1_000)), stake::ID),
        (63, StakeStateV2::Initialized(meta(6, 0)), key(9)),
        (64, StakeStateV2::Uninitialized, stake::ID),
    ] {
        bank.accounts
            .insert(key(number), account(u64::from(number) * SOL, encode(&state), owner));
    }
    let fake = Fake::default();
    fake.set_bank(Commitment::Finalized, bank);
    let total = 500_000_000 * SOL + 1;
    let locked = [key(61).to_string(), key(60).to_string()];
    for (exclude, listed) in [(false, &locked[..]), (true, &[])] {
        let expected = json!({
            "total": total, "circulating": total - 121 * SOL, "nonCirculating": 121 * SOL, "nonCirculatingAccounts": listed,
        });
        assert_eq!(
            fake.result("getSupply", json!([{ "excludeNonCirculatingAccountsList": exclude }]))["value"],
            expected
        );
    }
    for (filter, expected) in [("nonCirculating", &[61, 60][..]), ("circulating", &[64, 63, 62, 0])] {
        let largest = fake.result("getLargestAccounts", json!([{ "filter": filter }]));
        let sol = (0..4).filter_map(|rank| Some(largest["value"][rank]["lamports"].as_u64()? / SOL));
        assert_eq!(sol.collect::<Vec<_>>(), expected, "{filter}");
    }
    assert!(rest::get(&fake, "/v0/circulating-supply").body.starts_with("499999879"));
    assert!(rest::get(&fake, "/v0/total-supply").body.starts_with("500000000"));
}

#[test]
fn inflation_rewards_validate_their_options() {
    for (options, code) in [
        (json!({ "minContextSlot": 161 }), -32016),
        (json!({ "minContextSlot": 161, "epoch": 4 }), -32016),
        (json!({ "commitment": "processed" }), -32602),
        (json!({ "epoch": 3 }), -32001),
        (json!({ "epoch": 5 }), -32004),
        (json!({ "epoch": u64::MAX }), -32004),
    ] {
        assert_eq!(
            Fake::default().error("getInflationReward", json!([[], options]))["code"],
            code,
            "{options}"
        );
    }
}

#[test]
fn a_repeated_address_gets_its_reward_each_time_and_a_pending_reward_is_an_error() {
    let mut fake = Fake::default();
    let reward = Reward {
        pubkey: key(50),
        lamports: 7,
        post_balance: 9,
        kind: RewardKind::Voting,
        commission: Some(5),
    };
    fake.blocks
        .get_mut(&Slot::new(160))
        .expect("a block")
        .1
        .meta
        .rewards
        .push(reward);
    let addresses = json!([([50, 60, 50].map(|number| key(number).to_string()))]);
    let paid = fake.result("getInflationReward", addresses.clone());
    assert_eq!(
        [0, 1, 2].map(|index| paid[index]["amount"].as_u64()),
        [Some(7), None, Some(7)]
    );

    let mut bank = FakeBank::new(160);
    let active = encode(&(160_u64, 1_u64, [0_u64; 8], true));
    bank.accounts
        .insert(sysvar::epoch_rewards::ID, account(1, active, sysvar::ID));
    fake.set_bank(Commitment::Finalized, bank);
    let error = fake.error("getInflationReward", addresses);
    assert_eq!(error["code"], -32017);
    assert_eq!(
        error["data"],
        json!({ "currentBlockHeight": 159, "rewardsCompleteBlockHeight": 161, "slot": 160 })
    );
}

#[test]
fn a_root_from_a_snapshot_has_a_time_without_a_block() {
    let mut fake = Fake::default();
    fake.blocks.clear();
    fake.set_bank(Commitment::Finalized, bank_with_clock());
    assert_eq!(fake.result("getBlockTime", json!([160])), 1_000);
}

#[test]
fn a_commission_is_in_basis_points_from_the_slot_in_which_that_gate_is_active() {
    let gate = "Eg7tXEwMZzS98xaZ1YHUbdRHsaYZiCsSaR6sKgxreoaj"
        .parse()
        .expect("an address");
    let percent = (json!(5), None);
    let cases = [
        (Some(160_u64), Some(5), (json!(null), Some(json!(500)))),
        (Some(161), Some(5), percent.clone()),
        (None, Some(5), percent),
        // With `custom_commission_collector`, as on mainnet, rewards state no commission at all.
        (Some(0), None, (json!(null), None)),
    ];
    for (activated_at, commission, expected) in cases {
        let mut fake = Fake::default();
        let reward = Reward {
            pubkey: key(50),
            lamports: 7,
            post_balance: 9,
            kind: RewardKind::Staking,
            commission,
        };
        fake.blocks.get_mut(&Slot::new(160)).expect("a block").1.meta.rewards = vec![reward];
        let mut bank = FakeBank::new(162);
        bank.accounts.insert(gate, account(1, encode(&activated_at), key(1)));
        fake.set_bank(Commitment::Processed, bank);
        let in_block = &fake.result("getBlock", json!([160, { "transactionDetails": "none" }]))["rewards"][0];
        let by_address = &fake.result("getInflationReward", json!([[key(50).to_string()]]))[0];
        for shown in [in_block, by_address] {
            assert_eq!(
                (shown["commission"].clone(), shown.get("commissionBps").cloned()),
                expected
            );
        }
    }
}
