//! Payments, and accounts that are created, resized, reassigned and drained.

use super::{
    cast::Kind,
    probe::Command,
    scene::{Action, Instructions, Scene},
};
use rand::Rng as _;
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_sdk_ids::{bpf_loader, bpf_loader_upgradeable, system_program, sysvar};
use solana_system_interface::instruction as system;
use sundog_types::{LAMPORTS_PER_SOL, Pubkey, cost::LAMPORTS_PER_SIGNATURE};

pub(super) const ACTIONS: &[Action] = &[
    ("payment", 60, pay),
    ("payment of the rent-exempt minimum", 8, pay_minimum),
    ("payment of a fee payer's all", 6, drain_payer),
    ("payment taken back", 12, vacate),
    ("payment to or from a referenced address", 150, pay_referenced),
    ("account created", 10, create),
    ("account allocated", 2, allocate),
    ("account assigned", 4, assign),
    ("account resized by a program", 4, resize),
    ("account reassigned by a program", 3, reassign),
    ("account drained by a program", 4, drain),
    ("sysvar copied by a program", 5, copy_sysvar),
];

fn pay(scene: &mut Scene<'_>) -> Instructions {
    let minimum = scene.chain.rent_minimum(0);
    let mut instructions = Vec::new();
    for _ in 0..scene.one_of(&[1, 1, 1, 2]) {
        let ample = scene.rng.gen_range(minimum..LAMPORTS_PER_SOL / 10);
        let lamports = scene.one_of(&[0, 1, minimum - 1, ample, ample, ample, ample]);
        let to = scene.recipient();
        instructions.push(system::transfer(&scene.payer, &to, lamports));
    }
    Some(instructions)
}

fn pay_minimum(scene: &mut Scene<'_>) -> Instructions {
    let to = scene.recipient();
    Some(vec![system::transfer(&scene.payer, &to, scene.chain.rent_minimum(0))])
}

fn plain(scene: &mut Scene<'_>, kind: Kind) -> Option<(Pubkey, AccountSharedData)> {
    scene.find(kind, is_plain)
}

fn is_plain(account: &AccountSharedData) -> bool {
    system_program::check_id(account.owner()) && account.data().is_empty()
}

/// Leaves the fee payer nothing, or just about the rent-exempt minimum.
fn drain_payer(scene: &mut Scene<'_>) -> Instructions {
    let (payer, account) = plain(scene, Kind::Scratch)?;
    scene.payer = payer;
    let minimum = scene.chain.rent_minimum(0);
    let rest = scene.one_of(&[0, 0, minimum, minimum - 1, minimum + LAMPORTS_PER_SIGNATURE]);
    let lamports = account.lamports().checked_sub(LAMPORTS_PER_SIGNATURE + rest)?;
    Some(vec![system::transfer(&payer, &scene.recipient(), lamports)])
}

/// Takes back a payment to an address that is meant for something else.
fn vacate(scene: &mut Scene<'_>) -> Instructions {
    let kind = scene.one_of(&[
        Kind::Buffer,
        Kind::Nonce,
        Kind::Mint,
        Kind::Holder,
        Kind::Stake,
        Kind::Vote,
        Kind::Owner,
    ]);
    let (key, account) = plain(scene, kind)?;
    Some(vec![system::transfer(&key, &scene.payer, account.lamports())])
}

/// Makes a referenced account exist if it does not, and empties it if that is possible.
fn pay_referenced(scene: &mut Scene<'_>) -> Instructions {
    let key = scene.referenced()?;
    let can_empty = scene.cast.keypair(&key).is_some() && !scene.cast.pool(Kind::Payer).contains(&key);
    let instruction = match scene.chain.account(&key) {
        Some(account) if can_empty && is_plain(&account) => system::transfer(&key, &scene.payer, account.lamports()),
        _ => system::transfer(&scene.payer, &key, scene.chain.rent_minimum(0)),
    };
    Some(vec![instruction])
}

fn owner(scene: &mut Scene<'_>) -> Pubkey {
    match scene.rng.gen_range(0..10) {
        0..5 => scene.pick(Kind::Program),
        5..8 => scene.pick(Kind::Owner),
        _ => scene.one_of(&[system_program::ID, bpf_loader::ID, bpf_loader_upgradeable::ID]),
    }
}

fn create(scene: &mut Scene<'_>) -> Instructions {
    let key = scene.vacant(Kind::Scratch)?;
    let length = scene.one_of(&[0, 8, 36, 100, 40_000]);
    let minimum = scene.chain.rent_minimum(length);
    let lamports = scene.one_of(&[minimum, minimum - 1, 2 * minimum, 2 * minimum]);
    let owner = owner(scene);
    Some(vec![system::create_account(
        &scene.payer,
        &key,
        lamports,
        length as u64,
        &owner,
    )])
}

fn allocate(scene: &mut Scene<'_>) -> Instructions {
    let (key, _) = plain(scene, Kind::Scratch)?;
    Some(vec![system::allocate(&key, scene.one_of(&[1, 80, 1_000]))])
}

fn assign(scene: &mut Scene<'_>) -> Instructions {
    let (key, _) = scene.owned_by(Kind::Scratch, &system_program::ID)?;
    Some(vec![system::assign(&key, &owner(scene))])
}

/// Calls one of the cast's programs on an account that it owns.
fn probe(scene: &mut Scene<'_>, other: Pubkey, command: impl Fn(&AccountSharedData) -> Command) -> Instructions {
    let programs = scene.cast.pool(Kind::Program).to_vec();
    let (key, account) = scene.find(Kind::Scratch, |account| programs.contains(account.owner()))?;
    Some(vec![command(&account).instruction(*account.owner(), key, other)])
}

fn resize(scene: &mut Scene<'_>) -> Instructions {
    let length = scene.one_of(&[0, 8, 9, 150, 10_240]);
    probe(scene, system_program::ID, |_| Command::Resize(length))
}

fn reassign(scene: &mut Scene<'_>) -> Instructions {
    let owner = owner(scene);
    probe(scene, owner, |_| Command::Reassign)
}

fn drain(scene: &mut Scene<'_>) -> Instructions {
    let to = scene.recipient();
    let rest = scene.one_of(&[0, 0, 1]);
    probe(scene, to, |account| Command::Pay(account.lamports() - rest))
}

fn copy_sysvar(scene: &mut Scene<'_>) -> Instructions {
    let source = scene.one_of(&[
        sysvar::clock::ID,
        sysvar::slot_hashes::ID,
        sysvar::recent_blockhashes::ID,
        sysvar::stake_history::ID,
        sysvar::instructions::ID,
    ]);
    probe(scene, source, |_| Command::Copy)
}
