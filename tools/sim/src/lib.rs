//! The deterministic simulator and its invariant checker.
//!
//! # Design
//!
//! ```text
//!   queue (time, order) --> Node::handle --> effects --> network (delay, loss) / work (drawn duration) / disk --> queue
//!                 every delivered event --> running hash: the witness that a seed gives one history
//! ```
//!
//! # Invariants
//! - A seed gives one history, on every machine.
//! - After every input and timeout, the machine that handled it checks its own invariants.
//! - The judge sees only what nodes send and report, and shares no code with them.
//!
//! # What this crate does not know
//! Real time, sockets and disks, and any protocol's rules but those that the judge checks.

mod bulk;
mod bundles;
mod cast;
pub mod chaos;
mod clock;
mod compat;
mod config;
mod coverage;
mod cuts;
mod disk;
mod draw;
mod engine;
mod event;
mod faults;
mod film;
mod fork;
pub mod gossip;
mod halt;
mod hard_fork;
mod host;
mod invariants;
mod judge;
mod links;
mod load;
mod maps;
mod marks;
mod network;
mod outcome;
mod packets;
pub mod page;
mod recovery;
pub mod search;
pub mod spread;
mod stage;
mod stakes;
mod stamps;
mod tree;
mod verbs;
pub mod votes;
pub mod votor;
mod wire;
mod work;
mod world;

pub use cast::SHRED_VERSION;
pub use config::{OnViolation, WorldConfig};
pub use coverage::Coverage;
pub use engine::Play;
pub use fork::Fault;
pub use host::Host;
pub use links::SyncFault;
pub use marks::Marks;
pub use network::{Network, Port};
pub use outcome::{NodeOutcome, Outcome};
pub use recovery::Recovery;
pub use stage::SimStage;
pub use stamps::StampingSigner;
pub use wire::{Sent, Wire};
pub use world::{Setup, World};
