//! How long a host takes to run programs and to hash. The figures are roughly those of a 2 GHz core.

use crate::world::config::{HASHES_PER_TICK, TICKS_PER_SLOT};
use solana_account::ReadableAccount as _;
use solana_sdk_ids::zk_elgamal_proof_program;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeSet, num::NonZeroU64, time::Duration};
use sundog_node::Done;
use sundog_runtime::Bank;
use sundog_types::{Now, Pubkey, vote::is_simple_vote};

const NANOSECONDS_PER_UNIT: u64 = 12;
/// Verifying and compiling a program, which a process does when it first calls it.
const NANOSECONDS_PER_PROGRAM_BYTE: u64 = 250;

/// A follower verifies several entries at once.
const VERIFY_SPEEDUP: u32 = 2;
/// How many times as long the jobs of an overloaded host take.
const OVERLOAD_FACTOR: u32 = 1_000;

pub(crate) struct Cpu {
    /// How many times as long as usual every job takes.
    pub(crate) slowdown: u32,
    /// Until when the worker pool is overloaded. PoH has a thread of its own, and keeps its speed.
    pub(crate) overloaded_until: Now,
    /// How long one hash takes at full speed. A simulated tick has only a few, so each stands for many real ones.
    hash: Duration,
    /// How much longer each batch of this host's own blocks takes, for a leader that is slow on purpose.
    pub(crate) dawdling: Duration,
    /// The programs that the node's process has called, so at most those of the simulated chain.
    pub(super) loaded: BTreeSet<Pubkey>,
}

impl Cpu {
    pub(super) fn new(slot_hashing: Duration) -> Self {
        let hash = slot_hashing / (HASHES_PER_TICK * TICKS_PER_SLOT);
        Self {
            slowdown: 1,
            overloaded_until: Now::default(),
            hash,
            dawdling: Duration::ZERO,
            loaded: BTreeSet::new(),
        }
    }

    /// How long one hash takes now.
    pub(super) fn hash_time(&self) -> Duration {
        self.hash * self.slowdown
    }

    /// What a starting validator would measure. `None` if hashing is free.
    pub(super) fn hashes_per_second(&self) -> Option<NonZeroU64> {
        let rate = Duration::from_secs(1).as_nanos().checked_div(self.hash.as_nanos())?;
        NonZeroU64::new((rate as u64).max(1))
    }

    /// How long a finished job took here. `base` is its time at full speed without its programs, and covers its votes.
    pub(crate) fn time(&mut self, done: &Done, base: Duration) -> Duration {
        let mut time = base;
        match done {
            Done::Executed {
                bank,
                transactions,
                executed,
                ..
            } => {
                time += self.dawdling;
                for (transaction, cost) in transactions.iter().zip(executed.costs()) {
                    if let Some(cost) = cost {
                        time += self.run(bank, transaction.transaction(), cost.programs);
                    }
                }
            }
            Done::Replayed(replayed) => {
                let hashes: u64 = replayed.entries.iter().map(|entry| entry.num_hashes).sum();
                time += self.hash * u32::try_from(hashes).unwrap_or(u32::MAX) / VERIFY_SPEEDUP;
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

    /// How long a job that starts now takes under overload. Whatever is left when the overload ends runs at full speed.
    pub(crate) fn with_overload(&self, now: Now, time: Duration) -> Duration {
        let done_under_overload = time.min(self.overloaded_until.since(now) / OVERLOAD_FACTOR);
        done_under_overload * OVERLOAD_FACTOR + (time - done_under_overload)
    }

    fn run(&mut self, bank: &Bank, transaction: &VersionedTransaction, units: u64) -> Duration {
        // Only the fillers of `congest` call this program. It charges their units, and fails before it does any work.
        let is_filler = transaction
            .message
            .static_account_keys()
            .contains(&zk_elgamal_proof_program::ID);
        if is_filler || is_simple_vote(transaction) {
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
