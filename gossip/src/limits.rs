//! How much input is processed: by address, by identity and by origin.
//!
//! Senders are of three sorts. An address that is proven, or that we sent a pull request, has a bucket of its own. One
//! that we pinged, and that may be about to prove itself, has a small one. All others are unverified peers. The
//! addresses of the last two sorts may be forged, since a forged request is enough to get an address pinged. So all
//! pinged addresses share one more bucket, and all unverified peers another: no number of forged addresses takes
//! capacity from known peers, and pinged addresses do not compete with unverified peers.
//!
//! Nobody is punished for the content of a datagram, say a bad signature: whoever can forge an address could use that
//! to get honest peers banned. Senders are limited by how much they send, whatever it is; and known peers that bring
//! nothing new in time are asked to stop ([`crate::push::received`]).

use crate::{
    drops::DropReason,
    wire::{PACKET_BYTES, value::Kind},
};
use std::{net::SocketAddr, time::Duration};
use sundog_types::{
    Now, Pubkey,
    bounded::{Recent, before},
};

#[doc(hidden)]
pub use {
    self::REQUESTED_MAX as ASKED_MAX,
    sundog_types::rate::{Bucket, Buckets, Host, Rate},
};

/// Limits on what gossip takes in. The defaults are several times what an honest node in a cluster of 10,000 sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PacketLimits {
    /// Datagrams from one proven host. A peer that passes every vote of 2,000 voters to us alone sends about 1,500 a
    /// second.
    pub of_peer: Rate,
    /// Datagrams from one host that has not proven its address.
    pub of_stranger: Rate,
    /// Signature checks for datagrams from all such hosts together, estimated by length: a full datagram counts as ten
    /// ([`checks_of`]). Recently pinged hosts share one such limit and all others another; each can cost half a core of
    /// signature checks.
    pub of_strangers: Rate,
    /// Datagrams from everybody: as many as a few cores can check signatures for.
    pub of_all: Rate,
    /// Pings from one host that are answered. An honest node pings once in 20 s at most.
    pub pings_of_host: Rate,
    /// Pings from all unverified peers that are answered; each costs a signature.
    pub pings_of_strangers: Rate,
    /// Pings from all proven hosts that are answered.
    pub pings_of_peers: Rate,
    /// Pull requests of one proven node that are answered. Agave sends 16 a second if it knows nobody else.
    pub pulls_of_peer: Rate,
    /// Prune messages of one node: enough for 10,000 origins at once, with 32 in each message.
    pub prunes_of_peer: Rate,
    /// Contact infos of unknown nodes, named by one proven host, that cause a ping.
    pub introductions_of_peer: Rate,
    /// The same for all unverified peers together.
    pub introductions_of_strangers: Rate,
    /// New votes of one node. With slots of 400 ms an honest one casts 2.5 a second.
    pub votes_of_origin: Rate,
    /// New epoch slots of one node: 5 a second, and a full ring at once when pulled.
    pub epoch_slots_of_origin: Rate,
    /// New chunks of duplicate proofs of one node: a full ring at once when pulled.
    pub duplicates_of_origin: Rate,
    /// New values of each other kind of one node: some are published in every round of 100 ms.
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

/// Hosts with a bucket in each table: more than a cluster of 10,000 has.
pub const HOSTS_MAX: usize = 16_384;

/// Pairs of origin and kind with a bucket: all kinds of a full table's nodes. Only known nodes get one.
pub const ORIGIN_KINDS_MAX: usize = 65_536;

/// Addresses remembered as sent a pull request: those of half a minute at the fastest rate. Full: the oldest is forgotten, and its
/// answer counts as unrequested.
pub const REQUESTED_MAX: usize = 4_096;

/// Addresses remembered as pinged. Full: the oldest is forgotten, and its pong counts against the unverified peers'
/// limit.
pub const PINGED_MAX: usize = 16_384;

/// How long an answer or a pong is expected.
const EXPECTED_FOR: Duration = Duration::from_secs(20);

