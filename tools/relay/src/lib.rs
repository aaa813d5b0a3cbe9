//! Relays a client's RPC and TPU traffic to a localnet's nodes, over links with distance and faults.
//!
//! # Design
//!
//! ```text
//!            +-- one route for each node ------------------------------+
//!  client -->| JSON-RPC        -- tcp --> rpc: rewrites the addresses  |--> node
//!            | WebSocket, gRPC -- tcp -------------------------------->|
//!            | TPU ports       -- udp -------------------------------->|
//!            +---------------------------------------------------------+
//! ```
//!
//! A *client* is a program that uses the ports of one [`Relay`]. A *route* is the set of ports that stand for one node,
//! with a link in each direction. A client needs only one RPC URL, because `getClusterNodes` then lists its routes in
//! place of the nodes' own addresses.
//!
//! # Invariants
//! - A client's ports stay the same when a node restarts on others.
//! - Nothing but the addresses in a response to `getClusterNodes` is changed, and QUIC passes through encrypted.
//!
//! # What this crate does not know
//! Which faults a link should have, and how nodes are started.

mod ports;
mod route;
mod rpc;
mod tcp;
#[cfg(test)]
mod tests;
mod udp;

pub use route::{NodeAddresses, NodePlan};

use route::Routes;
use std::{
    io,
    net::{IpAddr, Ipv4Addr},
};
use sundog_types::lock;
use tokio::runtime::Runtime;

/// The ports through which one client reaches every node. Dropping it closes them.
pub struct Relay {
    routes: Routes,
    /// The address from which nodes receive this client's transactions.
    source_ip: IpAddr,
    runtime: Runtime,
}

impl Relay {
    /// A relay without routes. Nodes limit unstaked senders by IP address, so each `number` sends from one of its own on
    /// Linux. Other systems have only one loopback address.
    ///
    /// # Errors
    /// If the system has no thread for it.
    pub fn start(number: u8) -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("relay")
            .enable_all()
            .build()?;
        let source_ip = if cfg!(target_os = "linux") {
            Ipv4Addr::new(127, 0, 1, number)
        } else {
            Ipv4Addr::LOCALHOST
        };

        Ok(Self {
            routes: Routes::default(),
            source_ip: source_ip.into(),
            runtime,
        })
    }

    /// Sets where each node is and what its links do, and opens a route to each new one. Returns the addresses that the
    /// client uses for the nodes.
    ///
    /// # Errors
    /// If there are no free ports for a new route.
    pub fn update(&self, nodes: &[NodePlan]) -> io::Result<Vec<NodeAddresses>> {
        let _context = self.runtime.enter();
        let mut routes = lock(&self.routes);
        while routes.len() < nodes.len() {
            routes.push(ports::open(&self.routes, self.source_ip)?);
        }

        let mut addresses = Vec::new();
        for (route, node) in routes.iter().zip(nodes) {
            route.follow(node);
            addresses.push(route.addresses());
        }
        Ok(addresses)
    }
}
