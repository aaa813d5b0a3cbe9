//! Keeps the saves of a chain that a command replaces although the user did not pass `--reset`.
//!
//! A save can be restored only with its chain's genesis and keys. So those are copied to a localnet directory of their own,
//! `earlier-chain-N`, and the saves move there with one rename. A kill before that leaves the old directory as it was.

use super::{node_files, ownership, saves::Store};
use crate::genesis::plan::Plan;
use anyhow::Context as _;
use std::{fs, io, path::Path};
use sundog_console::Layout;
use sundog_storage::{disk, files};
use sundog_terminal::invocation::quoted;

/// Moves the saves of a localnet to a new directory, if it has any. No node may be running.
pub(super) fn set_aside(layout: &Layout, notify: &dyn Fn(&str)) -> anyhow::Result<()> {
    let store = Store::new(layout);
    store.recover()?;
    let names = Vec::from_iter(store.names());
    if names.is_empty() {
        return Ok(());
    }

    let earlier = nth(layout, count(layout) + 1);
    let place = earlier.dir.display();
    copy_chain(layout, &earlier.dir)
        .and_then(|()| Ok(disk::rename(&layout.saves(), &earlier.saves())?))
        .with_context(|| format!("cannot move the saves to {place}; check its disk, and try again"))?;
    notify(&format!(
        "the last chain's saves ({}) are kept in {place}; {}",
        names.join(", "),
        way_back(&earlier, "NAME")
    ));
    Ok(())
}

/// Says how to restore a save that only an earlier chain has.
pub(crate) fn advice(layout: &Layout, name: &str) -> Option<String> {
    let mut newest_first = (1..=count(layout)).rev().map(|number| nth(layout, number));
    let earlier = newest_first.find(|earlier| Store::new(earlier).names().contains(name))?;
    Some(format!(
        "{name} is a save of an earlier chain; {}",
        way_back(&earlier, name)
    ))
}

fn way_back(earlier: &Layout, name: &str) -> String {
    let dir = quoted(&earlier.dir.to_string_lossy());
    format!("to return to it, run `sundog localnet --dir {dir} start` and `sundog localnet --dir {dir} restore {name}`")
}

const PREFIX: &str = "earlier-chain-";

fn nth(layout: &Layout, number: u32) -> Layout {
    Layout::new(&layout.dir.join(format!("{PREFIX}{number}")))
}

/// The highest number that is taken. The user may have deleted lower ones.
fn count(layout: &Layout) -> u32 {
    let entries = fs::read_dir(&layout.dir).into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.strip_prefix(PREFIX)?.parse::<u16>().ok());
    numbers.max().map_or(0, u32::from)
}

/// Copies everything but the ledgers, so that the copy starts from the same genesis.
fn copy_chain(layout: &Layout, to: &Path) -> anyhow::Result<()> {
    let draft = Layout::new(&disk::draft_of(to));
    disk::remove_tree(&draft.dir)?;
    files::make_directory(&draft.dir)?;

    let mut paths = Vec::from_iter(ownership::chain_files(layout).filter(|path| *path != layout.cluster()));
    paths.extend([layout.faucet(), layout.plan()]);
    for node in node_files::own_nodes(layout) {
        files::make_directory(&draft.node(node))?;
        paths.extend(node_files::lasting_files(layout, node));
    }
    for path in paths {
        match fs::copy(&path, draft.dir.join(path.strip_prefix(&layout.dir)?)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
    }

    // Each save has the hard forks of its own ledgers.
    if let Some(plan) = Plan::read(layout) {
        let plan = Plan {
            hard_forks: Vec::new(),
            untried: false,
            ..plan
        };
        files::write_json(&draft.plan(), &plan)?;
    }
    disk::flush_trees(&[&draft.dir])?;
    Ok(disk::rename(&draft.dir, to)?)
}
