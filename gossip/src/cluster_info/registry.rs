//! Derives the peer list from the CRDS table, for Turbine, repair and the rest of the node.
//!
//! The list is an immutable snapshot that its readers share. Rebuilding it reads every contact info, so inserts only
//! mark it as outdated, and the next gossip round does the work.

use crate::{ping::AddressSpace, table::Table};
use std::{sync::Arc, time::Duration};
use sundog_types::{Now, Pubkey, peer::Peer};

/// The shortest time between refreshes for [`Refresh::Eventually`]. In a large cluster, every round brings heartbeats:
/// contact infos in which only the wallclock has changed.
const HEARTBEAT_REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The nodes with our shred version, including this one, sorted by identity.
pub(crate) struct Registry {
    peers: Arc<Vec<Peer>>,
    space: AddressSpace,
    pending: Refresh,
    refreshed_at: Now,
}

/// How soon the peer list must be refreshed, from least to most urgent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refresh {
    /// The list is current.
    NotNeeded,
    /// Only a peer's `last_seen` or `lowest_slot` has changed, which can wait for [`HEARTBEAT_REFRESH_INTERVAL`].
    Eventually,
    /// A peer has joined or left, or its addresses or stake have changed.
    NextRound,
}

impl Registry {
    /// Serves `peers` until the first refresh. Later lists omit the addresses outside `space`.
    #[must_use]
    pub(crate) const fn new(space: AddressSpace, now: Now, peers: Arc<Vec<Peer>>) -> Self {
        Self {
            peers,
            space,
            pending: Refresh::NextRound,
            refreshed_at: now,
        }
    }

    /// The list as of the last [`Self::refresh`].
    #[must_use]
    pub(crate) const fn peers(&self) -> &Arc<Vec<Peer>> {
        &self.peers
    }

    /// Marks the list as out of date. The most urgent request since the last refresh counts.
    pub(crate) fn request_refresh(&mut self, when: Refresh) {
        self.pending = self.pending.max(when);
    }

    /// Returns a new list if one is due.
    pub(crate) fn refresh(&mut self, now: Now, table: &Table, shred_version: u16) -> Option<Arc<Vec<Peer>>> {
        let peers = match self.pending {
            Refresh::NextRound => table
                .origins()
                .filter_map(|id| self.read_peer(now, id, table, shred_version))
                .collect(),
            Refresh::Eventually if now.since(self.refreshed_at) >= HEARTBEAT_REFRESH_INTERVAL => {
                self.with_heartbeats(table)
            }
            Refresh::Eventually | Refresh::NotNeeded => return None,
        };

        self.peers = Arc::new(peers);
        self.pending = Refresh::NotNeeded;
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
