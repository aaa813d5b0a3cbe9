//! Rate limits: token buckets, one or one for each key.

use crate::{Now, bounded::held_by};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr, SocketAddr},
    time::Duration,
};

/// The unit by which addresses are limited: a host.
///
/// For IPv4 the address without its port, because ports cost nothing. For IPv6 the first 64 bits, because anybody gets
/// that many addresses. On this machine the address and the port, because all nodes of a localnet share one address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host(SocketAddr);

impl Host {
    /// The host of an address.
    #[must_use]
    pub const fn of(address: &SocketAddr) -> Self {
        let ip = address.ip().to_canonical();
        if ip.is_loopback() {
            return Self(SocketAddr::new(ip, address.port()));
        }
        let ip = match ip {
            IpAddr::V4(_) => ip,
            IpAddr::V6(ip) => IpAddr::V6(Ipv6Addr::from_bits(ip.to_bits() & !(u64::MAX as u128))),
        };
        Self(SocketAddr::new(ip, 0))
    }
}

/// A rate limit: an average per second, and a burst after a silence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Rate {
    /// How many a second on average.
    pub per_second: u32,
    /// How many at once.
    pub burst: u32,
}

impl Rate {
    /// A rate.
    #[must_use]
    pub const fn new(per_second: u32, burst: u32) -> Self {
        Self { per_second, burst }
    }

    /// A share of this rate: the average divided by `of_rate`, and the burst by `of_burst`.
    #[must_use]
    pub const fn part(self, of_rate: u32, of_burst: u32) -> Self {
        Self {
            per_second: self.per_second / of_rate,
            burst: self.burst / of_burst,
        }
    }

    /// Nanoseconds in which `uses` uses are refilled.
    fn cost(self, uses: u32) -> u64 {
        u64::from(uses) * 1_000_000_000 / u64::from(self.per_second.max(1))
    }

    /// Nanoseconds in which a whole burst is refilled.
    fn whole(self) -> u64 {
        self.cost(self.burst)
    }
}

/// How much of a rate one sender has used. A new bucket is full.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bucket {
    /// When it is full again, in nanoseconds of the monotonic clock.
    full_at: u64,
}

impl Bucket {
    /// A full bucket.
    #[must_use]
    pub const fn new() -> Self {
        Self { full_at: 0 }
    }

    /// Takes one use. Returns whether one was left. The rate may change from call to call.
    pub fn take(&mut self, now: Now, rate: Rate) -> bool {
        self.take_many(now, rate, 1)
    }

    /// Takes `uses` uses at once. Returns whether that many were left; if not, none is taken.
    pub fn take_many(&mut self, now: Now, rate: Rate, uses: u32) -> bool {
        let left = self.has(now, rate, uses);
        if left {
            self.full_at = nanos(now).saturating_add(self.used_after(now, rate, uses));
        }
        left
    }

    /// Gives back uses that were taken but not needed.
    pub fn give_back(&mut self, rate: Rate, uses: u32) {
        self.full_at = self.full_at.saturating_sub(rate.cost(uses));
    }

    /// Whether at least `uses` uses are left.
    #[must_use]
    pub fn has(&self, now: Now, rate: Rate, uses: u32) -> bool {
        rate.per_second > 0 && self.used_after(now, rate, uses) <= rate.whole()
    }

    /// How many uses are left.
    #[must_use]
    pub fn left(&self, now: Now, rate: Rate) -> u64 {
        rate.whole().saturating_sub(self.used_after(now, rate, 0)) / rate.cost(1).max(1)
    }

    fn used_after(&self, now: Now, rate: Rate, uses: u32) -> u64 {
        self.full_at.saturating_sub(nanos(now)).saturating_add(rate.cost(uses))
    }

    /// Whether nothing of it is in use, as in a new bucket.
    #[must_use]
    pub const fn is_full(&self, now: Now) -> bool {
        self.full_at <= nanos(now)
    }
}

const fn nanos(now: Now) -> u64 {
    now.mono_us.saturating_mul(1_000)
}

/// How often, at most, a full table is searched for buckets that are full again.
const SWEEP_EVERY: Duration = Duration::from_millis(100);

/// A bucket for each key, in bounded space. When the table is full, keys whose buckets are full again are evicted; if
/// there are none, newcomers share one bucket.
#[derive(Clone, Debug)]
pub struct Buckets<K> {
    capacity: usize,
    used: BTreeMap<K, Bucket>,
    others: Bucket,
    swept: Option<Now>,
}

impl<K: Ord + Copy> Buckets<K> {
    /// An empty table for `capacity` keys.
    #[must_use]
    pub const fn new(capacity: usize) -> Self {
        Self {
            capacity,
            used: BTreeMap::new(),
            others: Bucket::new(),
            swept: None,
        }
    }

