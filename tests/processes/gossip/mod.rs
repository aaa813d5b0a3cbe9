//! Gossip: peer discovery, the peer registry and spy nodes.

mod discovery;
mod peer_registry;
mod spy;
