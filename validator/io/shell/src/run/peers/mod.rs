//! Finding, weighing and remembering peers.

pub(crate) mod entrypoints;
pub mod peer_keeper;
pub mod peer_stake;
pub mod registry;
