//! Banks and transaction execution with the SVM, plus genesis, snapshots and state sync.
//!
//! # Design
//!
//! ```text
//!  genesis --> Bank 0 --child--> Bank --child--> Bank        execute(&self) --> Executed
//!                 |                 \                          commit(&mut self, Executed)
//!                 |                  `--child--> Bank          register_tick, freeze --> hash
//!              root_batch                                      Arc::new(bank): read by all
//!                 v
//!          RootedAccounts (store + cache) <---- what no bank on the way down has changed
//! ```
//!
//! A [`Bank`] is the state of one fork after one block: the changes of the block, and a link to its parent. Executing
//! changes nothing, so a leader can have Proof of History accept an entry before it commits the result. Frozen banks
//! are shared and never change. When a bank is rooted, its changes and those of its parents go to the store, and the
//! links are cut. A bank that a reader still holds then undoes the later changes as it reads: `undo`.
//!
//! What would be slow, and how it is made fast:
//!
//! - Plain transfers do not need the SVM. `svm::fast_transfer` executes them, with the same outcome.
//! - Transactions run out of order and on several threads where `bank::footprint` shows that they cannot affect each
//!   other.
//! - The SVM reads a transaction through `svm::view`, which borrows it, and gets many transactions in each call.
//! - An account that a bank did not change may be in any of the unrooted banks below. `layers` finds it with an index
//!   over all of them. The status cache finds signatures in a similar way, with `runs`.
//! - A search for accounts reads only those that `index` lists under its key.
//! - Freezing a bank hashes only the accounts that the block changed: `lattice`.
//! - Account data is shared and never copied for reading. Compiled programs are shared by all banks.
//!
//! A chain follows the [`Rules`] of the Agave release that its genesis names. One bank serves all of them, and asks
//! feature gates where they differ. Each release's SVM stays behind the private module `svm`; no other module names its
//! types.
//!
//! # Invariants
//! - The hash of a bank depends only on its parent, its ticks and its transactions: not on threads, nor on how the
//!   transactions were split into batches.
//! - A batch is committed to the state it was executed on, or not at all.
//! - A frozen bank shows the same accounts wherever the root moves, or [`Bank::read`] says that it has expired.
//! - A transaction lands at most once on a fork.
//! - The stored bank changes only by [`Bank::root_batch`], so a restart finds either a complete bank or none.
//!
//! # What this crate does not know
//! Shreds, sockets, what votes mean for forks, who leads when, and whether a transaction's signatures are valid (except
//! in [`verify_signatures`]).

mod accounts;
pub mod bank;
pub mod blockhash_queue;
pub mod chain;
mod clock;
pub mod genesis;
mod index;
mod inflation;
pub mod lattice;
mod layers;
mod overlay;
mod precompiles;
mod retained;
pub mod rules;
mod runs;
mod shared_queue;
mod slot_history;
mod stakes;
pub mod state_sync;
mod status_cache;
mod svm;
mod transaction;
mod undo;

pub use accounts::RootedAccounts;
pub use bank::{
    Bank, DestakeError, Executed, MarkerError, Outcomes, RestoreError, Shortfall, Simulation, VoteAccount,
    destaking_blockhash, snapshot,
};
pub use genesis::GenesisConfig;
pub use inflation::InflationRate;
pub use rules::Rules;
pub use status_cache::{STATUS_BLOCKS_MAX, Status};
#[doc(inline)]
pub use svm::Quote;
pub use transaction::{message_hashes, verify_messages, verify_signatures};
pub use undo::{Expired, UNDO_BYTES_MAX};
