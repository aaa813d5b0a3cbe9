//! The saves on disk. `save` and `restore` each write and flush drafts, and then commit with a single rename.
//!
//! ```text
//!             drafts                          commit                    after the commit
//!   save      saved-states/.NAME.new/         .NAME.new/save.json       NAME -> .NAME.old, .NAME.new -> NAME
//!   restore   node-*/ledger.restored/         plan.restored             ledger -> ledger.replaced,
//!                                                                       ledger.restored -> ledger,
//!                                                                       plan.restored -> plan.json
//! ```
//!
//! Nothing after a commit needs free space. [`Store::recover`] finishes what was committed and removes all other drafts,
//! and it can itself be interrupted. Only a node's state is saved and replaced; other files in its ledger directory stay.

use super::{
    disk::Disk,
    manifest::{self, Contents, Manifest},
    without_checksums,
};
use crate::{directory::node_files, genesis::plan::Plan};
use anyhow::{Context as _, anyhow, bail, ensure};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
};
use sundog_console::{
    Layout,
    events::{Code, Problem},
};
use sundog_storage::ledger_files::ownership::is_state;

const LEDGER: &str = "ledger";
const RESTORED: &str = "ledger.restored";
const REPLACED: &str = "ledger.replaced";
/// The most saves that an error lists.
const LISTED_MAX: usize = 20;

/// The saves of a localnet. Only the holder of the directory's claim may change them.
#[derive(Clone, Copy)]
pub struct Store<'a> {
    pub layout: &'a Layout,
    pub disk: Disk<'a>,
}

impl<'a> Store<'a> {
    pub const fn new(layout: &'a Layout) -> Self {
        Self {
            layout,
            disk: Disk::REAL,
        }
    }

    fn directory(self, name: &str) -> anyhow::Result<PathBuf> {
        Ok(self.layout.saves().join(super::name(name).map_err(anyhow::Error::msg)?))
    }

    fn nodes(self) -> impl Iterator<Item = usize> {
        (0..).take_while(move |node| node_files::owns_node(self.layout, *node))
    }

    /// The plan of a committed restore.
    fn restored_plan(self) -> PathBuf {
        self.layout.plan().with_extension("restored")
    }

    fn draft_plan(self) -> PathBuf {
        self.layout.plan().with_extension("restoring")
    }

    /// Where a save is written, or where its predecessor waits to be removed. The names are hidden, so that a user's
    /// copy such as `NAME.old` is never taken for one.
    fn draft(self, name: &str, extension: &str) -> PathBuf {
        self.layout.saves().join(format!(".{name}.{extension}"))
    }

    /// The names of all saves and drafts.
    pub(crate) fn names(self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for entry in fs::read_dir(self.layout.saves()).into_iter().flatten().flatten() {
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            let draft = name
                .strip_prefix('.')
                .and_then(|name| name.strip_suffix(".new").or(name.strip_suffix(".old")));
            if let Some(name) = draft.or(is_save(&entry.path()).then_some(&name)) {
                names.extend(super::name(name));
            }
        }
        names
    }

    /// Removes all saves, and their directory unless it has other files.
    pub(crate) fn erase(self) -> anyhow::Result<()> {
        for name in self.names() {
            let (save, old) = (self.layout.saves().join(&name), self.draft(&name, "old"));
            let erase = || {
                self.disk.remove(&self.draft(&name, "new"))?;
                self.disk.remove(&old)?;
                // Half of a save could not be told from the user's files.
                if is_save(&save) {
                    self.disk.rename(&save, &old)?;
                }
                self.disk.remove(&old)
            };
            erase().with_context(|| format!("{} cannot be removed", save.display()))?;
        }
        let _ = fs::remove_dir(self.layout.saves());
        Ok(())
    }

    /// Finishes or discards whatever an interrupted `save` or `restore` left behind. No node may be running on a ledger
    /// that a committed restore replaces.
    pub fn recover(self) -> anyhow::Result<()> {
        self.finish_restore()?;
        self.clean_up()
    }

