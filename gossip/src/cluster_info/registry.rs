//! Derives the peer list from the CRDS table, for Turbine, repair and the rest of the node.
//!
//! The list is an immutable snapshot that its readers share. Rebuilding it reads every contact info, so inserts only
//! mark it as outdated, and the next gossip round does the work.

use crate::{ping::AddressSpace, table::Table};
use std::{sync::Arc, time::Duration};
use sundog_types::{Now, Pubkey, peer::Peer};

/// The shortest time between refreshes for [`Outdated::Seen`]. In a large cluster, heartbeats arrive in every round.
const HEARTBEAT_REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The nodes with our shred version, including this one, sorted by identity.
pub(crate) struct Registry {
    peers: Arc<Vec<Peer>>,
    space: AddressSpace,
    outdated: Outdated,
    refreshed_at: Now,
}

/// How much of the peer list is out of date, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outdated {
    /// The list is current.
    No,
    /// Only a peer's `last_seen` or `lowest_slot` has changed, which can wait.
    Seen,
    /// A peer has joined or left, or its addresses or stake have changed.
    Peers,
}

impl Registry {
    /// Serves `peers` until the first refresh. Later lists omit the addresses outside `space`.
    #[must_use]
    pub(crate) const fn new(space: AddressSpace, now: Now, peers: Arc<Vec<Peer>>) -> Self {
        Self {
            peers,
            space,
            outdated: Outdated::Peers,
            refreshed_at: now,
        }
    }

    /// The list as of the last [`Self::refresh`].
    #[must_use]
    pub(crate) const fn peers(&self) -> &Arc<Vec<Peer>> {
        &self.peers
    }

    /// Marks the list as out of date.
    pub(crate) fn outdate(&mut self, level: Outdated) {
        self.outdated = self.outdated.max(level);
    }

    /// Returns a new list if one is due.
    pub(crate) fn refresh(&mut self, now: Now, table: &Table, shred_version: u16) -> Option<Arc<Vec<Peer>>> {
        let peers = match self.outdated {
            Outdated::Peers => table
                .origins()
                .filter_map(|id| self.read_peer(now, id, table, shred_version))
                .collect(),
            Outdated::Seen if now.since(self.refreshed_at) >= HEARTBEAT_REFRESH_INTERVAL => self.with_heartbeats(table),
            Outdated::Seen | Outdated::No => return None,
        };

        self.peers = Arc::new(peers);
        self.outdated = Outdated::No;
        self.refreshed_at = now;
        Some(self.peers.clone())
    }

    fn read_peer(&self, now: Now, identity: &Pubkey, table: &Table, shred_version: u16) -> Option<Peer> {
        let contact = table
            .contact(identity)
            .filter(|contact| contact.shred_version == shred_version)?;
        Some(Peer {
            identity: *identity,
            addresses: contact.sockets_if(|address| self.space.allows(address)),
            stake: table.stake(identity),
            last_seen: table.seen(identity).unwrap_or(now),
            shred_version,
            version: contact.version,
            outset_us: contact.outset,
            lowest_slot: table.lowest_slot(identity),
        })
    }

    /// Updates a copy of the list without reading any addresses again, which would be most of an idle node's work.
    fn with_heartbeats(&self, table: &Table) -> Vec<Peer> {
        let mut peers = self.peers.to_vec();
        for peer in &mut peers {
            peer.last_seen = table.seen(&peer.identity).unwrap_or(peer.last_seen);
            peer.lowest_slot = table.lowest_slot(&peer.identity);
        }
        peers
    }

    /// The memory of the current list, in bytes. Older lists that readers still hold are not counted.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        self.peers.capacity() * size_of::<Peer>()
    }
}
