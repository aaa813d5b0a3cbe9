//! The sender of a shred, as far as the transport can tell.

use std::net::SocketAddr;
use sundog_types::Pubkey;

/// The node that sent us a shred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sender {
    /// A peer, authenticated by its connection.
    Peer(Pubkey),
    /// A sender that claims to be at this address, as in UDP packets. Nothing proves it.
    Address(SocketAddr),
}
