//! Token buckets that limit incoming traffic by address, identity and origin (protocol/gossip.md#rate-limits).
//!
//! Every host has its own bucket. That alone would not stop a flood, because a UDP source address can be spoofed. So
//! unverified hosts also share a budget, and no number of them can take capacity from verified peers. The ones that we
//! have just pinged share a separate budget, which lets their pongs through a flood. [`Trust`] names the three classes.
//!
//! We never ban a sender for what it sends, such as a bad signature. An attacker could spoof an honest peer's address
//! and get it banned.

use crate::drops::DropReason;
use crate::wire::{PACKET_BYTES, value::Kind};
use std::{net::SocketAddr, time::Duration};
use sundog_types::bounded::{Recent, before};
use sundog_types::rate::{Bucket, Buckets, Host, Rate};
use sundog_types::{Now, Pubkey};

/// The configurable rates. The defaults are several times what an honest node sends in a cluster of 10,000.
///
/// In these names, a *peer* has a verified address and a *stranger* does not. An *introduction* is a contact info that
/// makes us ping a new address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PacketLimits {
    /// Datagrams from one verified host. Relaying every vote of 2,000 validators takes about 1,500 a second.
    pub of_peer: Rate,
    /// Datagrams from one unverified host.
    pub of_stranger: Rate,
    /// Signatures from all unverified hosts together, as `estimate_signatures` counts them. Recently pinged hosts
    /// get a second budget of this size. Each budget can cost half a core.
    pub of_strangers: Rate,
    /// Datagrams from all hosts together: as many as a few cores can verify.
    pub of_all: Rate,
    /// Pings from one host. An honest node pings at most once in 20 s.
    pub pings_of_host: Rate,
    /// Pings from all unverified hosts together. Each pong costs us a signature.
    pub pings_of_strangers: Rate,
    /// Pings from all verified hosts together.
    pub pings_of_peers: Rate,
    /// Pull requests from one verified node. Agave sends 16 a second if it knows no other node.
    pub pulls_of_peer: Rate,
    /// Prune messages from one node. At 32 origins each, a burst can prune 10,000 origins.
    pub prunes_of_peer: Rate,
    /// Introductions from one verified host.
    pub introductions_of_peer: Rate,
    /// Introductions from all unverified hosts together.
    pub introductions_of_strangers: Rate,
    /// New votes from one origin. With 400 ms slots, a validator casts 2.5 a second.
    pub votes_of_origin: Rate,
    /// New `EpochSlots` from one origin. It publishes 5 a second, and a pull can fetch all of its indexes at once.
    pub epoch_slots_of_origin: Rate,
    /// New chunks of duplicate block proofs from one origin. A pull can fetch all of its indexes at once.
    pub duplicates_of_origin: Rate,
    /// New values of each other kind from one origin. Some are published in every 100 ms round.
    pub others_of_origin: Rate,
}

impl Default for PacketLimits {
    fn default() -> Self {
        Self {
            of_peer: Rate::new(4_096, 1_024),
            of_stranger: Rate::new(128, 128),
            of_strangers: Rate::new(4_096, 2_048),
            of_all: Rate::new(65_536, 16_384),
            pings_of_host: Rate::new(16, 64),
            pings_of_strangers: Rate::new(1_024, 4_096),
            pings_of_peers: Rate::new(1_024, 4_096),
            pulls_of_peer: Rate::new(64, 128),
            prunes_of_peer: Rate::new(64, 512),
            introductions_of_peer: Rate::new(128, 256),
            introductions_of_strangers: Rate::new(128, 256),
            votes_of_origin: Rate::new(64, 128),
            epoch_slots_of_origin: Rate::new(16, 512),
            duplicates_of_origin: Rate::new(64, 1_024),
            others_of_origin: Rate::new(16, 32),
        }
    }
}

/// How many hosts or nodes get their own bucket for each limit, which covers a cluster of 10,000. The rest share one.
pub(crate) const HOSTS_MAX: usize = 16_384;

/// How many pairs of origin and kind get their own bucket, which covers a full table. The rest share one.
pub(crate) const ORIGIN_KINDS_MAX: usize = 65_536;

/// How many addresses we remember pulling from: half a minute's worth at the fastest rate. The oldest is evicted, and
/// its response then counts as unsolicited.
pub(crate) const REQUESTED_MAX: usize = 4_096;

/// How many addresses we remember pinging. The oldest is evicted, and falls back to [`Trust::Unverified`].
pub(crate) const PINGED_MAX: usize = 16_384;

