//! The URLs at which apps and people reach a localnet.

use crate::{Layout, cluster::Cluster, control};
use std::io::IsTerminal as _;

/// Solana Explorer runs in the browser, so it can query a node on this machine. A query may contain `:` and `/`.
const EXPLORER: &str = "https://explorer.solana.com/?cluster=custom&customUrl=";

/// Where apps connect: the gateway if there is one, or else node 0.
pub struct Urls {
    pub rpc: String,
    websocket: String,
    /// Empty if node 0 runs Agave. The gateway has no gRPC, so a remark may follow the URL.
    grpc: String,
    /// The entrypoint for other validators.
    gossip: String,
}

impl Urls {
    /// The URLs of a cluster as it is now.
    pub fn new(cluster: &Cluster) -> Self {
        // An engine replaces nodes at other addresses.
        let remote = cluster.nodes.iter().find(|node| node.is_remote() && node.is_running());
        let node = remote.or(cluster.nodes.first()).cloned().unwrap_or_default();
        let Some(gateway) = &cluster.gateway else {
            return Self {
                rpc: node.rpc,
                websocket: node.websocket,
                grpc: node.grpc,
                gossip: node.gossip,
            };
        };
        let grpc = if node.grpc.is_empty() {
            node.grpc
        } else {
            format!("{} (no conditions)", node.grpc)
        };
        Self {
            rpc: gateway.rpc.clone(),
            websocket: gateway.websocket.clone(),
            grpc,
            gossip: node.gossip,
        }
    }

    /// The banner's indented lines.
    pub fn lines(&self, dashboard: &str) -> Vec<String> {
        let explorer = self.explorer();
        let urls = [
            ("RPC", self.rpc.as_str()),
            ("WebSocket", &self.websocket),
            ("gRPC", &self.grpc),
            ("Gossip", &self.gossip),
            ("Dashboard", dashboard),
            ("Explorer", &explorer),
        ];
        urls.iter()
            .filter(|(_, url)| !url.is_empty())
            .map(|(name, url)| format!("  {name:<9}  {url}"))
            .collect()
    }

    /// What the live view's title does not already show. The Explorer link has no label, so that it fits in 80 columns.
    pub fn for_live_view(&self) -> Vec<String> {
        let mut streams = format!("WebSocket {}", self.websocket);
        if !self.grpc.is_empty() {
            streams += &format!("   gRPC {}", self.grpc);
        }
        vec![streams, self.explorer()]
    }

    fn explorer(&self) -> String {
        format!("{EXPLORER}{}", self.rpc)
    }
}

/// The dashboard's link for standard output. Only a terminal gets the token for its buttons, because logs are shared.
pub fn dashboard(layout: &Layout, cluster: &Cluster) -> String {
    if cluster.page.is_empty() {
        return String::new();
    }
    match control::recorded_page(layout) {
        Ok(page) if std::io::stdout().is_terminal() => page.link(),
        _ => format!(
            "{} (read-only; `sundog localnet dashboard` enables its buttons)",
            cluster.page
        ),
    }
}
