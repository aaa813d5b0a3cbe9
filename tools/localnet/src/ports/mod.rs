//! The ports that a localnet listens on.
//!
//! Only the ports that the user named are fixed, and 8899 and 8900 by default. Every other port is chosen when its node
//! starts, as the first free one of these:
//!
//! 1. the port that the node had before a restart;
//! 2. a port in `--dynamic-port-range`, for traffic between nodes;
//! 3. its usual port, if JSON-RPC is on 8899;
//! 4. a claimed port from 10000 up.

mod convention;
mod forwarding;
pub mod relay;
#[cfg(test)]
mod tests;

pub use convention::RPC_PORT;
pub(crate) use convention::Service;

use crate::{
    flags::{Flag, Persona, test_validator::FAUCET_PORT},
    supervisor::agave::AgavePorts,
};
use anyhow::Context as _;
use forwarding::{Forwarders, Reservation};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    io,
    net::{IpAddr, TcpListener, UdpSocket},
    ops::Range,
    path::Path,
};
use sundog_console::events::{Code, Problem};
use sundog_net::{
    port_claim::{PORTS, PortClaim},
    sockets::bind_exclusively,
};

/// The dashboard's port, if JSON-RPC has its default one.
const DASHBOARD_PORT: u16 = 8_901;
/// Claims stay this far from a named port, because a test harness gives its neighbors to other validators.
const NEIGHBORHOOD: u16 = 640;
/// Adjacent claims that give an Agave node its range of at least 25 ports.
const AGAVE_CLAIMS: usize = 3;
/// The dashboard's claim begins this many blocks before the nodes', so that it can skip busy ones without taking theirs.
const DASHBOARD_BLOCKS_BEFORE: u16 = 8;
/// The owners of the supervisor's own claims. No node has these numbers.
const GATEWAY_OWNER: usize = usize::MAX;
const DASHBOARD_OWNER: usize = usize::MAX - 1;

/// What the options say about ports.
#[derive(Clone, Debug)]
pub(crate) struct PortSpec {
    pub ip: IpAddr,
    pub dashboard_ip: IpAddr,
    /// The address of node 0's gRPC, if it has its own.
    pub grpc_ip: Option<IpAddr>,
    /// The ports by option, always with JSON-RPC's. Port 0 stands for any free one.
    pub named: BTreeMap<Flag, u16>,
    pub websocket_follows_rpc: bool,
    pub range: Option<Range<u16>>,
    /// Whether a gateway takes the JSON-RPC and WebSocket ports in place of node 0.
    pub has_gateway: bool,
    /// Whether scripts take the owner of the RPC port for the whole validator, as they do under another program's name.
    pub is_known_by_port: bool,
}

impl PortSpec {
    fn rpc(&self) -> u16 {
        self.named[&Flag::RpcPort]
    }

    /// Binds a TCP port for the server of an option.
    pub(crate) fn listen(&self, flag: Flag, port: u16) -> Result<TcpListener, Problem> {
        bind_exclusively((self.address(flag).0, port).into()).map_err(|error| self.refusal(flag, port, &error))
    }

    /// Opens the faucet's port, if it is named. The test validator's scripts may also wait for its default one.
    pub(crate) fn faucet(&self, persona: Persona) -> Result<Option<TcpListener>, Problem> {
        let listen = |port| self.listen(Flag::FaucetPort, port);
        match self.named.get(&Flag::FaucetPort) {
            Some(port) => listen(*port).map(Some),
            None if persona == Persona::TestValidator && self.rpc() == RPC_PORT && self.is_spare(FAUCET_PORT) => {
                Ok(listen(FAUCET_PORT).ok())
            }
            None => Ok(None),
        }
    }

    /// Whether the named ports can be bound for TCP now.
    pub(crate) fn are_named_free(&self) -> bool {
        self.named
            .iter()
            .all(|(flag, port)| *flag == Flag::TpuQuicPort || self.listen(*flag, *port).is_ok())
    }

    /// Whether a port is neither named nor bound for UDP, which is also how other localnets reserve theirs.
    fn is_spare(&self, port: u16) -> bool {
        !self.named.values().any(|named| *named == port) && UdpSocket::bind((self.ip, port)).is_ok()
    }

    /// Fails if a named port cannot be bound now.
    fn check(&self, flag: Flag, port: u16) -> Result<(), Problem> {
        if matches!(flag, Flag::GossipPort | Flag::TpuQuicPort) {
            // Another localnet may forward this port. The node binds it for UDP itself, so it cannot stay reserved.
            drop(Reservation::take(port));
            UdpSocket::bind((self.ip, port)).map_err(|error| self.refusal(flag, port, &error))?;
        }
        if flag == Flag::TpuQuicPort {
            Ok(())
        } else {
            self.listen(flag, port).map(drop)
        }
    }

