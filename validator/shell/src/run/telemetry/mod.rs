//! Metrics, events and diagnostic pages. Nothing here changes the node.

pub mod delivery;
mod delta;
pub mod explain;
pub(crate) mod explorer;
pub(crate) mod exposition;
mod gossip_messages;
pub mod mechanisms;
pub mod metrics;
pub mod notes;
pub mod numbers;
pub mod pages;
mod poh;
pub mod pushes;
pub mod shreds;
pub mod trace;
pub mod written;
