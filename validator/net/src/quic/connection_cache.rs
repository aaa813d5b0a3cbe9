//! The cache of outgoing connections. It does no I/O: it tells the dialer what to send, open and close.
//!
//! A link is the cache's entry for one peer. It outlives its connections, so that it can remember a backoff. A
//! *warm* link is dialed before it is needed, and stays open even when it is unused.
//!
//! ```text
//!           send, or warm               handshake done
//!  absent --------------> Connecting ------------------> Open
//!     ^                     ^    |                        |
//!     |       backoff over, |    | failed                 | closed
//!     |       or reset      |    v                        |
//!     +-------------------- Failed <----------------------+
//!           evicted
//! ```
//!
//! A full cache evicts its least recently used failed link, or else its least recently used open link that is not warm.
//! A link that is connecting is never evicted for capacity.

use super::QuicLimits;
use crate::traffic::SendFailure;
use bytes::Bytes;
use std::{
    collections::HashMap,
    net::SocketAddr,
    time::{Duration, Instant},
};
use sundog_types::Pubkey;

/// An open link can be evicted only after it has been unused for this long.
const EVICTABLE_AFTER: Duration = Duration::from_secs(1);
/// A link that is not warm is closed after it has been unused for this long.
const UNUSED_TIMEOUT: Duration = Duration::from_secs(60);

/// The outgoing connections of a port. `C` is a handle to a connection.
pub(super) struct ConnectionCache<C> {
    limits: QuicLimits,
    links: HashMap<LinkKey, Link<C>>,
    /// The number of messages in the queues of all links.
    queued: usize,
    /// The number of the latest dial. Attempts are numbered across all links.
    last_attempt: u64,
}

/// A link's address, and the identity that is expected there. Both are in the key, so that a peer that advertises
/// another peer's address cannot take over that peer's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct LinkKey {
    pub address: SocketAddr,
    pub identity: Option<Pubkey>,
}

/// One connection attempt of a link. Events of an earlier attempt are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Dial {
    pub key: LinkKey,
    attempt: u64,
}

/// What happens to a message whose connection is not open yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IfNotOpen {
    /// It waits for the handshake, if the queues have capacity.
    Queue,
    /// It is dropped, because the caller has another transport.
    Drop,
}

/// What the dialer must do for a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SendAction<C> {
    /// Send it now.
    Transmit { connection: C, bytes: Bytes },
    /// Nothing: it waits for a handshake that has already started.
    Queued,
    /// Close `evicted`, and open a connection. The message was queued if it could be.
    Dial { dial: Dial, evicted: Option<C> },
    /// Nothing: it was dropped.
    Dropped(SendFailure),
}

/// What the dialer must do for a new set of warm peers.
#[derive(Debug)]
pub(super) struct WarmUpdate<C> {
    pub dials: Vec<Dial>,
    pub evicted: Vec<C>,
    /// The number of messages that were queued on the removed links.
    pub dropped_messages: usize,
}

/// Why an open connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CloseCause {
    /// The peer has restarted, so it is probably ready for a new connection.
    StatelessReset,
    Other,
}

impl<C: Clone> ConnectionCache<C> {
    pub(crate) fn new(limits: QuicLimits) -> Self {
        Self {
            limits,
            links: HashMap::new(),
            queued: 0,
            last_attempt: 0,
        }
    }

