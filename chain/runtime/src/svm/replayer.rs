//! Traces many recordings, and loads each program only once. Loading takes far longer than an ordinary transaction.

use super::{
    Svm, loading,
    recording::{Recording, Trace},
    v4::tracer::Tracing,
};
use crate::rules::Active;
use solana_account::Account;
use solana_transaction_error::TransactionError;
use std::collections::{BTreeMap, VecDeque};
use sundog_cheats::program::data_address;
use sundog_types::Pubkey;

/// The sets of gates whose programs stay loaded. The least recently used is evicted.
const CACHES_MAX: usize = 8;
/// The loaders' accounts that one cache remembers, enough for the programs of a large suite. A full cache starts again.
const ACCOUNTS_MAX: usize = 128;

/// Gives the same results as [`Recording::trace`], for recordings of any chains in any order.
#[derive(Default)]
#[non_exhaustive]
pub struct Replayer {
    /// The most recently used first.
    caches: VecDeque<Cache>,
}

struct Cache {
    tracing: Tracing,
    svm: Svm,
    /// What the SVM may have loaded programs from. `None` is program data that did not exist.
    loaded: BTreeMap<Pubkey, Option<(Account, u64)>>,
}

impl Replayer {
    /// Like [`Recording::trace`], without the registers.
    ///
    /// # Errors
    /// If no block could hold the transaction.
    pub fn trace(&mut self, recording: &Recording) -> Result<Trace, TransactionError> {
        let mut cache = self.take(&recording.gates).unwrap_or_else(|| Cache::new(recording));
        if !cache.admits(recording) {
            cache = Cache::new(recording);
            cache.admits(recording);
        }

        let svm = cache.svm.moved_to(recording.slot, recording.epoch);
        let trace = recording.trace_on(&cache.tracing, &svm, Box::new(|_, _, _| {}));
        self.caches.push_front(cache);
        self.caches.truncate(CACHES_MAX);
        trace
    }

    fn take(&mut self, gates: &Active) -> Option<Cache> {
        // Execution asks only whether a gate is active, and not since when.
        let index = self.caches.iter().position(|cache| cache.tracing.features.active.keys().eq(gates.keys()))?;
        self.caches.remove(index)
    }
}

impl Cache {
    fn new(recording: &Recording) -> Self {
        let tracing = Tracing::new(&recording.gates);
        let svm = Svm::new(recording.slot, recording.epoch, &tracing.features);
        Self { tracing, svm, loaded: BTreeMap::new() }
    }

    /// Remembers a recording's programs. Returns false if one differs from what was loaded, or if there is no room.
    fn admits(&mut self, recording: &Recording) -> bool {
        for (address, (account, _)) in &recording.accounts {
            if !loading::is_loader(&account.owner) && !self.loaded.contains_key(address) {
                continue;
            }
            for address in [Some(*address), data_address(account)].into_iter().flatten() {
                let current = recording.accounts.get(&address);
                if self.loaded.entry(address).or_insert_with(|| current.cloned()).as_ref() != current {
                    return false;
                }
            }
        }
        self.loaded.len() <= ACCOUNTS_MAX
    }
}
