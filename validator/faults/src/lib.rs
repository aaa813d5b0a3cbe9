//! The faults that a node can be given, and the commands that name them.
//!
//! # Design
//!
//! ```text
//!   "lag 2 20 --for 5s" --> Order --> Network (all that is wrong now) --> Rules of each node: LinkFaults, NodeFaults
//!                             `-----> Timers --(when due)--> undone
//! ```
//!
//! A localnet and the simulator both keep a [`Network`], so a command means the same in both.
//!
//! # Invariants
//! - What a command prints reads back as the same command.
//! - When a fault's time is over, only that fault ends, and not one that has replaced it.
//!
//! # What this crate does not know
//! How a fault is brought about.

mod command;
mod diversion;
mod fault;
pub mod hard_fork;
mod link;
mod link_args;
mod network;
pub mod notation;
mod order;
mod outer_link;
mod region;
mod risk;
mod rules;
pub mod status;
mod target;
mod timers;

pub use command::{Act, FaultCommand, File};
pub use diversion::{Diversion, DiversionStep};
pub use fault::{Fault, Flaw, Flood, HOT_ACCOUNT, NodeFault, NodeFaults, Withheld};
pub use link::{End, Link, LinkOrder};
pub use link_args::Party;
pub use network::{Endpoint, Network};
pub use notation::{FEED, Span};
pub use order::Order;
pub use outer_link::{Direction, OuterLink, OuterLinkOrder};
pub use region::Region;
pub use rules::{Flow, LINE_BYTES_MAX, LinkFaults, PeerRules, Rules, RulesError};
pub use target::Target;
pub use timers::Timers;

/// Why a command cannot be read or carried out, with the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Refusal(pub String);

/// Returns a [`Refusal`] with this message.
#[macro_export]
macro_rules! refuse {
    ($($message:tt)*) => { return Err($crate::Refusal(format!($($message)*)).into()) };
}
