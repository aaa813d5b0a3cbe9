//! One transaction's path through Gulf Stream, Proof of History, Turbine, gossip and consensus.
//!
//! ```text
//!   Gulf Stream's marks --.
//!   the ledger -----------+--> each node's report --> Journey --> `trace`, `explain`, the dashboard
//!   the VoteLog ----------'
//! ```

mod block_steps;
mod entries;
mod forward_steps;
mod journey;
mod queue;
mod report;
mod shred_steps;
mod step;
#[cfg(test)]
mod tests;
mod validity;
mod vote_log;
mod vote_steps;

pub use entries::{PohEntry, PohPosition, PohSlot};
pub use journey::{Journey, Status};
pub use queue::{LeaderQueue, QueueReason};
pub use step::{Fork, ForkOutcome, Mechanism, Names, Step, Tone, counted, grouped};
pub use validity::{Invalid, rank_poh_answers};
pub use vote_log::{BlockVotes, Milestone, Record, Route, VoteKind, VoteLog};
