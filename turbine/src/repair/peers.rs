//! Chooses the peer for each repair request. The choice is weighted by stake, and prefers peers that announced the slot
//! and peers that respond quickly.

use crate::repair::announced::Announced;
use indexmap::IndexMap;
use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    compact::CompactSort,
    peer::Peer,
};

/// The most repair peers: more than any cluster has validators. When full, those with the least stake are left out.
pub(crate) const PEERS_MAX: usize = 8_192;
/// The longest average response time of a fast peer.
pub(crate) const FAST_RESPONSE_TIME: Duration = Duration::from_millis(100);
/// A peer counts as silent after this many timeouts in a row.
pub(crate) const SILENT_AFTER_TIMEOUTS: u32 = 16;
/// The reliability, per mille, that a fast peer needs. Otherwise a nearby peer could attract most requests and ignore
/// them.
pub(crate) const FAST_RELIABILITY_MIN: u32 = 500;
/// The reliability of a peer that always responds, per mille.
const FULL_RELIABILITY: u32 = 1_000;
/// How long after our last request to a peer we still answer its pings.
const PING_WINDOW: Duration = Duration::from_secs(10);
/// The shortest time between two pongs to a peer.
const PONG_INTERVAL: Duration = Duration::from_millis(100);
/// The timeout for a peer that has never responded.
const INITIAL_TIMEOUT: Duration = Duration::from_millis(250);
/// What any other peer's timeout allows on top of twice its average response time.
const TIMEOUT_MARGIN: Duration = Duration::from_millis(50);
/// A new measurement has a weight of `1 / SMOOTHING` in a moving average.
const SMOOTHING: u32 = 8;
/// How often we draw again after hitting the peer that was asked last, or one that cannot serve the slot.
const REDRAWS: usize = 4;
/// The most records of a peer that holds the wrong block of a duplicate slot. When full, the record for the highest
/// slot is evicted, and that peer may be asked again.
pub(crate) const MISMATCHED_MAX: usize = 2_048;
/// How long we avoid such a peer for that slot. It may be about to switch to the chosen block, too.
const MISMATCH_TTL: Duration = Duration::from_secs(2);
/// One in this many requests ignores announcements. They may be false, and peers that announce nothing may have the
/// slot, too.
const ANY_PEER_ONE_IN: u32 = 8;

/// How a peer has responded so far. The variants index [`CLASS_WEIGHTS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    /// Responds quickly, and most of the time.
    Fast,
    /// Has responded, but slowly or unreliably.
    Slow,
    /// Has not responded yet, and does not count as silent.
    New,
    /// Has timed out [`SILENT_AFTER_TIMEOUTS`] times in a row.
    Silent,
}

/// How requests are divided between the classes that have members: fast peers get six times what slow ones get, new
/// ones enough to be measured soon, and silent ones just enough to notice when they are back.
const CLASS_WEIGHTS: [u32; 4] = [24, 4, 4, 1];

/// A peer that serves repair, with statistics about its responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RepairPeer {
    pub identity: Pubkey,
    /// Its `serve_repair` address.
    pub address: SocketAddr,
    /// Its stake, in lamports.
    pub stake: u64,
    /// The lowest slot that it still has, according to gossip. We request nothing below it.
    pub lowest_slot: Slot,
    /// Requests sent to it.
    pub asked: u64,
    /// Requests that it answered, even if late.
    pub answered: u64,
    /// Requests that timed out, perhaps because it does not have the shred.
    pub unanswered: u64,
    /// Responses with a valid nonce but not the requested shred.
    pub wrong: u64,
    /// The moving average of its success rate, per mille.
    pub reliability: u32,
    /// The moving average of the time from request to response. `None` until its first response.
    pub response_time: Option<Duration>,
}

impl RepairPeer {
    pub(crate) const fn new(identity: Pubkey, address: SocketAddr, stake: u64, lowest_slot: Slot) -> Self {
        Self {
            identity,
            address,
            stake,
            lowest_slot,
            asked: 0,
            answered: 0,
            unanswered: 0,
            wrong: 0,
            reliability: FULL_RELIABILITY,
            response_time: None,
        }
    }
}

