//! Tells a localnet's files from the user's, so that no command replaces or removes what it did not create.
//!
//! A directory is a localnet's if it has a plan, and a node's directory if it has a marker. Even there, only certain
//! names are ours. A new localnet or node refuses a place where any of those names is taken.

use super::{
    node_files::{check_node, mark, owns_node},
    setups::{self, Setups},
};
use crate::{flags::test_validator, genesis::plan::Plan};
use std::{
    fs,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
    path::PathBuf,
};
use sundog_console::{
    Layout,
    claim::{check_run_files, in_the_way},
    events::Problem,
};
use sundog_storage::files;

/// The files beside the plan that describe its chain.
const CHAIN_FILES: [&str; 5] = [
    "genesis.bin",
    "projects.json",
    "plan.restored",
    "plan.restoring",
    "stopped-for-disk-space",
];

/// Whether a localnet was created in this directory. If its plan is damaged or lost, a link to its keys still shows it.
pub fn is_localnet(layout: &Layout) -> bool {
    Plan::read(layout).is_some() || test_validator::has_own_links(layout)
}

/// Refuses a directory in which a start in the background would replace somebody's `localnet.log`.
pub fn check_log(layout: &Layout) -> Result<(), Problem> {
    // The process that started this one, or the user's shell, may have opened it for us.
    let identity = |file: fs::Metadata| (file.dev(), file.ino());
    let stderr = std::io::stderr()
        .as_fd()
        .try_clone_to_owned()
        .and_then(|stderr| fs::File::from(stderr).metadata());
    let is_our_output = stderr.ok().map(identity) == layout.log().metadata().ok().map(identity);

    if files::has_content(&layout.log()) && !is_our_output && !is_localnet(layout) {
        return Err(in_the_way(&layout.log()));
    }
    Ok(())
}

/// Refuses a new chain that would replace somebody's file. With `replaces_genesis`, the user has given up the genesis.
pub(crate) fn check_new_chain(layout: &Layout, founders: usize, replaces_genesis: bool) -> Result<(), Problem> {
    check_run_files(layout, is_localnet)?;
    check_log(layout)?;

    let is_localnet = is_localnet(layout);
    if !is_localnet {
        let mut taken = Vec::from_iter(CHAIN_FILES.map(|name| layout.dir.join(name)));
        taken.push(layout.plan());
        taken.retain(|path| !(replaces_genesis && *path == layout.genesis()));
        // A scenario prepares its nodes' settings before the first start.
        taken.extend(Setups::read(layout).is_err().then(|| layout.dir.join(setups::FILE)));
        if let Some(path) = taken.iter().find(|path| files::has_content(path)) {
            return Err(in_the_way(path));
        }
    }

    let unmarked = if is_localnet {
        unmarked_nodes(layout)
    } else {
        Vec::new()
    };
    (0..founders)
        .filter(|node| !unmarked.contains(node))
        .try_for_each(|node| check_node(layout, node))
}

/// The nodes of a localnet whose release wrote no markers: its founders, and the directories that follow them.
fn unmarked_nodes(layout: &Layout) -> Vec<usize> {
    let founders = Plan::read(layout).map_or(1, |plan| plan.stakes.len());
    let has_identity = |node: &usize| layout.of_node(*node, "identity.json").exists();
    if !(0..founders).any(|node| has_identity(&node) && !owns_node(layout, node)) {
        return Vec::new();
    }
    let added = (founders..).take_while(has_identity);
    (0..founders)
        .filter(|node| layout.node(*node).is_dir())
        .chain(added)
        .collect()
}

/// Marks those nodes. The founders go last, so that the next start finishes this if it is cut short.
pub(super) fn mark_unmarked_nodes(layout: &Layout) -> anyhow::Result<()> {
    if is_localnet(layout) {
        for node in unmarked_nodes(layout).into_iter().rev() {
            mark(layout, node)?;
        }
    }
    Ok(())
}

/// The files beside the plan that a reset removes. The faucet's key stays, because it may be the user's.
pub(super) fn chain_files(layout: &Layout) -> impl Iterator<Item = PathBuf> {
    CHAIN_FILES
        .into_iter()
        .chain([setups::FILE])
        .map(|name| layout.dir.join(name))
        .chain([layout.cluster()])
}
