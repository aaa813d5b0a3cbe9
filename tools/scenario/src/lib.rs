//! Scenario files: parsing, running, checking and shrinking, with a library of failures.
//!
//! # Design
//!
//! ```text
//!   file --> Scenario --> play --- verbs, transfers ---> Stage (a localnet, or the simulator)
//!                          ^  `--> Report                  |
//!                          `------ rules <-- Picture <-- notes
//! ```
//!
//! # Invariants
//! - Steps and rules are the same code on every stage.
//! - A rule that was not checked is never reported as held.
//! - A file names no program and no path. It can only refer to the command and the builds that its user supplies.
//! - A run that ends with a halted cluster fails, unless its file allows that.
//!
//! # What this crate does not know
//! Nodes, processes and clocks.

mod action;
mod always;
mod balance;
mod cheating;
mod check;
mod client;
mod command;
mod consensus;
mod facts;
mod file;
mod forks;
mod halt;
mod measures;
mod operation;
mod picture;
mod play;
mod protocol;
mod read;
mod report;
mod rule;
mod runs;
mod scan;
mod shrink;
mod stage;
mod story;

pub use action::Action;
pub use cheating::{Activation, Cheating};
pub use command::CommandEvent;
pub(crate) use command::CommandStep;
pub use consensus::{Consensus, Without};
pub use file::{At, Cluster, Load, Rules, Scenario, Sim, Step};
pub use halt::NO_HALT;
pub use measures::{Measures, Period};
pub use operation::{Identity, Operation, Reference, Restart, Setup, key_and_value};
pub use play::play;
pub use protocol::Protocol;
pub use read::FileError;
pub use report::{Broken, Check, Report, Transfers, Verdict, junit};
pub use rule::{NO_BROKEN_LOCKOUT, NO_NODE_FAILS, NO_TWO_ROOTS, RECOVERS, Rule};
pub(crate) use runs::NO_COMMAND_FAILS;
pub use shrink::shrink;
pub use stage::{Level, Life, Sending, Stage};