    /// Decides what happens to a message.
    pub(crate) fn send(&mut self, now: Instant, key: LinkKey, bytes: Bytes, if_not_open: IfNotOpen) -> SendAction<C> {
        let may_queue = if_not_open == IfNotOpen::Queue && self.queued < self.limits.waiting_max;
        let mut evicted = None;

        if let Some(link) = self.links.get_mut(&key) {
            link.last_used = now;
            let is_backoff_over = link.is_backoff_over(now);
            match &mut link.state {
                State::Open { connection, .. } => {
                    return SendAction::Transmit {
                        connection: connection.clone(),
                        bytes,
                    };
                }
                State::Connecting { queue } if may_queue && queue.len() < self.limits.waiting_per_link_max => {
                    queue.push(bytes);
                    self.queued += 1;
                    return SendAction::Queued;
                }
                State::Connecting { .. } => return SendAction::Dropped(SendFailure::Waiting),
                State::Failed { .. } if is_backoff_over => {}
                State::Failed { .. } => return SendAction::Dropped(SendFailure::BackingOff),
            }
        } else {
            match self.evict_if_full(now) {
                Ok(connection) => evicted = connection,
                Err(CacheFull) => return SendAction::Dropped(SendFailure::LinksFull),
            }
        }

        let queue = if may_queue { vec![bytes] } else { Vec::new() };
        SendAction::Dial {
            dial: self.start_dial(now, key, queue),
            evicted,
        }
    }

    /// Records a completed handshake, and returns the queued messages. `None` if the connection is no longer wanted.
    pub(crate) fn on_connected(&mut self, now: Instant, dial: &Dial, connection: C) -> Option<Vec<Bytes>> {
        let link = self.link_of(dial)?;
        let State::Connecting { queue } = &mut link.state else {
            return None;
        };

        let queue = std::mem::take(queue);
        link.state = State::Open { connection, since: now };
        self.queued -= queue.len();
        Some(queue)
    }

    /// Records a failed handshake, and returns the number of queued messages that are dropped.
    pub(crate) fn on_dial_failed(&mut self, now: Instant, dial: &Dial) -> usize {
        let limits = self.limits;
        let Some(link) = self.link_of(dial) else { return 0 };

        let dropped = link.queue_len();
        link.fail(now, &limits);
        self.queued -= dropped;
        dropped
    }

    /// Records the end of an open connection. Returns a dial if it must be reopened at once.
    pub(crate) fn on_closed(&mut self, now: Instant, dial: &Dial, cause: CloseCause) -> Option<Dial> {
        let limits = self.limits;
        let link = self.link_of(dial)?;
        let State::Open { since, .. } = link.state else {
            return None;
        };

        let was_stable = now.saturating_duration_since(since) >= limits.settled;
        if was_stable {
            link.backoff = Duration::ZERO;
        }

        // Only a stable connection skips the backoff, or a peer that resets every connection would cause a loop.
        let is_wanted = link.is_warm || link.unused_for(now) < UNUSED_TIMEOUT;
        if cause == CloseCause::StatelessReset && was_stable && is_wanted {
            return Some(self.start_dial(now, dial.key, Vec::new()));
        }

        link.fail(now, &limits);
        None
    }

    /// Redials the failed links to a peer that is known to be up. They wait only for the shortest backoff.
    pub(crate) fn on_peer_alive(&mut self, now: Instant, identity: &Pubkey) -> Vec<Dial> {
        let (backoff_min, _) = self.limits.backoff;
        let mut due = Vec::new();
        for (key, link) in &self.links {
            if key.identity.as_ref() == Some(identity) && link.has_failed_for(now, backoff_min) {
                due.push(*key);
            }
        }
        due.into_iter()
            .map(|key| self.start_dial(now, key, Vec::new()))
            .collect()
    }

