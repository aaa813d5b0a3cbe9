//! Finds the node of a localnet that a command asks, and first checks in the localnet's own record whether it can
//! answer.

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use std::path::{Path, PathBuf};
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
    nodes::none_awake,
};
use sundog_localnet::directory::search::{self, USUAL_DIR};
use sundog_terminal::invocation::{meant, quoted};

/// The node to inspect.
#[derive(Args)]
pub(crate) struct Member {
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The localnet node, by name or number.
    #[arg(long, value_name = "NODE", default_value = "node-0")]
    node: String,
    /// Query the node at this JSON-RPC URL instead.
    #[arg(long, value_name = "URL", conflicts_with = "node")]
    url: Option<String>,
    /// Read the ledger directory of a stopped node.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["url", "node"])]
    pub ledger: Option<PathBuf>,
}

/// The directory that `--dir` names. Without it, the nearest localnet in the current directory or above.
pub(crate) fn directory(given: Option<&Path>) -> PathBuf {
    given.map_or_else(search::nearest, meant)
}

/// Whether a command means the localnet in its [`directory`], even if that has stopped. Otherwise it may try the usual
/// ports, where any cluster may be.
pub(crate) fn is_meant(given: Option<&Path>, layout: &Layout) -> bool {
    given.is_some() || layout.plan().exists() || layout.control().exists()
}

impl Member {
    fn dir(&self) -> PathBuf {
        directory(self.dir.as_deref())
    }

    /// The localnet, if there is one: for a ledger, it is two directories above.
    pub(crate) fn cluster(&self) -> Option<Cluster> {
        let of = |dir: &Path| Cluster::read(&Layout::new(dir).cluster()).ok();
        self.ledger
            .as_deref()
            .and_then(|ledger| ledger.ancestors().nth(2))
            .and_then(of)
            .or_else(|| of(&self.dir()))
    }

    /// The URL at which the node serves something. The localnet is looked up each time, so that a live view survives
    /// pauses and restarts.
    pub(crate) fn url(&self, service: impl Fn(&ClusterNode) -> &String) -> anyhow::Result<String> {
        let Some(url) = &self.url else {
            let cluster = self.cluster().ok_or_else(|| self.absent())?;
            return awake(&cluster, &self.dir(), &self.node).map(|node| service(node).clone());
        };
        let url = super::servers::with_scheme(url);
        if let Some(cluster) = self.cluster() {
            awake_at(&cluster, &self.dir(), &url)?;
        }
        Ok(url)
    }

    fn absent(&self) -> anyhow::Error {
        let (dir, node) = (self.dir(), &self.node);
        let (dir, name) = (
            Layout::new(&dir).shown(),
            if node.parse::<usize>().is_ok() { "node-" } else { "" },
        );
        anyhow!(
            "no localnet is running in {dir}; start one, pass its --dir, or read a stopped node with --ledger \
             {dir}/{name}{node}/ledger"
        )
    }
}

/// The flag that names this directory on a command line; empty for the usual one.
pub(crate) fn dir_flag(dir: &Path) -> String {
    if dir == Path::new(USUAL_DIR) {
        String::new()
    } else {
        format!(" --dir {}", quoted(&dir.to_string_lossy()))
    }
}

/// The node with this name, number or host name, if it can answer.
pub(crate) fn awake<'a>(cluster: &'a Cluster, dir: &Path, node: &str) -> anyhow::Result<&'a ClusterNode> {
    let mut number: Option<usize> = node.parse().ok();
    if let Some(console) = &cluster.console
        && sundog_faults::notation::node(node).is_err()
    {
        number = console.node_on(node).map_err(anyhow::Error::msg)?;
    }
    let mut nodes = cluster.nodes.iter().enumerate();
    let Some((at, found)) = nodes.find(|(at, found)| found.name == node || Some(*at) == number) else {
        let names: Vec<_> = cluster.nodes.iter().map(|node| node.name.as_str()).collect();
        bail!("there is no node {node}; --node takes one of {}", names.join(", "));
    };
    if let Some(why) = found.ended.as_ref().filter(|_| found.is_remote()) {
        bail!("{} is down: {why}; choose another with --node", found.name);
    }
    if !found.is_running() {
        let ledger = dir.join(&found.ledger);
        bail!(
            "{} is not running; start it with `sundog localnet restart {at}{}`, or read its ledger with --ledger {}",
            found.name,
            dir_flag(dir),
            ledger.display()
        );
    }
    is_awake(cluster, dir, at)?;
    Ok(found)
}

