//! The search for violations: clusters of bare consensus machines in virtual time, under every kind of fault, and a
//! checker that watches what they send.
//!
//! ```text
//!   seed --> Scenario: stakes, Byzantine voters, partitions, crashes, delays
//!                |
//!   leaders' blocks, votes --> network --> Host: Consensus + disk --> votes, roots, confirmations --> Checker
//!                ^                              |                                                       |
//!                +---------- Reset -------------+                                                   Violation
//! ```
//!
//! There are no banks or signatures: a block is its parent and the votes that landed in it, and its bank hash
//! is the hash of that. So one core runs hundreds of slots of five nodes in some hundredths of a second, and thousands
//! of seeds in a minute. [`crate::World`] tests full validators under the same faults.

mod cause;
mod chain;
pub mod checker;
mod config;
mod draw;
mod ending;
mod exchange;
pub(crate) mod halt;
mod host;
mod journal;
mod outcome;
mod pace;
mod plan;
mod replay;
mod shreds;
#[cfg(test)]
mod transcript;
mod world;

pub use cause::Cause;
pub(crate) use checker::Checker;
pub use checker::{Violation, Voter};
pub use config::{ByzantineStake, VotesConfig};
pub use draw::{scenario, split_scenario};
pub use outcome::VotesOutcome;
pub(crate) use world::play_for_cause;
pub use world::{play, play_with_journal, run};
