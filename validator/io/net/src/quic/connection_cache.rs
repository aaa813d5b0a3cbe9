//! The table of outgoing connections: a fixed number of places, and the rules for who gets them.
//!
//! ```text
//!            send, warm             handshake done
//!  nothing ------------> Opening ------------------> Open
//!     ^                   ^   |                       |
//!     |    back-off over, |   | failed                | ended
//!     |    or reset       |   v                       |
//!     +---------------- Failed <----------------------+
//!       place needed
//! ```
//!
//! When the table is full, the failed link that was used least recently gives up its place. If there is none, it is the
//! open link that is not kept warm and has been idle for longest. A link that is being opened keeps its place.

use super::QuicLimits;
use crate::traffic::Unsent;
use bytes::Bytes;
use std::{
    collections::HashMap,
    net::SocketAddr,
    time::{Duration, Instant},
};
use sundog_types::Pubkey;

/// An open link that was used this recently does not give up its place.
const BUSY: Duration = Duration::from_secs(1);
/// A link that was not used for this long and is not kept warm is closed.
const UNUSED: Duration = Duration::from_secs(60);

/// Tells one connection to an address from a later one.
pub(super) type Attempt = u64;

enum State<C> {
    Open { connection: C, since: Instant, full_since: Option<Instant> },
    Opening { waiting: Vec<Bytes> },
    Failed { since: Instant },
}

struct Link<C> {
    state: State<C>,
    attempt: Attempt,
    used: Instant,
    warm: bool,
    backoff: Duration,
}

impl<C> Link<C> {
    fn is_over(&self, now: Instant) -> bool {
        matches!(self.state, State::Failed { since } if now.saturating_duration_since(since) >= self.backoff)
    }

    fn fail(&mut self, now: Instant, (first, most): (Duration, Duration)) {
        self.state = State::Failed { since: now };
        self.backoff = (self.backoff * 2).clamp(first, most);
    }
}

/// Where a link leads, and which identity is expected there. The key has both, so that a peer that advertises another
/// one's address gets links of its own, and cannot take over those of the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub to: SocketAddr,
    pub expect: Option<Pubkey>,
}

/// A connection to be opened, or opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Dial {
    pub key: Key,
    pub attempt: Attempt,
}

/// What becomes of a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Sending<C> {
    /// It is sent at once. `was_full`: the send buffer had no room lately.
    Now { connection: C, dial: Dial, bytes: Bytes, was_full: bool },
    /// It waits until the connection is open.
    Waits,
    /// It waits, and the caller opens the connection. `pruned` had to give up its place.
    Dial { dial: Dial, pruned: Option<C> },
    /// It is lost.
    Lost(Unsent),
}

/// What is to be done to keep connections warm.
#[derive(Debug)]
pub(super) struct Warming<C> {
    pub dials: Vec<Dial>,
    pub pruned: Vec<C>,
    /// Messages that waited for links that are gone.
    pub lost: usize,
}

/// The table.
pub(super) struct ConnectionCache<C> {
    limits: QuicLimits,
    links: HashMap<Key, Link<C>>,
    /// Messages in all links that are being opened.
    waiting: usize,
    attempts: Attempt,
}

impl<C: Clone> ConnectionCache<C> {
    pub fn new(limits: QuicLimits) -> Self {
        Self { limits, links: HashMap::new(), waiting: 0, attempts: 0 }
    }

    /// Takes a message for an address. If it cannot go at once, it is kept for the connection if `waits` says so, and
    /// lost otherwise.
    pub fn send(&mut self, now: Instant, key: Key, (bytes, waits): (Bytes, bool)) -> Sending<C> {
        let room = waits && self.waiting < self.limits.waiting_max;
        let Some(link) = self.links.get_mut(&key) else {
            let Some(pruned) = self.make_place(now) else { return Sending::Lost(Unsent::LinksFull) };
            let dial = self.open(now, key);
            self.wait(key, room.then_some(bytes));
            return Sending::Dial { dial, pruned };
        };
        link.used = now;
        let over = link.is_over(now);
        match &mut link.state {
            State::Open { connection, full_since, .. } => Sending::Now {
                connection: connection.clone(),
                dial: Dial { key, attempt: link.attempt },
                bytes,
                was_full: full_since.is_some(),
            },
            State::Opening { waiting } if room && waiting.len() < self.limits.waiting_per_link_max => {
                self.wait(key, Some(bytes));
                Sending::Waits
            }
            State::Opening { .. } => Sending::Lost(Unsent::Waiting),
            State::Failed { .. } if over => {
                let dial = self.open(now, key);
                self.wait(key, room.then_some(bytes));
                Sending::Dial { dial, pruned: None }
            }
            State::Failed { .. } => Sending::Lost(Unsent::BackingOff),
        }
    }

