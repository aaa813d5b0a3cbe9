//! Assembles tiny SBPF programs, so that simulations and benchmarks need no Solana compiler.

/// The bytes of one instruction.
pub type Op = [u8; 8];

/// How a 64-bit little-endian ELF file begins.
const IDENT: [u8; 16] = *b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0";

/// Returns from the program, with the result in register 0.
pub const EXIT: Op = op(0x95, 0, 0, 0, 0);

/// `register = value`
#[must_use]
pub const fn set(register: u8, value: i32) -> Op {
    op(0xb7, register, 0, 0, value)
}

/// `to = from`
#[must_use]
pub const fn copy(to: u8, from: u8) -> Op {
    op(0xbf, to, from, 0, 0)
}

/// `register += value`
#[must_use]
pub const fn add(register: u8, value: i32) -> Op {
    op(0x07, register, 0, 0, value)
}

/// Loads the 64 bits at `base + offset`.
#[must_use]
pub const fn load(to: u8, base: u8, offset: i16) -> Op {
    op(0x79, to, base, offset, 0)
}

/// Stores 64 bits at `base + offset`.
#[must_use]
pub const fn store(base: u8, offset: i16, from: u8) -> Op {
    op(0x7b, base, from, offset, 0)
}

/// Runs `body` as often as `counter` says, which must be at least once. Each round costs two more compute units.
///
/// # Panics
/// If the body is too long for a jump.
#[must_use]
pub fn repeat(counter: u8, body: &[Op]) -> Vec<Op> {
    let length = i16::try_from(body.len() + 2).expect("the body is short");
    [body, &[add(counter, -1), op(0x55, counter, 0, -length, 0)]].concat()
}

/// Any instruction.
#[must_use]
pub const fn op(opcode: u8, destination: u8, source: u8, offset: i16, immediate: i32) -> Op {
    let [offset_low, offset_high] = offset.to_le_bytes();
    let [first, second, third, fourth] = immediate.to_le_bytes();
    [
        opcode,
        source << 4 | destination,
        offset_low,
        offset_high,
        first,
        second,
        third,
        fourth,
    ]
}

/// Like [`elf`] for SBPF v0, which runs under the 3.1 rules too. The program can make no calls.
#[must_use]
pub fn elf_v0(code: &[Op]) -> Vec<u8> {
    const HEADER_BYTES: u64 = 64;
    const NAMES: &[u8; 24] = b"\0.text\0.shstrtab\0\0\0\0\0\0\0\0";
    let words = |words: &[u64]| words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>();
    let halves = |halves: &[u16]| halves.iter().flat_map(|half| half.to_le_bytes()).collect::<Vec<u8>>();
    let length = size_of_val(code) as u64;
    let names_at = HEADER_BYTES + length;
    [
        IDENT.to_vec(),
        // A shared object for BPF; where its entry and its headers are; their sizes and counts.
        halves(&[3, 247, 1, 0]),
        words(&[HEADER_BYTES, HEADER_BYTES, names_at + NAMES.len() as u64]),
        halves(&[0, 0, 64, 56, 0, 64, 3, 2]),
        code.concat(),
        NAMES.to_vec(),
        // The sections: none, the code, their names.
        words(&[0; 8]),
        words(&[1 | 1 << 32, 6, HEADER_BYTES, HEADER_BYTES, length, 0, 8, 0]),
        words(&[7 | 3 << 32, 0, 0, names_at, 17, 0, 1, 0]),
    ]
    .concat()
}

/// The ELF file of an SBPF v3 program that starts at its first instruction.
///
/// # Panics
/// Never: plain numbers always encode.
#[must_use]
pub fn elf(code: &[Op]) -> Vec<u8> {
    const HEADERS_BYTES: u64 = 120;
    const CODE_ADDRESS: u64 = 1 << 32;
    let code = code.as_flattened();
    let length = code.len() as u64;

    let header = (
        IDENT,
        3_u16,
        247_u16,
        1_u32,
        CODE_ADDRESS,
        64_u64,
        0_u64,
        3_u32,
        [64_u16, 56, 1, 64, 0, 0],
    );
    let segment = (
        1_u32,
        1_u32,
        [HEADERS_BYTES, CODE_ADDRESS, CODE_ADDRESS, length, length, 8],
    );
    let mut file = bincode::serialize(&(header, segment)).expect("plain numbers always encode");
    file.extend(code);
    file
}
