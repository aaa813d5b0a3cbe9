//! Vote accounts that vote and pay out, and stake that is delegated, split, merged and withdrawn.

use super::{
    cast::Kind,
    scene::{Action, Instructions, Scene},
};
use rand::Rng as _;
use solana_account::ReadableAccount as _;
use solana_sdk_ids::{stake::ID as STAKE, vote::ID as VOTE};
use solana_stake_interface::{
    instruction as stake,
    state::{Authorized, Lockup, StakeStateV2},
};
use solana_system_interface::instruction::transfer;
use solana_vote_interface::{
    instruction::{self as vote, CreateVoteAccountConfig},
    state::{VoteInit, VoteStateV4},
};
use sundog_types::{LAMPORTS_PER_SOL, Pubkey, vote::VoteOnWire};

pub(super) const ACTIONS: &[Action] = &[
    ("vote account created", 2, create_vote_account),
    ("vote", 8, cast_vote),
    ("commission changed", 1, change_commission),
    ("vote account withdrawn", 1, withdraw_votes),
    ("stake created", 2, create_stake),
    ("stake delegated", 4, delegate),
    ("stake deactivated", 1, deactivate),
    ("stake split", 2, split),
    ("stake merged", 2, merge),
    ("stake withdrawn", 2, withdraw_stake),
];

fn create_vote_account(scene: &mut Scene<'_>) -> Instructions {
    let key = scene.vacant(Kind::Vote)?;
    let init = VoteInit {
        node_pubkey: scene.authority,
        authorized_voter: scene.authority,
        authorized_withdrawer: scene.authority,
        commission: 10,
    };
    let lamports = scene.chain.rent_minimum(VoteStateV4::size_of());
    let config = CreateVoteAccountConfig::default();
    Some(vote::create_account_with_config(
        &scene.payer,
        &key,
        &init,
        lamports,
        config,
    ))
}

/// Votes for the parent. The vote before it becomes the root, which earns credits at once.
fn cast_vote(scene: &mut Scene<'_>) -> Instructions {
    let (key, account) = scene.owned_by(Kind::Vote, &VOTE)?;
    let state = VoteStateV4::deserialize(account.data(), &key).ok()?;
    let (slot, hash) = scene.parent()?;
    let root = state.votes.back().map(|vote| vote.slot());
    let tower = VoteOnWire {
        root: root.filter(|root| *root < slot),
        ..VoteOnWire::consecutive(key, slot..=slot, hash)
    };
    Some(vec![tower.instruction(scene.authority)])
}

fn change_commission(scene: &mut Scene<'_>) -> Instructions {
    let (key, _) = scene.owned_by(Kind::Vote, &VOTE)?;
    Some(vec![vote::update_commission(
        &key,
        &scene.authority,
        scene.rng.gen_range(0..=100),
    )])
}

fn withdraw_votes(scene: &mut Scene<'_>) -> Instructions {
    let (key, account) = scene.owned_by(Kind::Vote, &VOTE)?;
    // The first may be the chain's only validator, which must stay admitted.
    let is_validator = key == scene.cast.pool(Kind::Vote)[0];
    let lamports = if is_validator {
        1
    } else {
        scene.one_of(&[1, account.lamports()])
    };
    let to = scene.recipient();
    Some(vec![vote::withdraw(&key, &scene.authority, lamports, &to)])
}

fn create_stake(scene: &mut Scene<'_>) -> Instructions {
    let key = scene.vacant(Kind::Stake)?;
    let lamports = scene.chain.rent_minimum(StakeStateV2::size_of()) + scene.one_of(&[1, 4, 4]) * LAMPORTS_PER_SOL;
    let authorized = Authorized::auto(&scene.authority);
    Some(stake::create_account(
        &scene.payer,
        &key,
        &authorized,
        &Lockup::default(),
        lamports,
    ))
}

fn stake_account(scene: &mut Scene<'_>) -> Option<(Pubkey, u64)> {
    let (key, account) = scene.owned_by(Kind::Stake, &STAKE)?;
    Some((key, account.lamports()))
}

fn delegate(scene: &mut Scene<'_>) -> Instructions {
    let (key, _) = stake_account(scene)?;
    let (voter, _) = scene.owned_by(Kind::Vote, &VOTE)?;
    Some(vec![stake::delegate_stake(&key, &scene.authority, &voter)])
}

fn deactivate(scene: &mut Scene<'_>) -> Instructions {
    let (key, _) = stake_account(scene)?;
    Some(vec![stake::deactivate_stake(&key, &scene.authority)])
}

fn split(scene: &mut Scene<'_>) -> Instructions {
    let (from, lamports) = stake_account(scene)?;
    let to = scene.vacant(Kind::Stake)?;
    let lamports = scene.one_of(&[lamports / 2, lamports]);
    let mut instructions = vec![transfer(
        &scene.payer,
        &to,
        scene.chain.rent_minimum(StakeStateV2::size_of()),
    )];
    instructions.extend(stake::split(&from, &scene.authority, lamports, &to));
    Some(instructions)
}

fn merge(scene: &mut Scene<'_>) -> Instructions {
    let (into, _) = stake_account(scene)?;
    let (from, _) = stake_account(scene)?;
    Some(stake::merge(&into, &from, &scene.authority))
}

fn withdraw_stake(scene: &mut Scene<'_>) -> Instructions {
    let (key, lamports) = stake_account(scene)?;
    let lamports = scene.one_of(&[1, lamports]);
    let to = scene.recipient();
    Some(vec![stake::withdraw(&key, &scene.authority, &to, lamports, None)])
}