    /// Keeps links open to at most [`QuicLimits::warm_max`] of these peers, and removes the links that are not needed.
    pub(crate) fn set_warm_peers(&mut self, now: Instant, peers: &HashMap<Pubkey, SocketAddr>) -> WarmUpdate<C> {
        let mut stale = Vec::new();
        for (key, link) in &mut self.links {
            let warm_address = key.identity.as_ref().and_then(|identity| peers.get(identity));
            link.is_warm = warm_address == Some(&key.address);
            if link.is_warm {
                continue;
            }

            let has_moved = warm_address.is_some();
            let is_unused = link.unused_for(now) >= UNUSED_TIMEOUT && !matches!(link.state, State::Connecting { .. });
            if has_moved || is_unused {
                stale.push(*key);
            }
        }

        let mut update = WarmUpdate {
            dials: Vec::new(),
            evicted: Vec::new(),
            dropped_messages: 0,
        };
        for key in stale {
            let Some(link) = self.remove(&key) else { continue };
            update.dropped_messages += link.queue_len();
            update.evicted.extend(link.into_connection());
        }

        for (identity, address) in peers.iter().take(self.limits.warm_max) {
            let key = LinkKey {
                address: *address,
                identity: Some(*identity),
            };
            if let Some(link) = self.links.get(&key) {
                if !link.is_backoff_over(now) {
                    continue;
                }
            } else {
                let Ok(evicted) = self.evict_if_full(now) else { continue };
                update.evicted.extend(evicted);
            }

            update.dials.push(self.start_dial(now, key, Vec::new()));
            if let Some(link) = self.links.get_mut(&key) {
                link.is_warm = true;
            }
        }
        update
    }

    /// The number of links, in any state.
    pub(crate) fn len(&self) -> usize {
        self.links.len()
    }

    /// The open connections.
    pub(crate) fn connections(&self) -> impl Iterator<Item = &C> {
        self.links.values().filter_map(|link| match &link.state {
            State::Open { connection, .. } => Some(connection),
            State::Connecting { .. } | State::Failed { .. } => None,
        })
    }

    /// The link of a dial, unless it has been removed or dialed again.
    fn link_of(&mut self, dial: &Dial) -> Option<&mut Link<C>> {
        self.links
            .get_mut(&dial.key)
            .filter(|link| link.attempt == dial.attempt)
    }

    /// Starts the next attempt of a link, which keeps its backoff, or the first attempt of a new link.
    fn start_dial(&mut self, now: Instant, key: LinkKey, queue: Vec<Bytes>) -> Dial {
        self.last_attempt += 1;
        self.queued += queue.len();
        let attempt = self.last_attempt;
        let state = State::Connecting { queue };

        if let Some(link) = self.links.get_mut(&key) {
            link.state = state;
            link.attempt = attempt;
        } else {
            self.links.insert(
                key,
                Link {
                    state,
                    attempt,
                    last_used: now,
                    is_warm: false,
                    backoff: Duration::ZERO,
                },
            );
        }
        Dial { key, attempt }
    }

    /// Makes sure that one more link fits. Returns the evicted link's connection, if it had one.
    fn evict_if_full(&mut self, now: Instant) -> Result<Option<C>, CacheFull> {
        if self.links.len() < self.limits.links_max {
            return Ok(None);
        }

        let candidates = self
            .links
            .iter()
            .filter_map(|(key, link)| Some((*key, link.eviction_rank(now)?)));
        let (victim, _) = candidates.min_by_key(|(_, rank)| *rank).ok_or(CacheFull)?;
        Ok(self.remove(&victim).and_then(Link::into_connection))
    }

    fn remove(&mut self, key: &LinkKey) -> Option<Link<C>> {
        let link = self.links.remove(key)?;
        self.queued -= link.queue_len();
        Some(link)
    }
}

/// The cache is at its capacity, and no link can be evicted.
struct CacheFull;

/// The order of eviction: failed links first, and the least recently used within each kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EvictionRank {
    Failed { last_used: Instant },
    Idle { last_used: Instant },
}

struct Link<C> {
    state: State<C>,
    attempt: u64,
    last_used: Instant,
    /// Whether it is kept open even when unused.
    is_warm: bool,
    backoff: Duration,
}

enum State<C> {
    Connecting { queue: Vec<Bytes> },
    Open { connection: C, since: Instant },
    Failed { since: Instant },
}

impl<C> Link<C> {
    /// Starts a backoff twice as long as the last one, within the limits.
    fn fail(&mut self, now: Instant, limits: &QuicLimits) {
        let (backoff_min, backoff_max) = limits.backoff;
        self.state = State::Failed { since: now };
        self.backoff = (self.backoff * 2).clamp(backoff_min, backoff_max);
    }

