//! Shared types: slots, entries, shreds, stakes, the leader schedule and the `Machine` trait.
//!
//! # Design
//!
//! ```text
//!            bytes                    values                      decisions
//!  wire ----------------> Shred, Entry, Vote, Peer ----> Machine::handle(now, input, out) ----> effects
//!            (parsed once, here)      (this crate)              (the protocol crates)
//! ```
//!
//! Everything that two protocol crates both need is vocabulary and lives here, so that no protocol
//! crate has to import its sibling. The most important item is [`Machine`]: protocols are values,
//! time and randomness come in as arguments, and everything that must happen in the world leaves as
//! an effect.
//!
//! # Invariants
//! - Nothing here opens a socket, reads a clock, starts a thread or touches a file.
//! - A length that comes from the wire never drives an allocation.
//! - A slot is not an epoch is not a tick height: positions on different axes have different types.
//!
//! # What this crate does not know
//! Any protocol's rules: who may vote, what is retransmitted, when to repair.

pub mod alpenglow;
pub mod block;
pub mod bounded;
pub mod compact;
mod consensus_kind;
pub mod consensus_report;
pub mod cost;
pub mod entry;
pub mod executed;
mod hard_forks;
pub mod header;
pub mod health;
pub mod machine;
pub mod metrics;
mod mutex;
pub mod payments;
pub mod peer;
pub mod peer_list;
pub mod ping;
mod position;
pub mod quote;
pub mod rate;
pub mod read;
pub mod reasons;
pub mod sbpf;
pub mod schedule;
pub mod search;
pub mod shred;
mod sol;
pub mod stages;
mod stake_threshold;
pub mod stakes;
pub mod store;
pub mod transaction;
pub mod usage;
pub mod vote;

pub use consensus_kind::ConsensusKind;
pub use hard_forks::HardForks;
pub use machine::{Effects, Machine, Now};
pub use mutex::lock;
pub use position::{Delta, Epoch, FecSetIndex, RpcSlot, ShredIndex, Slot, TickHeight};
pub use sol::{LAMPORTS_PER_SOL, Sol, SolError};
pub use solana_address::Address as Pubkey;
pub use solana_hash::Hash;
pub use solana_signature::Signature;
pub use stake_threshold::StakeThreshold;
pub use sundog_crypto::{bls, kernel, sign};