    /// The address for an option's port, and the option that sets it.
    fn address(&self, flag: Flag) -> (IpAddr, Flag) {
        match flag {
            Flag::DashboardPort => (self.dashboard_ip, Flag::DashboardBindAddress),
            Flag::GeyserPluginConfig => (self.grpc_ip.unwrap_or(self.ip), flag),
            _ => (self.ip, Flag::BindAddress),
        }
    }

    fn refusal(&self, flag: Flag, port: u16, error: &io::Error) -> Problem {
        if !matches!(error.kind(), io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied) {
            let (ip, remedy) = self.address(flag);
            let cause = format!("cannot listen on {ip} ({error}); pass an address of this machine to ");
            return Problem::new(Code::InvalidArgument).text(cause).flag(remedy).fixes_it();
        }

        let (server, remedy) = match flag {
            Flag::WebsocketPort if self.websocket_follows_rpc => ("node-0's WebSocket", Flag::RpcPort),
            Flag::DashboardPort => ("the dashboard", flag),
            Flag::FaucetPort => ("the faucet", flag),
            Flag::GeyserPluginConfig => ("node-0's gRPC", flag),
            _ => ("node-0", flag),
        };
        let cause = format!("{server} cannot start: port {port} is in use or not permitted; ");
        let problem = Problem::new(Code::Failed)
            .text(cause)
            .text("stop the program using it, or choose a different ");
        problem.flag(remedy).fixes_it()
    }
}

/// The ports of a localnet's nodes.
pub(crate) struct Ports {
    spec: PortSpec,
    /// Where the search for free ports begins. It depends on the directory, so a localnet finds the same ports again.
    start: u16,
    assigned: BTreeMap<(usize, Service), u16>,
    /// Each node's claims. It gets another only if a program has taken a claimed port.
    claims: BTreeMap<usize, Vec<PortClaim>>,
    /// The claims of Agave nodes, for the ports that they choose themselves.
    agave_claims: BTreeMap<usize, Vec<PortClaim>>,
    forwarders: Forwarders,
    reservations: Vec<Reservation>,
    /// Whether the reservations were given up.
    is_handed_over: bool,
}

impl Ports {
    /// Checks the addresses and the fixed ports, and keeps other localnets away from those ports.
    pub(crate) fn reserve(spec: &PortSpec, directory: &Path) -> anyhow::Result<Self> {
        let mut reservations = Vec::new();
        for (&flag, &port) in &spec.named {
            if flag != Flag::GossipPort && spec.named.get(&Flag::TpuQuicPort) != Some(&port) {
                reservations.extend(Reservation::take(port));
            }
            spec.check(flag, port)?;
        }
        spec.check(Flag::DashboardPort, 0)?;

        let path = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
        let mix = |mixed: u16, byte: &u8| mixed.wrapping_mul(257).wrapping_add(u16::from(*byte)).rotate_left(3);
        Ok(Self {
            spec: spec.clone(),
            start: path.as_os_str().as_encoded_bytes().iter().fold(0, mix),
            assigned: BTreeMap::new(),
            claims: BTreeMap::new(),
            agave_claims: BTreeMap::new(),
            forwarders: Forwarders::default(),
            reservations,
            is_handed_over: false,
        })
    }

    /// Leaves the named ports to the nodes, so that a search by port finds only one process.
    pub(crate) fn hand_over(&mut self) {
        if self.spec.is_known_by_port {
            self.reservations.clear();
            self.is_handed_over = true;
        }
    }

    /// Chooses the ports of a node that is about to start. Returns a warning if the port range cannot hold them.
    pub(crate) fn assign(&mut self, node: usize) -> anyhow::Result<Option<Problem>> {
        let previous = BTreeMap::from_iter(self.assigned.extract_if(.., |(owner, _), _| *owner == node));
        let mut warning = None;
        for (service, _) in Service::ALL {
            let named = self.named(node, service);
            let port = match named {
                Some((flag, port @ 1..)) => {
                    // Without a reservation, another localnet may have begun to forward it while the node was down.
                    if self.is_handed_over {
                        drop(Reservation::take(port));
                    }
                    self.spec.check(flag, port).map(|()| port)?
                }
                // Clients look for it there.
                _ if service == Service::Websocket => self.port(node, Service::Rpc) + 1,
                _ => self.choose(node, service, previous.get(&(node, service)).copied())?,
            };
            self.assigned.insert((node, service), port);

            if named.is_none() && self.range(service).is_some_and(|range| !range.contains(&port)) {
                let why = format!(" has too few free ports, so node-{node} also uses others; each node needs 8");
                warning = Some(Problem::ignored(Flag::DynamicPortRange, why));
            }
        }
        self.forwarders.update(&self.spec, node, &self.assigned);
        Ok(warning)
    }

    /// A port that was assigned.
    pub(crate) fn port(&self, node: usize, service: Service) -> u16 {
        self.assigned[&(node, service)]
    }

    /// The address of a node's gRPC, if it differs from that of its other ports.
    pub(crate) fn grpc_ip(&self, node: usize) -> Option<IpAddr> {
        self.spec.grpc_ip.filter(|ip| node == 0 && *ip != self.spec.ip)
    }

