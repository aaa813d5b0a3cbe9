//! `cluster.json`: what other programs need to know about a cluster and its nodes.

pub mod builds;
pub mod clients;
pub mod gateway;
pub mod hosts;
pub mod overview;
pub mod setup;
pub mod urls;

use self::{builds::NodeBuild, clients::PlacedClient, gateway::GatewayInfo, hosts::ConsoleInfo, overview::Overview};
use crate::{Layout, control};
use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, io::ErrorKind, path::Path};
use sundog_faults::{Network, Region};
use sundog_net::bound::Bound;
use sundog_server::http::SUPERVISOR_PATH;

/// The `client` of a node that runs Agave.
pub const AGAVE_CLIENT: &str = "agave";

/// A node of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterNode {
    /// `node-0` and so on.
    pub name: String,
    /// Its identity, base58.
    pub identity: String,
    /// Its vote account, base58; absent for a node without stake.
    pub vote_account: Option<String>,
    /// Its identity's stake in SOL: that of the genesis, or the active stake of a validator that was added later.
    pub stake: u64,
    /// The client that it runs; absent for Sundog.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// Its region, on a localnet with `--regions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<Region>,
    /// Absent while it is not running, and for a node on another host.
    pub pid: Option<u32>,
    /// Why it is not running, if it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<String>,
    pub gossip: String,
    /// Address where it accepts transactions over QUIC.
    pub tpu: String,
    /// Address where it accepts shreds over QUIC.
    pub tvu_quic: String,
    /// URL of its JSON-RPC.
    pub rpc: String,
    /// URL of its JSON-RPC over WebSocket.
    pub websocket: String,
    /// URL of its Prometheus metrics.
    pub metrics: String,
    /// URL of its Yellowstone gRPC; empty for another client.
    #[serde(default)]
    pub grpc: String,
    /// Its log, relative to the localnet's directory; empty for a node on another host.
    pub log: String,
    /// Its ledger, relative to the localnet's directory; empty for a node on another host.
    pub ledger: String,
}

/// The limit for reading `cluster.json`, which has under a kilobyte for each node.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// A localnet, or a console's cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Cluster {
    /// The genesis hash, base58.
    pub genesis_hash: String,
    /// The faucet's keypair file, relative to the localnet's directory. A console's is absolute, or empty if it has none.
    pub faucet: String,
    pub nodes: Vec<ClusterNode>,
    /// URL of the page that shows the cluster.
    #[serde(default)]
    pub page: String,
    /// The faults that were set on purpose.
    #[serde(default, skip_serializing_if = "Network::is_whole")]
    pub network: Network,
    /// The verbs that were given for a time, with when they are undone, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub timers: Vec<(String, u64)>,
    #[serde(default)]
    pub chain: Overview,
    /// The gateway of `--conditions`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<GatewayInfo>,
    /// The clients that were given a place in this run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<PlacedClient>,
    /// `None` for a localnet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<ConsoleInfo>,
    /// The nodes that exited without being asked to, and were not started again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed: BTreeSet<usize>,
    /// What each node last started with. Only a supervisor knows that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub builds: Vec<NodeBuild>,
}

impl Cluster {
    /// Whether a file describes a cluster, even one that has ended.
    pub(crate) fn is_at(path: &Path) -> bool {
        // Any release may have left the file, so only the fields that all of them write count.
        let bytes = sundog_storage::files::read_bytes(path, FILE_BYTES_MAX).unwrap_or_default();
        let file: serde_json::Value = serde_json::from_slice(&bytes).unwrap_or_default();
        file["genesis_hash"].is_string() && file["faucet"].is_string() && file["nodes"].is_array()
    }

    /// Reads `cluster.json`, unless the localnet that wrote it has ended.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let layout = Layout::new(path.parent().unwrap_or(Path::new("")));
        ensure!(!control::has_ended(&layout), control::absent(&layout));

