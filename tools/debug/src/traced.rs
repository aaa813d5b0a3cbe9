//! A traced execution, joined with its programs' symbols.

use crate::{
    elf,
    flow::Flow,
    report::{Place, Program, Source, StackFrame},
    steps::{self, INSTRUCTION_BYTES},
    symbols::Frame,
    workspace::{Found, Workspace},
};
use indexmap::IndexMap;
use solana_sdk_ids as ids;
use std::{cell::RefCell, collections::BTreeMap, rc::Rc};
use sundog_runtime::bank::retained::{Invocation, Recording, Trace};
use sundog_types::Pubkey;

/// The lines of source on each side of the one that matters.
const CONTEXT_LINES: u32 = 2;
/// How far back a line is looked for, from an instruction that has none.
const LINELESS_STEPS_MAX: usize = 32;

/// Programs that users do not build, under the names that the instruction tree gives them.
const STOCK: [(Pubkey, &str); 10] = [
    (ids::system_program::ID, "system"),
    (ids::compute_budget::ID, "compute-budget"),
    (ids::vote::ID, "vote"),
    (ids::stake::ID, "stake"),
    (ids::address_lookup_table::ID, "address-lookup-table"),
    (ids::bpf_loader_upgradeable::ID, "bpf-upgradeable-loader"),
    (
        Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA"),
        "spl-token",
    ),
    (
        Pubkey::from_str_const("TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb"),
        "spl-token-2022",
    ),
    (
        Pubkey::from_str_const("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL"),
        "spl-associated-token-account",
    ),
    (
        Pubkey::from_str_const("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr"),
        "spl-memo",
    ),
];

pub(crate) struct Traced {
    pub(crate) recording: Recording,
    pub(crate) trace: Trace,
    /// For each invocation with steps, the [`steps::operand`] of each.
    operands: BTreeMap<usize, Vec<u64>>,
    /// Each deployed program's symbols, and the address of the code in its file.
    programs: IndexMap<Pubkey, (Found, u64)>,
}

/// One invocation of a traced execution.
#[derive(Clone, Copy)]
pub(crate) struct Call<'a> {
    pub(crate) traced: &'a Traced,
    pub(crate) index: usize,
    pub(crate) invocation: &'a Invocation,
}

impl Traced {
    pub(crate) fn new(recording: Recording, workspace: &Workspace) -> Result<Self, String> {
        let operands = Rc::<RefCell<BTreeMap<usize, Vec<u64>>>>::default();
        let collected = Rc::clone(&operands);
        let trace = recording.trace(move |index, invocation, steps| {
            let values = steps
                .iter()
                .enumerate()
                .map(|(step, registers)| steps::operand(invocation, step, registers));
            collected.borrow_mut().insert(index, values.collect());
        });
        let trace = trace.map_err(|error| format!("it does not run again on its recorded state: {error}"))?;

        let mut programs = IndexMap::new();
        for Invocation { program, .. } in trace
            .invocations
            .iter()
            .filter(|invocation| !invocation.counters.is_empty())
        {
            let deployed = recording.elf(program).unwrap_or_default();
            let address = elf::code(deployed).map_or(0, |(address, _)| address);
            programs
                .entry(*program)
                .or_insert_with(|| (workspace.symbols(deployed, program), address));
        }
        Ok(Self {
            recording,
            trace,
            operands: operands.take(),
            programs,
        })
    }

    pub(crate) fn call(&self, index: usize) -> Call<'_> {
        Call {
            traced: self,
            index,
            invocation: &self.trace.invocations[index],
        }
    }

    /// The calls that an invocation made, or the transaction for `None`.
    pub(crate) fn callees(&self, caller: Option<usize>) -> impl Iterator<Item = Call<'_>> {
        (0..self.trace.invocations.len())
            .map(|index| self.call(index))
            .filter(move |call| call.invocation.caller == caller)
    }

    pub(crate) fn programs(&self) -> Vec<Program> {
        let mut programs = Vec::new();
        for (address, (found, _)) in &self.programs {
            let symbols = match found.symbols {
                Some(_) if found.has_lines() => "lines",
                Some(_) => "functions",
                None => "none",
            };
            let name = self.name(address);
            let is_stock = name.is_some() && found.name.is_none();
            let notes = if is_stock { Vec::new() } else { found.notes.clone() };
            programs.push(Program {
                address: address.to_string(),
                name,
                symbols,
                file: found.file.clone(),
                notes,
            });
        }
        programs
    }

    fn name(&self, program: &Pubkey) -> Option<String> {
        let stock = stock_name(program).map(str::to_owned);
        self.programs
            .get(program)
            .and_then(|(found, _)| found.name.clone())
            .or(stock)
    }
}

impl<'a> Call<'a> {
    pub(crate) fn program_name(self) -> String {
        self.traced
            .name(&self.invocation.program)
            .unwrap_or_else(|| self.invocation.program.to_string())
    }

