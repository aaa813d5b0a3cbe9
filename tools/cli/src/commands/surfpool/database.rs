//! `surfpool start --db FILE`: a chain that outlives its run.
//!
//! The chain lives in a directory beside `FILE`, where a start without `--db` cannot reset it. While it is in use, the
//! workspace's localnet directory is a link to it, so that other commands find it as usual.

use anyhow::{Context as _, ensure};
use clap::Args;
use std::{
    fs,
    path::{Path, PathBuf},
};
use sundog_console::{Layout, claim, control};
use sundog_localnet::directory;
use sundog_storage::files;
use sundog_terminal::invocation::meant;

const EXTENSION: &str = "sundog";
const DEFAULT_ID: &str = "default";

#[derive(Args)]
pub(crate) struct Database {
    /// Keep the chain in the directory FILE.sundog, and resume it at the next start.
    #[arg(long, value_name = "FILE")]
    db: Option<String>,
    /// With --db, keep a separate chain under this name.
    #[arg(long, value_name = "ID", default_value = DEFAULT_ID, value_parser = directory::saves::name)]
    surfnet_id: String,
}

impl Database {
    /// The directory of the chain, unless it is not to be kept.
    pub(crate) fn directory(&self) -> anyhow::Result<Option<PathBuf>> {
        let Some(db) = self.db.as_deref().filter(|db| *db != ":memory:") else {
            return Ok(None);
        };
        // A URL may have a password, so it is not quoted.
        ensure!(
            !db.contains("://"),
            "--db cannot keep a chain on a database server; give it a file name"
        );

        let mut path = std::path::absolute(meant(Path::new(db))).context("--db needs a file name")?;
        if self.surfnet_id != DEFAULT_ID {
            path.add_extension(&self.surfnet_id);
        }
        Ok(Some(path.with_added_extension(EXTENSION)))
    }
}

/// Makes the workspace's localnet directory lead to a kept chain, or without one, to a chain that may be reset.
pub(crate) fn select(usual: &Path, kept: Option<&Path>) -> anyhow::Result<()> {
    let linked = fs::read_link(usual)
        .ok()
        .filter(|target| target.extension().is_some_and(|end| end == EXTENSION));
    if linked.as_deref() == kept {
        return Ok(());
    }
    let layout = Layout::new(usual);
    ensure!(!control::answers(&layout), claim::taken(&layout));

    // The other directory may hold a fork's cache and saves, so it is set aside.
    let parked = usual.with_added_extension("without-db");
    let switch = || {
        if linked.is_some() {
            fs::remove_file(usual)?;
        } else if usual.is_dir() {
            fs::rename(usual, &parked)?;
        }
        match kept {
            Some(kept) => std::os::unix::fs::symlink(kept, usual),
            None if parked.is_dir() => fs::rename(&parked, usual),
            None => Ok(()),
        }
    };
    usual
        .parent()
        .into_iter()
        .chain(kept)
        .try_for_each(files::make_directory)?;
    switch().with_context(|| format!("cannot apply --db to {}; check its permissions", usual.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_database_and_the_usual_chain_keep_their_own_files() {
        let root = tempfile::tempdir().expect("a directory");
        let usual = root.path().join(".anchor/sundog");
        let chains = [
            None,
            Some(root.path().join("a.sundog")),
            Some(root.path().join("b.sundog")),
        ];
        for (number, chain) in chains.iter().enumerate() {
            select(&usual, chain.as_deref()).expect("it is selected");
            fs::create_dir_all(&usual)
                .and_then(|()| fs::write(usual.join("chain"), number.to_string()))
                .expect("a file");
        }

        for (number, chain) in chains.iter().enumerate() {
            select(&usual, chain.as_deref()).expect("it is selected");
            assert_eq!(fs::read_to_string(usual.join("chain")).ok(), Some(number.to_string()));
        }
    }
}