/// Bytes of a ping or pong, which have one signature; useful values are hardly shorter.
const SIGNED_BYTES: usize = 132;

/// How many signatures a datagram of this length may contain. Unverified peers are charged by this, because checking a
/// full datagram of small values costs ten times as much as checking a ping.
#[must_use]
pub fn checks_of(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(SIGNED_BYTES)).unwrap_or(u32::MAX).max(1)
}

/// What is known of a sender's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trust {
    /// A node there answered a ping, or we sent a pull request there.
    Peer,
    /// We pinged it recently.
    Pinged,
    /// Nothing: the address may be forged.
    Stranger,
}

/// Where a datagram came from.
#[derive(Clone, Copy, Debug)]
pub struct Sender {
    pub host: Host,
    /// What is known of the address.
    pub trust: Trust,
}

/// Tracks how much of each limit is used.
pub struct Intake {
    limits: PacketLimits,
    all: Bucket,
    /// Datagrams of each host, by [`Trust`].
    hosts: [Buckets<Host>; 3],
    /// Signature checks for all hosts that have not proven their address, by [`Trust`].
    checks: [Bucket; 3],
    pings: Buckets<Host>,
    pings_of_strangers: Bucket,
    pings_of_peers: Bucket,
    introductions: Buckets<Host>,
    introductions_of_strangers: Bucket,
    pulls: Buckets<Pubkey>,
    prunes: Buckets<Pubkey>,
    values: Buckets<(Pubkey, Kind)>,
    /// Addresses that were sent a pull request.
    pub(crate) requested: Recent<SocketAddr, ()>,
    /// Addresses that were pinged.
    pub(crate) pinged: Recent<SocketAddr, ()>,
}

impl Intake {
    /// An intake with nothing used.
    #[must_use]
    pub fn new(limits: PacketLimits) -> Self {
        Self {
            limits,
            all: Bucket::new(),
            hosts: std::array::from_fn(|_| Buckets::new(HOSTS_MAX)),
            checks: [Bucket::new(); 3],
            pings: Buckets::new(HOSTS_MAX),
            pings_of_strangers: Bucket::new(),
            pings_of_peers: Bucket::new(),
            introductions: Buckets::new(HOSTS_MAX),
            introductions_of_strangers: Bucket::new(),
            pulls: Buckets::new(HOSTS_MAX),
            prunes: Buckets::new(HOSTS_MAX),
            values: Buckets::new(ORIGIN_KINDS_MAX),
            requested: Recent::new(REQUESTED_MAX),
            pinged: Recent::new(PINGED_MAX),
        }
    }

    /// The sender at an address. `proven`: a node there has answered a ping.
    #[must_use]
    pub fn sender(&self, now: Now, from: &SocketAddr, proven: bool) -> Sender {
        let trust = if proven || self.was_requested(now, from) {
            Trust::Peer
        } else if is_expected(&self.pinged, now, from) {
            Trust::Pinged
        } else {
            Trust::Stranger
        };
        Sender { host: Host::of(from), trust }
    }

    /// Whether to process a datagram of `bytes` bytes.
    ///
    /// # Errors
    /// [`DropReason::Undecodable`] when it is longer than any datagram of the protocol, [`DropReason::AddressRate`],
    /// [`DropReason::StrangerRate`] or [`DropReason::PacketRate`] when the host, all unverified peers or everybody sent
    /// too much.
    pub fn accept(&mut self, now: Now, sender: Sender, bytes: usize) -> Result<(), DropReason> {
        if bytes > PACKET_BYTES {
            return Err(DropReason::Undecodable);
        }
        let (limits, place, proven) = (&self.limits, sender.trust as usize, sender.trust == Trust::Peer);
        if !self.hosts[place].take(now, sender.host, if proven { limits.of_peer } else { limits.of_stranger }) {
            return Err(DropReason::AddressRate);
        }
        let checks = checks_of(bytes).min(limits.of_strangers.burst.max(1));
        if !proven && !self.checks[place].take_many(now, limits.of_strangers, checks) {
            return Err(DropReason::StrangerRate);
        }
        if self.all.take(now, limits.of_all) { Ok(()) } else { Err(DropReason::PacketRate) }
    }

