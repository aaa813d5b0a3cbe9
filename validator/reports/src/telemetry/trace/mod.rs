//! One transaction's path through Gulf Stream, Proof of History, Turbine, gossip and consensus.
//!
//! ```text
//!   Gulf Stream's marks --.
//!   the ledger -----------+--> each node's report --> Journey --> `trace`, `explain`, the dashboard
//!   the VoteLog ----------'
//! ```

mod block_steps;
mod forward_steps;
mod journey;
mod outcome;
mod page;
mod report;
mod shred_steps;
mod step;
#[cfg(test)]
mod tests;
mod vote_log;
mod vote_steps;

pub use journey::{Journey, Status};
pub use outcome::Outcome;
pub use step::{Fork, ForkOutcome, Mechanism, Names, Step, Tone, counted};
pub use vote_log::{Record, VoteLog};