    fn wait(&mut self, key: Key, bytes: Option<Bytes>) {
        if let (Some(bytes), Some(Link { state: State::Opening { waiting }, .. })) = (bytes, self.links.get_mut(&key)) {
            waiting.push(bytes);
            self.waiting += 1;
        }
    }

    fn open(&mut self, now: Instant, key: Key) -> Dial {
        self.attempts += 1;
        let attempt = self.attempts;
        let state = State::Opening { waiting: Vec::new() };
        match self.links.get_mut(&key) {
            Some(link) => (link.state, link.attempt) = (state, attempt),
            None => {
                let link = Link { state, attempt, used: now, warm: false, backoff: Duration::ZERO };
                self.links.insert(key, link);
            }
        }
        Dial { key, attempt }
    }

    /// Makes room for one more link, and returns the connection that gave up its place, if one did. `None` if there is
    /// no room.
    fn make_place(&mut self, now: Instant) -> Option<Option<C>> {
        if self.links.len() < self.limits.links_max {
            return Some(None);
        }
        let may_go = |link: &Link<C>| match link.state {
            State::Failed { .. } => true,
            State::Open { .. } => !link.warm && now.saturating_duration_since(link.used) >= BUSY,
            State::Opening { .. } => false,
        };
        let open = |link: &Link<C>| matches!(link.state, State::Open { .. });
        let candidates = self.links.iter().filter(|(_, link)| may_go(link));
        let key = candidates.min_by_key(|(_, link)| (open(link), link.used)).map(|(key, _)| *key)?;
        Some(self.forget(&key).0)
    }

    /// Removes a link. Returns its connection, and the number of messages that waited for one.
    fn forget(&mut self, key: &Key) -> (Option<C>, usize) {
        match self.links.remove(key).map(|link| link.state) {
            Some(State::Open { connection, .. }) => (Some(connection), 0),
            Some(State::Opening { waiting }) => {
                self.waiting -= waiting.len();
                (None, waiting.len())
            }
            Some(State::Failed { .. }) | None => (None, 0),
        }
    }

    fn of(&mut self, dial: &Dial) -> Option<&mut Link<C>> {
        self.links.get_mut(&dial.key).filter(|link| link.attempt == dial.attempt)
    }

    /// A connection is open: returns what waited for it. `None` if the connection is not wanted any more.
    pub fn opened(&mut self, now: Instant, dial: &Dial, connection: C) -> Option<Vec<Bytes>> {
        let link = self.of(dial)?;
        let State::Opening { waiting } = &mut link.state else { return None };
        let waiting = std::mem::take(waiting);
        link.state = State::Open { connection, since: now, full_since: None };
        self.waiting -= waiting.len();
        Some(waiting)
    }

    /// A connection could not be opened: returns how many messages waited for it.
    pub fn failed(&mut self, now: Instant, dial: &Dial) -> usize {
        let backoff = self.limits.backoff;
        let Some(link) = self.of(dial) else { return 0 };
        let lost = match &link.state {
            State::Opening { waiting } => waiting.len(),
            State::Open { .. } | State::Failed { .. } => 0,
        };
        link.fail(now, backoff);
        self.waiting -= lost;
        lost
    }

    /// An open connection ended. If a living peer reset it, it is opened again at once, provided that it is of use and
    /// did not end as soon as it began.
    pub fn ended(&mut self, now: Instant, dial: &Dial, reset: bool) -> Option<Dial> {
        let QuicLimits { backoff, settled, .. } = self.limits;
        let link = self.of(dial)?;
        let State::Open { since, .. } = link.state else { return None };
        let settled = now.saturating_duration_since(since) >= settled;
        if settled {
            link.backoff = Duration::ZERO;
        }
        let wanted = link.warm || now.saturating_duration_since(link.used) < UNUSED;
        if reset && settled && wanted {
            return Some(self.open(now, dial.key));
        }
        link.fail(now, backoff);
        None
    }

