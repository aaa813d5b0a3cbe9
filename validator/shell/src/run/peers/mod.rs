//! Background tasks that track peers: their addresses, stakes and latest votes.

pub(crate) mod entrypoints;
pub(crate) mod peer_keeper;
pub(crate) mod peer_stake;
pub(crate) mod registry;
