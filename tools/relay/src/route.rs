//! The ports that stand for one node, and the links between them and that node.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
};
use sundog_faults::LinkFaults;
use sundog_net::faults::ClientLink;
use sundog_types::lock;

/// A client's routes, by node number.
pub(crate) type Routes = Arc<Mutex<Vec<Arc<Route>>>>;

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
    /// A route with these ports for the client, in the order of [`Service`]. It leads nowhere yet.
    pub(crate) fn new(ports: [SocketAddr; SERVICES]) -> Self {
        Self {
            identity: Mutex::default(),
            to_node: ClientLink::start(),
            from_node: ClientLink::start(),
            ports,
            targets: Mutex::default(),
        }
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