    /// Takes one use from the key's bucket. Returns whether one was left.
    pub fn take(&mut self, now: Now, key: K, rate: Rate) -> bool {
        self.bucket(now, key).take(now, rate)
    }

    /// As [`Self::take`], where newcomers to a full table share a bucket of another rate.
    pub fn take_or_share(&mut self, now: Now, key: K, own: Rate, shared: Rate) -> bool {
        let has_own = self.used.contains_key(&key) || self.has_place(now);
        self.bucket(now, key).take(now, if has_own { own } else { shared })
    }

    /// The key's bucket, or the one that newcomers share if the table is full.
    pub fn bucket(&mut self, now: Now, key: K) -> &mut Bucket {
        if self.used.contains_key(&key) || self.has_place(now) {
            return self.used.entry(key).or_default();
        }
        &mut self.others
    }

    /// How many uses the key has left.
    #[must_use]
    pub fn left(&self, now: Now, key: &K, rate: Rate) -> u64 {
        let others = if self.used.len() >= self.capacity {
            self.others
        } else {
            Bucket::new()
        };
        self.used.get(key).copied().unwrap_or(others).left(now, rate)
    }

    fn has_place(&mut self, now: Now) -> bool {
        let due = self.swept.is_none_or(|at| now.since(at) >= SWEEP_EVERY);
        if self.used.len() >= self.capacity && due {
            self.swept = Some(now);
            self.used.retain(|_, bucket| !bucket.is_full(now));
        }
        self.used.len() < self.capacity
    }

    /// How many keys have a bucket.
    #[must_use]
    pub fn len(&self) -> usize {
        self.used.len()
    }

    /// Whether no key has a bucket.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.used.is_empty()
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        Self::held_bytes_at(self.len())
    }

    /// Bytes that a table of `keys` keys holds, at most.
    #[must_use]
    pub const fn held_bytes_at(keys: usize) -> usize {
        held_by::<K, Bucket>(keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Rate = Rate::new(10, 3);
    const START: Now = Now {
        mono_us: 5_000_000,
        unix_ms: 0,
    };

    #[test]
    fn a_bucket_gives_its_burst_at_once_and_then_its_rate() {
        let mut bucket = Bucket::new();
        assert_eq!((0..10).filter(|_| bucket.take(START, RATE)).count(), 3);
        let later = START.after(Duration::from_secs(1));
        assert!(bucket.is_full(later));
        let asked = (0..10_000).map(|ms| later.after(Duration::from_millis(ms)));
        let given = asked.filter(|now| bucket.take(*now, RATE)).count();
        assert!((100..=103).contains(&given), "{given} in ten seconds at ten a second");
    }

    #[test]
    fn a_host_is_told_by_its_address_and_on_this_machine_by_its_port() {
        let host = |address: &str| Host::of(&address.parse().expect("an address"));
        assert_eq!(host("10.0.0.1:1"), host("[::ffff:10.0.0.1]:2"));
        assert_eq!(host("[2001:db8::1]:1"), host("[2001:db8::2]:1"));
        assert_ne!(host("[2001:db8::1]:1"), host("[2001:db8:0:1::1]:1"));
        assert_ne!(host("127.0.0.1:1"), host("127.0.0.1:2"));
    }

    #[test]
    fn several_uses_are_taken_together_or_not_at_all_and_may_be_given_back() {
        let mut bucket = Bucket::new();
        assert!(bucket.take_many(START, RATE, 2) && !bucket.take_many(START, RATE, 2));
        assert_eq!(bucket.left(START, RATE), 1);
        bucket.give_back(RATE, 1);
        assert!(bucket.take_many(START, RATE, 2) && bucket.left(START, RATE) == 0);
    }

    #[test]
    fn a_full_table_never_grows_and_gives_the_places_of_the_silent_away() {
        let mut table = Buckets::new(50);
        let admitted = (0..1_000)
            .filter(|key| table.take(START, *key, Rate::new(10, 1)))
            .count();
        assert_eq!(admitted, 50 + 1, "newcomers share one bucket");
        assert_eq!(table.len(), 50);
        let later = START.after(Duration::from_secs(1));
        assert!(table.take(later, 2_000, RATE));
        assert_eq!(table.len(), 1, "everybody else was silent for long enough");
    }

    #[test]
    fn newcomers_to_a_full_table_may_share_a_rate_of_their_own() {
        let mut table = Buckets::new(1);
        let mut admitted = |key| {
            (0..100)
                .filter(|_| table.take_or_share(START, key, RATE, Rate::new(10, 7)))
                .count()
        };
        assert_eq!([1, 2, 3].map(&mut admitted), [3, 7, 0]);
    }
}
