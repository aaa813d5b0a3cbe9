//! The running node that a client command asks.

use anyhow::ensure;
use clap::Args;
use std::path::{Path, PathBuf};
use sundog_cluster::{
    Cluster, ClusterNode, Layout,
    member::{USUAL_DIR, awake},
};
use sundog_terminal::tell;

/// A localnet node, or any node by URL.
#[derive(Args)]
pub struct Asked {
    /// The localnet's directory.
    #[arg(long, global = true, value_name = "DIR", default_value = USUAL_DIR)]
    dir: PathBuf,
    /// The localnet node, by name or number.
    #[arg(long, global = true, value_name = "NODE", default_value = "node-0")]
    node: String,
    /// Query the node at this URL instead: its JSON-RPC URL for `light`, its gRPC URL for `export`.
    #[arg(long, global = true, value_name = "URL", conflicts_with = "node")]
    url: Option<String>,
}

impl Asked {
    /// The localnet, unless a URL is given.
    pub fn localnet(&self) -> Option<Layout> {
        self.url.is_none().then(|| Layout::new(&self.dir))
    }

    /// The URL at which the node serves something.
    pub fn url(&self, service: fn(&ClusterNode) -> &String) -> anyhow::Result<String> {
        if let Some(url) = self.url.as_deref().map(str::trim) {
            if self.dir != Path::new(USUAL_DIR) {
                tell("--dir has no effect with --url");
            }
            return Ok(if url.contains("://") { url.to_owned() } else { format!("http://{url}") });
        }
        let cluster = Cluster::read(&Layout::new(&self.dir).cluster())?;
        let node = awake(&cluster, &self.dir, &self.node)?;
        ensure!(node.client.is_none(), "{} does not run Sundog; choose another --node", node.name);
        Ok(service(node).clone())
    }
}
