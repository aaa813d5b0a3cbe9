//! Chooses the peers to dial, from the registry and from what other peers named, except those that are being avoided.

use super::{config::PEERS_MAX, wire::PeerEntry};
use crate::small_map::SmallMap;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};
use sundog_types::{Now, Pubkey, compact::CompactCollect, peer::Peer};

/// Peers that are remembered because they failed: more than a cluster has staked nodes. Full: the one that would be
/// free again first is forgotten.
pub const MARKS_MAX: usize = 4_096;
/// The longest time for which a peer is avoided.
const BAN_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug)]
struct Mark {
    until: Now,
    offenses: u32,
}

/// How badly a peer failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Offense {
    /// It has no room at the moment, or nothing to give: avoided for the same time each time.
    Unhelpful,
    /// It does not listen, goes away, is silent or lies: avoided for twice as long each time.
    Bad,
    /// It is on another chain: avoided for the longest time.
    Foreign,
}

/// The peers that this node may dial.
#[derive(Debug)]
pub(crate) struct SyncPeers {
    me: Pubkey,
    shred_version: u16,
    ban: Duration,
    registry: Arc<Vec<Peer>>,
    listed: BTreeSet<Pubkey>,
    learned: SmallMap<Pubkey, SocketAddr>,
    marks: BTreeMap<Pubkey, Mark>,
    dialing: SmallMap<Pubkey, (SocketAddr, Now)>,
    rng: ChaCha8Rng,
}

impl SyncPeers {
    pub(crate) fn new(me: Pubkey, shred_version: u16, ban: Duration, seed: [u8; 32]) -> Self {
        Self {
            me,
            shred_version,
            ban,
            registry: Arc::default(),
            listed: BTreeSet::new(),
            learned: SmallMap::default(),
            marks: BTreeMap::new(),
            dialing: SmallMap::default(),
            rng: ChaCha8Rng::from_seed(seed),
        }
    }

    pub(crate) fn set_registry(&mut self, peers: Arc<Vec<Peer>>) {
        self.listed = peers.iter().map(|peer| peer.identity).collect_set();
        self.registry = peers;
    }

    /// Remembers peers that another peer named. Full: new ones are ignored.
    pub(crate) fn learn(&mut self, peers: Vec<PeerEntry>) {
        for peer in peers {
            if self.learned.len() < PEERS_MAX && peer.address.port() != 0 {
                self.learned.get_or_insert_with(peer.identity, || peer.address);
            }
        }
    }

    /// The peers in the registry that may serve blocks, from this one on.
    fn servers(&self, start: usize) -> impl Iterator<Item = (&Peer, SocketAddr)> {
        let ours = self.registry[start..].iter().chain(&self.registry[..start]);
        let ours = ours.filter(|peer| peer.shred_version == self.shred_version);
        ours.filter_map(|peer| Some((peer, peer.addresses.serve_repair?)))
    }

    /// A random place in the registry.
    fn start(&mut self) -> usize {
        if self.registry.is_empty() {
            0
        } else {
            self.rng.gen_range(0..self.registry.len())
        }
    }

    /// The peers to name to others.
    pub(crate) fn known(&mut self) -> Vec<(Pubkey, SocketAddr)> {
        let start = self.start();
        self.servers(start)
            .map(|(peer, address)| (peer.identity, address))
            .take(PEERS_MAX)
            .collect()
    }

    /// Chooses a peer to dial: first staked ones, then others, and those that peers named last. Random among those in
    /// the registry.
    pub(crate) fn choose(&mut self, now: Now, linked: impl Fn(&Pubkey) -> bool) -> Option<(Pubkey, SocketAddr)> {
        let start = self.start();
        let free = |peer: &Pubkey| {
            let marked = self.marks.get(peer).is_some_and(|mark| !now.reached(mark.until));
            *peer != self.me && !marked && !self.dialing.contains_key(peer) && !linked(peer)
        };
        let usable = |staked: bool| {
            let mut servers = self.servers(start);
            let server = servers.find(|(peer, _)| (peer.stake > 0) == staked && free(&peer.identity));
            server.map(|(peer, address)| (peer.identity, address))
        };
        let named = || {
            self.learned
                .iter()
                .find(|(peer, _)| free(peer))
                .map(|(peer, address)| (*peer, *address))
        };
        usable(true).or_else(|| usable(false)).or_else(named)
    }

