//! The deterministic simulator and its invariant checker.
//!
//! # Design
//!
//! ```text
//!   queue (time, order) --> Node::handle --> effects --> network (delay, loss) / work (drawn duration) / disk --> queue
//!                 every delivered event --> running hash: the proof that a seed gives one history
//! ```
//!
//! Five simulations share that engine, each in its own folder. `world/` runs full validators, for which [`chaos`] draws
//! faults, and [`stress`] draws heavy load and slow hosts. The others run one protocol alone: [`votes`] for Tower BFT,
//! [`votor`] for Alpenglow, [`gossip`], and [`spread`] for Turbine. [`execution`] needs no engine: it runs only banks.
//!
//! # Invariants
//! - A seed gives one history, on every machine.
//! - After every input and timeout, the machine that handled it checks its own invariants.
//! - The invariant checker sees only what nodes send and report, and shares no code with them.
//!
//! # What this crate does not know
//! Real time, sockets and disks, and any protocol's rules but those that it checks.

pub mod chaos;
mod coverage;
mod cuts;
mod draw;
mod engine;
pub mod execution;
mod fake_signatures;
pub mod gossip;
mod invariants;
mod journal;
mod network;
pub mod page;
mod participants;
mod recovery;
pub mod search;
pub mod spread;
mod stakes;
mod streams;
pub mod stress;
mod tree;
pub mod votes;
pub mod votor;
mod work;
mod world;

pub use coverage::Coverage;
pub use engine::Play;
pub use invariants::panic_message;
pub use network::{Network, Port};
pub use participants::SHRED_VERSION;
pub use recovery::Recovery;
pub use world::{
    World,
    config::{OnViolation, Setup, WorldConfig, WrapStore},
    host::{Host, sync_fault::SyncFault},
    outcome::Outcome,
    stage::SimStage,
    wire::Sent,
};