        let text = match std::fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                if control::answers(&layout) {
                    ensure!(
                        !control::is_console(&layout),
                        "the console has not found its cluster yet; its output says why"
                    );
                    bail!(
                        "the localnet in {} is starting; try again in a few seconds",
                        layout.dir.display()
                    );
                }
                bail!(control::absent(&layout));
            }
            text => text.with_context(|| format!("cannot read {}; check --dir and its permissions", path.display()))?,
        };
        serde_json::from_slice(&text).with_context(|| format!("{} is incomplete; restart the localnet", path.display()))
    }

    /// The node with this number, if it runs and is not paused.
    pub fn awake(&self, node: usize) -> Option<&ClusterNode> {
        self.nodes
            .get(node)
            .filter(|listed| listed.is_running() && !self.network.paused.contains(&node))
    }

    /// Those of these nodes that run Sundog.
    pub fn own_awake(&self) -> impl Iterator<Item = &ClusterNode> {
        (0..self.nodes.len())
            .filter_map(|node| self.awake(node))
            .filter(|node| node.client.is_none())
    }

    /// Whether a console lists this node only to keep its number.
    pub(crate) fn has_left(&self, node: usize) -> bool {
        self.console
            .as_ref()
            .and_then(|console| console.hosts.get(node))
            .is_some_and(|host| host.has_left)
    }

    /// The region of each node. Empty if the cluster has none.
    pub fn regions(&self) -> Vec<Region> {
        self.nodes.iter().filter_map(|node| node.region).collect()
    }

    /// A line that says where the nodes are, if the cluster has regions.
    pub fn geography(&self) -> Option<String> {
        let places = Vec::from_iter(
            self.regions()
                .into_iter()
                .enumerate()
                .map(|(node, at)| format!("{node} {}", at.name())),
        );
        (!places.is_empty()).then(|| format!("regions: {}", places.join(", ")))
    }

    /// Whether the gateway keeps this node behind on purpose.
    pub fn lags_on_purpose(&self, node: usize) -> bool {
        self.gateway
            .as_ref()
            .is_some_and(|gateway| gateway.lags.contains_key(&node))
    }

    /// The node through which a starting node finds the others: the first one that runs and can be reached from it.
    pub fn entrypoint(&self, starting: usize) -> Option<&ClusterNode> {
        let others = || (0..self.nodes.len()).filter(|node| *node != starting && self.nodes[*node].pid.is_some());
        let hears = |node: &usize| {
            !self.network.paused.contains(node) && self.network.group_of(*node) == self.network.group_of(starting)
        };
        // If none can be reached at this time, one of them will be later.
        others()
            .find(hears)
            .or_else(|| others().next())
            .map(|node| &self.nodes[node])
    }
}

impl ClusterNode {
    /// Whether its process runs, or, on another host, whether it responds.
    pub const fn is_running(&self) -> bool {
        self.pid.is_some() || self.is_remote() && self.ended.is_none()
    }

    /// Whether a console has listed it. Its process and files are then out of reach.
    pub const fn is_remote(&self) -> bool {
        self.pid.is_none()
            && self.ledger.is_empty()
            && (!self.rpc.is_empty() || !self.metrics.is_empty() || self.ended.is_some())
    }

    /// Where the supervisor calls it. Scripts end a validator by the process that has a socket on its RPC port, and fail if
    /// they find two.
    pub fn supervisor_rpc(&self) -> String {
        match self.metrics.strip_suffix("/metrics") {
            Some(origin) if self.client.is_none() => format!("{origin}{SUPERVISOR_PATH}"),
            _ => self.rpc.clone(),
        }
    }

    /// Stores the addresses that a node has bound.
    pub fn bound(&mut self, bound: &Bound) {
        self.gossip = bound.gossip.to_string();
        self.tpu = bound.tpu_quic.to_string();
        self.tvu_quic = bound.tvu_quic.to_string();
        self.rpc = format!("http://{}", bound.rpc);
        self.websocket = format!("ws://{}", bound.websocket);
        self.metrics = format!("http://{}/metrics", bound.metrics);
        self.grpc = bound.grpc.map(|grpc| format!("http://{grpc}")).unwrap_or_default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(running: &[bool]) -> Cluster {
        let node = |(number, runs): (usize, &bool)| {
            let text = serde_json::json!({
                "name": format!("node-{number}"), "identity": "", "stake": 1, "pid": runs.then_some(7),
                "gossip": "", "tpu": "", "tvu_quic": "", "rpc": "", "websocket": "", "metrics": "", "log": "", "ledger": "",
            });
            serde_json::from_value(text).expect("a node as it was always written")
        };
        let nodes = running.iter().enumerate().map(node).collect();
        Cluster {
            nodes,
            ..Cluster::default()
        }
    }

    #[test]
    fn a_localnet_that_starts_is_not_taken_for_none() {
        let directory = tempfile::tempdir().expect("a directory");
        let layout = Layout::new(directory.path());
        let why = || {
            Cluster::read(&layout.cluster())
                .expect_err("it is not written yet")
                .to_string()
        };
        assert!(
            why().starts_with("no localnet is running in") && why().ends_with("pass its --dir"),
            "{}",
            why()
        );
        let _requests = control::listen(&layout, control::token(), Default::default()).expect("a port");
        assert!(why().contains("is starting"), "{}", why());
    }

    #[test]
    fn any_node_that_runs_is_an_entrypoint() {
        let found = |cluster: &Cluster, node| cluster.entrypoint(node).map(|node| node.name.clone());
        let [first, second, third] = ["node-0", "node-1", "node-2"].map(|name| Some(name.to_owned()));
        let mut all = cluster(&[true, true, true, false]);
        assert_eq!(
            [0, 1, 2, 3].map(|node| found(&all, node)),
            [&second, &first, &first, &first].map(Clone::clone)
        );
        assert_eq!(
            found(&cluster(&[false, true, true, false]), 3),
            second,
            "node 0 was killed"
        );
        assert_eq!(found(&cluster(&[false, false, true]), 2), None, "it is the first");
        all.network.paused = vec![0];
        assert_eq!(found(&all, 3), second);
        all.network.partition(&[vec![0, 1], vec![2, 3]], 4).expect("two groups");
        assert_eq!(found(&all, 3), third, "the others do not hear it");
        all.network.paused = vec![0, 1, 2];
        assert_eq!(found(&all, 3), first, "it will go on");
    }
}
