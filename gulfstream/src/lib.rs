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
mod dedup;
mod forward;
mod ingress;
mod lanes;
mod machine;
mod metrics;
mod pace;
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
pub use forward::{HOLD_SLOTS, LEADERS_FANOUT};
pub use ingress::{BUCKETS_MAX, IngressConfig};
pub use lanes::{CHECK_BATCH_MAX, CHECKS_MAX, CHECKS_RESERVED_FOR_VOTES, LANE_MAX, SUBMITTED_LANE_MAX, VOTE_LANE_MAX};
pub use machine::Gulfstream;
pub use metrics::{DropReason, Metrics};
pub use ports::{Effect, GulfstreamConfig, Input, Source};
pub use price::{Price, price};
pub use submissions::{RETRY_SLOTS, SUBMISSIONS_MAX, signature_of};
pub use trail::{MARKS_MAX, Mark, Step, Trail};
