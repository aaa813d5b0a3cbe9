//! Gulf Stream: transaction ingress, deduplication, fee ordering and forwarding to leaders.
//!
// The README links these names to source files. The first definition wins, so rustdoc links them to the items.
//! [`ForwardingPolicy::select_leaders`]: crate::ForwardingPolicy::select_leaders
//! [`check_packets`]: crate::check_packets
//! [`Gulfstream`]: crate::Gulfstream
//! [`price()`]: crate::price()
//! [`Backlog`]: crate::Backlog
//!
#![doc = include_str!("../README.md")]
//!
//! # Example
//!
//! A leader verifies a client's transaction, and takes it for its block.
//!
//! ```
//! use solana_signer::Signer as _;
//! use solana_transaction::{Instruction, Transaction};
//! use sundog_gulfstream::{Effect, Gulfstream, GulfstreamConfig, Input, Source, check_packets};
//! use sundog_types::{Hash, Machine, Now, Pubkey, Slot, sign::Verifier, transaction::encode_transaction};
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
//! let results = check_packets(&packets, &Verifier::default());
//! leader.handle(now, Input::Checked { id, results }, &mut effects);
//! assert_eq!(leader.take(64, usize::MAX)[0].payer(), payer.pubkey());
//! ```

mod backlog;
pub mod bundles;
mod check;
mod container;
mod forwarding;
mod leaders;
mod machine;
mod metrics;
#[cfg(test)]
mod overload_tests;
mod pace;
mod policy;
mod ports;
mod price;
#[cfg(test)]
mod priority_tests;
mod retry_pool;
#[cfg(test)]
mod samples;
mod sigverify;
mod tracer;
mod vote_storage;

pub use backlog::{Backlog, SUBMISSIONS_MAX, VALID_BLOCKS};
pub use check::{VerifiedTransaction, check_packets, signature_of};
pub use container::BUFFER_MAX;
#[cfg(test)]
pub(crate) use container::HELD_SLOTS;
pub use machine::Gulfstream;
pub use metrics::{DropReason, Metrics};
pub use policy::{ForwardingPolicy, TpuPeers, TpuRules};
pub(crate) use ports::IngressConfig;
pub use ports::{Effect, GulfstreamConfig, Input, Port, Source, UNKNOWN_PEER};
pub use price::price;
pub(crate) use retry_pool::RETRY_SLOTS;
#[cfg(test)]
pub(crate) use sigverify::dedup::DEDUP_SLOTS;
pub(crate) use sigverify::queues::CHECK_BATCH_MAX;
pub use sigverify::queues::CHECKS_MAX;
pub use tracer::{Contest, MARKS_MAX, Mark, Outbid, Rejection, Step, TransactionTracer};
pub use vote_storage::VOTERS_MAX;