    pub(crate) fn dial(&mut self, peer: Pubkey, address: SocketAddr, deadline: Now) {
        self.dialing.insert(peer, (address, deadline));
    }

    /// Whether a dialed link leads to the peer that was meant. If another node is there, the peer that was meant is
    /// avoided, not the node that is there: anybody can claim another node's address.
    pub(crate) fn arrived(&mut self, now: Now, peer: &Pubkey, address: SocketAddr) -> bool {
        if self.dialing.get(peer).is_some_and(|dial| dial.0 == address) {
            self.dialing.remove(peer);
            return true;
        }
        let meant = self
            .dialing
            .iter()
            .find(|(_, dial)| dial.0 == address)
            .map(|(meant, _)| *meant);
        if let Some(meant) = meant {
            self.dialing.remove(&meant);
            self.mark(now, meant, Offense::Bad);
        }
        false
    }

    /// Forgets a dial that failed. Returns whether it was under way.
    pub(crate) fn dial_failed(&mut self, peer: &Pubkey) -> bool {
        self.dialing.remove(peer).is_some()
    }

    pub(crate) fn dialing(&self) -> usize {
        self.dialing.len()
    }

    /// Peers whose dial took too long.
    pub(crate) fn overdue(&self, now: Now) -> Vec<Pubkey> {
        self.dialing
            .iter()
            .filter(|(_, dial)| now.reached(dial.1))
            .map(|(peer, _)| *peer)
            .collect()
    }

    pub(crate) fn deadline(&self) -> Option<Now> {
        self.dialing.values().map(|dial| dial.1).min()
    }

    /// Avoids a peer for a while.
    pub(crate) fn mark(&mut self, now: Now, peer: Pubkey, offense: Offense) {
        let offenses = self.marks.get(&peer).map_or(0, |mark| mark.offenses);
        let growing = self.ban.saturating_mul(1 << offenses.min(16)).min(BAN_MAX);
        let (time, offenses) = match offense {
            Offense::Unhelpful => (self.ban, offenses),
            Offense::Bad => (growing, offenses.saturating_add(1)),
            Offense::Foreign => (BAN_MAX, offenses),
        };
        if self.marks.len() >= MARKS_MAX && !self.marks.contains_key(&peer) {
            let first = self
                .marks
                .iter()
                .min_by_key(|(_, mark)| mark.until)
                .map(|(peer, _)| *peer);
            first.and_then(|peer| self.marks.remove(&peer));
        }
        self.marks.insert(
            peer,
            Mark {
                until: now.after(time),
                offenses,
            },
        );
    }

    /// Forgets a peer's offenses, because a range of its blocks was executed.
    pub(crate) fn forgive(&mut self, peer: &Pubkey) {
        self.marks.remove(peer);
    }

