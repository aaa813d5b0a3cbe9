//! What every part needs while it handles an input: the time, the random number generator, the rate limiter, the
//! counters and the outbox.
//!
//! Agave's threads each call `timestamp()` and own a generator. Sharing one of each makes a seeded run repeatable.

use crate::ingress::rate_limiter::{PacketLimits, RateLimiter};
use crate::{drops::DropReason, metrics::Metrics, ports::Effect, wire::Protocol};
use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use std::net::SocketAddr;
use sundog_types::Now;

pub(crate) struct Context {
    pub(crate) now: Now,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) rate_limiter: RateLimiter,
    pub(crate) metrics: Metrics,
    /// The caller's buffer, which is moved here for the length of one input so that no effect is copied.
    pub(crate) effects: Vec<Effect>,
}

impl Context {
    pub(crate) fn new(now: Now, rng: ChaCha8Rng, limits: PacketLimits) -> Self {
        Self {
            now,
            rng,
            rate_limiter: RateLimiter::new(limits),
            metrics: Metrics::default(),
            effects: Vec::new(),
        }
    }

    /// Takes the caller's buffer until [`Self::end`].
    pub(crate) fn begin(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.now = now;
        std::mem::swap(&mut self.effects, out);
    }

    pub(crate) fn end(&mut self, out: &mut Vec<Effect>) {
        std::mem::swap(&mut self.effects, out);
    }

    pub(crate) fn count_drop(&mut self, outcome: Result<(), DropReason>) {
        if let Err(why) = outcome {
            self.metrics.dropped[why] += 1;
        }
    }

    pub(crate) fn send(&mut self, to: SocketAddr, bytes: Bytes) {
        self.metrics.sent += 1;
        self.metrics.sent_bytes += bytes.len() as u64;
        self.effects.push(Effect::Send { to, bytes });
    }

    pub(crate) fn send_message(&mut self, to: SocketAddr, message: &Protocol) {
        self.send(to, message.encode().into());
    }
}
