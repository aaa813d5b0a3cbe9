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

/// How many ledgers of stopped validators are kept, so that they can resume. The oldest is removed first.
const STOPPED_MAX: usize = 8;
/// The name of a link from the suite's directory to the real ledger. If it is gone, the suite has deleted the
/// directory.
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

    /// The real ledger for a validator that the suite starts in `suite_dir`, with `--reset` if `resets` is set.
    ///
    /// This is the ledger of the last validator in that directory, or else a copy of one that was there before the run,
    /// or else an empty one.
    pub(crate) fn open(&mut self, suite_dir: &Path, resets: bool, notify: &dyn Fn(String)) -> anyhow::Result<TempDir> {
        let linked = fs::read_link(suite_dir.join(LINK)).unwrap_or_default();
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
        let existing = Layout::new(suite_dir);
        let shown = suite_dir.display();
        if resets && existing.genesis().exists() {
            hosted::erase_ledger(&existing)?;
        } else if continues(&existing) {
            let copied = Command::new("cp")
                .arg("-RP")
                .arg(suite_dir.join("."))
                .arg(ledger.path())
                .status()?;
            ensure!(copied.success(), "cannot copy the ledger in {shown}; is the disk full?");
            notify(format!(
                "each run resumes a copy of the ledger in {shown}; delete it to start from genesis"
            ));
        } else if existing.genesis().exists() {
            notify(format!(
                "Sundog cannot resume the ledger in {shown}, so each run starts from genesis"
            ));
        } else if linked.starts_with(&self.scratch) && !resets {
            notify(format!(
                "{shown} starts from genesis again: only the last {STOPPED_MAX} stopped ledgers are kept"
            ));
        }
        self.link(suite_dir, ledger.path())
            .with_context(|| format!("cannot write to {shown}; check its permissions"))?;
        Ok(ledger)
    }

    /// Keeps a ledger for the next validator in its directory.
    pub(crate) fn keep(&mut self, ledger: TempDir) {
        self.stopped.push_front(ledger);
        self.stopped.truncate(STOPPED_MAX);
    }

    /// Links the ledger's keys and log into the suite's directory, and replaces the links to an earlier ledger.
    fn link(&self, suite_dir: &Path, ledger: &Path) -> std::io::Result<()> {
        self.cleanup.create_directory(suite_dir)?;
        let earlier_ledger = fs::read_link(suite_dir.join(LINK)).ok();
        let files = hosted::ledger_files().map(|name| (name, ledger.join(name)));
        for (name, target) in files.chain([(LINK, ledger.to_owned())]) {
            let path = suite_dir.join(name);
            if let Ok(old_target) = fs::read_link(&path)
                && let Some(earlier_ledger) = &earlier_ledger
                && old_target.starts_with(earlier_ledger)
            {
                fs::remove_file(&path)?;
            }
            // A file that we did not create may be somebody's key, so it is never replaced.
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

    fn cycle(ledgers: &mut Ledgers, suite_dir: &Path, resets: bool) -> PathBuf {
        let ledger = ledgers.open(suite_dir, resets, &drop).expect("a ledger");
        let path = ledger.path().to_owned();
        ledgers.keep(ledger);
        path
    }

    #[test]
    fn a_ledger_resumes_until_it_is_reset_deleted_or_evicted() {
        let root = tempfile::tempdir().expect("a directory");
        let mut ledgers = Ledgers::new(root.path());
        let suite_dir = root.path().join("named");
        let first = cycle(&mut ledgers, &suite_dir, false);
        assert_eq!(cycle(&mut ledgers, &suite_dir, false), first);
        let second = cycle(&mut ledgers, &suite_dir, true);
        assert!(!first.exists());
        fs::remove_dir_all(&suite_dir).expect("removed");
        let third = cycle(&mut ledgers, &suite_dir, false);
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
        for suite_dir in ["old", "it's new/a", "it's new/b"] {
            cycle(&mut ledgers, &root.path().join(suite_dir), true);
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
