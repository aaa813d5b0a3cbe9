//! Watches and commands any cluster, whoever owns its processes.
//!
//! This crate is internal, and offers no API of its own.
//!
//! # Design
//!
//! One process looks after a cluster: a localnet's supervisor, or `sundog console` for nodes that an engine owns. It takes
//! the [`claim`] on a directory, describes the [`cluster`] there, and serves the dashboard from a [`hub`]. Every other
//! command reads that description. It then queries the [`nodes`] itself, or sends a request over the [`control`] connection.
//!
//! ```text
//!   command -- reads --> cluster.json <-- writes -- supervisor or console -- fault rules --> nodes
//!      `------ control.json: a loopback port and a token ---^    `- Hub <------ notes --------'
//! ```
//!
//! Begin with [`remote::run`], which is `sundog console`, and finds its nodes through gossip. A supervisor embeds the same
//! parts, and lists the nodes that it has started. [`staking`] needs neither, only an RPC URL and the keys.
//!
//! # Invariants
//! - At most one localnet or console runs in a directory.
//! - A request is carried out only if it has the token in `control.json`.
//! - It never starts or signals a node's process.
//!
//! # What this crate does not know
//! The node's code, a localnet's options and plan, and how a genesis is made.

mod address;
mod airdrop_button;
pub mod claim;
pub mod clock_shift;
pub mod cluster;
pub mod control;
pub mod debugging;
pub mod events;
pub mod faucet;
pub mod hub;
mod interrupt;
mod layout;
mod link_button;
pub mod nodes;
pub mod orders;
pub mod recording;
mod relay;
pub mod remote;
mod saturation;
pub mod server;
pub mod staking;
pub mod transfer;
mod transfer_button;
pub mod workspace;

pub use address::address;
pub use interrupt::Interrupt;
pub use layout::Layout;