/// A repair peer, with its timeouts and the times of our last messages to it.
#[derive(Debug)]
struct Server {
    peer: RepairPeer,
    consecutive_timeouts: u32,
    last_request_at: Option<Now>,
    last_pong_at: Option<Now>,
}

impl Server {
    fn is_silent(&self) -> bool {
        self.consecutive_timeouts >= SILENT_AFTER_TIMEOUTS
    }

    fn class(&self) -> Class {
        if self.is_silent() {
            return Class::Silent;
        }
        match self.peer.response_time {
            None => Class::New,
            Some(time) if time <= FAST_RESPONSE_TIME && self.peer.reliability >= FAST_RELIABILITY_MIN => Class::Fast,
            Some(_) => Class::Slow,
        }
    }

    /// Adds a sample to the moving average. `outcome` is [`FULL_RELIABILITY`] for a success and 0 for a failure.
    fn update_reliability(&mut self, outcome: u32) {
        self.peer.reliability = (self.peer.reliability * (SMOOTHING - 1) + outcome) / SMOOTHING;
    }
}

/// A peer within its [`Class`].
#[derive(Debug)]
struct Member {
    /// The total weight of the class's members, up to and including this one.
    cumulative_weight: u64,
    /// The peer's index in [`RepairPeers::servers`].
    index: usize,
}

/// The members of each [`Class`], prepared for weighted sampling.
#[derive(Debug, Default)]
struct Classes([Vec<Member>; 4]);

impl Classes {
    fn of<'a>(servers: impl Iterator<Item = (usize, &'a Server)>) -> Self {
        let mut classes = Self::default();
        for (index, server) in servers {
            // The extra lamport gives unstaked peers a chance.
            let weight = server.peer.stake.saturating_add(1);
            let members = &mut classes.0[server.class() as usize];
            let weight_before = members.last().map_or(0, |member| member.cumulative_weight);
            members.push(Member {
                cumulative_weight: weight_before.saturating_add(weight),
                index,
            });
        }
        classes
    }

    /// Draws a class by its weight, then a peer in it by stake. Returns the peer's index in `servers`.
    fn draw(&self, rng: &mut ChaCha8Rng) -> Option<usize> {
        let mut classes = self
            .0
            .iter()
            .zip(CLASS_WEIGHTS)
            .filter(|(members, _)| !members.is_empty());
        let total: u32 = classes.clone().map(|(_, weight)| weight).sum();
        if total == 0 {
            return None;
        }

        let class_target = rng.gen_range(0..total);
        let mut cumulative = 0;
        let (members, _) = classes.find(|(_, weight)| {
            cumulative += *weight;
            class_target < cumulative
        })?;

        let stake_target = rng.gen_range(0..members.last()?.cumulative_weight);
        let position = members.partition_point(|member| member.cumulative_weight <= stake_target);
        members.get(position).map(|member| member.index)
    }
}

/// Peers that repair may ask.
#[derive(Debug)]
pub(crate) struct RepairPeers {
    servers: IndexMap<Pubkey, Server>,
    announced: Announced,
    /// Until when we avoid a peer for a duplicate slot in which it holds the wrong block.
    mismatched: BoundedMap<(Slot, Pubkey), Now>,
    /// The minimum of the servers' lowest slots: nobody has anything below it.
    lowest_slot: Slot,
    classes: Classes,
    /// Whether the classes must be rebuilt. That happens at the next draw, so at most once in a tick.
    stale: bool,
}

impl RepairPeers {
    pub(crate) fn new() -> Self {
        Self {
            servers: IndexMap::new(),
            announced: Announced::default(),
            mismatched: BoundedMap::new(MISMATCHED_MAX, Evict::Highest),
            lowest_slot: Slot::ZERO,
            classes: Classes::default(),
            stale: false,
        }
    }

