//! Finding, weighing and remembering peers.

pub(crate) mod entrypoints;
pub(crate) mod peer_keeper;
pub(crate) mod peer_stake;
pub(crate) mod registry;
