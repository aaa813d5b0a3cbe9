//! Keeps the state that recent transactions saw, so that they can be traced later. Blocks never depend on this.
//!
//! Only transactions that call a deployed program are kept, so votes and transfers cost nothing.

mod execution;
mod setting;
mod sysvars;

pub(crate) use execution::Subject;
pub use execution::{Execution, Kind};
pub(crate) use setting::Setting;
pub(crate) use sysvars::Keyframes;

use solana_account::{AccountSharedData, ReadableAccount as _};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
};
use sundog_types::{Signature, compact::CompactSort, lock};

/// Executions in blocks: 10,000 transactions, a fifth of which ran on two forks. When full, the oldest is evicted.
pub const LANDED_MAX: usize = 12_000;
/// The same for simulations. Clients often simulate a transaction once more before its preflight.
pub const SIMULATED_MAX: usize = 2 * LANDED_MAX;
/// The memory of each of the two kinds: enough for 10,000 transactions that each rewrite 10 KiB.
pub const BYTES_MAX: usize = 128 << 20;
/// Replay needs the lock too, so a reader releases it after this many executions.
const READ_AT_ONCE: usize = 256;

/// An execution with its ID. IDs count from 0 without gaps.
type Numbered = (u64, Arc<Execution>);

/// The recent executions of all banks of a node. It keeps nothing until it is enabled.
#[derive(Default)]
pub struct Retained {
    is_enabled: AtomicBool,
    queues: Mutex<Queues>,
    pub(crate) keyframes: Keyframes,
}

/// Simulations are free, so they have their own queue, and cannot evict what landed.
#[derive(Default)]
struct Queues {
    next_id: u64,
    landed: Queue,
    simulated: Queue,
}

#[derive(Default)]
struct Queue {
    executions: VecDeque<Numbered>,
    bytes: usize,
    /// How often each shared allocation is held, by its address, so that a program's code counts only once.
    holders: BTreeMap<usize, usize>,
}

impl Retained {
    /// Starts keeping executions.
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled.load(Ordering::Relaxed)
    }

    fn queues(&self) -> MutexGuard<'_, Queues> {
        lock(&self.queues)
    }

    pub(crate) fn push(&self, execution: Arc<Execution>) {
        let Queues {
            next_id,
            landed,
            simulated,
        } = &mut *self.queues();
        match execution.kind {
            Kind::Block => landed.push((*next_id, execution), LANDED_MAX),
            Kind::Simulation => simulated.push((*next_id, execution), SIMULATED_MAX),
        }
        *next_id += 1;
    }

    /// The executions from an ID on, oldest first. A missing ID was evicted.
    #[must_use]
    pub fn since(&self, next: u64) -> Vec<Numbered> {
        self.select(next, |_| true)
    }

    /// The executions of one transaction, oldest first.
    #[must_use]
    pub fn find(&self, signature: &Signature) -> Vec<Numbered> {
        self.select(0, |execution| execution.signature == *signature)
    }

    /// The execution with an ID, unless it was evicted.
    #[must_use]
    pub fn get(&self, id: u64) -> Option<Arc<Execution>> {
        let queues = self.queues();
        let mut firsts = [&queues.landed, &queues.simulated]
            .into_iter()
            .filter_map(|queue| queue.since(id).next());
        firsts
            .find(|(found, _)| *found == id)
            .map(|(_, execution)| Arc::clone(execution))
    }

    /// The memory that the executions keep alive.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let queues = self.queues();
        queues.landed.bytes + queues.simulated.bytes
    }

    fn select(&self, next: u64, is_wanted: impl Fn(&Execution) -> bool) -> Vec<Numbered> {
        let end = self.queues().next_id;
        let mut found = Vec::new();
        for kind in [Kind::Block, Kind::Simulation] {
            let mut next = next;
            while next < end {
                let chunk = Vec::from_iter(self.queues().of(kind).since(next).take(READ_AT_ONCE).cloned());
                next = chunk.last().map_or(end, |(id, _)| id + 1);
                found.extend(
                    chunk
                        .into_iter()
                        .filter(|(id, execution)| *id < end && is_wanted(execution)),
                );
            }
        }
        found.compact_sort_by_key(|(id, _)| *id);
        found
    }
}

impl Queues {
    const fn of(&self, kind: Kind) -> &Queue {
        match kind {
            Kind::Block => &self.landed,
            Kind::Simulation => &self.simulated,
        }
    }
}

impl Queue {
    fn since(&self, next: u64) -> impl Iterator<Item = &Numbered> {
        self.executions
            .range(self.executions.partition_point(|(id, _)| *id < next)..)
    }

    fn push(&mut self, (id, execution): Numbered, capacity: usize) {
        self.bytes += execution.own_bytes();
        self.count_shared(&execution, Self::hold);
        self.executions.push_back((id, execution));

        while self.executions.len() > capacity || self.bytes > BYTES_MAX {
            let (_, oldest) = self.executions.pop_front().expect("an empty queue has no bytes");
            self.bytes -= oldest.own_bytes();
            self.count_shared(&oldest, Self::release);
        }
    }

    fn count_shared(&mut self, execution: &Execution, count: impl Fn(&mut Self, (usize, usize)) -> bool) {
        let allocation = |account: &AccountSharedData| (account.data().as_ptr().addr(), account.capacity());
        for account in &execution.shared {
            count(self, allocation(account));
        }
        let setting = &execution.setting;
        if count(self, (Arc::as_ptr(setting).addr(), size_of::<Setting>())) {
            for sysvar in &setting.sysvars {
                count(
                    self,
                    (
                        std::ptr::from_ref(sysvar).addr(),
                        size_of_val(sysvar) + sysvar.head.len(),
                    ),
                );
                if let Some(keyframe) = &sysvar.keyframe {
                    count(self, allocation(keyframe));
                }
            }
        }
    }

    /// Returns whether this is the allocation's first holder.
    fn hold(&mut self, (address, bytes): (usize, usize)) -> bool {
        let holders = self.holders.entry(address).or_default();
        *holders += 1;
        if *holders == 1 {
            self.bytes += bytes;
        }
        *holders == 1
    }

    /// Returns whether this was the allocation's last holder.
    fn release(&mut self, (address, bytes): (usize, usize)) -> bool {
        let holders = self.holders.get_mut(&address).expect("it is held");
        *holders -= 1;
        let is_last = *holders == 0;
        if is_last {
            self.holders.remove(&address);
            self.bytes -= bytes;
        }
        is_last
    }
}
