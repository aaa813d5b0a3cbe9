//! `sundog merge`: tells the shards of a network sweep from those of a search.

use super::sim::network::shards;
use std::path::{Path, PathBuf};
use sundog_runner::MergeArgs;
use sundog_terminal::{invocation::meant, tell};

pub(crate) fn run(args: &MergeArgs) -> anyhow::Result<()> {
    let directory = meant(args.directory());
    let mut paths = entries(&directory);
    let nested: Vec<PathBuf> = paths.iter().flat_map(|path| entries(path)).collect();
    paths.extend(nested);
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json") && path.is_file());
    paths.sort();

    let (sweeps, others): (Vec<_>, Vec<_>) = paths.into_iter().partition(|path| shards::is_sweep(path));
    if sweeps.is_empty() {
        return sundog_runner::merge(args);
    }
    if let Some(search) = others.iter().find(|path| is_shard(path)) {
        tell(format_args!(
            "ignoring the network sweep, because {} is not part of it; give the sweep its own directory",
            search.display()
        ));
        return sundog_runner::merge(args);
    }
    args.refuse_search_flags()?;
    shards::merge(&sweeps, &directory)
}

/// An unreadable directory counts as empty, so its shards are reported as missing.
fn entries(directory: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect()
}

/// An empty file is the redirected output of a shard that did not finish.
fn is_shard(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with("shard-") && path.metadata().is_ok_and(|file| file.len() > 0)
}