    /// The gateway's JSON-RPC port.
    pub(crate) fn gateway(&mut self) -> anyhow::Result<u16> {
        if self.spec.rpc() == 0 {
            Ok(self.claim(GATEWAY_OWNER)?.port(0))
        } else {
            Ok(self.spec.rpc())
        }
    }

    /// Opens the dashboard's port. Like a node's, it is the same again when the localnet resumes.
    pub(crate) fn dashboard(&mut self) -> anyhow::Result<TcpListener> {
        let named = self.spec.named.get(&Flag::DashboardPort).copied();
        if let Some(port @ 1..) = named {
            return Ok(self.spec.listen(Flag::DashboardPort, port)?);
        }
        if named.is_none()
            && self.spec.rpc() == RPC_PORT
            && self.spec.is_spare(DASHBOARD_PORT)
            && let Ok(listener) = self.spec.listen(Flag::DashboardPort, DASHBOARD_PORT)
        {
            return Ok(listener);
        }

        // The nodes claim the blocks from `start` on, so an earlier one does not depend on how many there are.
        let port = self
            .claim_from(DASHBOARD_OWNER, self.start.wrapping_sub(DASHBOARD_BLOCKS_BEFORE))?
            .port(0);
        Ok(self.spec.listen(Flag::DashboardPort, port)?)
    }

    /// The assigned ports of a node that runs Agave, with a range for its others.
    pub(crate) fn agave(&mut self, node: usize) -> anyhow::Result<AgavePorts> {
        let range = match self.agave_claims.entry(node) {
            Entry::Occupied(held) => held.into_mut(),
            Entry::Vacant(free) => free.insert(PortClaim::take_consecutive(self.start, AGAVE_CLAIMS)?),
        };
        let others = (range[0].port(0), range[AGAVE_CLAIMS - 1].port(PORTS - 1));
        Ok(AgavePorts {
            gossip: self.port(node, Service::Gossip),
            rpc: self.port(node, Service::Rpc),
            others,
        })
    }

    fn named(&self, node: usize, service: Service) -> Option<(Flag, u16)> {
        let flag = service
            .option()
            .filter(|_| node == 0 && !self.is_behind_gateway(service))?;
        Some((flag, *self.spec.named.get(&flag)?))
    }

    /// An app that found such a port by convention would bypass the gateway.
    const fn is_behind_gateway(&self, service: Service) -> bool {
        self.spec.has_gateway && matches!(service, Service::Rpc | Service::Websocket)
    }

    fn range(&self, service: Service) -> Option<Range<u16>> {
        self.spec.range.clone().filter(|_| !service.is_for_clients())
    }

    fn choose(&mut self, node: usize, service: Service, previous: Option<u16>) -> anyhow::Result<u16> {
        let mut candidates = Vec::from_iter(previous);
        if let Some(range) = self.range(service) {
            // Localnets that share a range begin at different places, so that they rarely race for a port.
            let first = range.start + self.start % (range.end - range.start);
            candidates.extend((first..range.end).chain(range.start..first));
        }
        if self.spec.rpc() == RPC_PORT && self.named(node, service).is_none() && !self.is_behind_gateway(service) {
            candidates.extend(service.usual_port(node, RPC_PORT));
        }
        candidates.extend(
            self.claims
                .get(&node)
                .into_iter()
                .flatten()
                .map(|claim| claim.port(service as u16)),
        );

        let fits =
            |port: &u16| self.is_free(*port, service) && (service != Service::Rpc || self.is_free(port + 1, service));
        match candidates.into_iter().find(fits) {
            Some(port) => Ok(port),
            None => Ok(self.claim(node)?.port(service as u16)),
        }
    }

    fn is_free(&self, port: u16, service: Service) -> bool {
        !self.assigned.values().any(|assigned| *assigned == port)
            && self.spec.is_spare(port)
            && (!service.uses_tcp() || bind_exclusively((self.spec.ip, port).into()).is_ok())
    }

    /// Gives a node another claim, away from the ports that are named or assigned.
    fn claim(&mut self, node: usize) -> anyhow::Result<&PortClaim> {
        self.claim_from(node, self.start)
    }

    fn claim_from(&mut self, node: usize, start: u16) -> anyhow::Result<&PortClaim> {
        let mut found = None;
        for skipped in (0..u16::MAX).step_by((NEIGHBORHOOD / PORTS).into()) {
            let claim = PortClaim::take(start.wrapping_add(skipped))?;
            let held = claim.port(0)..=claim.port(0) + PORTS;
            let is_near_named = self
                .spec
                .named
                .values()
                .any(|port| port.abs_diff(claim.port(0)) < NEIGHBORHOOD);
            if !is_near_named && !self.assigned.values().any(|port| held.contains(port)) {
                found = Some(claim);
                break;
            }
        }
        let claim = found.context("too few ports from 10000 up are free; stop the programs using them")?;
        Ok(self.claims.entry(node).or_default().push_mut(claim))
    }
}