/// How long we wait for a pull response or a pong.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The size of a ping or pong, which carries one signature. Hardly any signed value is smaller.
const BYTES_PER_SIGNATURE: usize = 132;

/// How far we trust a source address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// It has answered a ping, or we chose to pull from it.
    Peer,
    /// We are waiting for its pong. It may still be spoofed, because any pull request gets its source pinged.
    Pinged,
    /// We know nothing about it.
    Unverified,
}

/// The source of a datagram, which decides the buckets that pay for it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender {
    pub host: Host,
    pub trust: Trust,
}

/// Enforces the [`PacketLimits`]. [`Self::accept`] and each `allows_` method spend tokens, so call them only once for
/// each message or value.
pub(crate) struct RateLimiter {
    limits: PacketLimits,
    all_datagrams: Bucket,
    /// Indexed by [`Trust`], so that spoofed hosts cannot fill the map that verified ones use.
    datagrams: [Buckets<Host>; 3],
    /// Indexed by [`Trust`]. Only the two unverified classes are charged.
    signatures: [Bucket; 3],
    pings: Buckets<Host>,
    unverified_pings: Bucket,
    verified_pings: Bucket,
    introductions: Buckets<Host>,
    unverified_introductions: Bucket,
    pulls: Buckets<Pubkey>,
    prunes: Buckets<Pubkey>,
    values: Buckets<(Pubkey, Kind)>,
    /// When we last sent each address a pull request.
    requested: Recent<SocketAddr, ()>,
    /// When we last sent each address a ping.
    pinged: Recent<SocketAddr, ()>,
}

impl RateLimiter {
    /// Starts with full buckets.
    #[must_use]
    pub(crate) fn new(limits: PacketLimits) -> Self {
        Self {
            limits,
            all_datagrams: Bucket::new(),
            datagrams: std::array::from_fn(|_| Buckets::new(HOSTS_MAX)),
            signatures: [Bucket::new(); 3],
            pings: Buckets::new(HOSTS_MAX),
            unverified_pings: Bucket::new(),
            verified_pings: Bucket::new(),
            introductions: Buckets::new(HOSTS_MAX),
            unverified_introductions: Bucket::new(),
            pulls: Buckets::new(HOSTS_MAX),
            prunes: Buckets::new(HOSTS_MAX),
            values: Buckets::new(ORIGIN_KINDS_MAX),
            requested: Recent::new(REQUESTED_MAX),
            pinged: Recent::new(PINGED_MAX),
        }
    }

    /// Classifies a source address. `is_verified` says whether it has answered a ping.
    #[must_use]
    pub(crate) fn sender(&self, now: Now, from: &SocketAddr, is_verified: bool) -> Sender {
        let trust = if is_verified || self.was_requested(now, from) {
            Trust::Peer
        } else if self.was_pinged(now, from) {
            Trust::Pinged
        } else {
            Trust::Unverified
        };
        Sender {
            host: Host::of(from),
            trust,
        }
    }

    /// Decides whether a datagram of this size is worth decoding and verifying.
    ///
    /// # Errors
    /// [`DropReason::Undecodable`] if it is oversized. Otherwise, the limit that it exceeds:
    /// [`DropReason::AddressRate`], [`DropReason::StrangerRate`] or [`DropReason::PacketRate`].
    pub(crate) fn accept(&mut self, now: Now, sender: Sender, bytes: usize) -> Result<(), DropReason> {
        if bytes > PACKET_BYTES {
            return Err(DropReason::Undecodable);
        }

        // The host's own bucket comes first, so that one flooding host does not drain the shared ones.
        let is_peer = sender.trust == Trust::Peer;
        let host_rate = if is_peer {
            self.limits.of_peer
        } else {
            self.limits.of_stranger
        };
        if !self.datagrams[sender.trust as usize].take(now, sender.host, host_rate) {
            return Err(DropReason::AddressRate);
        }

        // The cost is capped at the burst, or a very strict limit would never admit a full datagram.
        let cost = estimate_signatures(bytes).min(self.limits.of_strangers.burst.max(1));
        if !is_peer && !self.signatures[sender.trust as usize].take_many(now, self.limits.of_strangers, cost) {
            return Err(DropReason::StrangerRate);
        }

        if self.all_datagrams.take(now, self.limits.of_all) {
            Ok(())
        } else {
            Err(DropReason::PacketRate)
        }
    }