    /// The send buffer of a connection is full. True if it has been full for too long, and the link now counts as
    /// failed.
    pub fn full(&mut self, now: Instant, dial: &Dial) -> bool {
        let QuicLimits { slow_for, backoff, .. } = self.limits;
        let Some(link) = self.of(dial) else { return false };
        let State::Open { full_since, .. } = &mut link.state else { return false };
        let since = *full_since.get_or_insert(now);
        let slow = now.saturating_duration_since(since) >= slow_for;
        if slow {
            link.fail(now, backoff);
        }
        slow
    }

    /// The send buffer of a connection has room again.
    pub fn drained(&mut self, dial: &Dial) {
        if let Some(Link { state: State::Open { full_since, .. }, .. }) = self.of(dial) {
            *full_since = None;
        }
    }

    /// An identity shows that it is alive: returns the links to open again before their back-off is over.
    pub fn alive(&mut self, now: Instant, identity: &Pubkey) -> Vec<Dial> {
        let least = self.limits.backoff.0;
        let back = |link: &Link<C>| match link.state {
            State::Failed { since } => now.saturating_duration_since(since) >= least,
            State::Open { .. } | State::Opening { .. } => false,
        };
        let theirs = self.links.iter().filter(|(key, link)| key.expect.as_ref() == Some(identity) && back(link));
        let theirs: Vec<Key> = theirs.map(|(key, _)| *key).collect();
        theirs.into_iter().map(|key| self.open(now, key)).collect()
    }

    /// Keeps connections to these peers, which are `warm_max` at most, and drops links that nobody needs: those to
    /// former addresses of these peers, and unused ones.
    pub fn warm(&mut self, now: Instant, peers: &HashMap<Pubkey, SocketAddr>) -> Warming<C> {
        let mut warming = Warming { dials: Vec::new(), pruned: Vec::new(), lost: 0 };
        let mut gone = Vec::new();
        for (key, link) in &mut self.links {
            let place = key.expect.as_ref().and_then(|identity| peers.get(identity));
            link.warm = place == Some(&key.to);
            let moved = place.is_some() && !link.warm;
            let unused = now.saturating_duration_since(link.used) >= UNUSED;
            if moved || (unused && !link.warm && !matches!(link.state, State::Opening { .. })) {
                gone.push(*key);
            }
        }
        for key in gone {
            let (connection, lost) = self.forget(&key);
            warming.pruned.extend(connection);
            warming.lost += lost;
        }
        for (identity, to) in peers.iter().take(self.limits.warm_max) {
            let key = Key { to: *to, expect: Some(*identity) };
            let due = self.links.get(&key).map(|link| link.is_over(now));
            if due == Some(false) {
                continue;
            }
            if due.is_none() {
                let Some(pruned) = self.make_place(now) else { continue };
                warming.pruned.extend(pruned);
            }
            warming.dials.push(self.open(now, key));
            if let Some(link) = self.links.get_mut(&key) {
                link.warm = true;
            }
        }
        warming
    }

    /// The number of links, in any state.
    pub fn len(&self) -> usize {
        self.links.len()
    }

    /// Every open connection.
    pub fn connections(&self) -> impl Iterator<Item = &C> {
        self.links.values().filter_map(|link| match &link.state {
            State::Open { connection, .. } => Some(connection),
            State::Opening { .. } | State::Failed { .. } => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: QuicLimits = QuicLimits {
        links_max: 8,
        warm_max: 4,
        waiting_per_link_max: 3,
        waiting_max: 10,
        slow_for: Duration::from_secs(2),
        ..QuicLimits::DEFAULT
    };

    /// Connections are numbers here.
    type Cache = ConnectionCache<u64>;

    fn to(number: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, 1], number))
    }

