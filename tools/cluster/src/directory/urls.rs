//! The URLs at which apps and people reach a localnet.

use crate::Cluster;

/// Solana Explorer runs in the browser, so it can query a node on this machine. A query may contain `:` and `/`.
const EXPLORER: &str = "https://explorer.solana.com/?cluster=custom&customUrl=";

/// Each service's name and URL, on node 0. Empty until that node has bound its ports.
pub fn of(cluster: &Cluster) -> Vec<(&'static str, String)> {
    let Some(node) = cluster.nodes.first().filter(|node| !node.rpc.is_empty()) else { return Vec::new() };
    let mut urls = vec![
        ("RPC", node.rpc.clone()),
        ("WebSocket", node.websocket.clone()),
        ("gRPC", node.grpc.clone()),
        ("Dashboard", cluster.page.clone()),
        ("Explorer", format!("{EXPLORER}{}", node.rpc)),
    ];
    urls.retain(|(_, url)| !url.is_empty());
    urls
}

/// The same as indented lines.
pub fn lines(cluster: &Cluster) -> Vec<String> {
    of(cluster).iter().map(|(name, url)| format!("  {name:<9}  {url}")).collect()
}

/// What the live view's title does not already show. The Explorer link has no label, so that it fits in 80 columns.
pub fn for_live_view(cluster: &Cluster) -> Vec<String> {
    let (mut streams, mut explorer) = (Vec::new(), Vec::new());
    for (name, url) in of(cluster) {
        match name {
            "WebSocket" | "gRPC" => streams.push(format!("{name} {url}")),
            "Explorer" => explorer.push(url),
            _ => {}
        }
    }
    if !streams.is_empty() {
        explorer.insert(0, streams.join("   "));
    }
    explorer
}
