//! The addresses that we are willing to send to: Agave's `SocketAddrSpace`.
//!
//! A peer can advertise any address. Without this filter, it could direct our packets into our own private network.

use crate::wire::contact::{ContactInfo, usable};
use std::net::{IpAddr, SocketAddr};
use sundog_types::ping::NodeAddress;

/// Which addresses we talk to at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressSpace {
    /// No loopback addresses, and no private IPv4 addresses.
    Public,
    /// Loopback and private addresses too, for a cluster on one machine or one LAN.
    Private,
}

impl AddressSpace {
    pub(crate) const fn new(allow_private: bool) -> Self {
        if allow_private { Self::Private } else { Self::Public }
    }

    /// Whether we may send to this address.
    #[must_use]
    pub fn allows(self, address: &SocketAddr) -> bool {
        // Use the canonical form, or `::ffff:127.0.0.1` would pass for a public address.
        let is_private = match address.ip().to_canonical() {
            IpAddr::V4(ip) => ip.is_loopback() || ip.is_private(),
            IpAddr::V6(ip) => ip.is_loopback(),
        };
        usable(address) && (self == Self::Private || !is_private)
    }
}

/// The identity and gossip address in a contact info, if we may send to that address.
#[must_use]
pub(crate) fn gossip_node(contact: &ContactInfo, space: AddressSpace) -> Option<NodeAddress> {
    let address = contact.gossip().filter(|address| space.allows(address))?;
    Some((contact.from, address))
}
