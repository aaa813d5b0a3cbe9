//! Gulf Stream: transaction ingress, deduplication, fee ordering and forwarding to leaders.
//!
//! # Design
//!
//! ```text
//!  packets --> limits --> seen? --> lanes --> Effect::Check --> (pool runs `check`) --> Input::Checked
//!              (per peer) (bounded) (votes                                                   |
//!                                    first)                       leading, or leading soon   | otherwise
//!                                                        take() <-- Buffer, Ballots <--------+-------> Effect::Forward
//!                                                       (leader)    (best price first)       |         to the next two leaders
//!                                                                        taken by RPC: Submissions, until landed or expired
//! ```
//!
//! Nodes share no mempool: everybody knows who leads next, so a transaction goes straight there. [`check`] is the one
//! place where a packet becomes a [`VerifiedTransaction`]; it is pure, and the caller runs it on its pool.
//! [`Gulfstream`] is the machine around it.
//!
//! # Example
//!
//! A leader verifies a client's transaction, and takes it for its block.
//!
//! ```
//! use solana_signer::Signer as _;
//! use solana_transaction::{Instruction, Transaction};
//! use sundog_gulfstream::{Effect, Gulfstream, GulfstreamConfig, Input, Source, check};
//! use sundog_types::{Hash, Machine, Now, Pubkey, Slot, transaction::encode_transaction};
//!
//! let payer = solana_keypair::Keypair::new_from_array([7; 32]);
//! let call = Instruction::new_with_bytes(Pubkey::from([2; 32]), b"hello", Vec::new());
//! let transaction = Transaction::new_signed_with_payer(&[call], Some(&payer.pubkey()), &[&payer], Hash::default());
//! let packets = vec![encode_transaction(&transaction.into()).into()];
//!
//! let mut leader = Gulfstream::new(GulfstreamConfig::default(), Pubkey::from([1; 32]), [0; 32]);
//! let now = Now { mono_us: 0, unix_ms: 0 };
//! let mut effects = Vec::new();
//! leader.handle(now, Input::Leading { slot: Some(Slot::new(4)) }, &mut effects);
//! leader.handle(now, Input::Packets { source: Source::Client(None), packets }, &mut effects);
//!
//! // The caller verifies signatures, usually on a thread pool.
//! let Some(Effect::Check { id, packets }) = effects.pop() else { panic!("the packet needs a check") };
//! let results = packets.iter().map(|packet| check(packet)).collect();
//! leader.handle(now, Input::Checked { id, results }, &mut effects);
//! assert_eq!(leader.take(64, usize::MAX)[0].payer(), payer.pubkey());
//! ```
//!
//! # Invariants
//! - What RPC accepted is kept until it is in a confirmed block or can no longer land, or is lost for a counted reason.
//!   [`Backlog`] says how much more can be accepted.
//! - Only what [`check`] accepted is held, forwarded, or handed to the leader loop.
//! - What another node forwarded to this one is never forwarded again.
//! - Votes have their own lane, their own checks in flight and their own buffer: no flood of
//!   transactions can keep them out.
//! - Every table has a capacity, and says what is evicted or dropped when it is full.
//!
//! # What this crate does not know
//! Banks: whether a blockhash is still valid or a payer can pay. Sockets. Leaders beyond those that it is told.

mod backlog;
mod ballots;
mod buffer;
mod check;
mod compat;
mod dedup;
mod forward;
mod ingress;
mod lanes;
mod machine;
mod metrics;
#[cfg(test)]
mod overload_tests;
mod pace;
mod policy;
mod ports;
mod price;
#[cfg(test)]
mod samples;
mod submissions;
mod trail;

pub use backlog::{Backlog, VALID_BLOCKS};
pub use ballots::BALLOTS_MAX;
pub use buffer::{BUFFER_MAX, HELD_SLOTS};
pub use check::{INSTRUCTIONS_MAX, LOCKS_MAX, VerifiedTransaction, check, check_packet, check_packets};
pub use dedup::{SEEN_MAX, SEEN_SLOTS};
pub use ingress::{BUCKETS_MAX, IngressConfig};
pub use lanes::{CHECK_BATCH_MAX, CHECKS_MAX, CHECKS_RESERVED_FOR_VOTES, LANE_MAX, SUBMITTED_LANE_MAX, VOTE_LANE_MAX};
pub use machine::Gulfstream;
pub use metrics::{DropReason, Metrics};
pub use policy::{ForwardingPolicy, HOLD_SLOTS, LEADERS_FANOUT};
pub use ports::{Effect, GulfstreamConfig, Input, Source};
pub use price::{Price, price};
pub use submissions::{RETRY_SLOTS, SUBMISSIONS_MAX, signature_of};
pub use trail::{MARKS_MAX, Mark, Step, Trail};

#[doc(hidden)]
pub use compat::{HELD_FOR, RETRIES_MAX, RETRY_EVERY, SEEN_FOR};
