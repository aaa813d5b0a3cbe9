//! Starts a localnet as processes, and supervises them.
//!
//! This crate is internal, and offers no API of its own.
//!
//! # Design
//!
//! Begin with [`start()`]. It resolves the [`flags`] into a [`spec`], prepares the [`directory`] and the [`ports`], and
//! runs the [`supervisor`]. That owns the processes, and embeds [`sundog_console`], which watches and commands the
//! nodes.
//!
//! ```text
//!   supervisor -- starts --> sundog validator (one process per node; killed if the supervisor dies)
//!        ^  control.json: a loopback port and a token
//!        +---- status | kill | stop | restart | pause | partition | heal | …   (from another terminal)
//! ```
//!
//! # Invariants
//! - A start changes no file and binds no port until its options are resolved, and never sees them afterwards.
//! - It speaks to nodes as any program could: by flags, RPC, signals, standard input, and files in their directories.
//!
//! # What this crate does not know
//! The node's code.

mod agave_lines;
mod binary;
pub mod collecting;
pub mod directory;
pub mod embedded;
pub mod flags;
pub mod genesis;
pub mod ports;
pub mod predecessor;
pub mod process_group;
pub mod spec;
pub mod staking;
mod start;
pub mod supervisor;
#[cfg(test)]
mod tests;

pub use directory::continues;
pub use embedded::{
    conditions::{AnchorSetup, open_gateway},
    hosted,
    stage::LocalStage,
    stand_in,
    supplies::Supplies,
    temporary::OwnLocalnet,
};
pub use flags::{
    FlagLine, StartArgs,
    test_validator::{is_called_as, is_called_as_test_validator},
};
pub use start::start;
pub use supervisor::{
    launcher::{CLUSTER_VARIABLE, STARTING_VARIABLE},
    ledgers::Ledgers,
};
