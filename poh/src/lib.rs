//! Proof of History: the hash chain, the recorder and entry verification.
//!
//! # Design
//!
//! ```text
//!  Start{hash, since}   +----------+  Tick{height, hash}
//! --------------------> |          | ---------------------> node: register, shred
//!  Record{mixins}       | Recorder |  Recorded{entries}
//! --------------------> |  (Chain) | ---------------------> node: commit, shred
//!  time                 |          |  Refused{why}
//! --------------------> +----------+ ---------------------> node: give back
//!
//!  entries of a block --> verify_ticks (cheap, first) --> verify_entries (parallel) --> execute
//! ```
//!
//! Each hash is the SHA-256 of the previous one, so the chain must be produced in sequence but can be verified in parallel.
//!
//! | step | code | in Agave |
//! |---|---|---|
//! | Reduce a batch of transactions to one hash. | [`mixin()`] | `hash_transactions` |
//! | Mix that hash into the chain. | [`Chain::record`] | `Poh::record` |
//! | Tick by the clock while we lead, or are about to. | [`Recorder`] | `PohRecorder`, `PohService` |
//! | Check a block's tick counts, which bound the work of the next step. | [`verify_ticks`] | `verify_ticks` |
//! | Recompute its hashes. | [`verify_entries`] | `EntrySlice::verify` |
//!
//! # Example
//! A leader records a transaction, and a follower verifies the entry.
//! ```
//! use solana_transaction::versioned::VersionedTransaction;
//! use sundog_poh::{Chain, mixin, next_hash};
//! use sundog_types::{Hash, entry::Entry};
//!
//! let transactions = vec![VersionedTransaction { signatures: vec![[7; 64].into()], ..Default::default() }];
//! let start = Hash::default();
//! let mut chain = Chain::new(start, Some(100));
//! chain.advance(29);
//! let record = chain.record(&mixin(&transactions)).unwrap();
//!
//! let entry = Entry { num_hashes: record.num_hashes, hash: record.hash, transactions };
//! assert_eq!(next_hash(start, &entry), entry.hash);
//!
//! // The entry used 30 of this tick's 100 hashes. Hashing stops in time for the tick.
//! chain.advance(1_000);
//! assert_eq!(chain.tick().unwrap().num_hashes, 70);
//! ```
//!
//! # Invariants
//! - The hashes between two ticks add up to `hashes_per_tick`, and the last one is always left for the tick.
//! - One call of the recorder does a bounded number of hashes and ticks.
//! - A record is only accepted into the slot and the generation it was meant for.
//! - Verification never makes more hashes than the block may hold.
//!
//! # What this crate does not know
//! Banks, leaders, shreds; what the transactions do; what time it is.

mod chain;
mod compat;
mod mixin;
mod ports;
mod recorder;
mod verify;

pub use chain::{Chain, Step};
pub use mixin::{mixin, mixin_of};
pub use ports::{RecorderConfig, RecorderEffect, RecorderInput, Refusal};
pub use recorder::{HASHES_PER_CALL_MAX, MIXINS_PER_RECORD_MAX, Metrics, Recorder, TICKS_PER_CALL_MAX};
pub use verify::{
    EntryFault, LOW_POWER_HASHES_PER_TICK_MAX, TickFault, TickPosition, hash_budget, next_hash, verify_entries,
    verify_tick_hash_count, verify_ticks,
};
