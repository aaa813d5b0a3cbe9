//! Programs that a feature gate replaces by what lies in a buffer account (protocol/banks.md#feature-gates).
//!
//! If anything is not as it should be, the program stays as it is, and the gate is active all the same.

use super::state::{BankState, encode};
use crate::rules::{
    Rules,
    gates::{self, replace_spl_token_with_p_token as p_token},
};
use sha2::{Digest, Sha256};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::{bpf_loader, bpf_loader_upgradeable, stake, system_program};
use sundog_types::Pubkey;

const SLASHING_BUFFER: Pubkey = Pubkey::from_str_const("S1asHs4je6wPb2kWiHqNNdpNRiDaBEDQyfyCThhsrgv");
const SLASHING: Pubkey = Pubkey::from_str_const("S1ashing11111111111111111111111111111111111");
/// SHA-256 of the slashing program, without zeros at its end.
const SLASHING_SHA256: [u8; 32] = [
    0x19, 0x2e, 0xd7, 0x27, 0x33, 0x4a, 0xbe, 0x82, 0x2d, 0x5a, 0xcc, 0xba, 0x8b, 0x88, 0x6e, 0x25, 0xf8, 0x8b, 0x03,
    0xc7, 0x69, 0x73, 0xc2, 0xe7, 0x29, 0x0c, 0xfb, 0x55, 0xb9, 0xe1, 0x11, 0x5f,
];

/// Lengths of the states of the upgradeable loader: a buffer's, a program's, and that before a program's data.
const BUFFER_BYTES: usize = 37;
const PROGRAM_BYTES: usize = 36;
const PROGRAM_DATA_BYTES: usize = 45;

/// Replaces the programs that these gates replace.
pub(super) fn replace_programs(state: &mut BankState, gates: &[Pubkey]) {
    if gates.contains(&gates::create_slashing_program::ID) {
        add_slashing(state);
    }
    if gates.contains(&gates::vote_state_v4::ID) && state.features.rules == Rules::V3_1 {
        upgrade_stake(state, gates::vote_state_v4::stake_program_buffer::ID);
    }
    if gates.contains(&gates::upgrade_bpf_stake_program_to_v5::ID) {
        upgrade_stake(state, gates::upgrade_bpf_stake_program_to_v5::buffer::ID);
    }
    if gates.contains(&p_token::ID) {
        replace_token(state);
    }
}

/// The slashing program is new: nothing may be at its address.
fn add_slashing(state: &mut BankState) -> Option<()> {
    let (_, code) = read_buffer(state, &SLASHING_BUFFER)?;
    let length = code.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let is_free = state.account(&SLASHING).is_none() && may_hold_program_data(state, &SLASHING);
    let is_expected = <[u8; 32]>::from(Sha256::digest(&code[..length])) == SLASHING_SHA256;
    (is_free && is_expected).then_some(())?;
    install(state, &SLASHING, SLASHING_BUFFER, &code, None)?;
    point_to_data(state, SLASHING);
    Some(())
}

/// The stake program keeps its account and its upgrade authority, which must be the buffer's.
fn upgrade_stake(state: &mut BankState, buffer: Pubkey) -> Option<()> {
    let program = state.account(&stake::ID)?;
    let (tag, data): (u32, Pubkey) = bincode::deserialize(program.data()).ok()?;
    let is_upgradeable = bpf_loader_upgradeable::check_id(program.owner()) && program.executable();
    (is_upgradeable && tag == 2 && data == data_address(&stake::ID)).then_some(())?;
    let data = state
        .account(&data)
        .filter(|data| bpf_loader_upgradeable::check_id(data.owner()))?;
    let (tag, _, authority): (u32, u64, Option<Pubkey>) = bincode::deserialize(data.data()).ok()?;
    let (buffer_authority, code) = read_buffer(state, &buffer)?;
    (tag == 3 && (authority.is_none() || authority == buffer_authority)).then_some(())?;
    install(state, &stake::ID, buffer, &code, authority)
}

/// The token program moves from an older loader to the upgradeable one. Nobody may upgrade it.
fn replace_token(state: &mut BankState) -> Option<()> {
    let program = state.account(&p_token::SPL_TOKEN_PROGRAM_ID)?;
    let is_old = bpf_loader::check_id(program.owner()) && program.executable();
    (is_old && may_hold_program_data(state, &p_token::SPL_TOKEN_PROGRAM_ID)).then_some(())?;
    let (_, code) = read_buffer(state, &p_token::PTOKEN_PROGRAM_BUFFER)?;
    install(
        state,
        &p_token::SPL_TOKEN_PROGRAM_ID,
        p_token::PTOKEN_PROGRAM_BUFFER,
        &code,
        None,
    )?;
    point_to_data(state, p_token::SPL_TOKEN_PROGRAM_ID);
    Some(())
}

/// The authority over a buffer account, and the program in it.
fn read_buffer(state: &BankState, address: &Pubkey) -> Option<(Option<Pubkey>, Vec<u8>)> {
    let account = state
        .account(address)
        .filter(|account| bpf_loader_upgradeable::check_id(account.owner()))?;
    let (head, code) = account.data().split_at_checked(BUFFER_BYTES)?;
    let (tag, authority): (u32, Option<Pubkey>) = bincode::deserialize(head).ok()?;
    (tag == 1).then(|| (authority, code.to_vec()))
}

/// Whether the address of a new program's data is free. With a gate, lamports may already lie there.
fn may_hold_program_data(state: &BankState, program: &Pubkey) -> bool {
    let may_be_funded = state
        .features
        .activated(&gates::relax_programdata_account_check_migration::ID)
        .is_some();
    let account = state.account(&data_address(program));
    account.is_none_or(|account| may_be_funded && system_program::check_id(account.owner()))
}

/// Moves the program from its buffer to where it can be called from the next block on.
fn install(
    state: &mut BankState,
    program: &Pubkey,
    from: Pubkey,
    code: &[u8],
    authority: Option<Pubkey>,
) -> Option<()> {
    state
        .features
        .engine
        .is_deployable(code, state.position.slot)
        .then_some(())?;
    let address = data_address(program);
    let mut data = encode(&(3_u32, state.position.slot, authority), PROGRAM_DATA_BYTES);
    data.extend_from_slice(code);
    replace(state, address, data, false);
    state.destroy(from);
    Some(())
}

/// Writes the account of a program whose code has moved to the upgradeable loader.
fn point_to_data(state: &mut BankState, program: Pubkey) {
    replace(
        state,
        program,
        encode(&(2_u32, data_address(&program)), PROGRAM_BYTES),
        true,
    );
}

/// Writes an account of the upgradeable loader with the least balance that it may have.
fn replace(state: &mut BankState, key: Pubkey, data: Vec<u8>, executable: bool) {
    let lamports = state.parameters.rent.minimum_balance(data.len());
    let account = Account {
        lamports,
        data,
        owner: bpf_loader_upgradeable::ID,
        executable,
        rent_epoch: 0,
    };
    state.store_minted(key, account);
}

fn data_address(program: &Pubkey) -> Pubkey {
    Pubkey::find_program_address(&[program.as_ref()], &bpf_loader_upgradeable::ID).0
}
