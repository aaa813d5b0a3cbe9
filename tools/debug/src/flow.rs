//! Follows a value backward through registers and memory, to the steps and inputs that it came from.
//!
//! It tracks single bytes, because compiled code copies an error together with its neighbors and padding.

use crate::steps::{Effect, effect};
use std::{collections::BTreeSet, mem};
use sundog_runtime::bank::retained::{Invocation, Syscall};

/// The most bytes of memory that are followed at once. Further ones are ignored.
const FOLLOWED_MAX: usize = 4_096;
/// The VM restores these registers when a function returns.
const SAVED: std::ops::Range<usize> = 6..11;
const CLOCK_BYTES: u64 = 40;

/// Where a value came from.
#[derive(Default)]
pub(crate) struct Flow {
    /// The earliest step that contributed to it.
    pub(crate) first: Option<usize>,
    /// The next one.
    pub(crate) second: Option<usize>,
    /// The addresses that it depends on and that the program did not write: its input and constants.
    pub(crate) memory: BTreeSet<u64>,
    pub(crate) reads_clock: bool,
    /// For each register, a bit for each byte that is still followed.
    registers: [u8; 16],
    callers: Vec<[u8; 16]>,
}

impl Flow {
    /// Follows some registers as they were before a step. `mask` has a bit for each of their bytes that matters.
    pub(crate) fn of(invocation: &Invocation, operands: &[u64], before: usize, registers: &[usize], mask: u8) -> Self {
        let mut flow = Self::default();
        for register in registers {
            flow.registers[*register] = mask;
        }
        for step in (0..before).rev() {
            if flow.undo(effect(invocation, step), operands[step]) {
                flow.second = flow.first.replace(step);
            }
        }
        flow
    }

    /// Replaces what a step wrote by what it read. Returns whether it wrote anything that is followed.
    fn undo(&mut self, effect: Effect<'_>, address: u64) -> bool {
        let (mask, source) = match effect {
            Effect::Move { to, from } => (mem::take(&mut self.registers[to]), from),
            Effect::Compute { to, with } => (self.registers[to], with),
            Effect::Shift { register, bytes } => {
                let mask = mem::take(&mut self.registers[register]);
                let distance = bytes.unsigned_abs().into();
                (
                    if bytes > 0 {
                        mask.unbounded_shr(distance)
                    } else {
                        mask.unbounded_shl(distance)
                    },
                    Some(register),
                )
            }
            Effect::Load { to, bytes } => {
                let mask = mem::take(&mut self.registers[to]);
                for byte in (0..bytes).filter(|byte| mask >> byte & 1 == 1) {
                    self.follow(address.wrapping_add(byte.into()));
                }
                (mask, None)
            }
            Effect::Store { from, bytes } => (
                self.take(address, bytes.into()).iter().map(|byte| 1 << byte).sum(),
                from,
            ),
            Effect::Syscall(syscall) => return self.undo_syscall(syscall),
            Effect::Exit => {
                self.callers.push(self.registers);
                self.registers[SAVED].fill(0);
                return false;
            }
            Effect::Call => {
                let caller = self.callers.pop().unwrap_or_default();
                self.registers[SAVED].copy_from_slice(&caller[SAVED]);
                return false;
            }
            Effect::Branch { .. } | Effect::Jump => return false,
        };
        if let Some(source) = source {
            self.registers[source] |= mask;
        }
        mask != 0
    }

    fn undo_syscall(&mut self, syscall: &Syscall) -> bool {
        let [a, b, c, d, _] = syscall.arguments;
        let written = match &*syscall.name {
            "sol_memcpy_" | "sol_memmove_" | "sol_memset_" => self.take(a, c),
            "sol_memcmp_" => self.take(d, 4),
            "sol_get_clock_sysvar" => self.take(a, CLOCK_BYTES),
            // The trace has only a pointer to the sysvar's ID, but the clock alone has this size.
            "sol_get_sysvar" if d == CLOCK_BYTES => self.take(b, d),
            _ => Vec::new(),
        };
        for offset in &written {
            match &*syscall.name {
                "sol_memcpy_" | "sol_memmove_" => self.follow(b.wrapping_add(*offset)),
                "sol_memcmp_" => (0..c.min(32))
                    .flat_map(|at| [a, b].map(|side| side.wrapping_add(at)))
                    .for_each(|at| self.follow(at)),
                "sol_memset_" => self.registers[2] |= 1,
                _ => self.reads_clock = true,
            }
        }
        mem::take(&mut self.registers[0]) != 0 || !written.is_empty()
    }

    fn follow(&mut self, address: u64) {
        if self.memory.len() < FOLLOWED_MAX {
            self.memory.insert(address);
        }
    }

    /// Stops following a range of memory, and returns the offsets in it that were followed.
    fn take(&mut self, start: u64, length: u64) -> Vec<u64> {
        self.memory
            .extract_if(start..start.saturating_add(length), |_| true)
            .map(|address| address - start)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_over_much_memory_follows_only_its_last_part() {
        let mut flow = Flow::default();
        flow.registers[0] = u8::MAX;
        for word in (0..FOLLOWED_MAX as u64).rev() {
            assert!(flow.undo(Effect::Compute { to: 0, with: Some(1) }, 0));
            assert!(flow.undo(Effect::Load { to: 1, bytes: 8 }, 8 * word));
        }
        assert_eq!(
            (flow.memory.len(), flow.memory.first()),
            (FOLLOWED_MAX, Some(&(7 * FOLLOWED_MAX as u64)))
        );
    }
}
