//! A vault with one planted bug of each kind. An instruction is a tag byte and an amount of 8 bytes.
#![no_std]

mod vault;

use sdk::{Input, ProgramError};
use vault::Vault;

sdk::entrypoint!(process);

#[inline(never)]
fn process(input: &mut Input) -> Result<(), ProgramError> {
    let (tag, amount, rest) = parse(input.data)?;
    match tag {
        0 => Vault::open(input)?.deposit(amount),
        1 => Vault::open(input)?.withdraw(amount),
        2 => Vault::open(input)?.charge_fee(amount),
        3 => Vault::open(input)?.restore(amount),
        4 => Vault::open(input)?.accrue(amount),
        5 => forward(input, rest),
        6 => audit(amount),
        7 => check_deadline(amount),
        _ => Err(ProgramError::InvalidInstructionData),
    }
}

fn parse(data: &[u8]) -> Result<(u8, u64, &[u8]), ProgramError> {
    let ([tag, amount @ ..], rest) = data.split_first_chunk::<9>().ok_or(ProgramError::InvalidInstructionData)?;
    Ok((*tag, u64::from_le_bytes(*amount), rest))
}

/// Calls the program in the second account with the rest of the data.
#[inline(never)]
fn forward(input: &Input, data: &[u8]) -> Result<(), ProgramError> {
    sdk::invoke(input, 1, data)?;
    sdk::log("forwarded");
    Ok(())
}

#[inline(never)]
fn audit(rounds: u64) -> Result<(), ProgramError> {
    let mut digest = [0; 32];
    for _ in 0..rounds {
        sdk::rehash(&mut digest);
    }
    Ok(())
}

#[inline(never)]
fn check_deadline(last_slot: u64) -> Result<(), ProgramError> {
    if sdk::slot() > last_slot {
        return Err(ProgramError::Custom(6002));
    }
    Ok(())
}
