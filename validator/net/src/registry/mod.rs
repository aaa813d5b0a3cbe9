//! The live facts about each peer, and the limit on connected peers (protocol/turbine.md#peer-limit).
//!
//! ```text
//!  gossip's peers, votes --> +--------------+ --> list: REST, `sundog gossip`
//!  QUIC handshakes, shreds > | PeerRegistry | --> leases: which connections may stay open
//!                            +--------------+
//! ```
//!
//! An *admitted* peer is one that counts toward the limit, because it has a Turbine connection or we are about to dial
//! it. Each connection holds a *lease*, its permission to stay open, which is revoked when its peer is evicted.
//!
//! The network threads update the registry, and reading it never involves the node's thread. Without a limit, no packet
//! touches it: a connection reports when it opens, and at most once a second after that.

mod admission;
#[cfg(test)]
mod tests;

pub(crate) use admission::Lease;

use admission::{Admission, Rank};
use arc_swap::ArcSwap;
use dashmap::DashMap;
use std::{
    cmp::Reverse,
    collections::HashSet,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use sundog_os::clock::Clock;
use sundog_types::{
    Now, Pubkey, Slot,
    compact::CompactSort,
    lock,
    peer::{CLIENT_ID, Peer},
    peer_list::{PeerFacts, PeerList},
};

/// The most peers in the registry, twice what gossip's table holds. Those with the least stake are left out.
const PEERS_MAX: usize = 16_384;

/// The most connected peers without `max-peers`. Turbine's port has at most 3,072 connections, so this is never reached.
const CONNECTED_MAX: usize = 4_096;

/// For this long after we lose a peer, we do not dial it and it cannot evict another one. That lets the next candidate
/// have its turn, and outlasts the dialer's back-off.
const COOLDOWN: Duration = Duration::from_secs(10);

/// What the network threads know about the other nodes.
pub struct PeerRegistry {
    peers: DashMap<Pubkey, Entry>,
    /// One lock covers all admitted peers, so that neither two handshakes nor a reader can find the limit exceeded. It
    /// is taken before a shard of `peers`, never after.
    admission: Mutex<Admission>,
    max_peers: Option<usize>,
    entrypoints: ArcSwap<Vec<SocketAddr>>,
    clock: Clock,
}

#[derive(Clone, Copy)]
struct Entry {
    /// Its `last_seen` also counts shreds.
    peer: Peer,
    latest_slot: Option<Slot>,
    /// When the peer was last evicted, lost its connections, or failed to connect.
    lost_at: Option<Now>,
}

impl Entry {
    fn is_cooling_down(&self, now: Now) -> bool {
        self.lost_at.is_some_and(|at| now.since(at) < COOLDOWN)
    }
}

impl PeerRegistry {
    /// An empty registry. `clock` must be the node's, since gossip's times are compared with it.
    #[must_use]
    pub fn new(clock: Clock, max_peers: Option<usize>, entrypoints: Vec<SocketAddr>) -> Self {
        let admission = Mutex::new(Admission::new(max_peers.unwrap_or(CONNECTED_MAX)));
        Self {
            peers: DashMap::new(),
            admission,
            max_peers,
            entrypoints: ArcSwap::from_pointee(entrypoints),
            clock,
        }
    }

    /// Replaces the gossip addresses of the peers that rank first.
    pub fn set_entrypoints(&self, entrypoints: Vec<SocketAddr>) {
        self.entrypoints.store(Arc::new(entrypoints));
    }

    /// The node's time.
    #[must_use]
    pub fn now(&self) -> Now {
        self.clock.now()
    }

    /// Replaces the peers with gossip's current list, and keeps the live facts of those that stay.
    pub fn set_peers(&self, peers: &[Peer], myself: &Pubkey) {
        let mut others: Vec<&Peer> = peers.iter().filter(|peer| peer.identity != *myself).collect();
        if others.len() > PEERS_MAX {
            others.compact_sort_by_key(|peer| Reverse(peer.stake));
            others.truncate(PEERS_MAX);
        }

        let current: HashSet<Pubkey> = others.iter().map(|peer| peer.identity).collect();
        self.peers.retain(|identity, _| current.contains(identity));

        for &peer in others {
            let mut entry = self.peers.entry(peer.identity).or_insert(Entry {
                peer,
                latest_slot: None,
                lost_at: None,
            });
            entry.peer = Peer {
                last_seen: entry.peer.last_seen.max(peer.last_seen),
                ..peer
            };
        }
    }

    /// Records the slot of a peer's latest vote.
    pub fn set_latest_slot(&self, identity: &Pubkey, slot: Slot) {
        if let Some(mut entry) = self.peers.get_mut(identity) {
            entry.latest_slot = Some(slot);
        }
    }

    /// Every peer, by identity. `client_slot` converts a ledger slot to the slot number that clients see.
    pub fn list(&self, now: Now, client_slot: &dyn Fn(Slot) -> Slot) -> PeerList {
        let connected = lock(&self.admission).connected();
        let mut entries: Vec<Entry> = self.peers.iter().map(|entry| *entry).collect();
        entries.compact_sort_by_key(|entry| entry.peer.identity);

        let mut peers = Vec::new();
        for Entry { peer, latest_slot, .. } in entries {
            let mut facts = PeerFacts::from(&peer);
            facts.latest_slot = latest_slot.map(|slot| client_slot(slot).get());
            facts.last_heard_ms_ago = now.since(peer.last_seen).as_millis().try_into().ok();
            facts.connected = connected.contains(&peer.identity);
            peers.push(facts);
        }
        PeerList::new(peers, self.max_peers)
    }

    /// Under a limit, admits the best candidates while there is room or an idle peer. The dialer then connects to them.
    ///
    /// We never evict an active peer for a candidate, because the candidate may be at its own limit and refuse us.
    pub fn choose_peers(&self, now: Now) {
        let mut admission = self.current_admission(now);
        if self.max_peers.is_none() {
            return;
        }

        while admission.has_room() || admission.idlest(now).is_some() {
            let Some(candidate) = self.best_candidate(now, &admission) else {
                return;
            };
            if !admission.has_room()
                && let Some(idle) = admission.idlest(now)
            {
                self.evict(now, &mut admission, &idle);
            }
            admission.reserve(now, candidate);
        }
    }

    /// Decides on a Turbine connection that has finished its handshake. Returns `None` if it must be closed.
    pub(crate) fn admit(&self, now: Now, identity: &Pubkey) -> Option<Lease> {
        let mut admission = self.current_admission(now);
        if !admission.contains(identity) && !admission.has_room() {
            // An evicted peer redials at once, and would evict its successor.
            if self.peers.get(identity).is_some_and(|entry| entry.is_cooling_down(now)) {
                return None;
            }

            // An idle peer yields to any caller, and an active one only to a caller that outranks it.
            let rank = |identity: &Pubkey| {
                self.peers
                    .get(identity)
                    .map_or(Rank::default(), |entry| self.rank(&entry.peer))
            };
            let evicted = admission
                .idlest(now)
                .or_else(|| admission.lowest_below(rank(identity), &rank))?;
            self.evict(now, &mut admission, &evicted);
        }
        Some(admission.connect(now, *identity))
    }

    /// The lease of a TPU connection. Under a limit, it ends when an admitted peer is lost. Clients are not affected.
    pub(crate) fn tpu_lease(&self, identity: &Pubkey) -> Lease {
        if self.max_peers.is_none() {
            Lease::default()
        } else {
            lock(&self.admission).tpu_lease(identity)
        }
    }

    /// Whether gossip lists this address as a peer's TPU.
    pub(crate) fn has_tpu_at(&self, address: SocketAddr) -> bool {
        self.peers
            .iter()
            .any(|entry| entry.peer.addresses.tpu_quic == Some(address))
    }

    /// Whether we may dial a peer's Turbine port.
    pub(crate) fn may_dial(&self, identity: &Pubkey) -> bool {
        self.max_peers.is_none() || lock(&self.admission).contains(identity)
    }

    /// Whether a shred may go to a peer over QUIC. If so, this counts as a use, which keeps the peer from becoming idle.
    pub(crate) fn try_send(&self, identity: &Pubkey) -> bool {
        self.max_peers.is_none() || lock(&self.admission).mark_used(identity)
    }

    /// Records that shreds have arrived from a peer over QUIC.
    pub(crate) fn mark_heard(&self, now: Now, identity: &Pubkey) {
        lock(&self.admission).mark_used(identity);
        if let Some(mut entry) = self.peers.get_mut(identity) {
            entry.peer.last_seen = now;
        }
    }

    /// The UDP address for transactions to a peer that the limit keeps us from connecting to. Only Sundog nodes have
    /// one, since Agave ignores transactions over UDP.
    #[must_use]
    pub fn udp_tpu_of(&self, identity: &Pubkey) -> Option<SocketAddr> {
        if self.max_peers.is_none() || lock(&self.admission).is_connected(identity) {
            return None;
        }
        let peer = self.peers.get(identity)?.peer;
        if peer.version.client != CLIENT_ID {
            return None;
        }
        peer.addresses.tpu
    }

    /// Locks the admitted peers, and removes those whose connections have ended.
    fn current_admission(&self, now: Now) -> MutexGuard<'_, Admission> {
        let mut admission = lock(&self.admission);
        for identity in admission.sweep(now) {
            self.evict(now, &mut admission, &identity);
        }
        admission
    }

    fn evict(&self, now: Now, admission: &mut Admission, identity: &Pubkey) {
        admission.remove(identity);
        if let Some(mut entry) = self.peers.get_mut(identity) {
            entry.lost_at = Some(now);
        }
    }

    fn best_candidate(&self, now: Now, admission: &Admission) -> Option<Pubkey> {
        let mut best = None;
        for entry in &self.peers {
            let Peer {
                identity, addresses, ..
            } = &entry.peer;
            if addresses.tvu_quic.is_some() && !entry.is_cooling_down(now) && !admission.contains(identity) {
                best = best.max(Some((self.rank(&entry.peer), *identity)));
            }
        }
        best.map(|(_, identity)| identity)
    }

    fn rank(&self, peer: &Peer) -> Rank {
        let is_entrypoint = peer
            .addresses
            .gossip
            .is_some_and(|address| self.entrypoints.load().contains(&address));
        Rank {
            is_entrypoint,
            stake: peer.stake,
        }
    }
}
