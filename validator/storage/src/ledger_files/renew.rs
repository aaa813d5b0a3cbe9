//! Replaces a damaged ledger. The node fetches everything from its peers again. Its tower file, which holds its
//! promises, stays where it is.

use super::{JOURNAL, KEYSPACES, LOCK_FILE, Problem, VERSION_FILE, entries, hold, look, seal::SYNCED_FILE};
use crate::{
    segments,
    store::{FjallStore, OpenError},
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// The directory in which the other ledger's copy is assembled.
const INCOMING: &str = "incoming";

/// Why a ledger is not renewed.
#[derive(Debug, thiserror::Error)]
pub enum RenewError {
    /// There is nothing to renew.
    #[error("{0} contains no ledger; specify a node's ledger directory, such as localnet/node-0/ledger")]
    Nothing(PathBuf),
    /// A node is using it.
    #[error("{0} is in use by a running node; stop that node first")]
    InUse(PathBuf),
    /// The other ledger cannot be used.
    #[error("{path} cannot be copied: {problem}; specify the ledger directory of another stopped node")]
    Other { path: PathBuf, problem: Problem },
    /// The system refuses access.
    #[error("{path}: {source}; check its permissions and the free space, and try again")]
    Io { path: PathBuf, source: io::Error },
}

/// Moves the database's files in a ledger directory aside, and with `from`, puts copies of another node's files there.
/// Returns where the old ones are.
///
/// # Errors
/// If there are none, if a node uses either directory, if the other one is damaged, or if the system refuses.
pub fn renew(ledger: &Path, from: Option<&Path>) -> Result<PathBuf, RenewError> {
    let files = files(ledger).map_err(|_| RenewError::Nothing(ledger.into()))?;
    if files.is_empty() {
        return Err(RenewError::Nothing(ledger.into()));
    }
    let _held = held(ledger)?;
    // The copy is complete before any file moves, so a full disk changes nothing.
    let incoming = ledger.join(INCOMING);
    let _ = fs::remove_dir_all(&incoming);
    let copied = from.map(|other| copy_ledger(other, &incoming)).transpose();
    let copied = copied.inspect_err(|_| drop(fs::remove_dir_all(&incoming)))?;
    let aside = (1..).map(|number| ledger.join(format!("aside-{number}"))).find(|path| !path.exists());
    let aside = aside.expect("some number is free");
    fs::create_dir(&aside).map_err(failed(&aside))?;
    for name in files {
        let path = ledger.join(&name);
        fs::rename(&path, aside.join(&name)).map_err(failed(&path))?;
    }
    if let Some(names) = copied {
        for name in names {
            let path = ledger.join(&name);
            fs::rename(incoming.join(&name), &path).map_err(failed(&path))?;
        }
        fs::remove_dir(&incoming).map_err(failed(&incoming))?;
    }
    Ok(aside)
}

/// Copies the database's files of an intact ledger into a new directory, and returns their names.
fn copy_ledger(other: &Path, to: &Path) -> Result<Vec<String>, RenewError> {
    let (other, _held, names) = intact(other)?;
    fs::create_dir(to).map_err(failed(to))?;
    for name in &names {
        copy(&other.join(name), &to.join(name))?;
    }
    // Only the database knows which segments it needs.
    match FjallStore::open(to) {
        Ok(store) => drop(store),
        Err(OpenError::Damaged { damage, .. }) => {
            return Err(RenewError::Other { path: other.into(), problem: damage.into() });
        }
        Err(error) => return Err(failed(to)(io::Error::other(error))),
    }
    let lock = to.join(LOCK_FILE);
    fs::remove_file(&lock).map_err(failed(&lock))?;
    files(to).map_err(|problem| RenewError::Other { path: other.into(), problem })
}

/// Whether a directory has any of a database's files, damaged or not.
#[must_use]
pub fn has_files(ledger: &Path) -> bool {
    files(ledger).is_ok_and(|files| !files.is_empty())
}

/// Removes the database's files in a ledger directory.
///
/// # Errors
/// If the system refuses.
pub fn remove(ledger: &Path) -> Result<(), RenewError> {
    let files = files(ledger).map_err(|problem| RenewError::Other { path: ledger.into(), problem })?;
    for path in files.into_iter().map(|name| ledger.join(name)) {
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.map_err(failed(&path))?;
    }
    Ok(())
}

/// A ledger to copy, its lock, which is held while it is copied, and the names of its files.
fn intact(other: &Path) -> Result<(&Path, fs::File, Vec<String>), RenewError> {
    let wrong = |problem| RenewError::Other { path: other.into(), problem };
    let names = files(other).map_err(wrong)?;
    if names.is_empty() {
        return Err(RenewError::Nothing(other.into()));
    }
    let held = held(other)?;
    look(other).map_err(wrong)?;
    Ok((other, held, names))
}

fn held(ledger: &Path) -> Result<fs::File, RenewError> {
    let wrong = |problem| RenewError::Other { path: ledger.into(), problem };
    hold(ledger).map_err(wrong)?.ok_or_else(|| RenewError::InUse(ledger.into()))
}

/// The database's files and directories.
fn files(ledger: &Path) -> Result<Vec<String>, Problem> {
    let is_ours = |name: &String| {
        [VERSION_FILE, KEYSPACES, SYNCED_FILE, segments::DIRECTORY].contains(&name.as_str())
            || Path::new(name).extension().is_some_and(|end| end == JOURNAL)
    };
    Ok(entries(ledger)?.into_iter().filter(is_ours).collect())
}

fn copy(from: &Path, to: &Path) -> Result<(), RenewError> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop).map_err(failed(to));
    }
    fs::create_dir(to).map_err(failed(to))?;
    for entry in fs::read_dir(from).map_err(failed(from))? {
        let name = entry.map_err(failed(from))?.file_name();
        copy(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> RenewError + '_ {
    move |source| RenewError::Io { path: path.into(), source }
}
