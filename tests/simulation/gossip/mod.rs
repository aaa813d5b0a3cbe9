//! Gossip: how values spread, and what nodes learn from them.

mod clock_skew;
mod floods;
mod gossip_evidence;
mod moving_peers;
mod propagation;
