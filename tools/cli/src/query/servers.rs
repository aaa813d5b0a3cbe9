//! Finds the dashboards behind `--url`.

use anyhow::{Context as _, anyhow};
use serde_json::json;
use solana_rpc_client_types::response::RpcContactInfo;
use sundog_client::{Client, RequestError, dashboard::Remote};
use sundog_console::nodes::{Nodes, Server, why_silent};
use sundog_reports::queries::{Silence, Source as _};
use sundog_rpc::error::METHOD_NOT_FOUND;

/// The most nodes that are asked: as many as a localnet has.
const NODES_MAX: usize = 64;
const NO_DASHBOARD: &str = "this JSON-RPC server has no dashboard in reach; it must be a Sundog node on this machine, \
                            or pass its metrics URL";

/// The servers to ask. The URL is a dashboard's, or a node's for metrics or JSON-RPC.
pub(crate) fn behind(url: &str) -> anyhow::Result<Nodes> {
    let url = with_scheme(url);
    let mut nodes = Nodes::default();
    let mut dashboard = Remote::new(&url);
    if let Ok(batch) = dashboard.notes() {
        let dashboard = if batch.about.acts {
            dashboard.relaying()
        } else {
            dashboard
        };
        nodes.members = batch.about.members;
        nodes.servers.push(Server {
            name: "the node".to_owned(),
            id: None,
            dashboard,
            rpc: None,
        });
        return Ok(nodes);
    }

    let client = Client::new(&url);
    let identity = client
        .identity()
        .map_err(|error| anyhow!("{error}; --url takes a Sundog node's JSON-RPC or metrics URL, or a dashboard's"))?;
    let mut own = server("the node", &url).context(NO_DASHBOARD)?;
    nodes.members = own.dashboard.notes().context(NO_DASHBOARD)?.about.members;
    nodes.servers.push(own);

    // Only the leader knows why it dropped a transaction, so the other nodes on the same host are asked too.
    for port in neighbors(&client.cluster_nodes()?, &identity.to_string()) {
        let name = format!("the node on port {port}");
        match server(&name, &format!("http://{}:{port}", host_of(&url))) {
            Ok(server) => nodes.servers.push(server),
            // It runs another client.
            Err(error) if error.code() == Some(METHOD_NOT_FOUND) => {}
            Err(error) => nodes.miss(Silence {
                name,
                why: why_silent(error),
            }),
        }
    }
    Ok(nodes)
}

/// A URL as the user typed it, which may be only a host and port.
pub(crate) fn with_scheme(url: &str) -> String {
    let url = url.trim();
    if url.contains("://") {
        url.to_owned()
    } else {
        format!("http://{url}")
    }
}

/// The node with this JSON-RPC URL.
fn server(name: &str, url: &str) -> Result<Server, RequestError> {
    let client = Client::new(url);
    let port: u16 = client.request("sundog_getMetricsPort", &json!([]))?;
    let dashboard = Remote::new(&format!("http://{}:{port}", host_of(url)));
    Ok(Server {
        name: name.to_owned(),
        id: None,
        dashboard,
        rpc: Some(client),
    })
}

/// The JSON-RPC ports of the other nodes that have the same IP address as this one.
fn neighbors(nodes: &[RpcContactInfo], identity: &str) -> Vec<u16> {
    let Some(own) = nodes
        .iter()
        .find(|node| node.pubkey == identity)
        .and_then(|node| node.rpc)
    else {
        return Vec::new();
    };
    let others = nodes
        .iter()
        .filter_map(|node| node.rpc)
        .filter(|other| other.ip() == own.ip() && *other != own);
    others.map(|other| other.port()).take(NODES_MAX - 1).collect()
}

fn host_of(url: &str) -> &str {
    let authority = sundog_client::host_of(url);
    authority
        .rsplit_once(':')
        .filter(|(_, port)| port.parse::<u16>().is_ok())
        .map_or(authority, |(host, _)| host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_has_no_port_path_or_credentials() {
        let urls = [
            "http://localhost:8899/",
            "http://a:b@127.0.0.1?key=1",
            "http://[::1]:8899",
            "http://[::1]",
        ];
        assert_eq!(urls.map(host_of), ["localhost", "127.0.0.1", "[::1]", "[::1]"]);
    }

    #[test]
    fn only_a_bounded_number_of_nodes_on_the_same_host_are_neighbors() {
        let node = |name: &str, rpc: String| json!({"pubkey": name, "rpc": rpc});
        let mut nodes = vec![
            node("me", "127.0.0.1:1".into()),
            node("far", "127.0.0.2:2".into()),
            json!({"pubkey": "spy"}),
        ];
        nodes.extend((3..100).map(|port| node("near", format!("127.0.0.1:{port}"))));
        let nodes: Vec<_> = serde_json::from_value(json!(nodes)).unwrap();
        assert_eq!(neighbors(&nodes, "me"), (3..66).collect::<Vec<u16>>());
    }
}