    /// Whether to answer a ping.
    pub(crate) fn allows_ping(&mut self, now: Now, sender: Sender) -> bool {
        if !self.pings.take(now, sender.host, self.limits.pings_of_host) {
            return false;
        }
        match sender.trust {
            Trust::Peer => self.verified_pings.take(now, self.limits.pings_of_peers),
            Trust::Pinged | Trust::Unverified => self.unverified_pings.take(now, self.limits.pings_of_strangers),
        }
    }

    /// Whether to ping a new address that this sender advertised.
    pub(crate) fn allows_introduction(&mut self, now: Now, sender: Sender) -> bool {
        if sender.trust == Trust::Peer {
            return self
                .introductions
                .take(now, sender.host, self.limits.introductions_of_peer);
        }
        self.unverified_introductions
            .take(now, self.limits.introductions_of_strangers)
    }

    /// Whether to serve a pull request from a verified node.
    pub(crate) fn allows_pull(&mut self, now: Now, caller: Pubkey) -> bool {
        self.pulls.take(now, caller, self.limits.pulls_of_peer)
    }

    /// Whether to apply a prune message from this node.
    pub(crate) fn allows_prune(&mut self, now: Now, peer: Pubkey) -> bool {
        self.prunes.take(now, peer, self.limits.prunes_of_peer)
    }

    /// Whether to insert another new value of this kind from a known origin.
    pub(crate) fn allows_value(&mut self, now: Now, origin: Pubkey, kind: Kind) -> bool {
        let rate = match kind {
            Kind::Vote => self.limits.votes_of_origin,
            Kind::EpochSlots => self.limits.epoch_slots_of_origin,
            Kind::DuplicateShred => self.limits.duplicates_of_origin,
            _ => self.limits.others_of_origin,
        };
        self.values.take(now, (origin, kind), rate)
    }

    /// Records that we sent a pull request, so that the response is treated as a peer's.
    pub(crate) fn note_requested(&mut self, now: Now, address: SocketAddr) {
        self.requested.note(now, address, ());
    }

    /// Records that we sent a ping, so that a flood from other addresses cannot crowd out the pong.
    pub(crate) fn note_pinged(&mut self, now: Now, address: SocketAddr) {
        self.pinged.note(now, address, ());
    }

    /// Whether we recently sent a pull request to this address.
    #[must_use]
    pub(crate) fn was_requested(&self, now: Now, address: &SocketAddr) -> bool {
        self.requested
            .get(address)
            .is_some_and(|(sent_at, ())| now.since(sent_at) < RESPONSE_TIMEOUT)
    }

    /// Whether we recently sent a ping to this address.
    pub(crate) fn was_pinged(&self, now: Now, address: &SocketAddr) -> bool {
        self.pinged
            .get(address)
            .is_some_and(|(sent_at, ())| now.since(sent_at) < RESPONSE_TIMEOUT)
    }

    /// Forgets the requests and pings that have timed out.
    pub(crate) fn forget_old(&mut self, now: Now) {
        self.requested.forget_before(before(now, RESPONSE_TIMEOUT));
        self.pinged.forget_before(before(now, RESPONSE_TIMEOUT));
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let by_host = self
            .datagrams
            .iter()
            .chain([&self.pings, &self.introductions])
            .map(Buckets::held_bytes);
        let by_identity = self.pulls.held_bytes() + self.prunes.held_bytes() + self.values.held_bytes();
        by_host.sum::<usize>() + by_identity + self.requested.held_bytes() + self.pinged.held_bytes()
    }
}

/// The maximum of [`RateLimiter::held_bytes`].
pub(crate) const RATE_LIMITER_BYTES_MAX: usize = 5 * Buckets::<Host>::held_bytes_at(HOSTS_MAX)
    + 2 * Buckets::<Pubkey>::held_bytes_at(HOSTS_MAX)
    + Buckets::<(Pubkey, Kind)>::held_bytes_at(ORIGIN_KINDS_MAX)
    + Recent::<SocketAddr, ()>::held_bytes_at(REQUESTED_MAX)
    + Recent::<SocketAddr, ()>::held_bytes_at(PINGED_MAX);