    /// Whether to answer a ping.
    pub fn allows_ping(&mut self, now: Now, sender: Sender) -> bool {
        let (shared, rate) = match sender.trust {
            Trust::Peer => (&mut self.pings_of_peers, self.limits.pings_of_peers),
            Trust::Pinged | Trust::Stranger => (&mut self.pings_of_strangers, self.limits.pings_of_strangers),
        };
        self.pings.take(now, sender.host, self.limits.pings_of_host) && shared.take(now, rate)
    }

    /// Whether to ping an address because this sender named it.
    pub fn allows_introduction(&mut self, now: Now, sender: Sender) -> bool {
        match sender.trust {
            Trust::Peer => self.introductions.take(now, sender.host, self.limits.introductions_of_peer),
            Trust::Pinged | Trust::Stranger => {
                self.introductions_of_strangers.take(now, self.limits.introductions_of_strangers)
            }
        }
    }

    /// Whether to answer a pull request of a node that has proven its address.
    pub fn allows_pull(&mut self, now: Now, caller: Pubkey) -> bool {
        self.pulls.take(now, caller, self.limits.pulls_of_peer)
    }

    /// Whether to obey a prune message of this node.
    pub fn allows_prune(&mut self, now: Now, peer: Pubkey) -> bool {
        self.prunes.take(now, peer, self.limits.prunes_of_peer)
    }

    /// Whether to accept one more new value of this kind from a known node.
    pub fn allows_value(&mut self, now: Now, origin: Pubkey, kind: Kind) -> bool {
        let rate = match kind {
            Kind::Vote => self.limits.votes_of_origin,
            Kind::EpochSlots => self.limits.epoch_slots_of_origin,
            Kind::DuplicateShred => self.limits.duplicates_of_origin,
            _ => self.limits.others_of_origin,
        };
        self.values.take(now, (origin, kind), rate)
    }

    /// Whether we recently sent a pull request to this address.
    #[must_use]
    pub fn was_requested(&self, now: Now, address: &SocketAddr) -> bool {
        is_expected(&self.requested, now, address)
    }

    /// Forgets addresses from which no answer is expected any more.
    pub fn forget_old(&mut self, now: Now) {
        self.requested.forget_before(before(now, EXPECTED_FOR));
        self.pinged.forget_before(before(now, EXPECTED_FOR));
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        let hosts = self.hosts.iter().chain([&self.pings, &self.introductions]);
        hosts.map(Buckets::held_bytes).sum::<usize>()
            + self.pulls.held_bytes()
            + self.prunes.held_bytes()
            + self.values.held_bytes()
            + self.requested.held_bytes()
            + self.pinged.held_bytes()
    }
}

/// Whether an answer from an address is expected still.
pub(crate) fn is_expected(asked: &Recent<SocketAddr, ()>, now: Now, address: &SocketAddr) -> bool {
    asked.get(address).is_some_and(|(at, ())| now.since(at) < EXPECTED_FOR)
}

/// What [`Intake::held_bytes`] never exceeds.
pub const INTAKE_BYTES_MAX: usize = 5 * Buckets::<Host>::held_bytes_at(HOSTS_MAX)
    + 2 * Buckets::<Pubkey>::held_bytes_at(HOSTS_MAX)
    + Buckets::<(Pubkey, Kind)>::held_bytes_at(ORIGIN_KINDS_MAX)
    + Recent::<SocketAddr, ()>::held_bytes_at(REQUESTED_MAX)
    + Recent::<SocketAddr, ()>::held_bytes_at(PINGED_MAX);

#[cfg(test)]
mod tests {
    use super::*;

    const START: Now = Now { mono_us: 0, unix_ms: 1_760_000_000_000 };

    fn address(number: u32, port: u16) -> SocketAddr {
        SocketAddr::from((std::net::Ipv4Addr::from_bits(0x0a00_0000 + number), port))
    }