    /// Replaces the list with the gossip peers that serve repair on our chain. Known peers keep their statistics.
    pub(crate) fn set(&mut self, peers: &[Peer], me: Pubkey, shred_version: u16) {
        let mut eligible: Vec<_> = peers
            .iter()
            .filter(|peer| peer.identity != me && peer.shred_version == shred_version)
            .filter_map(|peer| Some((peer, peer.addresses.serve_repair?)))
            .collect();
        if eligible.len() > PEERS_MAX {
            eligible.compact_sort_by_key(|(peer, _)| (std::cmp::Reverse(peer.stake), peer.identity));
            eligible.truncate(PEERS_MAX);
        }

        let mut previous = std::mem::take(&mut self.servers);
        for (peer, address) in eligible {
            let mut server = previous.swap_remove(&peer.identity).unwrap_or_else(|| Server {
                peer: RepairPeer::new(peer.identity, address, peer.stake, peer.lowest_slot),
                consecutive_timeouts: 0,
                last_request_at: None,
                last_pong_at: None,
            });
            server.peer.address = address;
            server.peer.stake = peer.stake;
            server.peer.lowest_slot = peer.lowest_slot;
            self.servers.insert(peer.identity, server);
        }

        self.lowest_slot = self.iter().map(|peer| peer.lowest_slot).min().unwrap_or_default();
        self.stale = true;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.servers.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &RepairPeer> {
        self.servers.values().map(|server| &server.peer)
    }

    /// Records that a peer has announced these slots as complete.
    pub(crate) fn announce(&mut self, peer: Pubkey, slots: &[Slot]) {
        let stake = self.servers.get(&peer).map_or(0, |server| server.peer.stake);
        self.announced.insert(peer, stake, slots);
    }

    /// Records that a peer holds the wrong block of a duplicate slot.
    pub(crate) fn record_wrong_block(&mut self, now: Now, peer: Pubkey, slot: Slot) {
        self.mismatched.insert((slot, peer), now.after(MISMATCH_TTL));
    }

    fn is_mismatched(&self, now: Now, slot: Slot, peer: &Pubkey) -> bool {
        self.mismatched
            .get(&(slot, *peer))
            .is_some_and(|until| !now.reached(*until))
    }

    /// Forgets what is known about slots up to the root.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.mismatched.retain(|(slot, _), _| *slot > root);
        self.announced.set_root(root);
    }

    /// Draws the peer for a request about `slot`, and records the request. It prefers responsive peers that announced
    /// the slot, and avoids the `previous` server if possible. Returns `None` if no peer can serve the slot.
    pub(crate) fn pick(
        &mut self,
        now: Now,
        rng: &mut ChaCha8Rng,
        slot: Slot,
        previous: Option<Pubkey>,
    ) -> Option<RepairPeer> {
        if self.is_empty() || slot < self.lowest_slot {
            return None;
        }
        if self.stale {
            self.classes = Classes::of(self.servers.values().enumerate());
            self.stale = false;
        }

        let uses_announcements = rng.gen_range(0..ANY_PEER_ONE_IN) != 0;
        let index = if uses_announcements && let Some(index) = self.draw_announcer(now, rng, slot, previous) {
            index
        } else {
            self.draw_any(now, rng, slot, previous)?
        };

        let server = &mut self.servers[index];
        server.peer.asked += 1;
        server.last_request_at = Some(now);
        Some(server.peer)
    }

    fn can_serve(&self, now: Now, slot: Slot, server: &Server) -> bool {
        server.peer.lowest_slot <= slot && !self.is_mismatched(now, slot, &server.peer.identity)
    }

    /// Draws one of the peers that announced the slot, other than `previous`. Returns its index in `servers`.
    fn draw_announcer(&self, now: Now, rng: &mut ChaCha8Rng, slot: Slot, previous: Option<Pubkey>) -> Option<usize> {
        let candidates = self.announced.peers(slot).filter_map(|peer| {
            let (index, _, server) = self.servers.get_full(peer)?;
            if Some(*peer) == previous || server.is_silent() || !self.can_serve(now, slot, server) {
                return None;
            }
            Some((index, server))
        });
        Classes::of(candidates).draw(rng)
    }

    /// Draws any peer that can serve the slot, and `previous` only if need be. Returns its index in `servers`.
    fn draw_any(&self, now: Now, rng: &mut ChaCha8Rng, slot: Slot, previous: Option<Pubkey>) -> Option<usize> {
        let can_serve = |index: &usize| self.can_serve(now, slot, &self.servers[*index]);
        let is_previous = |index: &usize| Some(self.servers[*index].peer.identity) == previous;
        for _ in 0..=REDRAWS {
            let index = self.classes.draw(rng)?;
            if !is_previous(&index) && can_serve(&index) {
                return Some(index);
            }
        }

        // Unsuitable peers may have most of the weight, so scan the whole list from a random start.
        let count = self.servers.len();
        let start = rng.gen_range(0..count);
        let candidates = || (0..count).map(|step| (start + step) % count).filter(can_serve);

        // Prefer another responsive peer, then the previous one, and a silent one only as a last resort.
        candidates()
            .find(|index| !is_previous(index) && !self.servers[*index].is_silent())
            .or_else(|| candidates().find(is_previous))
            .or_else(|| candidates().next())
    }

