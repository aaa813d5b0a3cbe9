//! The list of peers that the rest of the node works with.

use crate::{table::Table, wire::contact::usable};
use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};
use sundog_types::{Now, Pubkey, peer::Peer};

/// Which addresses we talk to at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressSpace {
    /// Only addresses that can be reached from everywhere.
    Public,
    /// Also loopback and private ones: a cluster on one machine or in a home network.
    Private,
}

impl AddressSpace {
    pub(crate) const fn new(allow_private: bool) -> Self {
        if allow_private { Self::Private } else { Self::Public }
    }

    /// Whether we may send to this address.
    #[must_use]
    pub fn allows(self, address: &SocketAddr) -> bool {
        // An IPv4 address mapped to IPv6 is treated as IPv4.
        let local = match address.ip().to_canonical() {
            IpAddr::V4(ip) => ip.is_loopback() || ip.is_private(),
            IpAddr::V6(ip) => ip.is_loopback(),
        };
        usable(address) && (self == Self::Private || !local)
    }
}

/// How much of the list of peers is out of date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outdated {
    /// Nothing.
    No,
    /// Only the times when nodes were last seen.
    Seen,
    /// Which peers there are, their addresses, or their stakes.
    Peers,
}

/// The list of peers, ourselves included, by identity.
pub struct Registry {
    peers: Arc<Vec<Peer>>,
    space: AddressSpace,
    outdated: Outdated,
    refreshed: Now,
}

/// How often, at most, the list is renewed when only the times of last sight changed.
const SEEN_EVERY: std::time::Duration = std::time::Duration::from_secs(1);

impl Registry {
    /// Starts with these peers.
    #[must_use]
    pub const fn new(space: AddressSpace, now: Now, peers: Arc<Vec<Peer>>) -> Self {
        Self { peers, space, outdated: Outdated::Peers, refreshed: now }
    }

    /// Bytes held, at most. Earlier lists that others still hold are not counted.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.peers.capacity() * size_of::<Peer>()
    }

    /// Notes that the list is out of date.
    pub fn outdate(&mut self, how: Outdated) {
        self.outdated = self.outdated.max(how);
    }

    /// The list as of the last [`Self::refresh`].
    #[must_use]
    pub const fn peers(&self) -> &Arc<Vec<Peer>> {
        &self.peers
    }

    /// Rebuilds the list from the table if that is due, and returns the new list.
    pub fn refresh(&mut self, now: Now, table: &Table, shred_version: u16) -> Option<Arc<Vec<Peer>>> {
        let due = match self.outdated {
            Outdated::No => false,
            Outdated::Seen => now.since(self.refreshed) >= SEEN_EVERY,
            Outdated::Peers => true,
        };
        if !due {
            return None;
        }
        let all = std::mem::replace(&mut self.outdated, Outdated::No) == Outdated::Peers;
        self.refreshed = now;
        self.peers = Arc::new(if all { self.list(now, table, shred_version) } else { self.sighted(table) });
        Some(self.peers.clone())
    }

    /// Everybody in the table who is on our chain.
    fn list(&self, now: Now, table: &Table, shred_version: u16) -> Vec<Peer> {
        let peer = |node: &Pubkey| {
            let info = table.contact(node)?;
            (info.shred_version == shred_version).then(|| Peer {
                identity: *node,
                addresses: info.sockets_if(|address| self.space.allows(address)),
                stake: table.stake(node),
                last_seen: table.seen(node).unwrap_or(now),
                shred_version,
                version: info.version,
                outset_us: info.outset,
                lowest_slot: table.lowest_slot(node),
            })
        };
        table.origins().filter_map(peer).collect()
    }

    /// The same peers as before, with updated times of last sight. In a large cluster some node is seen all the time,
    /// and reading all addresses again would be most of a quiet node's work.
    fn sighted(&self, table: &Table) -> Vec<Peer> {
        let mut peers = Vec::clone(&self.peers);
        for peer in &mut peers {
            peer.last_seen = table.seen(&peer.identity).unwrap_or(peer.last_seen);
            peer.lowest_slot = table.lowest_slot(&peer.identity);
        }
        peers
    }
}
