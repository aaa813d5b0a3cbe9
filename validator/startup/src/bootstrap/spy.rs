//! A spy in gossip: it has no stake, asks and listens from one UDP socket, and tells others only where it listens.
//!
//! ```text
//!   ip echo of an entrypoint (TCP) --> which chain, and how the world sees this machine
//!   one UDP socket <--> Gossip (the same machine as in a node), driven in the caller's thread
//! ```

use crate::{
    bootstrap::reachability::{advertises_loopback, bind_hint},
    config::is_local,
};
use solana_keypair::Keypair;
use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};
use sundog_gossip::{
    Contact, CrdsData, DropReason, Effect, Gossip, GossipConfig, HealthWarning, Input, config::ConfigError,
    ping::AddressSpace,
};
use sundog_net::{ip_echo, sockets::is_own_address};
use sundog_node::version;
use sundog_os::clock::Clock;
use sundog_runtime::Rules;
use sundog_types::{
    Machine as _, Now, Pubkey,
    peer::{Addresses, Version},
    sign::Verifier,
    sign::{Identity, Sign as _},
};

/// The largest datagram of the protocol (protocol/banks.md#size). Buffers have one byte more, so that oversized
/// ones are noticed.
const DATAGRAM_BYTES_MAX: usize = 1_232;
/// A node that is silent for longer than this is dropped from the list.
const SILENT_MAX: Duration = Duration::from_secs(60);
/// How many nodes' votes are counted: those of as many nodes as gossip keeps. Votes of further nodes are not counted.
const VOTERS_MAX: usize = sundog_gossip::table::ORIGINS_MAX;
/// On a public cluster, pull filters are made for at least this many hashes, because other clients refuse smaller ones
/// (protocol/gossip.md#filters).
const PUBLIC_PULL_ITEMS_MIN: usize = 65_536;

/// Why a spy cannot join.
#[derive(Debug, thiserror::Error)]
pub enum SpyError {
    /// No entrypoint is given.
    #[error("no entrypoint was given; pass the gossip address of a node")]
    NoEntrypoint,
    /// The system refuses a socket.
    #[error("cannot open a UDP socket on {ip}: {source}; close some sockets or raise the limit")]
    Socket {
        /// The address that the socket was to be bound to.
        ip: IpAddr,
        source: io::Error,
    },
    /// An entrypoint cannot be reached from here at all.
    #[error("{entrypoint} cannot be reached from here: {source}")]
    Route { entrypoint: SocketAddr, source: io::Error },
    /// The gossip settings contradict each other.
    #[error(transparent)]
    Config(#[from] ConfigError),
}

/// A node as gossip shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    pub identity: Pubkey,
    /// Where it listens, as far as it can be reached from here.
    pub addresses: Addresses,
    pub version: Version,
    pub shred_version: u16,
    /// When it started, in microseconds since the Unix epoch.
    pub outset_us: u64,
    /// How long ago something that it signed arrived.
    pub seen_ago: Duration,
    /// Votes received from it.
    pub votes: u64,
    /// The newest slot it voted for.
    pub last_vote: Option<u64>,
}

impl Sighting {
    /// Whether the node takes no part in the chain: it accepts no shreds, or is on no chain.
    pub const fn is_spy(&self) -> bool {
        self.shred_version == 0 || (self.addresses.tvu.is_none() && self.addresses.tvu_quic.is_none())
    }
}

/// A gossip machine with its socket.
pub struct Spy {
    socket: UdpSocket,
    clock: Clock,
    gossip: Gossip,
    space: AddressSpace,
    identity: Pubkey,
    address: SocketAddr,
    echoed: bool,
    /// Whether it passes values on, as any node does.
    relays: bool,
    /// The entrypoints on other machines, and whether each advertises a loopback address.
    remote: BTreeMap<SocketAddr, bool>,
    warning: Option<HealthWarning>,
    votes: BTreeMap<Pubkey, u64>,
    effects: Vec<Effect>,
}

