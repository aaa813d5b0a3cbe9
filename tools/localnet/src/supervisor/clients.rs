//! Gives clients a place in the network: each gets a relay, whose links follow the regions and the faults.

use super::registry::Registry;
use crate::flags::Flag;
use anyhow::{Context as _, bail, ensure};
use std::net::SocketAddr;
use sundog_console::{
    cluster::{
        Cluster,
        clients::{ClientRoute, PlacedClient},
    },
    events::{Code, Problem},
};
use sundog_faults::{Direction, OuterLinkOrder, Region, notation};
use sundog_os::kernel::handles;
use sundog_relay::{NodeAddresses, NodePlan, Relay};

/// The most clients of a localnet. Each takes a thread, and six ports for every node.
const CLIENTS_MAX: usize = 16;

/// The relays of the clients in `cluster.json`, in the same order.
#[derive(Default)]
pub(crate) struct Clients(Vec<Relay>);

impl Clients {
    /// Adds a client or moves it, and returns the text that tells its addresses.
    pub(crate) fn place(
        &mut self,
        registry: &mut Registry,
        name: &str,
        region: Option<Region>,
    ) -> anyhow::Result<String> {
        let name = notation::client(name).map_err(anyhow::Error::msg)?;
        if region.is_some() && registry.plan.regions.is_empty() {
            let problem = Problem::new(Code::InvalidArgument).text("this localnet has no regions; start it with ");
            bail!(problem.flag(Flag::Regions));
        }

        let cluster = &mut registry.cluster;
        let known = cluster.clients.iter().position(|client| client.name == name);
        let index = known.unwrap_or(self.0.len());
        if known.is_none() {
            ensure!(
                index < CLIENTS_MAX,
                "a localnet has at most {CLIENTS_MAX} clients; use one of their names again"
            );
            handles::raise();
            self.0.push(Relay::start(index as u8 + 1)?);
            cluster.clients.push(PlacedClient {
                name,
                ..PlacedClient::default()
            });
        }

        let client = &mut cluster.clients[index];
        client.region = region.or(client.region);
        self.update(cluster)?;
        Ok(cluster.clients[index].to_string())
    }

    /// Makes every relay follow the nodes' addresses and the faults, and lists the clients' addresses.
    pub(crate) fn update(&self, cluster: &mut Cluster) -> anyhow::Result<()> {
        for (index, relay) in self.0.iter().enumerate() {
            let client = &cluster.clients[index];
            let plans: Vec<NodePlan> = (0..cluster.nodes.len())
                .map(|node| plan(cluster, client, node))
                .collect();
            let addresses = relay
                .update(&plans)
                .with_context(|| format!("cannot open the ports of the client `{}`", client.name))?;
            cluster.clients[index].nodes = addresses.iter().map(listed).collect();
        }
        Ok(())
    }
}

/// Refuses an order for a link that does not exist.
pub(crate) fn check_link(registry: &Registry, order: &OuterLinkOrder) -> anyhow::Result<()> {
    let Some(name) = order.client() else {
        return match order.nodes.0.filter(|node| registry.is_agave(*node)) {
            Some(node) => bail!("node-{node} runs Agave, which has no shred feed; choose another node"),
            None => Ok(()),
        };
    };

    if registry.cluster.clients.iter().all(|client| client.name != name) {
        let problem = Problem::new(Code::InvalidArgument).text(format!("there is no node or client `{name}`; "));
        bail!(problem.command(&[&"client", &name]).text(" adds such a client"));
    }
    Ok(())
}

fn plan(cluster: &Cluster, client: &PlacedClient, node: usize) -> NodePlan {
    let listed = &cluster.nodes[node];
    let faults = |direction| {
        cluster
            .network
            .outer_treatment(&client.name, node, direction)
            .unwrap_or_default()
    };
    let mut to_node = faults(Direction::ToNode);
    let mut from_node = faults(Direction::FromNode);
    if let Some((client_region, node_region)) = client.region.zip(listed.region) {
        to_node = to_node.between(client_region, node_region);
        from_node = from_node.between(node_region, client_region);
    }

    NodePlan {
        identity: listed.identity.clone(),
        addresses: NodeAddresses {
            rpc: address_in(&listed.rpc),
            websocket: address_in(&listed.websocket),
            grpc: address_in(&listed.grpc),
            tpu_quic: address_in(&listed.tpu),
        },
        to_node,
        from_node,
    }
}

fn address_in(url: &str) -> Option<SocketAddr> {
    url.rsplit("://").next()?.parse().ok()
}

fn listed(addresses: &NodeAddresses) -> ClientRoute {
    let url =
        |scheme, address: Option<SocketAddr>| address.map(|address| format!("{scheme}{address}")).unwrap_or_default();
    ClientRoute {
        rpc: url("http://", addresses.rpc),
        websocket: url("ws://", addresses.websocket),
        grpc: url("http://", addresses.grpc),
        tpu: url("", addresses.tpu_quic),
    }
}
