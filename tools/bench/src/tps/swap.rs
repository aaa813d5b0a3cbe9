//! The program of the swaps. It is so short that it is written out here, and needs no compiler for Solana's machine.
//!
//! It prices an amount on a curve of constant product, moves the pool along the curve, and credits the trader's
//! position. It checks nobody's authority: it is load, and guards nothing.

use solana_instruction::{AccountMeta, Instruction};
use solana_sdk_ids::{bpf_loader_upgradeable as loader, system_program, sysvar};
use sundog_types::{
    Pubkey,
    sbpf::{self, EXIT, op, set},
};

/// The data of a pool: what was paid in and what was paid out, a `u64` each.
pub(super) const POOL_BYTES: usize = 16;
/// The data of a position: what it received.
pub(super) const POSITION_BYTES: usize = 8;
/// What the loader keeps in front of the code in a buffer.
pub(super) const BUFFER_HEAD_BYTES: usize = 37;
/// The data of the account at a program's address.
pub(super) const PROGRAM_BYTES: usize = 36;
/// What both sides of a new pool hold.
const RESERVE: i32 = 1 << 30;

/// In a program's input, the bytes before an account's data, and those after it: room to grow, and its rent epoch.
const BEFORE: usize = 88;
const AFTER: usize = 10_240 + 8;
/// Where the input has the data of both accounts, and that of the instruction.
const POOL: usize = 8 + BEFORE;
const POSITION: usize = POOL + POOL_BYTES + AFTER + BEFORE;
const AMOUNT: usize = POSITION + POSITION_BYTES + AFTER + 8;

/// Swaps an amount. `number` tells equal swaps apart.
pub(super) fn swap(program: Pubkey, pool: Pubkey, position: Pubkey, amount: u64, number: u64) -> Instruction {
    let accounts = [pool, position].map(|key| AccountMeta::new(key, false)).to_vec();
    Instruction {
        program_id: program,
        accounts,
        data: [amount, number].map(u64::to_le_bytes).concat(),
    }
}

/// The loader's instructions that set a buffer up, write the program into it, and deploy it.
pub(super) fn deploy(payer: Pubkey, buffer: Pubkey, program: Pubkey, elf: &[u8]) -> [Instruction; 3] {
    let call = |data: bincode::Result<Vec<u8>>, written: &[Pubkey], read: &[Pubkey]| {
        let written = written.iter().map(|key| AccountMeta::new(*key, *key == payer));
        let read = read.iter().map(|key| AccountMeta::new_readonly(*key, *key == payer));
        Instruction {
            program_id: loader::ID,
            accounts: written.chain(read).collect(),
            data: data.expect("numbers"),
        }
    };
    let (code, _) = Pubkey::find_program_address(&[program.as_ref()], &loader::ID);
    let read = [sysvar::rent::ID, sysvar::clock::ID, system_program::ID, payer];
    [
        call(bincode::serialize(&0_u32), &[buffer], &[payer]),
        call(bincode::serialize(&(1_u32, 0_u32, elf)), &[buffer], &[payer]),
        call(
            bincode::serialize(&(2_u32, elf.len())),
            &[payer, code, program, buffer],
            &read,
        ),
    ]
}

/// The program, for the current SBPF version.
pub(crate) fn elf() -> Vec<u8> {
    let [result, input, amount, paid, base, out, sum] = [0, 1, 2, 3, 4, 5, 6];
    let load = |to, offset: usize| sbpf::load(to, input, offset as i16);
    let [add, subtract, multiply, divide] =
        [0x0f, 0x1f, 0x2f, 0x3f].map(|opcode| move |to, by| op(opcode, to, by, 0, 0));
    let credit = |offset, by| [load(sum, offset), add(sum, by), sbpf::store(input, offset as i16, sum)];

    // out = (RESERVE - paid out) * amount / (RESERVE + paid in + amount)
    let mut code = vec![load(amount, AMOUNT)];
    code.extend(credit(POOL, amount));
    code.extend([set(base, RESERVE), add(base, sum)]);
    code.extend([load(paid, POOL + 8), set(out, RESERVE), subtract(out, paid)]);
    code.extend([multiply(out, amount), divide(out, base)]);

    code.extend(credit(POOL + 8, out));
    code.extend(credit(POSITION, out));
    code.extend([set(result, 0), EXIT]);
    sbpf::elf(&code)
}
