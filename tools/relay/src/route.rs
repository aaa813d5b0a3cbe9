//! The ports that stand for one node, and the links between them and that node.

use crate::{Routes, rpc, tcp, udp};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    sync::{Arc, Mutex},
};
use sundog_faults::LinkFaults;
use sundog_net::faults::ClientLink;
use sundog_types::lock;

const ANY_PORT: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);
/// How many free ports are tried, in search of one whose successor is free too.
const PAIR_ATTEMPTS_MAX: usize = 64;

/// Where a node serves its clients. `None` if it has no such port, or that is not known yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeAddresses {
    pub rpc: Option<SocketAddr>,
    pub websocket: Option<SocketAddr>,
    pub grpc: Option<SocketAddr>,
    pub tpu_quic: Option<SocketAddr>,
}

/// A node, and what lies between it and the client.
#[derive(Clone, Debug, Default)]
pub struct NodePlan {
    /// In base58.
    pub identity: String,
    pub addresses: NodeAddresses,
    pub to_node: LinkFaults,
    pub from_node: LinkFaults,
}

/// One of a node's ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    Rpc,
    Websocket,
    Grpc,
    TpuQuic,
    TpuForwardsQuic,
    TpuUdp,
}

const SERVICES: usize = Service::TpuUdp as usize + 1;

pub(crate) struct Route {
    pub(crate) identity: Mutex<String>,
    pub(crate) to_node: ClientLink,
    pub(crate) from_node: ClientLink,
    /// The client's port for each service.
    ports: [SocketAddr; SERVICES],
    /// The node's port for each service.
    targets: Mutex<[Option<SocketAddr>; SERVICES]>,
}

impl Route {
    /// Binds the ports, and serves them on the current runtime.
    pub(crate) fn open(routes: &Routes, source_ip: IpAddr) -> io::Result<Arc<Self>> {
        let [rpc, websocket] = bind_pair()?;
        let grpc = TcpListener::bind(ANY_PORT)?;
        let tpu_quic = UdpSocket::bind(ANY_PORT)?;
        let tpu_forwards_quic = UdpSocket::bind(ANY_PORT)?;
        let tpu_udp = UdpSocket::bind(ANY_PORT)?;

        let route = Arc::new(Self {
            identity: Mutex::default(),
            to_node: ClientLink::start(),
            from_node: ClientLink::start(),
            ports: [
                rpc.local_addr()?,
                websocket.local_addr()?,
                grpc.local_addr()?,
                tpu_quic.local_addr()?,
                tpu_forwards_quic.local_addr()?,
                tpu_udp.local_addr()?,
            ],
            targets: Mutex::default(),
        });

        let rewriter = rpc::Rewriter::new(Arc::clone(routes), Arc::clone(&route));
        tcp::serve(rpc, &route, tcp::Upstream::Rewriter(Arc::new(rewriter)))?;
        tcp::serve(websocket, &route, tcp::Upstream::Node(Service::Websocket))?;
        tcp::serve(grpc, &route, tcp::Upstream::Node(Service::Grpc))?;
        udp::serve(tpu_quic, &route, Service::TpuQuic, source_ip)?;
        udp::serve(tpu_forwards_quic, &route, Service::TpuForwardsQuic, source_ip)?;
        udp::serve(tpu_udp, &route, Service::TpuUdp, source_ip)?;
        Ok(route)
    }

    pub(crate) fn follow(&self, node: &NodePlan) {
        lock(&self.identity).clone_from(&node.identity);
        self.to_node.set(node.to_node);
        self.from_node.set(node.from_node);

        let NodeAddresses {
            rpc,
            websocket,
            grpc,
            tpu_quic,
        } = node.addresses;
        for (service, target) in [
            (Service::Rpc, rpc),
            (Service::Websocket, websocket),
            (Service::Grpc, grpc),
            (Service::TpuQuic, tpu_quic),
        ] {
            if let Some(target) = target {
                self.set_target(service, target);
            }
        }
    }

    /// The client's ports for the services that the node has.
    pub(crate) fn addresses(&self) -> NodeAddresses {
        let port = |service| self.target(service).map(|_| self.port(service));
        NodeAddresses {
            rpc: port(Service::Rpc),
            websocket: port(Service::Websocket),
            grpc: port(Service::Grpc),
            tpu_quic: port(Service::TpuQuic),
        }
    }

    pub(crate) const fn port(&self, service: Service) -> SocketAddr {
        self.ports[service as usize]
    }

    pub(crate) fn target(&self, service: Service) -> Option<SocketAddr> {
        lock(&self.targets)[service as usize]
    }

    pub(crate) fn set_target(&self, service: Service, target: SocketAddr) {
        lock(&self.targets)[service as usize] = Some(target);
    }
}

/// Two consecutive ports, because clients look for the WebSocket one above JSON-RPC.
fn bind_pair() -> io::Result<[TcpListener; 2]> {
    for _ in 0..PAIR_ATTEMPTS_MAX {
        let first = TcpListener::bind(ANY_PORT)?;
        if let Some(next) = first.local_addr()?.port().checked_add(1)
            && let Ok(second) = TcpListener::bind((Ipv4Addr::LOCALHOST, next))
        {
            return Ok([first, second]);
        }
    }
    Err(io::Error::new(
        io::ErrorKind::AddrInUse,
        "no two consecutive ports are free",
    ))
}
