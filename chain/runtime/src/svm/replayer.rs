//! Traces many recordings, and loads each program only once. Loading takes far longer than an ordinary transaction.

use super::{
    Svm, loading,
    recording::{Recording, Trace},
    v4::tracer::Tracing,
};
use solana_account::Account;
use solana_transaction_error::TransactionError;
use std::collections::{BTreeMap, VecDeque};
use sundog_cheats::program::data_address;
use sundog_types::Pubkey;

/// The combinations of gates and code that stay loaded. The least recently used is evicted.
const CACHES_MAX: usize = 8;
/// The loaders' accounts that one cache remembers, enough for the programs of a large suite. A full cache is dropped.
const ACCOUNTS_MAX: usize = 128;

/// Gives the same results as [`Recording::trace`], for recordings of any chains in any order.
#[derive(Default)]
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
        let index = self.caches.iter().position(|cache| cache.fits(recording));
        let mut cache = index
            .and_then(|index| self.caches.remove(index))
            .unwrap_or_else(|| Cache::new(recording));
        for address in cache.sources(recording) {
            cache
                .loaded
                .entry(address)
                .or_insert_with(|| recording.accounts.get(&address).cloned());
        }

        let svm = cache.svm.moved_to(recording.slot, recording.epoch);
        let trace = recording.trace_on(&cache.tracing, &svm, Box::new(|_, _, _| {}));
        if cache.loaded.len() <= ACCOUNTS_MAX {
            self.caches.push_front(cache);
            self.caches.truncate(CACHES_MAX);
        }
        trace
    }
}

impl Cache {
    fn new(recording: &Recording) -> Self {
        let tracing = Tracing::new(&recording.gates);
        let svm = Svm::new(recording.slot, recording.epoch, &tracing.features);
        Self {
            tracing,
            svm,
            loaded: BTreeMap::new(),
        }
    }

    /// Whether it has a recording's gates, and has loaded no other code for its programs.
    fn fits(&self, recording: &Recording) -> bool {
        let is_current = |address| {
            self.loaded
                .get(&address)
                .is_none_or(|known| known.as_ref() == recording.accounts.get(&address))
        };
        // Execution asks only whether a gate is active, and not since when.
        self.tracing.features.active.keys().eq(recording.gates.keys())
            && self.sources(recording).into_iter().all(is_current)
    }

    /// The addresses from which the SVM may load a recording's programs.
    fn sources(&self, recording: &Recording) -> Vec<Pubkey> {
        let mut sources = Vec::new();
        for (address, (account, _)) in &recording.accounts {
            if loading::is_loader(&account.owner) || self.loaded.contains_key(address) {
                sources.push(*address);
                sources.extend(data_address(account));
            }
        }
        sources
    }
}
