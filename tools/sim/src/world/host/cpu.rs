//! How long a host takes to run programs. The figures are roughly those of a 2 GHz core.

use solana_account::ReadableAccount as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeSet, time::Duration};
use sundog_node::Done;
use sundog_runtime::Bank;
use sundog_types::{Pubkey, vote::is_simple_vote};

const NANOSECONDS_PER_UNIT: u64 = 12;
/// Verifying and compiling a program, which a process does when it first calls it.
const NANOSECONDS_PER_PROGRAM_BYTE: u64 = 250;

pub(crate) struct Cpu {
    /// How many times as long as usual every job takes.
    pub(crate) slowdown: u32,
    /// The programs that the node's process has called, so at most those of the simulated chain.
    pub(super) loaded: BTreeSet<Pubkey>,
}

impl Default for Cpu {
    fn default() -> Self {
        Self { slowdown: 1, loaded: BTreeSet::new() }
    }
}

impl Cpu {
    /// How long a finished job took here. `base` is its time at full speed without its programs, and covers its votes.
    pub(crate) fn time(&mut self, done: &Done, base: Duration) -> Duration {
        let mut time = base;
        match done {
            Done::Executed { bank, transactions, executed, .. } => {
                for (transaction, cost) in transactions.iter().zip(executed.costs()) {
                    if let Some(cost) = cost {
                        time += self.run(bank, transaction.transaction(), cost.programs);
                    }
                }
            }
            Done::Replayed(replayed) => {
                if let Ok((bank, _)) = &replayed.outcome {
                    for each in &replayed.committed {
                        time += self.run(bank, &each.transaction, each.meta.compute_units.unwrap_or_default());
                    }
                }
            }
            _ => {}
        }
        time * self.slowdown
    }

    fn run(&mut self, bank: &Bank, transaction: &VersionedTransaction, units: u64) -> Duration {
        if is_simple_vote(transaction) {
            return Duration::ZERO;
        }

        let mut loaded_bytes = 0;
        for instruction in transaction.message.instructions() {
            let program = instruction.program_id(transaction.message.static_account_keys());
            if self.loaded.insert(*program) {
                loaded_bytes += bank.account(program).map_or(0, |account| account.data().len());
            }
        }
        program_time(units, loaded_bytes)
    }
}

/// How long a host at full speed takes to load so many bytes of programs, and to run so many compute units.
pub(crate) const fn program_time(units: u64, loaded_bytes: usize) -> Duration {
    Duration::from_nanos(units * NANOSECONDS_PER_UNIT + loaded_bytes as u64 * NANOSECONDS_PER_PROGRAM_BYTE)
}
