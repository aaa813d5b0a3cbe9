//! The validator as one sans-I/O state machine that composes the protocols.
//!
//! # Design
//!
//! ```text
//!  datagrams --> gossip ----- votes -----------------------------+
//!            --> turbine ---- batches ------> replay -- banks --> consensus -- votes --> gossip, leaders
//!            --> gulfstream - transactions -> producer <-- slots ----+---- roots --> roots, storage
//!                                                +-- shreds --> turbine
//! ```
//!
//! [`Node`] is a [`Machine`](sundog_types::Machine): inputs go in, effects come out. The shell drives one with sockets,
//! threads and disks; the simulator drives many in virtual time. Nothing here waits, and nothing heavy runs here: work
//! leaves as [`Job`]s, writes as batches.
//!
//! Inside, each job has one owner, and `Node` only routes between them:
//!
//! | part | decides |
//! |---|---|
//! | `consensus/` | what to vote for, what is confirmed and rooted, and which slot to lead on which parent |
//! | `slot_clock/` | which slot it is, and how long to wait for a slow block |
//! | `machine_clock.rs` | when the clock that a machine's nodes share stops, because one of them is overdue |
//! | `producer/` | what goes into our block; it commands the PoH recorder |
//! | `replay/` | whether the blocks of others are valid; it holds the forks |
//! | `roots/` | when the root moves and is written |
//!
//! A [`Saboteur`] injects faults from outside, by changing the inputs and effects of a node.
//!
//! # Invariants
//! - Only the running consensus protocol has state.
//! - Parts read named policies, which boot derives from the chain's mode in `policies.rs`.
//! - A part reads a view of the others, and changes them only through effects. Gulf Stream is the exception: the producer
//!   borrows it to take transactions, and both the producer and the roots add to its timings.
//! - Votes are durable before they leave; a slot is durably marked as led before its first shred leaves.
//!
//! # What this crate does not know
//! Any protocol's rules: they live in the machines that it composes. Nor sockets, threads, clocks and files.

mod activity;
mod begun_blocks;
mod block_work;
mod boot;
mod boot_error;
mod checks;
mod cluster;
mod cluster_slot;
mod config;
mod consensus;
mod destake;
mod event;
pub mod failover;
mod fee_payer;
#[cfg(test)]
mod fixture;
mod job;
pub mod machine_clock;
mod node;
mod observer;
mod outbox;
mod policies;
mod ports;
mod producer;
mod readiness;
pub mod recovery;
pub mod rejoin;
mod replay;
mod restart;
mod roots;
mod saboteur;
mod scheduler;
mod skips;
mod slot_clock;
mod storage;
mod survey;
mod sync;
#[cfg(test)]
mod test_harness;
mod timing;
mod view;
mod waiting;

pub use activity::{Activity, Forwards};
pub use boot::{Boot, GossipSettings, SyncBounds, TowerPolicy, stored, version};
pub use boot_error::BootError;
pub use cluster_slot::ClusterSlot;
pub use config::{Restrictions, Voter};
pub use consensus::tower::{
    report::{fork_blocks, votes_of},
    vote_observer::VoteObserver,
};
pub use destake::{Destaked, Gone, destake};
pub use fee_payer::fee_payer_problem;
pub(crate) use job::ShredJob;
pub use job::{
    Done, Job,
    replay::{BlockStats, Replay, Replayed, Start, meta_of},
};
pub use node::Node;
pub use observer::Observer;
pub use ports::{Effect, Event, Input, Notice, transactions_batch};
pub use replay::{bank_forks::BankForks, progress::Frozen};
pub use restart::{RestartOrder, agree, blocks_above, prepare_rollback};
pub use saboteur::Saboteur;
pub use storage::{
    PURGE_ROWS,
    retention::{LEDGER_SLOTS_MIN, Retention},
};
pub use sundog_gulfstream::{TpuPeers, TpuRules};
pub use survey::{discard_unrooted, survey};
pub use timing::Timing;
pub use view::{Counters, Sample, View};
pub use waiting::OnlineStake;
