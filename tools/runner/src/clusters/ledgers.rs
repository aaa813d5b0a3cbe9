//! Keeps the ledgers of a suite's validators in the scratch directory, so that every run starts from the same state.
//!
//! The directory that the suite named gets links to the keys and the log. The suite may delete it at any time.

use crate::scratch::Cleanup;
use anyhow::{Context as _, ensure};
use std::{
    collections::VecDeque,
    fs,
    path::{Path, PathBuf},
    process::Command,
};
use sundog_console::Layout;
use sundog_localnet::{continues, hosted};
use tempfile::TempDir;

/// Stopped ledgers that can resume. The oldest is removed first.
const STOPPED_MAX: usize = 8;
/// A link to the real ledger. If it is gone, the suite has deleted the directory.
const LINK: &str = "sundog-test";

/// The ledgers of one run.
pub(super) struct Ledgers {
    scratch: PathBuf,
    stopped: VecDeque<TempDir>,
    cleanup: Cleanup,
}

impl Ledgers {
    pub(crate) fn new(scratch: &Path) -> Self {
        Self {
            scratch: scratch.to_owned(),
            stopped: VecDeque::new(),
            cleanup: Cleanup::new(scratch),
        }
    }

    pub(crate) fn create(&self) -> anyhow::Result<TempDir> {
        TempDir::with_prefix_in("localnet-", &self.scratch).context("cannot create a temporary directory")
    }

    /// The ledger behind the directory that a suite named.
    pub(crate) fn open(&mut self, named: &Path, resets: bool, notify: &dyn Fn(String)) -> anyhow::Result<TempDir> {
        let linked = fs::read_link(named.join(LINK)).unwrap_or_default();
        let index = self.stopped.iter().position(|ledger| ledger.path() == linked);
        if let Some(index) = index
            && let Some(ledger) = self.stopped.remove(index)
        {
            // On a reset, dropping the stopped ledger deletes it.
            if !resets {
                return Ok(ledger);
            }
        }

        let ledger = self.create()?;
        let existing = Layout::new(named);
        let place = named.display();
        if resets && existing.genesis().exists() {
            hosted::erase_ledger(&existing)?;
        } else if continues(&existing) {
            let copied = Command::new("cp")
                .arg("-RP")
                .arg(named.join("."))
                .arg(ledger.path())
                .status()?;
            ensure!(copied.success(), "cannot copy the ledger in {place}; is the disk full?");
            notify(format!(
                "each run resumes a copy of the ledger in {place}; delete it to start from genesis"
            ));
        } else if existing.genesis().exists() {
            notify(format!(
                "Sundog cannot resume the ledger in {place}, so each run starts from genesis"
            ));
        } else if linked.starts_with(&self.scratch) && !resets {
            notify(format!(
                "{place} starts from genesis again: only the last {STOPPED_MAX} stopped ledgers are kept"
            ));
        }
        self.link(named, ledger.path())
            .with_context(|| format!("cannot write to {place}; check its permissions"))?;
        Ok(ledger)
    }

    /// Keeps a ledger for the next validator in its directory.
    pub(crate) fn keep(&mut self, ledger: TempDir) {
        self.stopped.push_front(ledger);
        self.stopped.truncate(STOPPED_MAX);
    }

    fn link(&self, named: &Path, ledger: &Path) -> std::io::Result<()> {
        self.cleanup.create_directory(named)?;
        let earlier = fs::read_link(named.join(LINK)).ok();
        let files = hosted::ledger_files().map(|name| (name, ledger.join(name)));
        for (name, target) in files.chain([(LINK, ledger.to_owned())]) {
            let path = named.join(name);
            if let Ok(old_target) = fs::read_link(&path)
                && let Some(earlier) = &earlier
                && old_target.starts_with(earlier)
            {
                fs::remove_file(&path)?;
            }
            // Any other file may be somebody's key.
            if path.symlink_metadata().is_err() {
                self.cleanup.create_link(&target, &path)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cycle(ledgers: &mut Ledgers, named: &Path, resets: bool) -> PathBuf {
        let ledger = ledgers.open(named, resets, &drop).expect("a ledger");
        let path = ledger.path().to_owned();
        ledgers.keep(ledger);
        path
    }

    #[test]
    fn a_ledger_resumes_until_it_is_reset_deleted_or_evicted() {
        let root = tempfile::tempdir().expect("a directory");
        let mut ledgers = Ledgers::new(root.path());
        let named = root.path().join("named");
        let first = cycle(&mut ledgers, &named, false);
        assert_eq!(cycle(&mut ledgers, &named, false), first);
        let second = cycle(&mut ledgers, &named, true);
        assert!(!first.exists());
        fs::remove_dir_all(&named).expect("removed");
        let third = cycle(&mut ledgers, &named, false);
        assert_ne!(third, second);

        for other in 0..STOPPED_MAX {
            assert!(third.exists());
            cycle(&mut ledgers, &root.path().join(other.to_string()), false);
        }
        assert!(!third.exists());
    }

    #[test]
    fn only_what_a_run_created_is_removed_afterwards() {
        let root = tempfile::tempdir().expect("a directory");
        let mut ledgers = Ledgers::new(root.path());
        let old = root.path().join("old");
        fs::create_dir(&old)
            .and_then(|()| fs::write(old.join("faucet-keypair.json"), "mine"))
            .expect("written");
        for named in ["old", "it's new/a", "it's new/b"] {
            cycle(&mut ledgers, &root.path().join(named), true);
        }
        drop(ledgers);
        assert_eq!(
            [root.path(), &old].map(|path| fs::read_dir(path).expect("a directory").count()),
            [1, 1]
        );
        assert_eq!(
            fs::read_to_string(old.join("faucet-keypair.json")).expect("kept"),
            "mine"
        );
    }
}
