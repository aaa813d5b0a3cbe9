//! What the supervisor does so that a localnet survives a power cut, although its votes do not wait for the disk.

use super::registry::Registry;
use crate::Ledgers;
use anyhow::Context as _;
use std::path::{Path, PathBuf};
use sundog_storage::{disk, ledger_files::dirty};
use sundog_types::{HardForks, Slot};

/// Flushes the genesis, keys and empty ledgers of a new localnet. A start discards them while the plan is untried, so
/// this can overlap with the nodes' startup.
pub(super) fn flush_new(registry: &Registry) -> anyhow::Result<()> {
    let layout = &registry.layout;
    let nodes = registry.nodes().map(|node| layout.node(node));
    let paths = Vec::from_iter(nodes.chain([layout.genesis(), layout.faucet()]));
    disk::flush_trees(&paths).with_context(|| cannot_flush(&layout.dir))
}

/// Flushes the fork's cache, and the ledgers of nodes that were killed. No node may be running.
pub(super) fn flush_stopped(registry: &Registry, fork_cache: Option<&Path>) -> anyhow::Result<()> {
    for ledger in ledger_paths(registry).iter().filter(|ledger| dirty::is_marked(ledger)) {
        disk::flush_trees(&[ledger])
            .and_then(|()| dirty::clear(ledger))
            .with_context(|| cannot_flush(ledger))?;
    }
    if let Some(cache) = fork_cache {
        disk::flush_trees(&[cache]).with_context(|| cannot_flush(cache))?;
    }
    Ok(())
}

/// Reconciles the ledgers and towers if the last run did not flush them. No node may be running.
pub(super) fn recover(registry: &Registry, ledgers: &dyn Ledgers, notify: &dyn Fn(&str)) -> anyhow::Result<()> {
    let paths = ledger_paths(registry);
    // An Agave node would keep its tower and its blocks, so the others must keep theirs.
    if registry.plan.agave.is_some() || !paths.iter().any(|ledger| dirty::is_marked(ledger)) {
        return Ok(());
    }
    notify("the localnet was not stopped cleanly; it resumes from the last block that reached the disk");

    let mut nodes = Vec::new();
    for node in &registry.cluster.nodes {
        // An added validator's stake is unknown until the chain runs, but it has a tower too.
        nodes.push((
            node.identity.parse()?,
            node.stake.max(node.vote_account.is_some().into()),
        ));
    }
    let forks = HardForks::new(&Vec::from_iter(registry.plan.hard_forks.iter().copied().map(Slot::new)));
    let notices = ledgers
        .recover(&paths, &nodes, &forks)
        .context("cannot recover the ledgers")?;
    notices.iter().for_each(|notice| notify(notice));

    // The markers go last, so the next start repeats a recovery that was interrupted.
    flush_stopped(registry, None)
}

fn ledger_paths(registry: &Registry) -> Vec<PathBuf> {
    registry
        .nodes()
        .map(|node| registry.layout.of_node(node, "ledger"))
        .collect()
}

fn cannot_flush(path: &Path) -> String {
    format!("cannot flush {}; check its disk and free space", path.display())
}
