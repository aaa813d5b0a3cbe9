//! `sundog gossip --graph`: asks each node of a localnet for its push peers, and draws the result.

use super::{graph::Graph, svg};
use crate::query::nodes::warn_of;
use anyhow::{Context as _, bail};
use std::{path::Path, time::Duration};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
    nodes::{Nodes, why_silent},
};
use sundog_reports::queries::{Silence, Source as _, Unanswered};
use sundog_shell::run::pushes::PushPage;
use sundog_terminal::{invocation::quoted, say, say_json};

/// How long a node may take to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks every node, and writes the picture.
///
/// # Errors
/// If no localnet runs there, none of its nodes answers, or the file cannot be written.
pub(crate) fn run(file: &Path, dir: &Path, json: bool) -> anyhow::Result<()> {
    let cluster = Cluster::read(&Layout::new(dir).cluster())?;
    let nodes = Nodes::of(&cluster)?;
    let mut pages = Vec::new();
    for (index, node) in cluster.nodes.iter().enumerate() {
        let page = cluster.awake(index).filter(|node| node.client.is_none()).map(ask);
        pages.push(page.and_then(|page| {
            page.map_err(|why| {
                nodes.miss(Silence {
                    name: node.name.clone(),
                    why,
                })
            })
            .ok()
        }));
    }
    if pages.iter().all(Option::is_none) {
        bail!(
            "no node answered: {}; `sundog status --dir {}` shows what to do",
            Unanswered(nodes.silent()),
            quoted(&dir.to_string_lossy())
        );
    }
    warn_of(&nodes.silent());

    let graph = Graph::new(&cluster.nodes, &pages);
    sundog_storage::files::write_whole(file, svg::draw(&graph).as_bytes()).with_context(|| {
        format!(
            "cannot write {}; choose a file in an existing directory",
            file.display()
        )
    })?;

    if json {
        say_json(&graph);
    } else {
        say(format_args!(
            "{}: {} nodes, {} arrows",
            file.display(),
            graph.nodes.len(),
            graph.arrows.len()
        ));
    }
    Ok(())
}

fn ask(node: &ClusterNode) -> Result<PushPage, String> {
    let url = format!("{}/gossip", node.metrics.trim_end_matches("/metrics"));
    let text = Client::with_timeout(&url, TIMEOUT)
        .get(&url)
        .map_err(|error| why_silent(error.into()))?;
    serde_json::from_str(&text).or(Err("does not report its push peers".to_owned()))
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
