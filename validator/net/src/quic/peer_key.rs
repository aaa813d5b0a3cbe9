//! How the limits of a QUIC port tell its peers apart.

use std::net::SocketAddr;
use sundog_types::Pubkey;

/// What the limits count as one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum PeerKey {
    Identity(Pubkey),
    /// Under Agave's rules, an unstaked sender is known by its address, because identities cost nothing.
    Host(SocketAddr),
}
