//! Chooses the peers to dial, from gossip and from other servers' recommendations, and bans the peers that fail.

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

/// The most bans that we remember: more than a cluster has staked nodes. When full, the one that ends first is evicted.
pub const MARKS_MAX: usize = 4_096;
/// The longest ban.
const BAN_MAX: Duration = Duration::from_secs(600);

/// A ban is kept after it ends, so that the peer's next one can be longer.
#[derive(Clone, Copy, Debug)]
struct Ban {
    until: Now,
    offenses: u32,
}

/// A dial in flight.
#[derive(Clone, Copy, Debug)]
struct Dial {
    address: SocketAddr,
    deadline: Now,
}

/// How a peer failed, which decides how long it is banned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Offense {
    /// The peer is at capacity, or lacks the block. The ban has a fixed length.
    Unhelpful,
    /// The peer is unreachable, disconnects, times out or serves bad data. The ban doubles each time.
    Bad,
    /// The peer is on another chain or protocol version. It gets the longest ban.
    Foreign,
}

/// The peers that we may dial.
#[derive(Debug)]
pub(crate) struct SyncPeers {
    me: Pubkey,
    shred_version: u16,
    initial_ban: Duration,
    gossip_peers: Arc<Vec<Peer>>,
    /// The identities in `gossip_peers`.
    gossip_identities: BTreeSet<Pubkey>,
    /// The peers that servers have recommended.
    learned: SmallMap<Pubkey, SocketAddr>,
    bans: BTreeMap<Pubkey, Ban>,
    dialing: SmallMap<Pubkey, Dial>,
    rng: ChaCha8Rng,
}

impl SyncPeers {
    pub(crate) fn new(me: Pubkey, shred_version: u16, initial_ban: Duration, seed: [u8; 32]) -> Self {
        Self {
            me,
            shred_version,
            initial_ban,
            gossip_peers: Arc::default(),
            gossip_identities: BTreeSet::new(),
            learned: SmallMap::default(),
            bans: BTreeMap::new(),
            dialing: SmallMap::default(),
            rng: ChaCha8Rng::from_seed(seed),
        }
    }

    pub(crate) fn set_gossip_peers(&mut self, peers: Arc<Vec<Peer>>) {
        self.gossip_identities = peers.iter().map(|peer| peer.identity).collect_set();
        self.gossip_peers = peers;
    }

    /// Adds the peers that a server has recommended. When full, new ones are ignored.
    pub(crate) fn learn(&mut self, peers: Vec<PeerEntry>) {
        for peer in peers {
            if self.learned.len() < PEERS_MAX && peer.address.port() != 0 {
                self.learned.get_or_insert_with(peer.identity, || peer.address);
            }
        }
    }

    /// The gossip peers that may serve blocks, from index `start` on and wrapping around.
    fn servers(&self, start: usize) -> impl Iterator<Item = (&Peer, SocketAddr)> {
        let (before, after) = self.gossip_peers.split_at(start);
        after
            .iter()
            .chain(before)
            .filter(|peer| peer.shred_version == self.shred_version)
            .filter_map(|peer| Some((peer, peer.addresses.serve_repair?)))
    }

    fn random_start(&mut self) -> usize {
        if self.gossip_peers.is_empty() {
            return 0;
        }
        self.rng.gen_range(0..self.gossip_peers.len())
    }

    /// The peers to recommend to a client.
    pub(crate) fn recommendations(&mut self) -> Vec<(Pubkey, SocketAddr)> {
        let start = self.random_start();
        self.servers(start)
            .map(|(peer, address)| (peer.identity, address))
            .take(PEERS_MAX)
            .collect()
    }

    /// Chooses a peer to dial: a random staked gossip peer, or else an unstaked one, or else a recommended one.
    pub(crate) fn choose(&mut self, now: Now, is_connected: impl Fn(&Pubkey) -> bool) -> Option<(Pubkey, SocketAddr)> {
        let start = self.random_start();
        let may_dial = |peer: &Pubkey| {
            let is_banned = self.bans.get(peer).is_some_and(|ban| !now.reached(ban.until));
            *peer != self.me && !is_banned && !self.dialing.contains_key(peer) && !is_connected(peer)
        };

        for wants_staked in [true, false] {
            for (peer, address) in self.servers(start) {
                if (peer.stake > 0) == wants_staked && may_dial(&peer.identity) {
                    return Some((peer.identity, address));
                }
            }
        }

        let (peer, address) = self.learned.iter().find(|(peer, _)| may_dial(peer))?;
        Some((*peer, *address))
    }

    pub(crate) fn dial(&mut self, peer: Pubkey, address: SocketAddr, deadline: Now) {
        self.dialing.insert(peer, Dial { address, deadline });
    }

    /// Ends the dial to `address`, and returns whether it reached the intended peer.
    pub(crate) fn complete_dial(&mut self, now: Now, peer: &Pubkey, address: SocketAddr) -> bool {
        if self.dialing.get(peer).is_some_and(|dial| dial.address == address) {
            self.dialing.remove(peer);
            return true;
        }

        // Anyone can advertise another node's address, so we ban the intended peer and not the node that answered.
        let dial = self.dialing.iter().find(|(_, dial)| dial.address == address);
        if let Some((&intended, _)) = dial {
            self.dialing.remove(&intended);
            self.ban(now, intended, Offense::Bad);
        }
        false
    }

