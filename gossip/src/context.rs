//! What every part needs while it handles an input: the time, the random number generator, the rate limiter, the
//! counters and the outbox.
//!
//! Agave's threads each call `timestamp()` and own a generator. Sharing one of each makes a seeded run repeatable.

use crate::ingress::rate_limiter::{PacketLimits, RateLimiter};
use crate::{
    drops::DropReason,
    metrics::Metrics,
    ports::Effect,
    wire::{self, Carrier, Protocol},
};
use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use std::net::SocketAddr;
use sundog_types::{Now, Pubkey};

pub(crate) struct Context {
    pub(crate) now: Now,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) rate_limiter: RateLimiter,
    pub(crate) metrics: Metrics,
    /// Whether contact infos get datagrams of their own. Agave 5, which has only Alpenglow, drops a whole datagram for one
    /// value of a kind that it has retired.
    pub(crate) separates_contact_infos: bool,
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
            separates_contact_infos: false,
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

    /// Packs encoded values into datagrams.
    pub(crate) fn pack(&self, carrier: Carrier, from: &Pubkey, values: &[Bytes]) -> Vec<Bytes> {
        if !self.separates_contact_infos {
            return wire::pack(carrier, from, values);
        }

        // Contact infos go first, because a peer drops the values of origins that it does not know.
        let (contact_infos, others): (Vec<_>, Vec<_>) =
            values.iter().cloned().partition(|value| wire::is_contact_info(value));
        let mut datagrams = wire::pack(carrier, from, &contact_infos);
        datagrams.extend(wire::pack(carrier, from, &others));
        datagrams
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
