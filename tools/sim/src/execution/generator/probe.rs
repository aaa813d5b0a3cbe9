//! The program that the cast deploys. It changes its first account as it is told, and its cost shows its version.

use solana_instruction::{AccountMeta, Instruction};
use sundog_types::{
    Pubkey,
    sbpf::{EXIT, Op, add, load, op, set, store},
};

/// Where the fields of an account are in a program's input, counted from eight bytes before the account.
const KEY: i16 = 16;
const OWNER: i16 = 48;
const LAMPORTS: i16 = 80;
const LENGTH: i16 = 88;
const DATA: i16 = 96;
/// The room for growth after an account's data.
const PADDING: i32 = 10_240;
/// The instruction's data, counted in the same way as a third account would be.
const COMMAND: i16 = 16;
const ARGUMENT: i16 = 24;

const ADD_REGISTER: u8 = 0x0f;
const SUBTRACT_REGISTER: u8 = 0x1f;
const AND: u8 = 0x57;
const JUMP_UNLESS_EQUAL: u8 = 0x55;

/// The highest version, which is also the longest.
pub(super) const VERSION_MAX: usize = 6;

/// What the program does to the first of its two accounts.
#[derive(Clone, Copy)]
pub(super) enum Command {
    /// Copies the start of the second account's data.
    Copy,
    Resize(u64),
    /// Moves lamports to the second account.
    Pay(u64),
    /// Makes the second account its owner.
    Reassign,
    Nothing,
}

impl Command {
    pub(super) fn instruction(self, program: Pubkey, first: Pubkey, second: Pubkey) -> Instruction {
        let data: [u64; 2] = match self {
            Self::Copy => [0, 0],
            Self::Resize(length) => [1, length],
            Self::Pay(lamports) => [2, lamports],
            Self::Reassign => [3, 0],
            Self::Nothing => [4, 0],
        };
        let meta = |pubkey, is_writable| AccountMeta {
            pubkey,
            is_signer: false,
            is_writable,
        };
        let accounts = vec![
            meta(first, !matches!(self, Self::Nothing)),
            meta(second, matches!(self, Self::Pay(_))),
        ];
        Instruction::new_with_bincode(program, &data, accounts)
    }
}

/// The code of a version.
pub(super) fn code(version: usize) -> Vec<Op> {
    // Register 1 points at the first account, 2 at the second, and 3 at the instruction.
    let mut code = vec![set(0, 0); 1 + version];
    code.extend(skip_account(2, 1));
    code.extend(skip_account(3, 2));
    code.extend([load(4, 3, COMMAND), load(5, 3, ARGUMENT)]);

    let copy = [load(6, 2, DATA), store(1, DATA, 6)];
    let resize = [store(1, LENGTH, 5)];
    let change_balance = |account, opcode| {
        [
            load(6, account, LAMPORTS),
            op(opcode, 6, 5, 0, 0),
            store(account, LAMPORTS, 6),
        ]
    };
    let pay = [change_balance(1, SUBTRACT_REGISTER), change_balance(2, ADD_REGISTER)];
    let reassign = [0, 8, 16, 24].map(|offset| [load(6, 2, KEY + offset), store(1, OWNER + offset, 6)]);
    for (command, body) in (0..).zip([&copy[..], &resize, pay.as_flattened(), reassign.as_flattened()]) {
        code.push(op(JUMP_UNLESS_EQUAL, 4, 0, body.len() as i16, command));
        code.extend(body);
    }

    code.push(EXIT);
    code
}

/// Points `to` at what follows the account at `from`.
fn skip_account(to: u8, from: u8) -> [Op; 4] {
    [
        load(to, from, LENGTH),
        add(to, i32::from(DATA) + PADDING + 7),
        op(AND, to, 0, 0, -8),
        op(ADD_REGISTER, to, from, 0, 0),
    ]
}