    pub(crate) fn found(self) -> Option<&'a Found> {
        self.traced
            .programs
            .get(&self.invocation.program)
            .map(|(found, _)| found)
    }

    pub(crate) fn last_step(self) -> Option<usize> {
        self.invocation.counters.len().checked_sub(1)
    }

    pub(crate) fn operand(self, step: usize) -> u64 {
        self.traced.operands[&self.index][step]
    }

    pub(crate) fn flow(self, before: usize, registers: &[usize], mask: u8) -> Flow {
        Flow::of(
            self.invocation,
            &self.traced.operands[&self.index],
            before,
            registers,
            mask,
        )
    }

    pub(crate) fn address(self, step: usize) -> u64 {
        let (_, start) = self.traced.programs[&self.invocation.program];
        start.saturating_add(u64::from(self.invocation.counters[step]) * INSTRUCTION_BYTES as u64)
    }

    /// A step's inline chain, innermost first. It is empty without symbols.
    pub(crate) fn frames(self, step: usize) -> Vec<Frame> {
        let symbols = self.found().and_then(|found| found.symbols.as_ref());
        symbols
            .map(|symbols| symbols.frames(self.invocation.counters[step]))
            .unwrap_or_default()
    }

    /// The same, from the nearest earlier step with a line if the compiler gave this one none.
    fn frames_with_line(self, step: usize) -> Vec<Frame> {
        let own = self.frames(step);
        let function = |frames: &[Frame]| frames.last().and_then(|outer| outer.function.clone());
        let mut earlier = (0..=step).rev().take(LINELESS_STEPS_MAX).map(|step| self.frames(step));
        let has_line = |frames: &[Frame]| frames.first().is_some_and(|inner| inner.line.is_some());
        earlier
            .find(|frames| has_line(frames) && function(frames) == function(&own))
            .unwrap_or(own)
    }

    /// Its number in the instruction tree.
    fn number(self) -> String {
        let Some(caller) = self.invocation.caller else {
            return (self.invocation.instruction + 1).to_string();
        };
        let position = self
            .traced
            .callees(Some(caller))
            .filter(|sibling| sibling.index <= self.index)
            .count();
        format!("{}.{position}", self.traced.call(caller).number())
    }

    /// The call stack at a step, down to the transaction's instruction. Without a step, this program is one frame.
    pub(crate) fn place(self, step: Option<usize>) -> Place {
        let mut place = Place::default();
        let calls = steps::open_calls(self.invocation, step.unwrap_or(0));
        for step in [step].into_iter().chain(calls.into_iter().rev().map(Some)) {
            let mut frames = step.map(|step| self.frames_with_line(step)).unwrap_or_default();
            frames.resize(frames.len().max(1), Frame::default());
            for (below, frame) in (0..frames.len()).rev().zip(frames) {
                if place.source.is_none() && !is_panic_handler(&frame) {
                    place.source = self.source(&frame);
                }
                place.stack.push(StackFrame {
                    instruction: self.number(),
                    program: self.invocation.program.to_string(),
                    program_name: self.program_name(),
                    address: step.map(|step| format!("{:#x}", self.address(step))),
                    frame,
                    is_inlined: below > 0,
                });
            }
        }

        if let Some(caller) = self.invocation.caller.map(|caller| self.traced.call(caller)) {
            let syscall = caller
                .invocation
                .syscalls
                .iter()
                .find(|syscall| syscall.callee == Some(self.index));
            let outer = caller.place(syscall.map(|syscall| syscall.step));
            place.stack.extend(outer.stack);
            place.source = place.source.or(outer.source);
        }
        place
    }

    fn source(self, frame: &Frame) -> Option<Source> {
        let (found, line) = (self.found()?, frame.line?);
        let symbols = found.symbols.as_ref()?;
        let text = symbols.source(frame)?;
        let first_line = line.saturating_sub(CONTEXT_LINES).max(1);
        let lines = text
            .lines()
            .take(line.saturating_add(CONTEXT_LINES) as usize)
            .skip(first_line as usize - 1);
        let is_edited = found.is_edited(frame);
        Some(Source {
            file: frame.file.clone()?,
            line,
            first_line,
            lines: lines.map(str::to_owned).collect(),
            is_edited,
        })
    }
}

pub(crate) fn stock_name(program: &Pubkey) -> Option<&'static str> {
    STOCK
        .iter()
        .find(|(address, _)| address == program)
        .map(|(_, name)| *name)
}

/// The entrypoint macros expand to a panic handler in the user's file, but the cause is further down the stack.
pub(crate) fn is_panic_handler(frame: &Frame) -> bool {
    frame
        .function
        .as_ref()
        .is_some_and(|name| name.ends_with("custom_panic") || name.ends_with("rust_begin_unwind"))
}
