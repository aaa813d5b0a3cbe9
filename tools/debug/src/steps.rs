//! Decodes what each step of an invocation did, and follows its calls.

use sundog_runtime::bank::retained::{Invocation, Registers, Syscall};

pub(crate) const INSTRUCTION_BYTES: usize = 8;

/// What an instruction does. Fields that name registers hold their numbers.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Effect<'a> {
    /// Copies a register, or a constant for `None`.
    Move {
        to: usize,
        from: Option<usize>,
    },
    /// Combines a register with another, or with a constant.
    Compute {
        to: usize,
        with: Option<usize>,
    },
    /// Shifts by whole bytes, to the left if positive.
    Shift {
        register: usize,
        bytes: i8,
    },
    Load {
        to: usize,
        bytes: u8,
    },
    Store {
        from: Option<usize>,
        bytes: u8,
    },
    Branch {
        left: usize,
        right: Option<usize>,
    },
    Jump,
    Call,
    Syscall(&'a Syscall),
    Exit,
}

fn instruction(invocation: &Invocation, step: usize) -> [u8; INSTRUCTION_BYTES] {
    invocation.code.as_chunks().0[invocation.counters[step] as usize]
}

pub(crate) fn effect(invocation: &Invocation, step: usize) -> Effect<'_> {
    let [opcode, registers, _, _, immediate, ..] = instruction(invocation, step);
    let (to, source) = (usize::from(registers & 15), usize::from(registers >> 4));
    let operand = (opcode & 8 != 0).then_some(source);
    let shift = (immediate / 8).cast_signed();

    // SBPF v2 gave the opcodes of multiplication and division to loads and stores.
    if invocation.is_v2
        && let Some(size) = [2, 3, 8, 9].iter().position(|operation| *operation == opcode >> 4)
    {
        match opcode & 15 {
            0xc => return Effect::Load { to, bytes: 1 << size },
            0x7 | 0xf => {
                return Effect::Store {
                    from: operand,
                    bytes: 1 << size,
                };
            }
            _ => {}
        }
    }

    let bytes = [4, 2, 1, 8][usize::from(opcode >> 3 & 3)];
    match (opcode, opcode & 7) {
        (0x85 | 0x8d, _) => match invocation.syscalls.binary_search_by_key(&step, |syscall| syscall.step) {
            Ok(index) => Effect::Syscall(&invocation.syscalls[index]),
            Err(_) => Effect::Call,
        },
        (0x95, _) => Effect::Exit,
        (0x05, _) => Effect::Jump,
        (0x18, _) => Effect::Move { to, from: None },
        (0xb4 | 0xb7 | 0xbc | 0xbf, _) => Effect::Move { to, from: operand },
        (0x64 | 0x67, _) => Effect::Shift {
            register: to,
            bytes: shift,
        },
        (0x74 | 0x77 | 0xc4 | 0xc7, _) => Effect::Shift {
            register: to,
            bytes: -shift,
        },
        (_, 1) => Effect::Load { to, bytes },
        (_, 2) => Effect::Store { from: None, bytes },
        (_, 3) => Effect::Store {
            from: Some(source),
            bytes,
        },
        (_, 6) if invocation.is_v2 => Effect::Compute { to, with: operand },
        (_, 5 | 6) => Effect::Branch {
            left: to,
            right: operand,
        },
        _ => Effect::Compute { to, with: operand },
    }
}

/// The one value of a step that is worth keeping: the address that it loads or stores, or else r0.
pub(crate) fn operand(invocation: &Invocation, step: usize, registers: &Registers) -> u64 {
    let [_, numbers, low, high, ..] = instruction(invocation, step);
    let base = match effect(invocation, step) {
        Effect::Load { .. } => numbers >> 4,
        Effect::Store { .. } => numbers & 15,
        _ => return registers[0],
    };
    registers[usize::from(base)].wrapping_add_signed(i16::from_le_bytes([low, high]).into())
}

/// The steps of the calls that have not returned before a step, outermost first.
pub(crate) fn open_calls(invocation: &Invocation, before: usize) -> Vec<usize> {
    let mut calls = Vec::new();
    for step in 0..before {
        match effect(invocation, step) {
            Effect::Call => calls.push(step),
            Effect::Exit => drop(calls.pop()),
            _ => {}
        }
    }
    calls
}
