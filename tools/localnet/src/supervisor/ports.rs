//! The ports that a localnet's nodes listen on.

use super::agave::AgavePorts;
use crate::events::{Code, Problem};
use anyhow::Context as _;
use std::{
    collections::{BTreeMap, btree_map::Entry},
    net::{Ipv4Addr, TcpListener},
    path::Path,
};
use sundog_net::port_claim::{PORTS, PortClaim};

/// Port of node 0's JSON-RPC, unless another is asked for.
pub const RPC_PORT: u16 = 8_899;
/// Port of the localnet's page, if JSON-RPC is on that port.
const PAGE_PORT: u16 = 8_901;
/// Port of node 0's gossip, if its JSON-RPC is on that port.
const GOSSIP_PORT: u16 = 8_000;
/// Each node's ports lie within a range of this many.
const PORTS_PER_NODE: u16 = 10;
/// Number of nodes whose conventional ports are kept out of other nodes' claims: more than one machine can run.
const NODES: u16 = 64;
/// The ports between nodes, in order.
const BETWEEN_NODES: [&str; 8] = [
    "--gossip-port",
    "--tvu-port",
    "--repair-port",
    "--tpu-quic-port",
    "--serve-repair-port",
    "--tvu-quic-port",
    "--tpu-vote-port",
    "--tpu-port",
];
/// The flag of the one port that a localnet can do without.
pub const GRPC: &str = "--grpc-port";
/// The ports for clients, and how far each is above that of JSON-RPC.
const TO_CLIENTS: [(&str, u16); 4] = [("--rpc-port", 0), ("--websocket-port", 1), ("--metrics-port", 3), (GRPC, 4)];

/// Adjacent claims that give an Agave node its range of at least 25 ports.
const AGAVE_CLAIMS: usize = 3;

/// The ports of a localnet's nodes: a node has the same ones at every start.
pub struct Ports {
    /// Port of node 0's JSON-RPC; 0 for any.
    rpc: u16,
    /// Port of node 0's WebSocket, if it is not the one above.
    pub websocket: Option<u16>,
    /// Port of node 0's TPU over QUIC, if one was chosen; 0 for any.
    pub tpu_quic: Option<u16>,
    /// Where the search for free ports begins.
    start: u16,
    /// The claims of nodes whose ports are not all given by convention.
    claims: BTreeMap<usize, PortClaim>,
    /// The claims of Agave nodes, for the ports that they choose themselves.
    ranges: BTreeMap<usize, Vec<PortClaim>>,
}

impl Ports {
    /// The ports of the localnet in a directory whose node 0 serves JSON-RPC on this port, or on any free one with 0. As
    /// long as nobody else takes them, a localnet finds the same free ports again: its clients need not ask.
    pub fn new(rpc: u16, directory: &Path) -> Self {
        let path = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
        let mix = |mixed: u16, byte: &u8| mixed.wrapping_mul(257).wrapping_add(u16::from(*byte)).rotate_left(3);
        let start = path.as_os_str().as_encoded_bytes().iter().fold(0, mix);
        Self { rpc, websocket: None, tpu_quic: None, start, claims: BTreeMap::new(), ranges: BTreeMap::new() }
    }

