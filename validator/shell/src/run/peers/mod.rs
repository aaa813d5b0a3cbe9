//! Finding, weighing and remembering peers.

pub mod joining;
pub mod peer_keeper;
pub mod peer_stake;
pub mod spy;