/// How many signatures a datagram of this size may contain. A full one can cost ten times as much to verify as a ping.
#[must_use]
pub(crate) fn estimate_signatures(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(BYTES_PER_SIGNATURE))
        .unwrap_or(u32::MAX)
        .max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Now = Now {
        mono_us: 0,
        unix_ms: 1_760_000_000_000,
    };

    fn address(number: u32, port: u16) -> SocketAddr {
        SocketAddr::from((std::net::Ipv4Addr::from_bits(0x0a00_0000 + number), port))
    }

    fn sender(number: u32, trust: Trust) -> Sender {
        Sender {
            host: Host::of(&address(number, 1)),
            trust,
        }
    }

    fn limiter() -> RateLimiter {
        RateLimiter::new(PacketLimits::default())
    }

    #[test]
    fn spoofed_addresses_cannot_crowd_out_verified_or_pinged_hosts() {
        let mut limiter = limiter();
        let spoofed = |number| sender(number, Trust::Unverified);
        let taken = (0..100_000)
            .filter(|number| limiter.accept(START, spoofed(*number), 100).is_ok())
            .count();
        assert_eq!(
            (taken, limiter.datagrams[Trust::Unverified as usize].len()),
            (2_048, HOSTS_MAX)
        );
        for trust in [Trust::Peer, Trust::Pinged] {
            assert_eq!(limiter.accept(START, sender(5, trust), 100), Ok(()));
            assert_eq!(limiter.accept(START, sender(200_000, trust), 100), Ok(()));
        }
    }

    #[test]
    fn an_unverified_datagram_costs_as_many_signatures_as_it_can_hold() {
        let stranger = |number| sender(number, Trust::Unverified);
        for (bytes, checks) in [(0, 1), (132, 1), (133, 2), (PACKET_BYTES, 10)] {
            assert_eq!(estimate_signatures(bytes), checks, "{bytes} bytes");
            let mut limiter = limiter();
            let taken = (0..10_000)
                .filter(|number| limiter.accept(START, stranger(*number), bytes).is_ok())
                .count();
            assert_eq!(taken, 2_048 / checks as usize, "of {bytes} bytes");
        }
        let of_strangers = Rate::new(1, 1);
        let mut strict = RateLimiter::new(PacketLimits {
            of_strangers,
            ..PacketLimits::default()
        });
        assert_eq!(
            strict.accept(START, stranger(1), PACKET_BYTES),
            Ok(()),
            "the least limit still lets some through"
        );
    }

    #[test]
    fn spoofed_addresses_that_were_pinged_cannot_crowd_out_other_hosts() {
        let mut limiter = limiter();
        let spoofed = |number| sender(number, Trust::Pinged);
        let taken = (0..100_000)
            .filter(|number| limiter.accept(START, spoofed(*number), 100).is_ok())
            .count();
        assert_eq!(taken, 2_048);
        for trust in [Trust::Peer, Trust::Unverified] {
            assert_eq!(limiter.accept(START, sender(5, trust), 100), Ok(()));
        }
    }

    #[test]
    fn one_host_alone_reaches_its_own_limit_first() {
        for (trust, burst) in [(Trust::Peer, 1_024), (Trust::Pinged, 128), (Trust::Unverified, 128)] {
            let mut limiter = limiter();
            let taken = (0..5_000)
                .filter(|_| limiter.accept(START, sender(1, trust), 1).is_ok())
                .count();
            assert_eq!(taken, burst, "{trust:?}");
            assert_eq!(limiter.accept(START, sender(1, trust), 1), Err(DropReason::AddressRate));
            assert_eq!(limiter.accept(START, sender(2, trust), 1), Ok(()));
        }
    }

    #[test]
    fn an_oversized_datagram_is_rejected() {
        let result = limiter().accept(START, sender(1, Trust::Peer), PACKET_BYTES + 1);
        assert_eq!(result, Err(DropReason::Undecodable));
    }

    #[test]
    fn memory_at_capacity_is_within_the_stated_bound() {
        let mut limiter = limiter();
        for number in 0..200_000_u32 {
            let mut bytes = [0; 32];
            bytes[..4].copy_from_slice(&number.to_le_bytes());
            let node = Pubkey::new_from_array(bytes);
            for trust in [Trust::Peer, Trust::Pinged, Trust::Unverified] {
                let sender = sender(number, trust);
                let _ = limiter.accept(START, sender, 1);
                limiter.allows_ping(START, sender);
                limiter.allows_introduction(START, sender);
            }
            limiter.allows_pull(START, node);
            limiter.allows_prune(START, node);
            limiter.allows_value(START, node, Kind::Vote);
            limiter.requested.note(START, address(number, 1), ());
            limiter.pinged.note(START, address(number, 1), ());
        }
        assert_eq!(limiter.held_bytes(), RATE_LIMITER_BYTES_MAX);
    }
}
