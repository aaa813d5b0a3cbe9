//! What a traced execution reveals, in types that do not belong to the SVM.

use std::sync::Arc;
use sundog_types::Pubkey;

/// r0 to r10 before an instruction, then its program counter.
pub type Registers = [u64; 12];

/// Receives each call of a deployed program as it ends, with its index and its registers at every step.
pub(crate) type Sink = Box<dyn FnMut(usize, &Invocation, &[Registers])>;

/// One call of a program, by the transaction or by another program.
#[derive(Clone, Debug, Default)]
pub struct Invocation {
    pub program: Pubkey,
    /// The index of the transaction's instruction that it is part of.
    pub instruction: usize,
    /// The index of the invocation that called it.
    pub caller: Option<usize>,
    /// Its compute units, including those of the programs that it called.
    pub units: u64,
    /// The part of them that paid for a larger heap.
    pub heap_units: u64,
    /// Why it failed, as in the logs.
    pub error: Option<String>,
    /// The program counter at each step, in slots of 8 bytes. A builtin has no steps.
    pub counters: Vec<u32>,
    pub syscalls: Vec<Syscall>,
    /// The code as it ran, after relocation.
    pub code: Arc<[u8]>,
    /// Whether it is SBPF v2, which has its own opcodes for loads and stores.
    pub is_v2: bool,
    /// Each of its accounts, with the address in the VM at which it starts.
    pub accounts: Vec<(Pubkey, u64)>,
}

/// One call of a syscall.
#[derive(Clone, Debug)]
pub struct Syscall {
    pub name: Arc<str>,
    /// The index of the call instruction in [`Invocation::counters`].
    pub step: usize,
    /// r1 to r5.
    pub arguments: [u64; 5],
    /// Its compute units, including those of its callee.
    pub units: u64,
    /// The index of the invocation that it started.
    pub callee: Option<usize>,
}