    /// A node's ports, with the flags that set them. By convention node i serves JSON-RPC on 8899 + 10 i and gossips on
    /// 8000 + 10 i. A node with ports that the convention leaves open has a claim, held from its first start until the
    /// localnet ends.
    pub fn of(&mut self, node: usize) -> anyhow::Result<Vec<(&'static str, u16)>> {
        let offset = u16::try_from(node).ok().and_then(|n| n.checked_mul(PORTS_PER_NODE)).context("too many nodes")?;
        let above = |base: u16, by: u16| {
            let port = base.checked_add(offset).and_then(|port| port.checked_add(by));
            let cause = "the RPC ports exceed 65535; use a lower ";
            port.with_context(|| Problem::new(Code::InvalidArgument).text(cause).flag("--rpc-port").fixes_it())
        };
        let mut ports = Vec::with_capacity(BETWEEN_NODES.len() + TO_CLIENTS.len());
        for (place, flag) in (0..).zip(BETWEEN_NODES) {
            let usual = if self.rpc == RPC_PORT { Some(above(GOSSIP_PORT, place)?) } else { None };
            let wanted = match self.tpu_quic {
                Some(chosen) if (node, flag) == (0, "--tpu-quic-port") => Some(chosen),
                chosen => usual.filter(|usual| chosen != Some(*usual)),
            };
            let port = match wanted {
                None | Some(0) => self.claimed(node, place)?,
                Some(port) => port,
            };
            ports.push((flag, port));
        }
        for (place, (flag, by)) in (ports.len() as u16..).zip(TO_CLIENTS) {
            let usual = if self.rpc == 0 { None } else { Some(above(self.rpc, by)?) };
            let port = match (self.websocket, usual) {
                (Some(chosen), _) if (node, by) == (0, 1) => chosen,
                (chosen, Some(usual)) if chosen != Some(usual) || (node, by) == (0, 0) => usual,
                _ => self.claimed(node, place)?,
            };
            ports.push((flag, port));
        }
        Ok(ports)
    }

    /// Opens the port of the page, always on loopback. If the usual one is taken, any will do.
    pub fn page(&self) -> anyhow::Result<TcpListener> {
        let bind = |port| sundog_net::sockets::bind_exclusively((Ipv4Addr::LOCALHOST, port).into());
        bind(if self.rpc == RPC_PORT { PAGE_PORT } else { 0 })
            .or_else(|_| bind(0))
            .context("no free port for the dashboard")
    }

    /// Two free ports for a gateway, of which this is the first.
    pub fn gateway(&mut self) -> anyhow::Result<u16> {
        // No node has this number.
        self.claimed(usize::MAX, 0)
    }

    /// The port on which a node gossips.
    pub fn gossip(&mut self, node: usize) -> anyhow::Result<u16> {
        Ok(port(&self.of(node)?, "--gossip-port"))
    }

    /// The ports of a node that runs Agave.
    pub fn agave(&mut self, node: usize) -> anyhow::Result<AgavePorts> {
        let ports = self.of(node)?;
        let port = |flag| port(&ports, flag);
        let (gossip, rpc) = (port("--gossip-port"), port("--rpc-port"));
        let range = match self.ranges.entry(node) {
            Entry::Occupied(held) => held.into_mut(),
            Entry::Vacant(free) => free.insert(PortClaim::take_row(self.start, AGAVE_CLAIMS)?),
        };
        let others = (range[0].port(0), range[AGAVE_CLAIMS - 1].port(PORTS - 1));
        Ok(AgavePorts { gossip, rpc, others })
    }

    fn claimed(&mut self, node: usize, place: u16) -> anyhow::Result<u16> {
        if let Some(claim) = self.claims.get(&node) {
            return Ok(claim.port(place));
        }
        let claim = self.claim()?;
        let port = claim.port(place);
        self.claims.insert(node, claim);
        Ok(port)
    }

    /// A claim that avoids the conventional ports of nodes that may still be started.
    fn claim(&self) -> anyhow::Result<PortClaim> {
        let to_clients = self.rpc..self.rpc.saturating_add(NODES * PORTS_PER_NODE);
        // Unsuitable claims are held until one fits, so that none is tried twice.
        let mut unfit = Vec::new();
        loop {
            let claim = PortClaim::take(self.start)?;
            let among = |place| to_clients.contains(&claim.port(place));
            if self.rpc == 0 || !among(0) && !among(PORTS - 1) {
                return Ok(claim);
            }
            unfit.push(claim);
        }
    }
}

