//! The program of the heavy load. Like that of the swaps, it is written out here and guards nothing.
//!
//! With one account, which is the program itself, it invokes itself down to the depth limit. With two, it mixes a large
//! table into an order book, word by word. Four of every ten instructions load or store.

use solana_instruction::{AccountMeta, Instruction};
use sundog_types::{
    Pubkey,
    sbpf::{self, EXIT, Op, add, copy, load, op, repeat, set, store},
};

pub(super) const TABLE_BYTES: usize = 1 << 20;
pub(super) const BOOK_BYTES: usize = 64 << 10;
/// Invocations nest at most this deep below an instruction.
const DEPTH: u64 = 4;
/// The words that one pass of [`scan`] covers, and the units that it takes.
const PASS_WORDS: i32 = 512;
pub(super) const PASS_UNITS: u32 = 10 * PASS_WORDS as u32 + 7;
/// An upper bound on the units of one chain of [`descend`].
pub(super) const CHAIN_UNITS: u32 = 4_400;

/// In the input, the bytes before an account's data, and those after it: room to grow, and its rent epoch.
const BEFORE: i32 = 88;
const AFTER: i32 = 10_240 + 8;
const FIRST_KEY: i32 = 16;
const FIRST_DATA: i32 = 8 + BEFORE;
/// The data of an upgradeable program's account, padded to whole words.
const PROGRAM_BYTES: i32 = 40;
/// The Murmur3 hash of `sol_invoke_signed_c`.
const INVOKE: i32 = 0xa22b_9c85_u32.cast_signed();
const INPUT: u8 = 1;
const FRAME: u8 = 10;

/// Makes `chains` chains of nested invocations.
pub(super) fn descend(program: Pubkey, chains: u64) -> Instruction {
    let data = [DEPTH, chains].map(u64::to_le_bytes).concat();
    Instruction {
        program_id: program,
        accounts: vec![AccountMeta::new_readonly(program, false)],
        data,
    }
}

/// Reads the table and writes the book, `passes` times.
pub(super) fn scan(program: Pubkey, table: Pubkey, book: Pubkey, passes: u64) -> Instruction {
    let accounts = vec![AccountMeta::new_readonly(table, false), AccountMeta::new(book, false)];
    Instruction {
        program_id: program,
        accounts,
        data: passes.to_le_bytes().into(),
    }
}

pub(super) fn elf() -> Vec<u8> {
    let succeed = [set(0, 0), EXIT];
    let scans = [&scan_code()[..], &succeed].concat();
    sbpf::elf(
        &[
            &[load(0, INPUT, 0), skip_if(0, 1, &scans)],
            &scans[..],
            &descend_code(),
            &succeed,
        ]
        .concat(),
    )
}

/// A second program, which adds one to the first word of its only account.
pub(super) fn counter_elf() -> Vec<u8> {
    let word = FIRST_DATA as i16;
    sbpf::elf(&[load(0, INPUT, word), add(0, 1), store(INPUT, word, 0), set(0, 0), EXIT])
}

fn scan_code() -> Vec<Op> {
    const BOOK: i32 = FIRST_DATA + TABLE_BYTES as i32 + AFTER + BEFORE;
    const DATA: i32 = BOOK + BOOK_BYTES as i32 + AFTER + 8;
    let [table, book, word, sum, words, passes] = [2, 3, 4, 5, 6, 7];

    let mix = [
        load(word, table, 0),
        load(sum, book, 0),
        op(0x0f, sum, word, 0, 0),
        add(sum, 1),
    ];
    let write = [store(FRAME, -8, sum), store(book, 0, sum)];
    let step = [
        add(table, TABLE_BYTES as i32 / PASS_WORDS),
        add(book, BOOK_BYTES as i32 / PASS_WORDS),
    ];
    let each_word = repeat(words, &[&mix[..], &write, &step].concat());
    let pass = [
        &address(table, INPUT, FIRST_DATA)[..],
        &address(book, INPUT, BOOK),
        &[set(words, PASS_WORDS)],
        &each_word,
    ];
    [
        &address(passes, INPUT, DATA)[..],
        &[load(passes, passes, 0)],
        &repeat(passes, &pass.concat()),
    ]
    .concat()
}

/// Builds the C form of the inner instruction in the stack frame: the instruction, its account, and its data.
fn descend_code() -> Vec<Op> {
    const DATA: i16 = (FIRST_DATA + PROGRAM_BYTES + AFTER + 8) as i16;
    let [instruction, account, data] = [-72_i16, -32, -16];
    let [scratch, depth, chains] = [2, 6, 7];
    let number = |at, value| vec![set(scratch, value), store(FRAME, at, scratch)];
    let pointer = |at, base, offset| [&address(scratch, base, offset)[..], &[store(FRAME, at, scratch)]].concat();

    let invoke = [
        &address(1, FRAME, instruction.into())[..],
        &[2, 3, 4, 5].map(|unused| set(unused, 0)),
    ]
    .concat();
    let calls = [
        pointer(instruction, INPUT, FIRST_KEY),
        pointer(instruction + 8, FRAME, account.into()),
        number(instruction + 16, 1),
        pointer(instruction + 24, FRAME, data.into()),
        number(instruction + 32, 16),
        pointer(account, INPUT, FIRST_KEY),
        number(account + 8, 0),
        vec![add(depth, -1), store(FRAME, data, depth)],
        number(data + 8, 1),
        repeat(chains, &[&invoke[..], &[op(0x85, 0, 0, 0, INVOKE)]].concat()),
    ]
    .concat();
    [
        &[
            load(depth, INPUT, DATA),
            load(chains, INPUT, DATA + 8),
            skip_if(depth, 0, &calls),
        ],
        &calls[..],
    ]
    .concat()
}

const fn address(to: u8, base: u8, offset: i32) -> [Op; 2] {
    [copy(to, base), add(to, offset)]
}

/// Jumps over `code`, which must follow, if a register has this value.
const fn skip_if(register: u8, value: i32, code: &[Op]) -> Op {
    op(0x15, register, 0, code.len() as i16, value)
}