    /// How long to wait for a peer's response: twice its average response time, plus 50 ms.
    pub(crate) fn timeout(&self, identity: &Pubkey) -> Duration {
        let time = self.servers.get(identity).and_then(|server| server.peer.response_time);
        time.map_or(INITIAL_TIMEOUT, |time| time * 2 + TIMEOUT_MARGIN)
    }

    /// Changes a peer's statistics, and invalidates the classes if that moves it to another one.
    fn update(&mut self, identity: &Pubkey, change: impl FnOnce(&mut Server)) {
        let Some(server) = self.servers.get_mut(identity) else {
            return;
        };
        let old_class = server.class();
        change(server);
        if server.class() != old_class {
            self.stale = true;
        }
    }

    pub(crate) fn record_response(&mut self, identity: &Pubkey, elapsed: Duration) {
        self.update(identity, |server| {
            server.consecutive_timeouts = 0;
            server.peer.answered += 1;
            server.update_reliability(FULL_RELIABILITY);

            let average = server.peer.response_time.unwrap_or(elapsed);
            server.peer.response_time = Some((average * (SMOOTHING - 1) + elapsed) / SMOOTHING);
        });
    }

    pub(crate) fn record_timeout(&mut self, identity: &Pubkey) {
        self.update(identity, |server| {
            server.consecutive_timeouts = server.consecutive_timeouts.saturating_add(1);
            server.peer.unanswered += 1;
            server.update_reliability(0);
        });
    }

    /// Records a response that is not what we requested.
    pub(crate) fn record_wrong_response(&mut self, identity: &Pubkey) {
        self.update(identity, |server| {
            server.peer.wrong += 1;
            server.update_reliability(0);
        });
    }

    /// Whether a ping could be a reaction to one of our requests, and the peer has not just had a pong.
    pub(crate) fn accepts_ping(&self, now: Now, identity: &Pubkey, from: SocketAddr) -> bool {
        let Some(server) = self.servers.get(identity) else {
            return false;
        };
        same_host(server.peer.address, from)
            && server.last_request_at.is_some_and(|at| now.since(at) < PING_WINDOW)
            && server.last_pong_at.is_none_or(|at| now.since(at) >= PONG_INTERVAL)
    }

    /// Records a request whose peer was not chosen by [`Self::pick`].
    pub(crate) fn record_request(&mut self, now: Now, identity: &Pubkey) {
        self.update(identity, |server| {
            server.peer.asked += 1;
            server.last_request_at = Some(now);
        });
    }

    /// Records our pong to a peer. Its ping shows that it is alive, so it no longer counts as silent.
    pub(crate) fn record_pong(&mut self, now: Now, identity: &Pubkey) {
        self.update(identity, |server| {
            server.consecutive_timeouts = 0;
            server.last_pong_at = Some(now);
        });
    }
}