    /// Moves committed saves into place, and removes drafts and replaced ledgers.
    pub(crate) fn clean_up(self) -> anyhow::Result<()> {
        let cleaned = self.finish_saves().and_then(|()| self.remove_restore_drafts());
        cleaned.with_context(|| {
            format!(
                "cannot clean up after `save` or `restore` in {}; check its permissions",
                self.layout.dir.display()
            )
        })
    }

    fn finish_saves(self) -> io::Result<()> {
        for name in self.names() {
            let save = self.layout.saves().join(&name);
            let (draft, old) = (self.draft(&name, "new"), self.draft(&name, "old"));
            if draft.join(manifest::FILE).exists() {
                if save.exists() {
                    self.disk.remove(&old)?;
                    self.disk.rename(&save, &old)?;
                }
                self.disk.rename(&draft, &save)?;
            }
            self.disk.remove(&draft)?;
            self.disk.remove(&old)?;
        }
        Ok(())
    }

    fn remove_restore_drafts(self) -> io::Result<()> {
        if self.restored_plan().exists() {
            return Ok(());
        }
        for node in self.nodes() {
            self.disk.remove(&self.layout.of_node(node, RESTORED))?;
            self.keep_other_files(node)?;
            self.disk.remove(&self.layout.of_node(node, REPLACED))?;
        }
        self.disk.remove(&self.draft_plan())
    }

    /// Moves backups and the user's files from a replaced ledger directory into the restored one.
    fn keep_other_files(self, node: usize) -> io::Result<()> {
        for entry in fs::read_dir(self.layout.of_node(node, REPLACED)).into_iter().flatten() {
            let entry = entry?;
            if !entry.file_name().to_str().is_some_and(is_state) {
                // An older release's save has its own copy.
                let kept = self.layout.of_node(node, LEDGER).join(entry.file_name());
                self.disk.remove(&kept)?;
                self.disk.rename(&entry.path(), &kept)?;
            }
        }
        Ok(())
    }

    /// Copies the ledgers, which must not change meanwhile, and commits them as the save `name`. [`Self::clean_up`] then
    /// moves it into place. After a failure, the space is free again and an older save of that name is intact.
    pub(crate) fn commit_save(self, name: &str, manifest: Manifest) -> anyhow::Result<()> {
        let (save, draft) = (self.directory(name)?, self.draft(name, "new"));
        self.clean_up()?;
        ensure!(
            !save.exists() || is_save(&save),
            "{} is not a save; move it away, or use another name",
            save.display()
        );

        let write = || {
            self.disk.create_dir(&draft)?;
            sundog_storage::disk::flush_name(&self.layout.saves())?;
            let mut ledgers = BTreeMap::new();
            for node in self.nodes() {
                let (name, ledger) = (Layout::node_name(node), self.layout.of_node(node, LEDGER));
                if ledger.is_dir() {
                    let contents = Contents::copy_all(self.disk, &ledger, &draft.join(&name))?;
                    ledgers.insert(name, contents);
                }
            }
            let path = draft.join(manifest::FILE);
            self.disk.write_json(
                &path.with_extension("new"),
                &Manifest {
                    ledgers: Some(ledgers),
                    ..manifest
                },
            )?;
            self.disk.flush(std::slice::from_ref(&draft))?;
            self.disk.rename(&path.with_extension("new"), &path)
        };
        self.discard_on_error(write().map_err(|error| not_copied("the ledgers", &error)))
    }

    /// Reads the manifest of a save.
    pub fn manifest(self, name: &str) -> anyhow::Result<Manifest> {
        let save = self.directory(name)?;
        self.clean_up()?;
        if save.is_dir() {
            return Manifest::read(&save).map_err(|error| damaged(name, &format!("{error:#}")));
        }
        let mut names = Vec::from_iter(self.names());
        if names.is_empty() {
            let problem = Problem::new(Code::NoSuchSave).text(format!("there is no save named {name}, or any other; "));
            bail!(problem.command(&[&"save", &name]).fixes_it().text(" creates it"));
        }
        // The most similar names come first.
        names.sort_by_key(|other| strsim::damerau_levenshtein(name, other));
        let more = names.len().saturating_sub(LISTED_MAX);
        names.truncate(LISTED_MAX);
        let more = if more > 0 {
            format!(" and {more} more")
        } else {
            String::new()
        };
        let text = format!(
            "there is no save named {name}; choose one of: {}{more}",
            names.join(", ")
        );
        bail!(Problem::new(Code::NoSuchSave).text(text))
    }

