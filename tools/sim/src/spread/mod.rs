//! Turbine alone, among thousands of nodes: real [`Turbine`](sundog_turbine::Turbine) machines, real shreds, real
//! repair, in one thread and in virtual time. What a node would do with a block (execute it, vote) is left out.
//!
//! ```text
//!   leader: Broadcast input -> Turbine -+                 +-> Turbine -> Send, SendRepair, SendServed -+
//!                                       +-> queue by ms --+-> Actor (hostile) -> Sending --------------+--> loss, delay
//!                                       |                                                              |
//!                                       +--------------------------------------------------------------+
//!   Verify, Recover: done at once, and once for all nodes that ask the same
//!   Store: which shreds, not their bytes: those are shared (shreds.rs)
//! ```
//!
//! [`measure`] sends blocks through a world and makes a row of the table in `docs/protocol/measurements.md`.
//!
//! # Hostile runs
//!
//! 1. Make a [`SpreadWorld`] from a [`SpreadConfig`]. `note_copies: true` counts what nodes forward.
//! 2. Make blocks: [`SpreadWorld::block`] makes the FEC sets of a slot's leader, and a different [`Block::version`]
//!    makes another version of the block. Change or drop shreds as you like.
//! 3. Send them: [`SpreadWorld::publish`] sends a set down its trees, like an honest leader. [`SpreadWorld::hand_out`]
//!    sends any datagrams to any nodes' TVU: two versions to disjoint parts, floods, forgeries, garbage.
//! 4. Replace nodes: [`SpreadWorld::replace`] puts an [`Actor`] in a node's place. It receives what the node would,
//!    ticks every 10 ms, and sends what it likes. With [`Actor::also_honest`] the node's machine keeps running beside
//!    it.
//! 5. Let time pass: call [`SpreadWorld::input_all`] with the slot of the clock once per slot, and with slots that votes
//!    tell of, and [`run_for`](crate::Play::run_for) or [`run_looking`](crate::Play::run_looking).
//! 6. Look at the results: `world.hosts[n].reports` (complete, dead, duplicates with proofs), `.turbine.metrics()`,
//!    `.turbine.held_bytes()`, `.traffic`, and [`SpreadWorld::copies`], which counts how often a node sent a shred to a
//!    child (at most once each).

mod actor;
mod config;
mod host;
mod measure;
pub(crate) mod shreds;
mod table;
mod world;

pub use actor::{Actor, Datagram, Sending};
pub use config::{Block, SpreadConfig};
pub(crate) use host::Contradiction;
pub use host::{Completed, SpreadHost, Traffic};
pub use measure::{Plan, Row, measure};
pub use table::{COLUMNS, MARKERS};
pub use world::SpreadWorld;