impl Spy {
    /// Binds a socket and asks the first entrypoint that answers which chain it is on; if none does, the chain is
    /// adopted from the first contact info. Nothing is sent in gossip before [`Self::listen`].
    ///
    /// # Errors
    /// If the system refuses a socket, or has no route to the first entrypoint.
    pub fn join(entrypoints: &[SocketAddr]) -> Result<Self, SpyError> {
        let first = *entrypoints.first().ok_or(SpyError::NoEntrypoint)?;
        let local = is_local(first.ip());
        let (socket, mut address) = bind(first)?;
        let answer = entrypoints
            .iter()
            .find_map(|entrypoint| ip_echo::ask(*entrypoint, &[], &[]).ok());
        let shred_version = answer.and_then(|answer| answer.shred_version).unwrap_or(0);
        if let Some(answer) = answer.filter(|answer| !is_local(answer.public_ip)) {
            address.set_ip(answer.public_ip);
        }
        let clock = Clock::start();
        let now = clock.now();
        let addresses = Addresses {
            gossip: Some(address),
            ..Addresses::default()
        };
        let mut config = GossipConfig::new(
            shred_version,
            Contact {
                addresses,
                version: version(Rules::default()),
                outset_us: now.unix_ms.saturating_mul(1_000),
            },
        );
        config.entrypoints = entrypoints.to_vec();
        config.allow_private = local;
        config.limits.staked_lasts = SILENT_MAX;
        if !local {
            config.pull_items_min = PUBLIC_PULL_ITEMS_MIN;
        }
        let remote = entrypoints.iter().filter(|entrypoint| !is_own_address(entrypoint.ip()));
        let signer = Arc::new(Identity::new(Keypair::new()));
        let identity = signer.identity();
        // A fresh Ed25519 secret is 32 bytes from the system's generator.
        let seed = Keypair::new().to_bytes()[..32].try_into().expect("32 of 64 bytes");
        Ok(Self {
            socket,
            clock,
            gossip: Gossip::new(config, signer, seed, now)?,
            space: if local {
                AddressSpace::Private
            } else {
                AddressSpace::Public
            },
            identity,
            address,
            echoed: answer.is_some(),
            relays: true,
            remote: remote.map(|entrypoint| (*entrypoint, false)).collect(),
            warning: None,
            votes: BTreeMap::new(),
            effects: Vec::new(),
        })
    }

    /// The same spy, but it never pushes or answers a pull, so it connects no nodes that cannot reach each other.
    #[must_use]
    pub fn without_relaying(self) -> Self {
        Self { relays: false, ..self }
    }

    /// Replaces the entrypoints, as when their names resolve to other addresses.
    pub fn set_entrypoints(&mut self, entrypoints: &[SocketAddr]) {
        self.gossip.set_entrypoints(self.clock.now(), entrypoints);
    }

    /// Takes part in gossip for this long.
    pub fn listen(&mut self, how_long: Duration) {
        let end = self.clock.now().after(how_long);
        // One byte more than the largest datagram.
        let mut buffer = [0; DATAGRAM_BYTES_MAX + 1];
        loop {
            let now = self.clock.now();
            let due = self.gossip.poll_timeout();
            if due.is_some_and(|due| now.reached(due)) {
                self.gossip.handle_timeout(now, &mut self.effects);
                self.carry_out();
            }
            if now.reached(end) {
                return;
            }
            let wait = due.map_or(end, |due| due.min(end)).since(now);
            // The system's socket timeouts are coarse, and zero would mean for ever.
            let _ = self.socket.set_read_timeout(Some(wait.max(Duration::from_millis(1))));
            match self.socket.recv_from(&mut buffer) {
                Ok((length, from)) => self.take(from, &buffer[..length]),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
                // An error that the network reports about earlier datagrams. A node that does not answer is noticed
                // anyway.
                Err(_) => std::thread::sleep(Duration::from_millis(1)),
            }
        }
    }

    fn take(&mut self, from: SocketAddr, bytes: &[u8]) {
        let now = self.clock.now();
        // Gossip counts what it refuses.
        if self.gossip.accept(now, from, bytes.len()).is_err() {
            return;
        }
        match sundog_gossip::check(bytes, &Verifier::without_memory()) {
            Ok(packet) => {
                if let Some(is_on_loopback) = self.remote.get_mut(&from) {
                    *is_on_loopback |= advertises_loopback(packet.message());
                }
                self.gossip
                    .handle(now, Input::Packet { from, packet }, &mut self.effects);
                self.carry_out();
            }
            Err(why) => self.gossip.metrics_mut().dropped[why] += 1,
        }
    }

