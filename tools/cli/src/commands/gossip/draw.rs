//! `sundog gossip --graph`: asks each node of a localnet for its push peers, and draws the result.

use super::{graph::Graph, svg};
use anyhow::{Context as _, bail};
use std::{path::Path, time::Duration};
use sundog_localnet::{Cluster, ClusterNode, Layout};
use sundog_net::client::Client;
use sundog_shell::run::pushes::PushPage;
use sundog_terminal::{say, say_json};

/// How long a node may take to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks every node, and writes the picture.
///
/// # Errors
/// If no localnet runs there, none of its nodes answers, or the file cannot be written.
pub fn run(file: &Path, dir: &Path, json: bool) -> anyhow::Result<()> {
    let cluster = Cluster::read(&Layout::new(dir).cluster())?;
    let mut pages = Vec::new();
    for (index, node) in cluster.nodes.iter().enumerate() {
        // A paused node would not respond.
        pages.push(if cluster.network.paused.contains(&index) { None } else { ask(node) });
    }
    if pages.iter().all(Option::is_none) {
        bail!(
            "no node in {0} reports its push peers; see `sundog localnet status --dir {0}`, and restart the localnet \
             with this version",
            dir.display()
        );
    }

    let graph = Graph::new(&cluster.nodes, &pages);
    sundog_storage::files::write_whole(file, svg::draw(&graph).as_bytes())
        .with_context(|| format!("cannot write {}; choose a file in an existing directory", file.display()))?;

    if json {
        say_json(&graph);
    } else {
        say(format_args!("{}: {} nodes, {} arrows", file.display(), graph.nodes.len(), graph.arrows.len()));
    }
    Ok(())
}

fn ask(node: &ClusterNode) -> Option<PushPage> {
    let url = format!("{}/gossip", node.metrics.trim_end_matches("/metrics"));
    let (status, text) = Client::patient(&url, TIMEOUT).page(&url).ok()?;
    (status == 200).then(|| serde_json::from_str(&text).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_without_a_localnet_is_named() {
        let directory = tempfile::tempdir().expect("a directory");
        let error = run(&directory.path().join("x.svg"), directory.path(), false).expect_err("nothing runs there");
        assert!(format!("{error:#}").contains("no localnet is running"), "{error:#}");
    }
}
