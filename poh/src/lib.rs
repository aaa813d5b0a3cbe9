//! Proof of History: the hash chain, the recorder and entry verification.
//!
// The README links these names to source files. The first definition wins, so rustdoc links them to the items.
//! [`mixin()`]: crate::mixin()
//! [`Chain::record`]: crate::Chain::record
//! [`Recorder`]: crate::Recorder
//! [`verify_ticks`]: crate::verify_ticks
//! [`verify_entries`]: crate::verify_entries
//!
#![doc = include_str!("../README.md")]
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

mod chain;
mod mixin;
mod ports;
mod recorder;
mod verify;

pub use chain::{Chain, Step};
pub use mixin::{mixin, mixin_of};
pub use ports::{RecorderConfig, RecorderEffect, RecorderInput, Refusal};
pub use recorder::{Metrics, Recorder};
pub use verify::{
    EntryFault, TickPosition, hash_budget, next_hash, verify_entries, verify_tick_hash_count, verify_ticks,
};