/// The JSON-RPC URL for a call that any running Sundog node can take.
pub(crate) fn any_rpc(layout: &Layout) -> anyhow::Result<String> {
    let cluster = Cluster::read(&layout.cluster())?;
    Ok(cluster
        .own_awake()
        .next()
        .with_context(|| none_awake(&cluster))?
        .rpc
        .clone())
}

/// Checks that the node that serves this URL can answer, as far as the localnet knows it.
pub(crate) fn awake_at(cluster: &Cluster, dir: &Path, url: &str) -> anyhow::Result<()> {
    let url = url.trim_end_matches('/').trim_end_matches("/metrics");
    let serves = |node: &ClusterNode| node.rpc == url || node.metrics.trim_end_matches("/metrics") == url;
    match cluster.nodes.iter().position(serves) {
        Some(at) => is_awake(cluster, dir, at),
        None => Ok(()),
    }
}

fn is_awake(cluster: &Cluster, dir: &Path, at: usize) -> anyhow::Result<()> {
    if cluster.network.paused.contains(&at) {
        let name = &cluster.nodes[at].name;
        bail!(
            "{name} is paused and cannot respond; resume it with `sundog localnet resume {at}{}`",
            dir_flag(dir)
        );
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A localnet of four nodes: the third is paused, and the last is not running.
    pub(crate) fn cluster() -> Cluster {
        let node = |number: u16| {
            let (rpc, metrics) = (8_899 + 10 * number, 8_902 + 10 * number);
            serde_json::json!({
                "name": format!("node-{number}"), "identity": "", "vote_account": null, "stake": 0,
                "pid": (number < 3).then_some(7), "gossip": format!("127.0.0.1:{}", 8_000 + 10 * number), "tpu": "",
                "tvu_quic": "", "rpc": format!("http://127.0.0.1:{rpc}"), "websocket": "",
                "metrics": format!("http://127.0.0.1:{metrics}/metrics"), "log": "", "ledger": format!("node-{number}/ledger"),
            })
        };
        let nodes: Vec<_> = (0..4).map(node).collect();
        let paused = serde_json::json!({"paused": [2]});
        let cluster = serde_json::json!({"genesis_hash": "", "faucet": "", "nodes": nodes, "network": paused});
        serde_json::from_value(cluster).expect("a cluster.json")
    }

    #[test]
    fn a_node_is_found_by_name_or_number() {
        let found = |node: &str| {
            awake(&cluster(), Path::new(USUAL_DIR), node)
                .expect("it runs")
                .metrics
                .clone()
        };
        assert_eq!(found("node-0"), "http://127.0.0.1:8902/metrics");
        assert_eq!(found("node-1"), "http://127.0.0.1:8912/metrics");
        assert_eq!(found("1"), found("node-1"));
    }

    #[test]
    fn who_cannot_answer_is_not_asked_and_what_to_do_is_said_with_the_directory() {
        let refused = |dir: &str, node: &str| {
            awake(&cluster(), Path::new(dir), node)
                .expect_err("refused")
                .to_string()
        };
        let unknown = "there is no node node-4; --node takes one of node-0, node-1, node-2, node-3";
        assert_eq!(refused(USUAL_DIR, "node-4"), unknown);
        let stopped = refused("here", "3");
        assert!(
            stopped.contains("node-3 is not running") && stopped.contains("--ledger here/node-3/ledger"),
            "{stopped}"
        );
        assert!(stopped.contains("`sundog localnet restart 3 --dir here`"), "{stopped}");
        let paused = "node-2 is paused and cannot respond; resume it with `sundog localnet resume 2`";
        assert_eq!(refused(USUAL_DIR, "2"), paused);
        let at = |url: &str| awake_at(&cluster(), Path::new("here"), url).map_err(|error| error.to_string());
        let there = paused.replace("resume 2", "resume 2 --dir here");
        assert_eq!(at("http://127.0.0.1:8919/"), Err(there.clone()));
        assert_eq!(at("http://127.0.0.1:8922"), Err(there));
        assert_eq!(
            (at("http://127.0.0.1:8899"), at("http://127.0.0.1:1")),
            (Ok(()), Ok(()))
        );
    }
}
