//! Durable nonces that are created, upgraded, handed over and closed.

use super::{
    cast::Kind,
    scene::{Action, Instructions, Scene},
};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_nonce::{state::State, versions::Versions};
use solana_sdk_ids::system_program;
use solana_system_interface::instruction as system;
use sundog_types::{Hash, Pubkey};

pub(super) const ACTIONS: &[Action] = &[
    ("nonce created", 3, create),
    ("nonce advanced", 1, advance),
    ("legacy nonce upgraded", 1, upgrade),
    ("nonce handed over", 1, authorize),
    ("nonce withdrawn", 1, withdraw),
];

/// An initialized nonce account.
pub(super) struct Nonce {
    pub(super) key: Pubkey,
    pub(super) authority: Pubkey,
    /// What it can be used with. A legacy nonce must be upgraded first.
    pub(super) value: Hash,
}

fn versions(account: &AccountSharedData) -> Option<Versions> {
    bincode::deserialize(account.data())
        .ok()
        .filter(|_| system_program::check_id(account.owner()))
}

pub(super) fn find(scene: &mut Scene<'_>) -> Option<Nonce> {
    let (key, account) = scene.find(Kind::Nonce, |account| versions(account).is_some())?;
    let stored = versions(&account)?;
    let State::Initialized(data) = stored.clone().upgrade().unwrap_or(stored).into() else {
        return None;
    };
    Some(Nonce {
        key,
        authority: data.authority,
        value: data.blockhash(),
    })
}

fn create(scene: &mut Scene<'_>) -> Instructions {
    let key = scene.vacant(Kind::Nonce)?;
    let lamports = scene.chain.rent_minimum(State::size()) + scene.one_of(&[0, 5_000, 1_000_000]);
    Some(system::create_nonce_account(
        &scene.payer,
        &key,
        &scene.authority,
        lamports,
    ))
}

fn advance(scene: &mut Scene<'_>) -> Instructions {
    let nonce = find(scene)?;
    Some(vec![system::advance_nonce_account(&nonce.key, &nonce.authority)])
}

fn upgrade(scene: &mut Scene<'_>) -> Instructions {
    let (key, _) = scene.find(Kind::Nonce, |account| {
        matches!(versions(account), Some(Versions::Legacy(_)))
    })?;
    Some(vec![system::upgrade_nonce_account(key)])
}

fn authorize(scene: &mut Scene<'_>) -> Instructions {
    let nonce = find(scene)?;
    let next = scene.one_of(&[scene.authority, nonce.key]);
    Some(vec![system::authorize_nonce_account(
        &nonce.key,
        &nonce.authority,
        &next,
    )])
}

fn withdraw(scene: &mut Scene<'_>) -> Instructions {
    let nonce = find(scene)?;
    let minimum = scene.chain.rent_minimum(State::size());
    let rest = scene.one_of(&[0, minimum, minimum - 1]);
    let lamports = scene.chain.account(&nonce.key)?.lamports().checked_sub(rest)?;
    let to = scene.recipient();
    Some(vec![system::withdraw_nonce_account(
        &nonce.key,
        &nonce.authority,
        &to,
        lamports,
    )])
}