    /// Copies and verifies a save, and commits the localnet to it and to `plan`. [`Self::finish_restore`] then swaps the
    /// ledgers. After a failure, the space is free again and the ledgers are untouched.
    pub(crate) fn commit_restore(self, name: &str, manifest: &Manifest, plan: &Plan) -> anyhow::Result<()> {
        let save = self.directory(name)?;
        self.recover()?;
        let write = || {
            for node in self.nodes() {
                let name = Layout::node_name(node);
                let (saved, draft) = (save.join(&name), self.layout.of_node(node, RESTORED));
                // A node that was added after the save gets an empty ledger, and joins from the others.
                self.disk.create_dir(&draft)?;
                let verdict = match manifest.ledgers.as_ref().map(|ledgers| ledgers.get(&name)) {
                    Some(Some(contents)) => contents.copy_verified(self.disk, &saved, &draft)?,
                    Some(None) => Ok(()),
                    None => without_checksums::copy_checked(self.disk, &saved, &draft, node < plan.stakes.len())?,
                };
                if verdict.is_err() {
                    return Ok(verdict);
                }
            }
            self.disk.write_json(&self.draft_plan(), plan)?;
            let drafts = self.nodes().map(|node| self.layout.of_node(node, RESTORED));
            self.disk.flush(&Vec::from_iter(drafts.chain([self.draft_plan()])))?;
            self.disk.rename(&self.draft_plan(), &self.restored_plan()).map(Ok)
        };
        self.discard_on_error(match write() {
            Ok(verdict) => verdict.map_err(|damage| damaged(name, &damage)),
            Err(error) => Err(not_copied("the save", &error)),
        })
    }

    /// Swaps in the ledgers and the plan of a committed restore, if there is one. No node may be running.
    pub(crate) fn finish_restore(self) -> anyhow::Result<()> {
        if !self.restored_plan().exists() {
            return Ok(());
        }
        let swap = || {
            for node in self.nodes() {
                let [ledger, draft, replaced] =
                    [LEDGER, RESTORED, REPLACED].map(|name| self.layout.of_node(node, name));
                if !draft.exists() {
                    continue;
                }
                if ledger.exists() {
                    self.disk.rename(&ledger, &replaced)?;
                }
                self.disk.rename(&draft, &ledger)?;
            }
            self.disk.rename(&self.restored_plan(), &self.layout.plan())
        };
        swap().with_context(|| {
            let place = self.layout.dir.display();
            format!("cannot finish a restore in {place}; check its permissions, and the next start finishes it")
        })
    }

    fn discard_on_error(self, result: anyhow::Result<()>) -> anyhow::Result<()> {
        if result.is_err() {
            // The first error is the cause. If this fails too, the next command or start tries again.
            let _ = self.clean_up();
        }
        result
    }
}

/// Whether a directory is a save, even a damaged one: it has a manifest, or nothing but what a save would have.
fn is_save(directory: &Path) -> bool {
    let is_part = |entry: fs::DirEntry| {
        let is_node = entry.file_name().to_str().is_some_and(|name| name.starts_with("node-"));
        entry.file_name() == manifest::FILE || (is_node && entry.path().join("lock").is_file())
    };
    let Ok(entries) = fs::read_dir(directory) else {
        return false;
    };
    let parts = Vec::from_iter(entries.flatten().map(is_part));
    Manifest::read(directory).is_ok() || (parts.len() > 1 && !parts.contains(&false))
}

fn damaged(name: &str, damage: &str) -> anyhow::Error {
    anyhow!(
        "the save {name} is damaged, so nothing was changed: {damage}; restore another save, or replace this one with \
         `sundog localnet save {name}`"
    )
}

fn not_copied(what: &str, error: &io::Error) -> anyhow::Error {
    let remedy = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => "free some disk space",
        io::ErrorKind::ConnectionAborted => "start it",
        _ => "check the directory's permissions and its disk",
    };
    anyhow!("cannot copy {what}, so nothing was changed: {error}; {remedy}, and try again")
}