    /// When the next peer that is being avoided may be dialed again.
    pub(crate) fn next_free(&self, now: Now) -> Option<Now> {
        let listed = |peer: &Pubkey| self.learned.contains_key(peer) || self.listed.contains(peer);
        let waiting = self
            .marks
            .iter()
            .filter(|(peer, mark)| !now.reached(mark.until) && listed(peer));
        waiting.map(|(_, mark)| mark.until).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::{
        Slot,
        peer::{Addresses, Version},
    };

    const BAN: Duration = Duration::from_secs(10);

    fn key(number: u16) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&number.to_le_bytes());
        Pubkey::new_from_array(bytes)
    }

    fn address(number: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, 1], number))
    }

    fn peer(number: u16, stake: u64) -> Peer {
        Peer {
            identity: key(number),
            addresses: Addresses {
                serve_repair: Some(address(number)),
                ..Addresses::default()
            },
            stake,
            last_seen: now(0),
            shred_version: 7,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    fn now(seconds: u64) -> Now {
        Now {
            mono_us: seconds * 1_000_000,
            unix_ms: seconds * 1_000,
        }
    }

    fn sync_peers(peers: Vec<Peer>) -> SyncPeers {
        let mut sync_peers = SyncPeers::new(key(0), 7, BAN, [1; 32]);
        sync_peers.set_registry(Arc::new(peers));
        sync_peers
    }

    fn named(number: u16) -> PeerEntry {
        PeerEntry {
            identity: key(number),
            address: address(number),
            root: Slot::ZERO,
            highest: Slot::ZERO,
        }
    }

    #[test]
    fn staked_peers_of_this_chain_come_first_and_this_node_never() {
        let other_chain = Peer {
            shred_version: 8,
            ..peer(4, 9)
        };
        let silent = Peer {
            addresses: Addresses::default(),
            ..peer(5, 9)
        };
        let mut sync_peers = sync_peers(vec![peer(0, 9), peer(1, 0), peer(2, 5), other_chain, silent]);
        sync_peers.learn(vec![named(3)]);
        let mut order = Vec::new();
        while let Some((peer, address)) = sync_peers.choose(now(1), |_| false) {
            sync_peers.dial(peer, address, now(6));
            order.push(peer);
        }
        assert_eq!(order, [key(2), key(1), key(3)]);
        assert_eq!(sync_peers.overdue(now(6)).len(), 3);
        assert!(sync_peers.dial_failed(&key(2)) && !sync_peers.dial_failed(&key(2)));
        assert_eq!(sync_peers.choose(now(1), |peer| *peer == key(2)), None, "it is linked");
    }

    #[test]
    fn a_peer_that_fails_again_is_left_alone_twice_as_long_up_to_ten_minutes() {
        let mut sync_peers = sync_peers(vec![peer(1, 5)]);
        let mut time = 0;
        for wait in [10, 20, 40, 80, 160, 320, 600, 600] {
            sync_peers.mark(now(time), key(1), Offense::Bad);
            assert_eq!(sync_peers.next_free(now(time)), Some(now(time + wait)));
            assert_eq!(sync_peers.choose(now(time + wait - 1), |_| false), None);
            time += wait;
            assert!(sync_peers.choose(now(time), |_| false).is_some());
        }
        sync_peers.mark(now(time), key(1), Offense::Unhelpful);
        assert_eq!(
            sync_peers.next_free(now(time)),
            Some(now(time + 10)),
            "want of room is no offense"
        );
        sync_peers.forgive(&key(1));
        sync_peers.mark(now(time), key(1), Offense::Bad);
        assert_eq!(sync_peers.next_free(now(time)), Some(now(time + 10)));
        sync_peers.mark(now(time), key(1), Offense::Foreign);
        assert_eq!(sync_peers.next_free(now(time)), Some(now(time + 600)));
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let mut sync_peers = sync_peers(vec![]);
        sync_peers.learn((1..1_000).map(named).collect());
        assert_eq!(sync_peers.learned.len(), PEERS_MAX);
        for number in 0..MARKS_MAX as u16 + 10 {
            sync_peers.mark(now(number.into()), key(number), Offense::Bad);
        }
        assert_eq!(sync_peers.marks.len(), MARKS_MAX);
        assert!(
            !sync_peers.marks.contains_key(&key(9)) && sync_peers.marks.contains_key(&key(10)),
            "the oldest are forgotten"
        );
    }

    #[test]
    fn an_entry_that_leads_to_somebody_else_is_blamed_and_not_who_is_there() {
        let mut sync_peers = sync_peers(vec![peer(1, 1), peer(2, 1)]);
        sync_peers.dial(key(1), address(2), now(5));
        assert!(!sync_peers.arrived(now(1), &key(2), address(2)));
        assert!(sync_peers.marks.contains_key(&key(1)) && !sync_peers.marks.contains_key(&key(2)));
        sync_peers.dial(key(2), address(2), now(5));
        assert!(sync_peers.arrived(now(1), &key(2), address(2)));
        assert_eq!(sync_peers.dialing(), 0);
    }
}
