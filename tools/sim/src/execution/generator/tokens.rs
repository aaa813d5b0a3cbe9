//! Tokens of both programs. A mint of Token-2022 can be closed while it has accounts, and come back with other decimals.

use super::{
    cast::Kind,
    scene::{Action, Instructions, Scene},
};
use rand::Rng as _;
use solana_account::ReadableAccount as _;
use sundog_cheats::token::{TOKEN, TOKEN_2022, mint_of};
use sundog_types::Pubkey;

const MINT_BYTES: usize = 82;
/// A mint with the extension `MintCloseAuthority`.
const CLOSABLE_MINT_BYTES: usize = 202;
const HOLDER_BYTES: usize = 165;

const TRANSFER: u8 = 3;
const MINT_TO: u8 = 7;
const BURN: u8 = 8;
const CLOSE: u8 = 9;
const INITIALIZE_HOLDER: u8 = 18;
const INITIALIZE_MINT: u8 = 20;
const INITIALIZE_CLOSE_AUTHORITY: u8 = 25;

pub(super) const ACTIONS: &[Action] = &[
    ("mint created", 8, create_mint),
    ("mint closed", 4, close_mint),
    ("token account created", 4, create_holder),
    ("token account closed", 1, close_holder),
    ("tokens minted", 1, mint),
    ("tokens burned", 3, burn),
    ("tokens transferred", 10, transfer),
];

struct Holder {
    key: Pubkey,
    program: Pubkey,
    mint: Pubkey,
    amount: u64,
}

fn holder(scene: &mut Scene<'_>, of: Option<Pubkey>) -> Option<Holder> {
    let suits = |mint| of.is_none_or(|of| of == mint);
    let (key, account) = scene.find(Kind::Holder, |account| mint_of(account).is_some_and(suits))?;
    let (mint, _owner, amount): (Pubkey, Pubkey, u64) = bincode::deserialize(account.data()).ok()?;
    Some(Holder {
        key,
        program: *account.owner(),
        mint,
        amount,
    })
}

fn create_mint(scene: &mut Scene<'_>) -> Instructions {
    let mint = scene.vacant(Kind::Mint)?;
    let is_closable = mint == scene.cast.pool(Kind::Mint)[0];
    let initialize = (
        INITIALIZE_MINT,
        scene.rng.gen_range(0..10_u8),
        scene.authority,
        None::<Pubkey>,
    );
    Some(if is_closable {
        vec![
            scene.create(&mint, CLOSABLE_MINT_BYTES, &TOKEN_2022),
            scene.call(
                TOKEN_2022,
                &(INITIALIZE_CLOSE_AUTHORITY, Some(scene.authority)),
                &[mint],
                &[],
            ),
            scene.call(TOKEN_2022, &initialize, &[mint], &[]),
        ]
    } else {
        vec![
            scene.create(&mint, MINT_BYTES, &TOKEN),
            scene.call(TOKEN, &initialize, &[mint], &[]),
        ]
    })
}

fn close_mint(scene: &mut Scene<'_>) -> Instructions {
    let (mint, _) = scene.owned_by(Kind::Mint, &TOKEN_2022)?;
    Some(vec![scene.call(
        TOKEN_2022,
        &CLOSE,
        &[mint, scene.payer],
        &[scene.authority],
    )])
}

fn create_holder(scene: &mut Scene<'_>) -> Instructions {
    let key = scene.vacant(Kind::Holder)?;
    let (mint, account) = scene.find(Kind::Mint, |account| !account.data().is_empty())?;
    let program = *account.owner();
    Some(vec![
        scene.create(&key, HOLDER_BYTES, &program),
        scene.call(program, &(INITIALIZE_HOLDER, scene.authority), &[key], &[mint]),
    ])
}

fn close_holder(scene: &mut Scene<'_>) -> Instructions {
    let Holder { key, program, .. } = holder(scene, None)?;
    Some(vec![scene.call(
        program,
        &CLOSE,
        &[key, scene.payer],
        &[scene.authority],
    )])
}

fn mint(scene: &mut Scene<'_>) -> Instructions {
    let to = holder(scene, None)?;
    let amount = scene.rng.gen_range(1..1_000_u64);
    Some(vec![scene.call(
        to.program,
        &(MINT_TO, amount),
        &[to.mint, to.key],
        &[scene.authority],
    )])
}

fn burn(scene: &mut Scene<'_>) -> Instructions {
    let from = holder(scene, None)?;
    Some(vec![scene.call(
        from.program,
        &(BURN, from.amount),
        &[from.key, from.mint],
        &[scene.authority],
    )])
}

fn transfer(scene: &mut Scene<'_>) -> Instructions {
    let from = holder(scene, None)?;
    let to = holder(scene, Some(from.mint))?;
    let amount = scene.one_of(&[0, from.amount, from.amount, from.amount + 1]);
    Some(vec![scene.call(
        from.program,
        &(TRANSFER, amount),
        &[from.key, to.key],
        &[scene.authority],
    )])
}
