//! Decodes where each instruction of a program can lead.

use crate::steps::INSTRUCTION_BYTES;
use std::iter;

/// How far a path without a conditional jump is followed. The limit ends an empty loop.
const PATH_MAX: usize = 256;

const CALL: u8 = 0x85;
const CALL_REGISTER: u8 = 0x8d;
const EXIT: u8 = 0x95;
const GOTO: u8 = 0x05;

/// What an instruction does to the program counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Goes on, and may have written this register.
    Next(Option<u8>),
    Goto(usize),
    Test(Test),
    /// The callee is `None` for a syscall, and for a function that only the loader or a register knows.
    Call(Option<usize>),
    Exit,
}

/// A conditional jump.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Test {
    pub target: usize,
    /// The register, if it is compared with a constant.
    pub subject: Option<u8>,
    /// For `==` and `!=`, whether equal operands take the jump.
    pub jumps_if_equal: Option<bool>,
}

/// The control flow of one build.
pub(super) struct Jumps {
    pub steps: Vec<Step>,
    /// For each program counter, whether a function begins there.
    pub is_start: Vec<bool>,
    /// For each program counter, whether any path leads to its function's exit. The others can only panic.
    can_return: Vec<bool>,
}

impl Jumps {
    /// `starts` has the functions that the symbols know. Those that are called directly are added.
    pub(crate) fn new(code: &[u8], is_v2: bool, starts: &[usize]) -> Self {
        let mut steps = Vec::new();
        for (counter, instruction) in code.as_chunks().0.iter().enumerate() {
            steps.push(decode(counter, *instruction, is_v2));
        }

        let mut is_start = vec![false; steps.len()];
        let callees = steps
            .iter()
            .filter_map(|step| if let Step::Call(callee) = step { *callee } else { None });
        for start in callees
            .chain(starts.iter().copied())
            .filter(|start| *start < steps.len())
        {
            is_start[start] = true;
        }

        let mut jumps = Self {
            can_return: vec![false; steps.len()],
            steps,
            is_start,
        };
        while jumps.spread_returns() {}
        jumps
    }

    /// Returns whether it found another instruction that can return. Most jumps go forward, so it works backward.
    fn spread_returns(&mut self) -> bool {
        let mut has_spread = false;
        for counter in (0..self.steps.len()).rev() {
            let next = self.can_return(counter + 1);
            let can_return = match self.steps[counter] {
                Step::Exit => true,
                Step::Next(_) => next,
                Step::Goto(target) => self.can_return(target),
                Step::Test(test) => next || self.can_return(test.target),
                Step::Call(_) => next && !self.is_dead_end(counter),
            };
            has_spread |= can_return != self.can_return[counter];
            self.can_return[counter] = can_return;
        }
        has_spread
    }

    pub(crate) fn can_return(&self, counter: usize) -> bool {
        self.can_return.get(counter) == Some(&true)
    }

    /// Whether this is a call that never comes back. Nothing follows `abort` in its function, which gives it away
    /// without the relocations that name a syscall before v3.
    pub(crate) fn is_dead_end(&self, counter: usize) -> bool {
        let Step::Call(callee) = self.steps[counter] else {
            return false;
        };
        self.is_start.get(counter + 1) != Some(&false) || callee.is_some_and(|callee| !self.can_return(callee))
    }

    /// The instructions that run from `start` up to and including the next test or exit, without unconditional jumps.
    pub(crate) fn path(&self, start: usize) -> impl Iterator<Item = usize> {
        let next = |counter: &usize| match self.steps.get(*counter)? {
            Step::Goto(target) => Some(*target),
            Step::Next(_) | Step::Call(_) => Some(counter + 1),
            Step::Test(_) | Step::Exit => None,
        };
        let is_work = |counter: &usize| !matches!(self.steps.get(*counter), None | Some(Step::Goto(_)));
        iter::successors(Some(start), next).take(PATH_MAX).filter(is_work)
    }
}

fn decode(counter: usize, instruction: [u8; INSTRUCTION_BYTES], is_v2: bool) -> Step {
    let [opcode, registers, low, high, immediate @ ..] = instruction;
    let (first, second) = (registers & 15, registers >> 4);
    let relative = |distance: i32| {
        (counter + 1)
            .checked_add_signed(distance as isize)
            .unwrap_or(usize::MAX)
    };
    let offset = i32::from(i16::from_le_bytes([low, high]));
    let immediate = i32::from_le_bytes(immediate);

    // SBPF v2 uses the class of the 32-bit jumps for arithmetic.
    let is_jump = opcode & 7 == 5 || opcode & 7 == 6 && !is_v2;
    match opcode {
        // The linker leaves -1 for a call that the loader resolves.
        CALL if second == 1 && immediate != -1 => Step::Call(Some(relative(immediate))),
        CALL | CALL_REGISTER => Step::Call(None),
        EXIT => Step::Exit,
        GOTO => Step::Goto(relative(offset)),
        // This is the second half of a 64-bit constant.
        0 => Step::Next(None),
        _ if is_jump && offset == 0 => Step::Next(None),
        _ if is_jump => Step::Test(Test {
            target: relative(offset),
            subject: (opcode & 8 == 0).then_some(first),
            jumps_if_equal: match opcode >> 4 {
                1 => Some(true),
                5 => Some(false),
                _ => None,
            },
        }),
        _ => Step::Next(Some(first)),
    }
}