    /// Forgets a dial that failed. Returns whether it was in flight.
    pub(crate) fn dial_failed(&mut self, peer: &Pubkey) -> bool {
        self.dialing.remove(peer).is_some()
    }

    /// The number of dials in flight.
    pub(crate) fn dialing(&self) -> usize {
        self.dialing.len()
    }

    /// The peers whose dial has timed out.
    pub(crate) fn overdue(&self, now: Now) -> Vec<Pubkey> {
        self.dialing
            .iter()
            .filter(|(_, dial)| now.reached(dial.deadline))
            .map(|(peer, _)| *peer)
            .collect()
    }

    pub(crate) fn deadline(&self) -> Option<Now> {
        self.dialing.values().map(|dial| dial.deadline).min()
    }

    /// Stops dialing a peer for a while.
    pub(crate) fn ban(&mut self, now: Now, peer: Pubkey, offense: Offense) {
        let mut offenses = self.bans.get(&peer).map_or(0, |ban| ban.offenses);
        let duration = match offense {
            Offense::Unhelpful => self.initial_ban,
            Offense::Bad => self.initial_ban.saturating_mul(1 << offenses.min(16)).min(BAN_MAX),
            Offense::Foreign => BAN_MAX,
        };
        if offense == Offense::Bad {
            offenses = offenses.saturating_add(1);
        }

        if self.bans.len() >= MARKS_MAX
            && !self.bans.contains_key(&peer)
            && let Some((&first_to_end, _)) = self.bans.iter().min_by_key(|(_, ban)| ban.until)
        {
            self.bans.remove(&first_to_end);
        }

        let until = now.after(duration);
        self.bans.insert(peer, Ban { until, offenses });
    }

    /// Forgets a peer's offenses, because blocks that it served are now rooted.
    pub(crate) fn forgive(&mut self, peer: &Pubkey) {
        self.bans.remove(peer);
    }

    /// When the next ban of a peer that we still know ends.
    pub(crate) fn next_unban(&self, now: Now) -> Option<Now> {
        let is_known = |peer: &Pubkey| self.learned.contains_key(peer) || self.gossip_identities.contains(peer);
        self.bans
            .iter()
            .filter(|(peer, ban)| !now.reached(ban.until) && is_known(peer))
            .map(|(_, ban)| ban.until)
            .min()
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
        sync_peers.set_gossip_peers(Arc::new(peers));
        sync_peers
    }

    fn recommended(number: u16) -> PeerEntry {
        PeerEntry {
            identity: key(number),
            address: address(number),
            root: Slot::ZERO,
            highest: Slot::ZERO,
        }
    }

    #[test]
    fn staked_peers_are_dialed_before_unstaked_and_recommended_ones() {
        let other_chain = Peer {
            shred_version: 8,
            ..peer(4, 9)
        };
        let without_address = Peer {
            addresses: Addresses::default(),
            ..peer(5, 9)
        };
        let mut sync_peers = sync_peers(vec![peer(0, 9), peer(1, 0), peer(2, 5), other_chain, without_address]);
        sync_peers.learn(vec![recommended(3)]);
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
    fn bans_double_up_to_ten_minutes() {
        let mut sync_peers = sync_peers(vec![peer(1, 5)]);
        let mut time = 0;
        for wait in [10, 20, 40, 80, 160, 320, 600, 600] {
            sync_peers.ban(now(time), key(1), Offense::Bad);
            assert_eq!(sync_peers.next_unban(now(time)), Some(now(time + wait)));
            assert_eq!(sync_peers.choose(now(time + wait - 1), |_| false), None);
            time += wait;
            assert!(sync_peers.choose(now(time), |_| false).is_some());
        }
        sync_peers.ban(now(time), key(1), Offense::Unhelpful);
        assert_eq!(
            sync_peers.next_unban(now(time)),
            Some(now(time + 10)),
            "being at capacity does not lengthen the ban"
        );
        sync_peers.forgive(&key(1));
        sync_peers.ban(now(time), key(1), Offense::Bad);
        assert_eq!(sync_peers.next_unban(now(time)), Some(now(time + 10)));
        sync_peers.ban(now(time), key(1), Offense::Foreign);
        assert_eq!(sync_peers.next_unban(now(time)), Some(now(time + 600)));
    }

    #[test]
    fn recommended_peers_and_bans_are_bounded() {
        let mut sync_peers = sync_peers(vec![]);
        sync_peers.learn((1..1_000).map(recommended).collect());
        assert_eq!(sync_peers.learned.len(), PEERS_MAX);
        for number in 0..MARKS_MAX as u16 + 10 {
            sync_peers.ban(now(number.into()), key(number), Offense::Bad);
        }
        assert_eq!(sync_peers.bans.len(), MARKS_MAX);
        assert!(
            !sync_peers.bans.contains_key(&key(9)) && sync_peers.bans.contains_key(&key(10)),
            "the oldest are forgotten"
        );
    }

    #[test]
    fn dial_that_reaches_another_node_bans_the_intended_peer() {
        let mut sync_peers = sync_peers(vec![peer(1, 1), peer(2, 1)]);
        sync_peers.dial(key(1), address(2), now(5));
        assert!(!sync_peers.complete_dial(now(1), &key(2), address(2)));
        assert!(sync_peers.bans.contains_key(&key(1)) && !sync_peers.bans.contains_key(&key(2)));
        sync_peers.dial(key(2), address(2), now(5));
        assert!(sync_peers.complete_dial(now(1), &key(2), address(2)));
        assert_eq!(sync_peers.dialing(), 0);
    }
}