    fn carry_out(&mut self) {
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Send { bytes, .. } if !self.relays && carries_values(&bytes) => {}
                // A full socket buffer drops it, as the network may.
                Effect::Send { to, bytes } => drop(self.socket.send_to(&bytes, to)),
                Effect::Vote { from, .. } if self.votes.len() < VOTERS_MAX || self.votes.contains_key(&from) => {
                    *self.votes.entry(from).or_default() += 1;
                }
                Effect::HealthWarning(HealthWarning::EntrypointsSilent { .. }) => {}
                Effect::HealthWarning(warning) => self.warning = Some(warning),
                _ => {}
            }
        }
    }

    /// The nodes in gossip, by identity, without this spy. Nodes that fall silent are left out after a minute.
    pub fn sightings(&self) -> Vec<Sighting> {
        let now = self.clock.now();
        let others = self.gossip.table().origins().filter(|node| **node != self.identity);
        others.filter_map(|node| self.sighting(now, node)).collect()
    }

    fn sighting(&self, now: Now, node: &Pubkey) -> Option<Sighting> {
        let table = self.gossip.table();
        let contact = table.contact(node)?;
        let voted = table.values_of(node).filter_map(|(_, filed)| match filed.value.data() {
            CrdsData::Vote(_, vote) => vote.slot(),
            _ => None,
        });
        Some(Sighting {
            identity: *node,
            addresses: contact.sockets_if(|address| self.space.allows(address)),
            version: contact.version,
            shred_version: contact.shred_version,
            outset_us: contact.outset,
            seen_ago: table.seen(node).map_or(Duration::ZERO, |seen| now.since(seen)),
            last_vote: voted.max(),
            votes: self.votes.get(node).copied().unwrap_or(0),
        })
    }

    /// This spy's identity, made anew for each spy.
    pub const fn identity(&self) -> Pubkey {
        self.identity
    }

    /// Where this spy says that it listens.
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The shred version of the chain that the spy listens to; 0 while none is known.
    pub const fn shred_version(&self) -> u16 {
        self.gossip.shred_version()
    }

    /// Whether only nodes at public addresses are seen.
    pub fn is_public(&self) -> bool {
        self.space == AddressSpace::Public
    }

    /// What keeps this machine apart from others, if known: its clock, or its chain.
    pub const fn warning(&self) -> Option<&HealthWarning> {
        self.warning.as_ref()
    }

    /// Why an entrypoint is of no use to this machine although it responds.
    pub(crate) fn misadvertised(&self, entrypoint: SocketAddr) -> Option<String> {
        self.remote
            .get(&entrypoint)
            .is_some_and(|is_on_loopback| *is_on_loopback)
            .then(|| {
                format!(
                    "it advertises a loopback address, which only its own machine can reach; restart it with \
                 --bind-address {}, and without a --public-address on loopback",
                    entrypoint.ip()
                )
            })
    }

    /// A hint for an entrypoint on another machine that does not respond at all.
    pub(crate) fn bind_hint(&self) -> Option<String> {
        self.remote
            .keys()
            .next()
            .filter(|_| !self.echoed)
            .and_then(|entrypoint| bind_hint(*entrypoint))
    }

    /// What is known about why no node is seen, as a sentence for people.
    pub fn silence(&self) -> String {
        if let Some(warning) = &self.warning {
            return warning.to_string();
        }
        if let Some(why) = self
            .remote
            .keys()
            .find_map(|entrypoint| self.misadvertised(*entrypoint))
        {
            return why;
        }
        let metrics = self.gossip.metrics();
        let most = DropReason::ALL
            .iter()
            .map(|why| (metrics.dropped[*why], why.name()))
            .max();
        match (metrics.packets, most) {
            (0, Some((0, _)) | None) if self.echoed => {
                "its TCP port responds but nothing arrived over UDP; allow UDP between it and this machine".to_owned()
            }
            (0, Some((0, _)) | None) => {
                let checks =
                    "check that a node is running there, that this is its gossip address, and that UDP is not blocked";
                self.bind_hint()
                    .map_or_else(|| checks.to_owned(), |hint| format!("{checks}; {hint}"))
            }
            (_, Some((count, why))) if count > 0 => {
                format!("packets arrived but none was usable, and most were dropped as {why}; try another entrypoint")
            }
            _ => "it responds but has no peers yet; give it more time".to_owned(),
        }
    }
}

/// Whether a datagram is a pull response or a push, by the tag that it begins with (protocol/gossip.md#messages).
fn carries_values(datagram: &[u8]) -> bool {
    matches!(datagram, [1 | 2, 0, 0, 0, ..])
}

