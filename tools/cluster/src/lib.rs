//! Starts a localnet as processes, and injects faults on request.
//!
//! # Design
//!
//! ```text
//!   up (this process) -- starts --> sundog validator (one process per node; ends when its stdin closes)
//!        ^  control.json: a loopback port and a token
//!        +---- status | kill | stop | restart | pause | partition | heal | …   (from another terminal)
//! ```
//!
//! # Invariants
//! - It speaks to nodes as any program could: by flags, RPC, signals, standard input, and files in their directories.
//!
//! # What this crate does not know
//! The node's code.

mod commands;
#[doc(hidden)]
pub mod compat;
mod directory;
mod embedded;
#[doc(hidden)]
pub mod events;
mod flags;
pub mod genesis;
mod staking;
mod status;
mod supervisor;
pub mod surfpool;
#[cfg(test)]
mod tests;

pub use commands::{explain, features, localnet::run, member, monitor, page, shortcuts};

pub use directory::{
    cluster::{Cluster, ClusterNode},
    continues,
    layout::Layout,
};
pub use embedded::{stage::LocalStage, temporary::OwnLocalnet};
pub use flags::{
    localnet::LocalnetArgs,
    test_validator::{is_called_as, is_called_as_test_validator},
};
pub use supervisor::{
    hard_fork::{Ledgers, Survey},
    interrupt::Interrupt,
};
#[doc(hidden)]
pub use {
    commands::{mechanisms, set_identity::SetIdentityArgs},
    compat::start_gateway,
    embedded::{
        conditions::{AnchorSetup, open_gateway},
        flag_line::FlagLine,
        hosted, stand_in,
    },
};
