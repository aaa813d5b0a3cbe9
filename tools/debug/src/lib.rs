//! Traces transactions through their programs: call stacks, source lines, profiles and coverage.
//!
//! # Design
//!
//! ```text
//!  node --Recording--> second execution --steps--+--> failure     where it stopped, or made its error
//!                                                +--> profile     every compute unit, by call stack
//!  workspace --ELF with the same code--> Symbols-+--> divergence  where another execution branched off
//! ```
//!
//! Nodes only retain the state that each transaction saw. The process that asks for a [`Report`] fetches that state and
//! executes the transaction again, so a trace never competes with consensus inside a node, and no node reads a source file.
//!
//! [`coverage`] traces every transaction of a suite, and [`compare`] replays each with other gates or another build.
//!
//! # Invariants
//! - A profile adds up to the compute units of the traced execution.
//! - Symbols are used only if their file has the deployed code, byte for byte.
//! - A source file is read only if it is inside the workspace, and a build in that workspace names it or its crate.
//!
//! # What this crate does not know
//! How nodes are reached, which fork won, and how a report is displayed.

pub mod compare;
mod constraints;
pub mod coverage;
mod divergence;
mod elf;
mod evidence;
mod failure;
mod fields;
mod flow;
mod line_tables;
mod logged;
mod nodes;
mod origin;
mod profile;
mod project_files;
mod recent_gates;
pub mod report;
mod sources;
mod steps;
mod symbols;
mod traced;
mod workspace;

pub use nodes::trace;
pub use report::Report;
pub use symbols::{Frame, Symbols};
pub use workspace::{BUILD_COMMAND, Found, Workspace};