    fn sender(number: u32, trust: Trust) -> Sender {
        Sender { host: Host::of(&address(number, 1)), trust }
    }

    fn intake() -> Intake {
        Intake::new(PacketLimits::default())
    }

    #[test]
    fn no_number_of_forged_addresses_takes_the_place_of_a_known_peer() {
        let mut intake = intake();
        let forged = |number| sender(number, Trust::Stranger);
        let taken = (0..100_000).filter(|number| intake.accept(START, forged(*number), 100).is_ok()).count();
        assert_eq!((taken, intake.hosts[Trust::Stranger as usize].len()), (2_048, HOSTS_MAX));
        for trust in [Trust::Peer, Trust::Pinged] {
            assert_eq!(intake.accept(START, sender(5, trust), 100), Ok(()));
            assert_eq!(intake.accept(START, sender(200_000, trust), 100), Ok(()));
        }
    }

    #[test]
    fn full_datagrams_of_strangers_count_as_the_signatures_that_they_may_bring() {
        let stranger = |number| sender(number, Trust::Stranger);
        for (bytes, checks) in [(0, 1), (132, 1), (133, 2), (PACKET_BYTES, 10)] {
            assert_eq!(checks_of(bytes), checks, "{bytes} bytes");
            let mut intake = intake();
            let taken = (0..10_000).filter(|number| intake.accept(START, stranger(*number), bytes).is_ok()).count();
            assert_eq!(taken, 2_048 / checks as usize, "of {bytes} bytes");
        }
        let of_strangers = Rate::new(1, 1);
        let mut strict = Intake::new(PacketLimits { of_strangers, ..PacketLimits::default() });
        assert_eq!(strict.accept(START, stranger(1), PACKET_BYTES), Ok(()), "the least limit still lets some through");
    }

    #[test]
    fn no_number_of_forged_addresses_that_were_pinged_takes_the_place_of_a_known_peer() {
        let mut intake = intake();
        let forged = |number| sender(number, Trust::Pinged);
        let taken = (0..100_000).filter(|number| intake.accept(START, forged(*number), 100).is_ok()).count();
        assert_eq!(taken, 2_048);
        for trust in [Trust::Peer, Trust::Stranger] {
            assert_eq!(intake.accept(START, sender(5, trust), 100), Ok(()));
        }
    }

    #[test]
    fn one_host_alone_reaches_its_own_limit_first() {
        for (trust, burst) in [(Trust::Peer, 1_024), (Trust::Pinged, 128), (Trust::Stranger, 128)] {
            let mut intake = intake();
            let taken = (0..5_000).filter(|_| intake.accept(START, sender(1, trust), 1).is_ok()).count();
            assert_eq!(taken, burst, "{trust:?}");
            assert_eq!(intake.accept(START, sender(1, trust), 1), Err(DropReason::AddressRate));
            assert_eq!(intake.accept(START, sender(2, trust), 1), Ok(()));
        }
    }

    #[test]
    fn what_is_longer_than_a_datagram_is_not_looked_at() {
        let result = intake().accept(START, sender(1, Trust::Peer), PACKET_BYTES + 1);
        assert_eq!(result, Err(DropReason::Undecodable));
    }

    #[test]
    fn everything_full_is_within_the_stated_bytes() {
        let mut intake = intake();
        for number in 0..200_000_u32 {
            let mut bytes = [0; 32];
            bytes[..4].copy_from_slice(&number.to_le_bytes());
            let node = Pubkey::new_from_array(bytes);
            for trust in [Trust::Peer, Trust::Pinged, Trust::Stranger] {
                let sender = sender(number, trust);
                let _ = intake.accept(START, sender, 1);
                intake.allows_ping(START, sender);
                intake.allows_introduction(START, sender);
            }
            intake.allows_pull(START, node);
            intake.allows_prune(START, node);
            intake.allows_value(START, node, Kind::Vote);
            intake.requested.note(START, address(number, 1), ());
            intake.pinged.note(START, address(number, 1), ());
        }
        assert_eq!(intake.held_bytes(), INTAKE_BYTES_MAX);
    }
}
