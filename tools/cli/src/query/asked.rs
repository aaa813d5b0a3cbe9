//! The running node that a client command asks.

use crate::query::member::{awake, directory};
use anyhow::ensure;
use clap::Args;
use std::path::PathBuf;
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
    control,
};
use sundog_terminal::tell;

/// A localnet node, or any node by URL.
#[derive(Args)]
pub(crate) struct Asked {
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, global = true, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The localnet node, by name or number.
    #[arg(long, global = true, value_name = "NODE", default_value = "node-0")]
    node: String,
    /// Query the node at this JSON-RPC URL instead.
    #[arg(long, global = true, value_name = "URL", conflicts_with = "node")]
    url: Option<String>,
}

impl Asked {
    /// The localnet, unless a URL is given. A console's directory has no genesis or checkpoints, so it does not count.
    pub(crate) fn localnet(&self) -> Option<Layout> {
        self.url
            .is_none()
            .then(|| Layout::new(&directory(self.dir.as_deref())))
            .filter(|layout| !control::is_console(layout))
    }

    /// The URL at which the node serves something.
    pub(crate) fn url(&self, service: fn(&ClusterNode) -> &String) -> anyhow::Result<String> {
        if let Some(url) = &self.url {
            if self.dir.is_some() {
                tell("--dir has no effect with --url");
            }
            return Ok(super::servers::with_scheme(url));
        }
        let dir = directory(self.dir.as_deref());
        let cluster = Cluster::read(&Layout::new(&dir).cluster())?;
        let node = awake(&cluster, &dir, &self.node)?;
        ensure!(
            node.client.is_none(),
            "{} does not run Sundog; choose another --node",
            node.name
        );
        // Of a Sundog node's services, only gRPC is optional.
        ensure!(
            !service(node).is_empty(),
            "{} serves no gRPC; start it with `sundog validator --grpc-port`",
            node.name
        );
        Ok(service(node).clone())
    }
}
