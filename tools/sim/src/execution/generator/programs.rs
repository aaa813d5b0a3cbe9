//! Programs that are deployed, called, upgraded, extended and closed.

use super::{
    cast::{Kind, data_address},
    probe::{self, Command},
    scene::{Action, Instructions, Scene},
};
use rand::Rng as _;
use solana_account::ReadableAccount as _;
use solana_instruction::AccountMeta;
use solana_sdk_ids::{
    bpf_loader_upgradeable::ID as LOADER,
    loader_v4, system_program,
    sysvar::{clock, rent},
};
use sundog_runtime::Rules;
use sundog_types::Pubkey;

/// The lengths of the loader's state in a buffer and in a program's account.
const BUFFER_BYTES: usize = 37;
const PROGRAM_BYTES: usize = 36;
/// The least by which the 4.4 rules extend a program.
const EXTENSION_BYTES: u32 = 10_240;

/// The upgradeable loader's instructions. Only the 3.1 rules have the last two.
const INITIALIZE_BUFFER: u32 = 0;
const WRITE: u32 = 1;
const DEPLOY: u32 = 2;
const UPGRADE: u32 = 3;
const CLOSE: u32 = 5;
const EXTEND: u32 = 6;
const MIGRATE: u32 = 8;
const EXTEND_CHECKED: u32 = 9;
/// Those of loader 4.
const V4_DEPLOY: u32 = 3;
const V4_RETRACT: u32 = 4;

pub(super) const ACTIONS: &[Action] = &[
    ("buffer written", 14, write_buffer),
    ("buffer closed", 1, close_buffer),
    ("program deployed", 4, deploy),
    ("program upgraded", 6, upgrade),
    ("program extended", 2, extend),
    ("program closed", 2, close),
    ("payment to a closed program", 150, pay_closed),
    ("program moved to loader 4", 1, migrate),
    ("program retracted or deployed by loader 4", 8, toggle),
    ("program called", 14, call),
    ("any address called", 16, call_any),
];

/// A version of the probe, in the newest format that the chain's rules know.
fn probe_elf(scene: &Scene<'_>, version: usize) -> Vec<u8> {
    let code = probe::code(version);
    match scene.chain.account(&sundog_runtime::Rules::MARKER) {
        Some(_) => sundog_types::sbpf::elf(&code),
        None => sundog_types::sbpf::elf_v0(&code),
    }
}

fn write_buffer(scene: &mut Scene<'_>) -> Instructions {
    let buffer = scene.vacant(Kind::Buffer)?;
    let version = scene.rng.gen_range(0..=probe::VERSION_MAX);
    let mut elf = probe_elf(scene, version);
    if scene.rng.gen_bool(0.05) {
        elf[0] = 0;
    }
    let authority = [scene.authority];
    Some(vec![
        scene.create(&buffer, BUFFER_BYTES + elf.len(), &LOADER),
        scene.call(LOADER, &INITIALIZE_BUFFER, &[buffer], &authority),
        scene.call(LOADER, &(WRITE, 0_u32, elf), &[buffer], &authority),
    ])
}

fn close_buffer(scene: &mut Scene<'_>) -> Instructions {
    let (buffer, _) = scene.owned_by(Kind::Buffer, &LOADER)?;
    let to = scene.recipient();
    Some(vec![scene.call(LOADER, &CLOSE, &[buffer, to], &[scene.authority])])
}

fn deploy(scene: &mut Scene<'_>) -> Instructions {
    let (buffer, account) = scene.owned_by(Kind::Buffer, &LOADER)?;
    let program = scene.cast.add_new(Kind::Program);
    let needed = account.data().len().checked_sub(BUFFER_BYTES)?;
    let longest = probe_elf(scene, probe::VERSION_MAX).len();
    let room = scene.one_of(&[needed, longest]) as u64;

    let written = [scene.payer, data_address(&program), program, buffer];
    let read = [rent::ID, clock::ID, system_program::ID, scene.authority];
    Some(vec![
        scene.create(&program, PROGRAM_BYTES, &LOADER),
        scene.call(LOADER, &(DEPLOY, room), &written, &read),
    ])
}

/// A program of the upgradeable loader, which may be closed, and its data address.
fn upgradeable(scene: &mut Scene<'_>) -> Option<(Pubkey, Pubkey)> {
    let (program, account) = scene.owned_by(Kind::Program, &LOADER)?;
    Some((program, sundog_cheats::program::data_address(&account)?))
}

fn upgrade(scene: &mut Scene<'_>) -> Instructions {
    let (program, data) = upgradeable(scene)?;
    let (buffer, _) = scene.owned_by(Kind::Buffer, &LOADER)?;
    let written = [data, program, buffer, scene.payer];
    Some(vec![scene.call(
        LOADER,
        &UPGRADE,
        &written,
        &[rent::ID, clock::ID, scene.authority],
    )])
}

fn extend(scene: &mut Scene<'_>) -> Instructions {
    let (program, data) = upgradeable(scene)?;
    let mut instruction = match scene.cast.options.rules {
        Rules::V4_4 => scene.call(LOADER, &(EXTEND, EXTENSION_BYTES), &[data, program], &[]),
        Rules::V3_1 => scene.call(
            LOADER,
            &(EXTEND_CHECKED, 64_u32),
            &[data, program, scene.authority],
            &[],
        ),
    };
    instruction.accounts.extend([
        AccountMeta::new_readonly(system_program::ID, false),
        AccountMeta::new(scene.payer, true),
    ]);
    Some(vec![instruction])
}

fn close(scene: &mut Scene<'_>) -> Instructions {
    let (program, data) = upgradeable(scene)?;
    let mut instruction = scene.call(LOADER, &CLOSE, &[data, scene.payer], &[scene.authority]);
    instruction.accounts.push(AccountMeta::new(program, false));
    Some(vec![instruction])
}

/// Such a payment loads the program's data account as soon as somebody creates one.
fn pay_closed(scene: &mut Scene<'_>) -> Instructions {
    let (program, _) = upgradeable(scene).filter(|(_, data)| scene.chain.account(data).is_none())?;
    Some(vec![solana_system_interface::instruction::transfer(
        &scene.payer,
        &program,
        1,
    )])
}

fn migrate(scene: &mut Scene<'_>) -> Instructions {
    let (program, data) = upgradeable(scene).filter(|_| scene.cast.options.rules == Rules::V3_1)?;
    Some(vec![scene.call(
        LOADER,
        &MIGRATE,
        &[data, program],
        &[scene.authority, loader_v4::ID],
    )])
}

fn toggle(scene: &mut Scene<'_>) -> Instructions {
    let (program, _) = scene.owned_by(Kind::Program, &loader_v4::ID)?;
    let command = scene.one_of(&[V4_DEPLOY, V4_RETRACT]);
    Some(vec![scene.call(
        loader_v4::ID,
        &command,
        &[program],
        &[scene.authority],
    )])
}

fn call(scene: &mut Scene<'_>) -> Instructions {
    let program = scene.pick(Kind::Program);
    Some(vec![Command::Nothing.instruction(
        program,
        scene.payer,
        system_program::ID,
    )])
}

/// Nearly all of these fail, each for its own reason.
fn call_any(scene: &mut Scene<'_>) -> Instructions {
    let program = if scene.rng.gen_bool(0.5) {
        scene
            .find(Kind::Scratch, |account| !system_program::check_id(account.owner()))?
            .0
    } else {
        scene.any()
    };
    let instruction = Command::Nothing.instruction(program, scene.payer, system_program::ID);
    (program != scene.payer).then(|| vec![instruction])
}
