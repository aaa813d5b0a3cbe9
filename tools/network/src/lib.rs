//! Simulates consensus and Turbine on a cluster of mainnet's size and shape.
//!
//! # Design
//!
//! ```text
//!  leader --> Turbine (real trees) --> Blocks (received, replayed) --> a real Tower or Votor for each validator
//!     ^              |                                                       | votes, certificates
//!     |              +------------> Links (bandwidth, delay, loss) <---------+
//!     +--------------------------- resets, ready parents --------------------+
//! ```
//!
//! A thousand validators exchange five million packets in a slot, which is too many for the event queue of
//! `sundog-sim`. Here time advances in whole milliseconds, a packet is a few bytes in that millisecond's bucket, and each
//! shred's tree is drawn once for all nodes. `docs/protocol/measurements.md` describes the model and how it was checked.
//!
//! # Invariants
//! - The same plan and cluster give the same outcome.
//! - Only a validator's own consensus machine decides its votes, and what it has confirmed and finalized.
//! - Every run ends, even if the cluster stalls.
//!
//! # What this crate does not know
//! Files, transactions, banks, signatures and Byzantine behavior.

mod alpenglow;
mod blocks;
mod calendar;
mod cluster;
mod leaders;
mod links;
pub mod mainnet;
mod outcome;
mod plan;
mod run;
mod sample;
#[cfg(test)]
mod tests;
mod tower;
mod turbine;
mod world;

pub use cluster::{Cluster, Geography, Region, Validator};
pub use outcome::{Latency, Outcome, RegionShare};
pub use plan::{Erasure, Plan, Protocol};
pub use run::run;
pub use sample::Sample;
