//! Starts a localnet as processes, and has the console that watches and commands any cluster.
//!
//! This crate is internal, and offers no API of its own.
//!
//! # Design
//!
//! Begin with [`start()`]. It resolves the [`flags`] into a [`spec`], prepares the [`directory`] and the [`ports`], and
//! runs the [`supervisor`]. That owns the processes, and embeds the [`console`], which watches and commands nodes. The
//! console also runs alone, for a cluster whose processes an engine owns.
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
mod clock_shift;
pub mod collecting;
pub mod console;
pub mod debugging;
pub mod directory;
pub mod embedded;
pub mod events;
pub mod flags;
pub mod genesis;
pub mod nodes;
pub mod ports;
pub mod predecessor;
pub mod process_group;
pub mod recording;
pub mod spec;
pub mod staking;
mod start;
pub mod supervisor;
#[cfg(test)]
mod tests;
pub mod transfer;

pub use directory::{
    cluster::{Cluster, ClusterNode},
    continues,
    layout::Layout,
};
pub use embedded::{
    conditions::{AnchorSetup, open_gateway},
    hosted,
    stage::LocalStage,
    stand_in,
    temporary::OwnLocalnet,
};
pub use flags::{
    FlagLine, StartArgs,
    test_validator::{is_called_as, is_called_as_test_validator},
};
pub use start::start;
pub use supervisor::{interrupt::Interrupt, launcher::STARTING_VARIABLE, ledgers::Ledgers};
