//! The clients that have a place in a localnet's network, as `cluster.json` lists them.

use serde::{Deserialize, Serialize};
use std::fmt;
use sundog_faults::Region;

/// A client from `sundog localnet client`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacedClient {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<Region>,
    /// The addresses at which it reaches each node.
    pub nodes: Vec<ClientRoute>,
}

/// A client's addresses for one node, named as those of the node itself. One that the node lacks is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRoute {
    pub rpc: String,
    pub websocket: String,
    pub grpc: String,
    pub tpu: String,
}

impl fmt::Display for PlacedClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.region {
            Some(region) => write!(f, "{} is in {}, and reaches the nodes at:", self.name, region.name())?,
            None => write!(f, "{} reaches the nodes at:", self.name)?,
        }
        for (node, route) in self.nodes.iter().enumerate() {
            write!(f, "\n  node-{node}  RPC {}  TPU {}", route.rpc, route.tpu)?;
        }
        write!(
            f,
            "\nGive it one of these RPC URLs, and `getClusterNodes` lists the rest."
        )
    }
}