/// A socket that can reach `first`, and the address that others see it at, unless something on the way changes it.
fn bind(first: SocketAddr) -> Result<(UdpSocket, SocketAddr), SpyError> {
    let unspecified: IpAddr = if first.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let fails = |ip| move |source| SpyError::Socket { ip, source };
    // Connecting sends nothing; it only asks the system for the route.
    let way = UdpSocket::bind((unspecified, 0)).map_err(fails(unspecified))?;
    let connected = way.connect(first).and_then(|()| way.local_addr());
    let advised = |error: io::Error| {
        io::Error::new(
            error.kind(),
            format!("{error}; check the address and this machine's network"),
        )
    };
    let ip = connected
        .map_err(|error| SpyError::Route {
            entrypoint: first,
            source: advised(error),
        })?
        .ip();
    let at = if ip.is_loopback() { ip } else { unspecified };
    let socket = UdpSocket::bind((at, 0)).map_err(fails(at))?;
    let port = socket.local_addr().map_err(fails(at))?.port();
    sundog_net::sockets::enlarge_buffers(&socket).map_err(fails(at))?;
    Ok((socket, SocketAddr::new(ip, port)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{thread, time::Instant};

    fn somewhere() -> (UdpSocket, SocketAddr) {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let address = socket.local_addr().expect("bound");
        (socket, address)
    }

    #[test]
    fn two_spies_that_know_one_address_see_each_other_once_it_has_answered_a_ping() {
        let (_nobody, silent) = somewhere();
        let mut first = Spy::join(&[silent]).expect("a free port");
        let mut second = Spy::join(&[first.address()]).expect("a free port");
        let (one, two) = (first.identity(), second.identity());
        let deadline = Instant::now() + Duration::from_secs(30);
        let until_seen = move |spy: &mut Spy, wanted| {
            while Instant::now() < deadline && !spy.sightings().iter().any(|s| s.identity == wanted) {
                spy.listen(Duration::from_millis(20));
            }
            // The other may still need an answer.
            spy.listen(Duration::from_millis(500));
            spy.sightings()
                .into_iter()
                .map(|s| (s.identity, s.is_spy()))
                .collect::<Vec<_>>()
        };
        let first = thread::spawn(move || until_seen(&mut first, two));
        assert_eq!(until_seen(&mut second, one), [(one, true)]);
        assert_eq!(first.join().expect("no panic"), [(two, true)]);
    }

    #[test]
    fn a_silent_entrypoint_is_explained() {
        let (_nobody, silent) = somewhere();
        let mut spy = Spy::join(&[silent]).expect("a free port");
        spy.listen(Duration::from_millis(300));
        assert!(
            spy.sightings().is_empty() && spy.silence().contains("UDP is not blocked"),
            "{}",
            spy.silence()
        );
        assert!(matches!(Spy::join(&[]), Err(SpyError::NoEntrypoint)));
    }

    #[test]
    fn whatever_arrives_a_spy_goes_on() {
        let (nobody, silent) = somewhere();
        let mut spy = Spy::join(&[silent]).expect("a free port");
        for length in [0, 1, 40, DATAGRAM_BYTES_MAX, DATAGRAM_BYTES_MAX + 9] {
            nobody.send_to(&vec![7; length], spy.address()).expect("sent");
        }
        spy.listen(Duration::from_millis(300));
        assert!(spy.sightings().is_empty());
    }

    #[test]
    fn only_addresses_of_this_machine_or_house_are_local() {
        let local = |text: &str| is_local(text.parse().expect("an address"));
        assert!(
            ["127.0.0.1", "10.1.2.3", "192.168.0.9", "172.16.0.1", "::1", "fd00::1"]
                .into_iter()
                .all(local)
        );
        assert!(!["8.8.8.8", "2001:db8::1", "172.32.0.1"].into_iter().any(local));
    }

    #[test]
    fn a_spy_that_does_not_relay_withholds_pushes_and_pull_responses_and_still_pings() {
        use sundog_gossip::wire::Protocol;
        use sundog_types::ping::Ping;
        let (signer, from) = (Identity::new(Keypair::new()), Pubkey::default());
        let messages = [
            Protocol::PushMessage(from, Vec::new()),
            Protocol::PullResponse(from, Vec::new()),
            Protocol::PingMessage(Ping::new([0; 32], &signer)),
        ];
        assert_eq!(
            messages.map(|message| carries_values(&message.encode())),
            [true, true, false]
        );
    }
}