/// The port that a flag sets.
fn port(ports: &[(&str, u16)], flag: &str) -> u16 {
    ports.iter().find(|(name, _)| *name == flag).map_or(0, |(_, port)| *port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn ports_of(rpc: u16) -> Ports {
        Ports::new(rpc, Path::new("localnet"))
    }

    #[test]
    fn a_chosen_websocket_port_displaces_the_port_that_would_have_had_its_number() {
        let mut ports = Ports { websocket: Some(9_010), ..ports_of(9_000) };
        assert_eq!(numbers(&mut ports, 0)[8..], [9_000, 9_010, 9_003, 9_004]);
        let second = numbers(&mut ports, 1);
        assert!(!second.contains(&9_010) && second.contains(&9_011), "{second:?}");
    }

    #[test]
    fn a_chosen_tpu_port_displaces_the_port_that_would_have_had_its_number() {
        let with = |port| numbers(&mut Ports { tpu_quic: Some(port), ..ports_of(RPC_PORT) }, 0);
        let chosen = with(8_004);
        assert!(chosen[3] == 8_004 && chosen[4] != 8_004, "{chosen:?}");
        assert!(![0, 8_003].contains(&with(0)[3]));
    }

    fn numbers(ports: &mut Ports, node: usize) -> Vec<u16> {
        ports.of(node).expect("ports").into_iter().map(|(_, port)| port).collect()
    }

    #[test]
    fn by_convention_node_one_is_ten_above_node_zero() {
        let mut ports = ports_of(RPC_PORT);
        let first = [8_000, 8_001, 8_002, 8_003, 8_004, 8_005, 8_006, 8_007, 8_899, 8_900, 8_902, 8_903];
        assert_eq!(numbers(&mut ports, 0), first);
        assert_eq!(numbers(&mut ports, 1), first.map(|port| port + 10));
    }

    #[test]
    fn any_ports_are_a_nodes_own_and_the_same_at_every_start() {
        let (mut ours, mut theirs) = (ports_of(0), ports_of(0));
        let first: Vec<u16> = (0..3).flat_map(|node| numbers(&mut ours, node)).collect();
        let other: Vec<u16> = (0..3).flat_map(|node| numbers(&mut theirs, node)).collect();
        assert_eq!(first.iter().chain(&other).collect::<BTreeSet<_>>().len(), 72, "{first:?} {other:?}");
        assert_eq!((0..3).flat_map(|node| numbers(&mut ours, node)).collect::<Vec<_>>(), first);
        let [rpc, websocket] = [8, 9].map(|place: usize| first[place]);
        assert_eq!(websocket, rpc + 1, "where clients look for it");
    }

    #[test]
    fn a_localnet_looks_for_its_ports_where_it_did_before_and_another_one_somewhere_else() {
        let start = |directory: &str| Ports::new(0, Path::new(directory)).start;
        assert_eq!(start("one"), start("one"));
        assert_ne!(start("one"), start("the other"));
    }

    #[test]
    fn an_agave_node_has_the_usual_ports_for_gossip_and_rpc_and_a_range_of_its_own() {
        let mut ports = ports_of(RPC_PORT);
        let AgavePorts { gossip, rpc, others } = ports.agave(1).expect("ports");
        assert_eq!((gossip, rpc), (8_010, 8_909));
        assert!(others.1 - others.0 >= 25, "{others:?}");
        assert_eq!(ports.agave(1).expect("ports").others, others);
        let next = ports.agave(2).expect("ports").others;
        assert!(next.1 < others.0 || next.0 > others.1, "{others:?} {next:?}");
    }

    #[test]
    fn beside_json_rpc_ports_that_are_given_the_others_are_claimed() {
        let mut ports = ports_of(9_500);
        let (first, second) = (numbers(&mut ports, 0), numbers(&mut ports, 1));
        assert_eq!([&first[8..], &second[8..]], [[9_500, 9_501, 9_503, 9_504], [9_510, 9_511, 9_513, 9_514]]);
        assert!(first[..8].iter().all(|port| !second.contains(port)), "{first:?} {second:?}");
        assert_eq!(numbers(&mut ports, 0), first);
    }

    #[test]
    fn no_nodes_claim_has_a_port_that_another_nodes_json_rpc_is_to_have() {
        let mut ports = ports_of(20_000);
        for node in 0..200 {
            let claimed = &numbers(&mut ports, node)[..8];
            assert!(claimed.iter().all(|port| !(20_000..20_640).contains(port)), "node {node}: {claimed:?}");
        }
    }

    #[test]
    fn json_rpc_ports_beyond_the_last_are_refused_with_what_to_do() {
        let mut ports = ports_of(65_530);
        ports.of(0).expect("65530 to 65534");
        let error = ports.of(1).expect_err("65540").to_string();
        assert!(error.contains("use a lower --rpc-port"), "{error}");
    }
}
