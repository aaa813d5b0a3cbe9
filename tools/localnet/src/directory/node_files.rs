//! Claims and removes the directories of a localnet's nodes, and leaves the user's files in them alone.

use anyhow::Context as _;
use std::{fs, path::PathBuf};
use sundog_console::{Layout, claim::in_the_way, events::Problem};
use sundog_storage::{disk, files, ledger_files::ownership, log_file::LogFile};

/// Marks a node's directory as the localnet's. Counting up from node 0 would also find one that the user made.
const NODE_MARKER: &str = ".localnet-node";
/// Everything else that a localnet creates in a node's directory, apart from the ledger and the log.
const NODE_FILES: [&str; 16] = [
    "identity.json",
    "vote-account.json",
    "stake-account.json",
    "delegation.json",
    "addresses.json",
    "foreign-genesis.bin",
    "port-taken",
    "stranded",
    "still-stranded",
    "was-paused",
    "serves-stale-reads",
    "validator.log.1",
    "agave",
    "ledger.blank",
    "ledger.restored",
    "ledger.replaced",
];
const LEDGER: &str = "ledger";
const LOG: &str = "validator.log";

/// Whether a localnet created this node's directory.
pub(crate) fn owns_node(layout: &Layout, node: usize) -> bool {
    layout.of_node(node, NODE_MARKER).exists()
}

/// Whether a localnet has this node. Its identity is written last and removed first.
pub(crate) fn has_node(layout: &Layout, node: usize) -> bool {
    owns_node(layout, node) && layout.of_node(node, "identity.json").exists()
}

pub(super) fn check_node(layout: &Layout, node: usize) -> Result<(), Problem> {
    let mut paths = NODE_FILES
        .into_iter()
        .chain([LEDGER, LOG])
        .map(|name| layout.of_node(node, name));
    match paths.find(|path| files::has_content(path)) {
        Some(path) if !owns_node(layout, node) => Err(in_the_way(&path)),
        _ => Ok(()),
    }
}

/// Creates a node's directory, or takes over one that has none of our names.
pub(crate) fn claim_node(layout: &Layout, node: usize) -> anyhow::Result<()> {
    check_node(layout, node)?;
    files::make_directory(&layout.node(node))?;
    mark(layout, node)
}

pub(super) fn mark(layout: &Layout, node: usize) -> anyhow::Result<()> {
    // The marker reaches the disk with the directory, which is flushed after the node's keys are written.
    let marker = fs::File::create(layout.of_node(node, NODE_MARKER));
    marker
        .map(drop)
        .with_context(|| format!("cannot write to {}; check its permissions", layout.node(node).display()))
}

/// The numbers of the nodes that a localnet created, in any order.
pub(super) fn own_nodes(layout: &Layout) -> Vec<usize> {
    let entries = fs::read_dir(&layout.dir).into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok());
    numbers.filter(|node| owns_node(layout, *node)).collect()
}

/// The files that make a node what it is, whatever its ledger holds. Some may not exist.
pub(super) fn lasting_files(layout: &Layout, node: usize) -> impl Iterator<Item = PathBuf> {
    let names = [
        NODE_MARKER,
        "identity.json",
        "vote-account.json",
        "stake-account.json",
        "delegation.json",
        "serves-stale-reads",
    ];
    names.into_iter().map(move |name| layout.of_node(node, name))
}

/// Removes a node's files, and its directory unless that has others. The marker goes last, so this can be repeated.
pub(super) fn erase_node(layout: &Layout, node: usize) -> anyhow::Result<()> {
    let erase = || {
        // A node without its identity is never started again, however far this gets.
        for name in NODE_FILES {
            disk::remove_tree(&layout.of_node(node, name))?;
            disk::remove_tree(&disk::draft_of(&layout.of_node(node, name)))?;
        }
        LogFile::new(&layout.of_node(node, LOG))
            .files()
            .iter()
            .try_for_each(|path| disk::remove_tree(path))?;
        ownership::erase(&layout.of_node(node, LEDGER))?;

        // Somebody's files in the ledger directory would make the next start refuse a directory without the marker.
        if !layout.of_node(node, LEDGER).exists() {
            disk::remove_tree(&layout.of_node(node, NODE_MARKER))?;
            let _ = fs::remove_dir(layout.node(node));
        }
        std::io::Result::Ok(())
    };
    erase().with_context(|| format!("cannot remove {}; check its permissions", layout.node(node).display()))
}

/// Removes what an interrupted command left of a node that the localnet does not have.
pub(crate) fn erase_unfinished_node(layout: &Layout, node: usize) -> anyhow::Result<()> {
    if owns_node(layout, node) && !has_node(layout, node) {
        erase_node(layout, node)
    } else {
        Ok(())
    }
}