    fn identity(number: u16) -> Pubkey {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&number.to_le_bytes());
        Pubkey::from(bytes)
    }

    fn key(number: u16) -> Key {
        Key { to: to(number), expect: Some(identity(number)) }
    }

    fn shred() -> Bytes {
        Bytes::from_static(b"shred")
    }

    /// Sends and expects that a connection is dialed for it.
    fn dial(cache: &mut Cache, now: Instant, number: u16) -> (Dial, Option<u64>) {
        match cache.send(now, key(number), (shred(), true)) {
            Sending::Dial { dial, pruned } => (dial, pruned),
            other => panic!("{number}: {other:?}"),
        }
    }

    /// Opens a link whose connection has its number.
    fn open(cache: &mut Cache, now: Instant, number: u16) -> Dial {
        let (dial, _) = dial(cache, now, number);
        assert_eq!(cache.opened(now, &dial, number.into()), Some(vec![shred()]));
        dial
    }

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_cache_full_of_pending_handshakes_refuses_new_peers() {
        let (now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        for number in 0..8 {
            dial(&mut cache, now, number);
        }
        for number in 8..1_000 {
            assert_eq!(cache.send(now, key(number), (shred(), true)), Sending::Lost(Unsent::LinksFull));
        }
        assert_eq!(cache.len(), 8);
    }

    #[test]
    fn eviction_takes_failed_links_first_and_then_the_least_recently_used() {
        let (start, mut cache) = (Instant::now(), Cache::new(LIMITS));
        for number in 0..8 {
            open(&mut cache, start + seconds(number.into()), number);
        }
        let now = start + seconds(20);
        let (again, _) = {
            let Sending::Now { dial, .. } = cache.send(now, key(5), (shred(), true)) else { panic!("it is open") };
            (dial, cache.ended(now, &dial, false))
        };
        assert_eq!(again.key, key(5));
        assert_eq!(dial(&mut cache, now, 100).1, None, "the failed one had no connection any more");
        assert_eq!(dial(&mut cache, now, 101).1, Some(0), "the connection that was idle for the longest");
        for number in 0..500 {
            drop(cache.send(now, key(200 + number), (shred(), true)));
            assert!(cache.len() <= 8);
        }
    }

    #[test]
    fn warm_and_recently_used_links_are_not_evicted() {
        let (start, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let warm: HashMap<_, _> = (0..4).map(|number| (identity(number), to(number))).collect();
        for (number, dial) in (0..).zip(cache.warm(start, &warm).dials) {
            assert_eq!(cache.opened(start, &dial, number), Some(Vec::new()));
        }
        let now = start + seconds(30);
        for number in 4..8 {
            open(&mut cache, now, number);
        }
        assert_eq!(cache.send(now, key(9), (shred(), true)), Sending::Lost(Unsent::LinksFull));
        let later = now + seconds(1);
        assert!(matches!(dial(&mut cache, later, 9).1, Some(4..8)));
    }

    #[test]
    fn queued_messages_are_bounded_per_link_and_in_total() {
        let (now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let dials: Vec<Dial> = (0..5).map(|number| dial(&mut cache, now, number).0).collect();
        let more = (0..5).flat_map(|number| [number; 10]);
        let kept = more.filter(|number| cache.send(now, key(*number), (shred(), true)) == Sending::Waits).count();
        assert_eq!((5 + kept, cache.waiting), (10, 10));
        let lost: usize = dials.iter().map(|dial| cache.failed(now, dial)).sum();
        assert_eq!((lost, cache.waiting), (10, 0));
    }

    #[test]
    fn the_backoff_doubles_to_its_cap_and_resets_after_a_stable_connection() {
        let (mut now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let mut waits = Vec::new();
        for _ in 0..8 {
            let (dial, _) = dial(&mut cache, now, 1);
            cache.failed(now, &dial);
            let failed = now;
            while cache.send(now, key(1), (Bytes::new(), true)) == Sending::Lost(Unsent::BackingOff) {
                now += Duration::from_millis(100);
            }
            waits.push(now.duration_since(failed).as_millis());
            let attempt = cache.links[&key(1)].attempt;
            cache.failed(now, &Dial { key: key(1), attempt });
            now += LIMITS.backoff.1;
        }
        assert_eq!(waits[0], 100);
        assert!(waits.is_sorted() && waits[7] == 5_000, "{waits:?}");
        let lasting = open(&mut cache, now, 1);
        now += LIMITS.settled;
        assert_eq!(cache.ended(now, &lasting, false), None);
        dial(&mut cache, now + LIMITS.backoff.0, 1);
    }

    #[test]
    fn tpu_dials_stay_below_agaves_connection_limit_per_minute() {
        let (start, mut cache) = (Instant::now(), Cache::new(QuicLimits::TPU));
        let mut dials = Vec::new();
        // One kind of peer answers nothing, the other accepts each connection and closes it a little later.
        for (number, lives) in [(1, None), (2, Some(seconds(3)))] {
            dials.clear();
            for tenth in 0..6_000 {
                let now = start + Duration::from_millis(100) * tenth;
                if let Sending::Dial { dial, .. } = cache.send(now, key(number), (shred(), true)) {
                    dials.push(now);
                    match lives {
                        None => drop(cache.failed(now, &dial)),
                        Some(lives) => {
                            cache.opened(now, &dial, 1);
                            cache.ended(now + lives, &dial, false);
                        }
                    }
                }
            }
            let within = |from: &Instant| dials.iter().filter(|at| (*from..*from + seconds(60)).contains(*at)).count();
            assert!(dials.len() > 10 && dials.iter().all(|from| within(from) < 8), "{:?}", dials.len());
        }
    }

    #[test]
    fn a_message_with_a_udp_fallback_is_not_queued() {
        let (now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let Sending::Dial { dial, .. } = cache.send(now, key(1), (shred(), false)) else { panic!("a new link") };
        assert_eq!(cache.send(now, key(1), (shred(), false)), Sending::Lost(Unsent::Waiting));
        assert_eq!((cache.waiting, cache.opened(now, &dial, 1)), (0, Some(Vec::new())));
        assert!(matches!(cache.send(now, key(1), (shred(), false)), Sending::Now { .. }));
    }

    #[test]
    fn a_stateless_reset_redials_at_once_but_not_in_a_loop() {
        let (start, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let first = open(&mut cache, start, 1);
        let now = start + LIMITS.settled;
        let second = cache.ended(now, &first, true).expect("dialed at once");
        assert_eq!(second.key, key(1));
        assert_eq!(cache.ended(now, &first, true), None, "that one ended already");
        cache.opened(now, &second, 7).expect("wanted");
        assert_eq!(cache.ended(now, &second, true), None, "it was reset as soon as it was open");
        assert_eq!(cache.send(now, key(1), (shred(), true)), Sending::Lost(Unsent::BackingOff));
    }

    #[test]
    fn a_peer_that_connects_to_us_is_redialed_before_its_backoff_ends() {
        let (mut now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        for _ in 0..6 {
            let (dial, _) = dial(&mut cache, now, 1);
            cache.failed(now, &dial);
            now += LIMITS.backoff.1;
        }
        let (last, _) = dial(&mut cache, now, 1);
        cache.failed(now, &last);
        assert!(cache.alive(now, &identity(1)).is_empty(), "it failed this very moment");
        now += LIMITS.backoff.0;
        assert!(cache.alive(now, &identity(2)).is_empty());
        assert_eq!(cache.alive(now, &identity(1)).len(), 1);
        assert!(cache.alive(now, &identity(1)).is_empty(), "it is being opened");
    }

    #[test]
    fn a_link_fails_when_its_send_buffer_stays_full() {
        let (start, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let dial = open(&mut cache, start, 1);
        assert!(!cache.full(start, &dial));
        assert!(!cache.full(start + seconds(1), &dial));
        assert!(matches!(cache.send(start, key(1), (shred(), true)), Sending::Now { was_full: true, .. }));
        cache.drained(&dial);
        assert!(!cache.full(start + seconds(2), &dial), "the count begins anew");
        assert!(cache.full(start + seconds(4), &dial));
        assert_eq!(cache.send(start + seconds(4), key(1), (shred(), true)), Sending::Lost(Unsent::BackingOff));
    }

    #[test]
    fn a_peer_that_moved_is_redialed_and_its_old_connection_is_closed() {
        let (now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let old = open(&mut cache, now, 1);
        let warming = cache.warm(now, &HashMap::from([(identity(1), to(2))]));
        assert_eq!(warming.pruned, [1]);
        let dialed: Vec<Key> = warming.dials.iter().map(|dial| dial.key).collect();
        assert_eq!(dialed, [Key { to: to(2), expect: Some(identity(1)) }]);
        assert_eq!(cache.opened(now, &old, 9), None, "nobody wants the old one any more");
    }

    #[test]
    fn a_peer_advertising_another_peers_address_does_not_block_its_link() {
        let (now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        let theirs = Key { to: to(1), expect: Some(identity(66)) };
        let Sending::Dial { dial, .. } = cache.send(now, theirs, (shred(), true)) else { panic!("a new link") };
        cache.failed(now, &dial);
        open(&mut cache, now, 1);
        assert!(matches!(cache.send(now, key(1), (shred(), true)), Sending::Now { .. }));
    }

    #[test]
    fn an_unused_link_is_closed_after_a_minute() {
        let (now, mut cache) = (Instant::now(), Cache::new(LIMITS));
        open(&mut cache, now, 1);
        assert!(cache.warm(now + seconds(59), &HashMap::new()).pruned.is_empty());
        assert_eq!(cache.warm(now + seconds(60), &HashMap::new()).pruned, [1]);
        assert_eq!(cache.len(), 0);
    }
}