    fn is_backoff_over(&self, now: Instant) -> bool {
        self.has_failed_for(now, self.backoff)
    }

    fn has_failed_for(&self, now: Instant, duration: Duration) -> bool {
        matches!(self.state, State::Failed { since } if now.saturating_duration_since(since) >= duration)
    }

    fn unused_for(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.last_used)
    }

    /// `None` if the link must not be evicted.
    fn eviction_rank(&self, now: Instant) -> Option<EvictionRank> {
        let last_used = self.last_used;
        match self.state {
            State::Failed { .. } => Some(EvictionRank::Failed { last_used }),
            State::Open { .. } if !self.is_warm && self.unused_for(now) >= EVICTABLE_AFTER => {
                Some(EvictionRank::Idle { last_used })
            }
            State::Open { .. } | State::Connecting { .. } => None,
        }
    }

    fn queue_len(&self) -> usize {
        match &self.state {
            State::Connecting { queue } => queue.len(),
            State::Open { .. } | State::Failed { .. } => 0,
        }
    }

    fn into_connection(self) -> Option<C> {
        match self.state {
            State::Open { connection, .. } => Some(connection),
            State::Connecting { .. } | State::Failed { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{IfNotOpen::Queue, *};

    const LIMITS: QuicLimits = QuicLimits {
        links_max: 8,
        warm_max: 4,
        waiting_per_link_max: 3,
        waiting_max: 10,
        ..QuicLimits::DEFAULT
    };

    /// Connections are numbers here.
    type Cache = ConnectionCache<u64>;

    fn address(number: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, 1], number))
    }

    fn identity(number: u16) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&number.to_le_bytes());
        Pubkey::from(bytes)
    }

    fn key(number: u16) -> LinkKey {
        LinkKey {
            address: address(number),
            identity: Some(identity(number)),
        }
    }

    fn shred() -> Bytes {
        Bytes::from_static(b"shred")
    }

    /// Sends a shred that must start a dial. Returns the dial, and the connection that it evicted.
    fn dial(cache: &mut Cache, now: Instant, number: u16) -> (Dial, Option<u64>) {
        match cache.send(now, key(number), shred(), Queue) {
            SendAction::Dial { dial, evicted } => (dial, evicted),
            other => panic!("{number}: {other:?}"),
        }
    }

    /// Opens a link whose connection is `number`.
    fn open(cache: &mut Cache, now: Instant, number: u16) -> Dial {
        let (dial, _) = dial(cache, now, number);
        assert_eq!(cache.on_connected(now, &dial, number.into()), Some(vec![shred()]));
        dial
    }

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_cache_full_of_pending_handshakes_refuses_new_peers() {
        let now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        for number in 0..8 {
            dial(&mut cache, now, number);
        }
        for number in 8..1_000 {
            assert_eq!(
                cache.send(now, key(number), shred(), Queue),
                SendAction::Dropped(SendFailure::LinksFull)
            );
        }
        assert_eq!(cache.len(), 8);
    }

    #[test]
    fn eviction_takes_failed_links_first_and_then_the_least_recently_used() {
        let start = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let dials: Vec<Dial> = (0..8)
            .map(|number| open(&mut cache, start + seconds(number.into()), number))
            .collect();
        let now = start + seconds(20);
        let closed = dials[5];
        assert!(matches!(
            cache.send(now, key(5), shred(), Queue),
            SendAction::Transmit { .. }
        ));
        cache.on_closed(now, &closed, CloseCause::Other);
        assert_eq!(closed.key, key(5));
        assert_eq!(
            dial(&mut cache, now, 100).1,
            None,
            "the failed one had no connection left"
        );
        assert_eq!(
            dial(&mut cache, now, 101).1,
            Some(0),
            "the connection that was idle for the longest"
        );
        for number in 0..500 {
            cache.send(now, key(200 + number), shred(), Queue);
            assert!(cache.len() <= 8);
        }
    }

    #[test]
    fn warm_and_recently_used_links_are_not_evicted() {
        let start = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let warm: HashMap<_, _> = (0..4).map(|number| (identity(number), address(number))).collect();
        for (number, dial) in (0..).zip(cache.set_warm_peers(start, &warm).dials) {
            assert_eq!(cache.on_connected(start, &dial, number), Some(Vec::new()));
        }
        let now = start + seconds(30);
        for number in 4..8 {
            open(&mut cache, now, number);
        }
        assert_eq!(
            cache.send(now, key(9), shred(), Queue),
            SendAction::Dropped(SendFailure::LinksFull)
        );
        let later = now + seconds(1);
        assert!(matches!(dial(&mut cache, later, 9).1, Some(4..8)));
    }

    #[test]
    fn queued_messages_are_bounded_per_link_and_in_total() {
        let now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let dials: Vec<Dial> = (0..5).map(|number| dial(&mut cache, now, number).0).collect();
        let more = (0..5).flat_map(|number| [number; 10]);
        let kept = more
            .filter(|number| cache.send(now, key(*number), shred(), Queue) == SendAction::Queued)
            .count();
        assert_eq!((5 + kept, cache.queued), (10, 10));
        let lost: usize = dials.iter().map(|dial| cache.on_dial_failed(now, dial)).sum();
        assert_eq!((lost, cache.queued), (10, 0));
    }

    #[test]
    fn the_backoff_doubles_to_its_cap_and_resets_after_a_stable_connection() {
        let mut now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let mut waits = Vec::new();
        for _ in 0..8 {
            let (dial, _) = dial(&mut cache, now, 1);
            cache.on_dial_failed(now, &dial);
            let failed = now;
            while cache.send(now, key(1), Bytes::new(), Queue) == SendAction::Dropped(SendFailure::BackingOff) {
                now += Duration::from_millis(100);
            }
            waits.push(now.duration_since(failed).as_millis());
            let attempt = cache.links[&key(1)].attempt;
            cache.on_dial_failed(now, &Dial { key: key(1), attempt });
            now += LIMITS.backoff.1;
        }
        assert_eq!(waits[0], 100);
        assert!(waits.is_sorted() && waits[7] == 5_000, "{waits:?}");
        let lasting = open(&mut cache, now, 1);
        now += LIMITS.settled;
        assert_eq!(cache.on_closed(now, &lasting, CloseCause::Other), None);
        dial(&mut cache, now + LIMITS.backoff.0, 1);
    }

    #[test]
    fn tpu_dials_stay_below_agaves_connection_limit_per_minute() {
        let start = Instant::now();
        let mut cache = Cache::new(QuicLimits::TPU);
        let mut dials = Vec::new();
        // One peer never responds. The other accepts each connection and closes it a little later.
        for (number, lives) in [(1, None), (2, Some(seconds(3)))] {
            dials.clear();
            for tenth in 0..6_000 {
                let now = start + Duration::from_millis(100) * tenth;
                if let SendAction::Dial { dial, .. } = cache.send(now, key(number), shred(), Queue) {
                    dials.push(now);
                    match lives {
                        None => {
                            cache.on_dial_failed(now, &dial);
                        }
                        Some(lives) => {
                            cache.on_connected(now, &dial, 1);
                            cache.on_closed(now + lives, &dial, CloseCause::Other);
                        }
                    }
                }
            }
            let within = |from: &Instant| {
                dials
                    .iter()
                    .filter(|at| (*from..*from + seconds(60)).contains(*at))
                    .count()
            };
            assert!(
                dials.len() > 10 && dials.iter().all(|from| within(from) < 8),
                "{:?}",
                dials.len()
            );
        }
    }

    #[test]
    fn a_message_with_a_udp_fallback_is_not_queued() {
        let now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let SendAction::Dial { dial, .. } = cache.send(now, key(1), shred(), IfNotOpen::Drop) else {
            panic!("a new link")
        };
        assert_eq!(
            cache.send(now, key(1), shred(), IfNotOpen::Drop),
            SendAction::Dropped(SendFailure::Waiting)
        );
        assert_eq!((cache.queued, cache.on_connected(now, &dial, 1)), (0, Some(Vec::new())));
        assert!(matches!(
            cache.send(now, key(1), shred(), IfNotOpen::Drop),
            SendAction::Transmit { .. }
        ));
    }

    #[test]
    fn a_stateless_reset_redials_at_once_but_not_in_a_loop() {
        let start = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let first = open(&mut cache, start, 1);
        let now = start + LIMITS.settled;
        let second = cache
            .on_closed(now, &first, CloseCause::StatelessReset)
            .expect("dialed at once");
        assert_eq!(second.key, key(1));
        assert_eq!(
            cache.on_closed(now, &first, CloseCause::StatelessReset),
            None,
            "that one ended already"
        );
        cache.on_connected(now, &second, 7).expect("wanted");
        assert_eq!(
            cache.on_closed(now, &second, CloseCause::StatelessReset),
            None,
            "it was reset as soon as it was open"
        );
        assert_eq!(
            cache.send(now, key(1), shred(), Queue),
            SendAction::Dropped(SendFailure::BackingOff)
        );
    }

    #[test]
    fn a_peer_that_connects_to_us_is_redialed_before_its_backoff_ends() {
        let mut now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        for _ in 0..6 {
            let (dial, _) = dial(&mut cache, now, 1);
            cache.on_dial_failed(now, &dial);
            now += LIMITS.backoff.1;
        }
        let (last, _) = dial(&mut cache, now, 1);
        cache.on_dial_failed(now, &last);
        assert!(
            cache.on_peer_alive(now, &identity(1)).is_empty(),
            "it failed this very moment"
        );
        now += LIMITS.backoff.0;
        assert!(cache.on_peer_alive(now, &identity(2)).is_empty());
        assert_eq!(cache.on_peer_alive(now, &identity(1)).len(), 1);
        assert!(cache.on_peer_alive(now, &identity(1)).is_empty(), "it is being opened");
    }

    #[test]
    fn a_peer_that_moved_is_redialed_and_its_old_connection_is_closed() {
        let now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let old = open(&mut cache, now, 1);
        let update = cache.set_warm_peers(now, &HashMap::from([(identity(1), address(2))]));
        assert_eq!(update.evicted, [1]);
        let dialed: Vec<LinkKey> = update.dials.iter().map(|dial| dial.key).collect();
        assert_eq!(
            dialed,
            [LinkKey {
                address: address(2),
                identity: Some(identity(1))
            }]
        );
        assert_eq!(
            cache.on_connected(now, &old, 9),
            None,
            "the old connection is no longer wanted"
        );
    }

    #[test]
    fn a_peer_advertising_another_peers_address_does_not_block_its_link() {
        let now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        let theirs = LinkKey {
            address: address(1),
            identity: Some(identity(66)),
        };
        let SendAction::Dial { dial, .. } = cache.send(now, theirs, shred(), Queue) else {
            panic!("a new link")
        };
        cache.on_dial_failed(now, &dial);
        open(&mut cache, now, 1);
        assert!(matches!(
            cache.send(now, key(1), shred(), Queue),
            SendAction::Transmit { .. }
        ));
    }

    #[test]
    fn an_unused_link_is_closed_after_a_minute() {
        let now = Instant::now();
        let mut cache = Cache::new(LIMITS);
        open(&mut cache, now, 1);
        assert!(
            cache
                .set_warm_peers(now + seconds(59), &HashMap::new())
                .evicted
                .is_empty()
        );
        assert_eq!(cache.set_warm_peers(now + seconds(60), &HashMap::new()).evicted, [1]);
        assert_eq!(cache.len(), 0);
    }
}