/// Whether two addresses have the same IP. The ports may differ, because NAT can change them.
pub(crate) fn same_host(one: SocketAddr, other: SocketAddr) -> bool {
    one.ip().to_canonical() == other.ip().to_canonical()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;
    use sundog_types::peer::{Addresses, Version};

    const NOW: Now = Now {
        mono_us: 1_000_000,
        unix_ms: 1_000_000,
    };
    const SLOT: Slot = Slot::new(100);

    fn node(number: u32) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&number.to_le_bytes());
        Pubkey::from(bytes)
    }

    fn peer(number: u32, stake: u64) -> Peer {
        let address = SocketAddr::from(([10, 0, (number >> 8) as u8, number as u8], 1));
        Peer {
            identity: node(number),
            addresses: Addresses {
                serve_repair: Some(address),
                ..Addresses::default()
            },
            stake,
            last_seen: NOW,
            shred_version: 7,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    fn peers(list: &[Peer]) -> (RepairPeers, ChaCha8Rng) {
        let mut peers = RepairPeers::new();
        peers.set(list, node(0), 7);
        (peers, ChaCha8Rng::from_seed([1; 32]))
    }

    /// How often the peer with each of these numbers is drawn in 2,000 draws.
    fn drawn<const N: usize>(peers: &mut RepairPeers, rng: &mut ChaCha8Rng, numbers: [u32; N]) -> [u32; N] {
        let mut times = [0; N];
        for _ in 0..2_000 {
            let peer = peers.pick(NOW, rng, SLOT, None).unwrap();
            if let Some(index) = numbers.iter().position(|number| node(*number) == peer.identity) {
                times[index] += 1;
            }
        }
        times
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn wrong_block_records_expire_and_evict_the_highest_slot() {
        let (mut peers, _) = peers(&[peer(1, 900), peer(2, 100)]);
        for slot in 0..MISMATCHED_MAX as u64 + 10 {
            peers.record_wrong_block(NOW, node(1), SLOT.saturating_add(slot));
        }
        let last = SLOT.saturating_add(MISMATCHED_MAX as u64 + 9);
        assert_eq!(peers.mismatched.len(), MISMATCHED_MAX);
        assert!(peers.is_mismatched(NOW, SLOT, &node(1)) && !peers.is_mismatched(NOW, last, &node(1)));
        assert!(
            !peers.is_mismatched(NOW, SLOT, &node(2)) && !peers.is_mismatched(NOW.after(MISMATCH_TTL), SLOT, &node(1))
        );
        peers.set_root(SLOT.saturating_add(9));
        assert_eq!(peers.mismatched.len(), MISMATCHED_MAX - 10);
    }

    #[test]
    fn picks_are_stake_weighted_and_skip_ineligible_peers() {
        let myself = peer(0, 1_000_000);
        let other_chain = Peer {
            shred_version: 8,
            ..peer(3, 1_000_000)
        };
        let without_address = Peer {
            addresses: Addresses::default(),
            ..peer(4, 1_000_000)
        };
        let (mut peers, mut rng) = peers(&[peer(1, 900), peer(2, 100), myself, other_chain, without_address]);
        let [much, little, none @ ..] = drawn(&mut peers, &mut rng, [1, 2, 0, 3, 4]);
        assert_eq!(none, [0; 3]);
        assert!(
            (1_700..1_900).contains(&much) && much + little == 2_000,
            "{much} {little}"
        );
        assert!(
            peers
                .pick(NOW, &mut rng, SLOT, Some(node(1)))
                .is_some_and(|peer| peer.identity == node(2))
        );
    }

    #[test]
    fn fast_peers_are_asked_six_times_as_often_as_slow_ones_whatever_their_stake() {
        let (mut peers, mut rng) = peers(&[peer(1, 1), peer(2, 1_000_000), peer(3, 3)]);
        peers.record_response(&node(1), ms(20));
        peers.record_response(&node(2), ms(300));
        peers.record_response(&node(3), ms(90));
        let [small, slow, large] = drawn(&mut peers, &mut rng, [1, 2, 3]);
        assert!((5..8).contains(&((small + large) / slow)), "{small} {slow} {large}");
        assert!(large > small, "stake decides within the class");
    }

    #[test]
    fn a_newcomer_is_tried_and_one_that_stays_silent_is_asked_rarely() {
        let (mut peers, mut rng) = peers(&[peer(1, 1_000), peer(2, 1_000_000)]);
        peers.record_response(&node(1), ms(20));
        let [_, new] = drawn(&mut peers, &mut rng, [1, 2]);
        assert!((200..400).contains(&new), "{new}");
        for _ in 0..SILENT_AFTER_TIMEOUTS {
            peers.record_timeout(&node(2));
        }
        let [_, silent] = drawn(&mut peers, &mut rng, [1, 2]);
        assert!((30..140).contains(&silent), "{silent}");
        for _ in 0..6 {
            peers.record_response(&node(2), ms(10));
        }
        let [_, back] = drawn(&mut peers, &mut rng, [1, 2]);
        assert!(back > 1_900, "{back}");
    }

    #[test]
    fn fast_but_unreliable_peer_is_not_preferred() {
        let (mut peers, mut rng) = peers(&[peer(1, 1_000), peer(2, 1)]);
        peers.record_response(&node(1), ms(300));
        for _ in 0..10 {
            peers.record_response(&node(2), ms(5));
            for _ in 0..3 {
                peers.record_timeout(&node(2));
            }
        }
        let [honest, near] = drawn(&mut peers, &mut rng, [1, 2]);
        assert!(near < 20 && honest > 1_980, "{honest} {near}: by stake alone");

        for _ in 0..8 {
            peers.record_response(&node(2), ms(5));
        }
        let [_, near] = drawn(&mut peers, &mut rng, [1, 2]);
        assert!(near > 1_600, "{near}");
    }

    #[test]
    fn timeout_follows_the_average_response_time() {
        let (mut peers, _) = peers(&[peer(1, 1)]);
        assert_eq!(peers.timeout(&node(1)), INITIAL_TIMEOUT);
        peers.record_response(&node(1), ms(80));
        peers.record_response(&node(1), ms(160));
        assert_eq!(peers.iter().next().unwrap().response_time, Some(ms(90)));
        assert_eq!(peers.timeout(&node(1)), ms(230));
        peers.record_timeout(&node(1));
        peers.record_wrong_response(&node(1));
        let seen = *peers.iter().next().unwrap();
        assert_eq!((seen.answered, seen.unanswered, seen.wrong), (2, 1, 1));
    }

    #[test]
    fn peer_list_is_replaced_and_bounded() {
        let (mut peers, mut rng) = peers(&[peer(1, 1)]);
        peers.record_response(&node(1), ms(20));
        let many: Vec<_> = (1..=PEERS_MAX as u32 + 5)
            .map(|number| peer(number, (number % 7 + 1).into()))
            .collect();
        peers.set(&many, node(0), 7);
        assert_eq!(peers.iter().count(), PEERS_MAX);
        assert!(peers.iter().all(|peer| peer.stake > 1 || peer.answered == 0));
        peers.set(&[peer(1, 5)], node(0), 7);
        assert!(peers.pick(NOW, &mut rng, SLOT, None).is_some());
        peers.set(&[], node(0), 7);
        assert!(peers.is_empty() && peers.pick(NOW, &mut rng, SLOT, None).is_none());
    }

    #[test]
    fn announcers_get_seven_of_eight_requests_unless_silent() {
        let (mut peers, mut rng) = peers(&[peer(1, 10), peer(2, 1_000_000), peer(3, 30)]);
        peers.announce(node(1), &[SLOT, SLOT.next()]);
        peers.announce(node(3), &[SLOT]);
        peers.announce(node(9), &[SLOT]);
        let [small, other, large] = drawn(&mut peers, &mut rng, [1, 2, 3]);
        assert!(
            (150..350).contains(&other) && large > small && small > 200,
            "{small} {other} {large}"
        );

        for _ in 0..SILENT_AFTER_TIMEOUTS {
            peers.record_timeout(&node(1));
            peers.record_timeout(&node(3));
        }
        let [small, other, large] = drawn(&mut peers, &mut rng, [1, 2, 3]);
        assert!(
            small + large < 600 && other > 1_400,
            "silent announcers are not preferred: {small} {other} {large}"
        );
        peers.set_root(SLOT);
        peers.announce(node(1), &[SLOT]);
        assert_eq!(peers.announced.peers(SLOT).count(), 0);
    }

    #[test]
    fn peer_is_never_asked_for_a_slot_that_it_has_purged() {
        let pruned = Peer {
            lowest_slot: SLOT.next(),
            ..peer(1, 1_000_000)
        };
        let (mut peers, mut rng) = peers(&[pruned, peer(2, 1)]);
        peers.announce(node(1), &[SLOT]);
        assert_eq!(drawn(&mut peers, &mut rng, [1, 2]), [0, 2_000]);
        assert!(
            peers
                .pick(NOW, &mut rng, SLOT, Some(node(2)))
                .is_some_and(|peer| peer.identity == node(2))
        );
        peers.set(&[pruned], node(0), 7);
        assert!(peers.pick(NOW, &mut rng, SLOT, None).is_none());
        assert!(peers.pick(NOW, &mut rng, SLOT.next(), None).is_some());
    }
}
