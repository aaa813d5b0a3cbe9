//! Token buckets on the system clock. [`sundog_types::rate`] has the ones that a node uses.

use std::{
    collections::HashMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

const SWEEP_EVERY: Duration = Duration::from_millis(100);

/// A sustained rate, and the burst that may exceed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    pub per_second: u64,
    pub burst: u32,
}

impl Rate {
    fn cost(self) -> Duration {
        Duration::from_nanos(1_000_000_000 / self.per_second.max(1))
    }
}

/// A token bucket, which starts full.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bucket {
    full_at: Option<Instant>,
}

impl Bucket {
    /// Takes a token, if there is one.
    pub fn take(&mut self, now: Instant, rate: Rate) -> bool {
        let cost = rate.cost();
        let used = self.full_at.map_or(Duration::ZERO, |at| at.saturating_duration_since(now)) + cost;
        let left = used <= cost * rate.burst;
        if left {
            self.full_at = Some(now + used);
        }
        left
    }
    /// Whether the bucket has refilled.
    pub fn is_full(&self, now: Instant) -> bool {
        self.full_at.is_none_or(|at| at <= now)
    }
}

/// The limits of a socket. Addresses beyond `addresses_max` share the rate `of_strangers`.
#[derive(Clone, Copy, Debug)]
pub struct UdpLimits {
    pub of_address: Rate,
    pub of_strangers: Rate,
    pub addresses_max: usize,
}

impl UdpLimits {
    /// For the TVU and repair sockets.
    pub const SHREDS: Self = Self {
        of_address: Rate { per_second: 20_000, burst: 4_096 },
        of_strangers: Rate { per_second: 20_000, burst: 4_096 },
        addresses_max: 8_192,
    };
    /// For the gossip socket.
    pub const GOSSIP: Self = Self {
        of_address: Rate { per_second: 4_096, burst: 1_024 },
        of_strangers: Rate { per_second: 8_192, burst: 2_048 },
        addresses_max: 16_384,
    };
    /// For the TPU sockets.
    pub const TRANSACTIONS: Self = Self {
        of_address: Rate { per_second: 4_096, burst: 1_024 },
        of_strangers: Rate { per_second: 8_192, burst: 2_048 },
        addresses_max: 4_096,
    };
}

/// A bucket for each IP address, or for each port on loopback.
pub struct AddressBuckets {
    limits: UdpLimits,
    buckets: HashMap<SocketAddr, Bucket>,
    strangers: Bucket,
    swept: Option<Instant>,
}

impl AddressBuckets {
    /// Starts with full buckets.
    pub fn new(limits: UdpLimits) -> Self {
        Self { limits, buckets: HashMap::new(), strangers: Bucket::default(), swept: None }
    }
    /// Whether a packet is within its sender's limit.
    pub fn admit(&mut self, now: Instant, from: SocketAddr) -> bool {
        let key = if from.ip().is_loopback() { from } else { SocketAddr::new(from.ip().to_canonical(), 0) };
        if !self.buckets.contains_key(&key) && !self.has_place(now) {
            return self.strangers.take(now, self.limits.of_strangers);
        }
        self.buckets.entry(key).or_default().take(now, self.limits.of_address)
    }

    fn has_place(&mut self, now: Instant) -> bool {
        let full = |table: &Self| table.buckets.len() >= table.limits.addresses_max;
        if full(self) && self.swept.is_none_or(|at| now.saturating_duration_since(at) >= SWEEP_EVERY) {
            self.swept = Some(now);
            self.buckets.retain(|_, bucket| !bucket.is_full(now));
        }
        !full(self)
    }
}
