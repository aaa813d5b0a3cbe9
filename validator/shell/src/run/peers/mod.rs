//! Weighing and remembering peers.

pub mod peer_keeper;
pub mod peer_stake;
pub mod registry;
