//! Replaces a damaged ledger. The node fetches everything from its peers again. Its tower file, which holds its
//! promises, stays where it is.
//!
//! ```text
//!   prepare   copy the other ledger, if any, into incoming/; create outgoing/
//!   commit    incoming/ -> incoming.ready/
//!   swap      old files -> outgoing/; outgoing/ -> aside-N/; new files -> the ledger; remove incoming.ready/
//! ```
//!
//! A kill before the commit leaves the old ledger. After it, the next process that opens the ledger finishes the swap.

use super::{
    LOCK_FILE, Problem, hold, look,
    swap::{INCOMING, OUTGOING, READY, backup_dir, database_files, last_backup_number, swap},
};
use crate::{
    disk,
    store::{FjallStore, OpenError},
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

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
    // A ledger that was moved aside earlier has left its lock file, and can still take a copy.
    let takes_copy = from.is_some() && ledger.join(LOCK_FILE).is_file();
    if !(has_files(ledger) || takes_copy || ledger.join(READY).exists()) {
        return Err(RenewError::Nothing(ledger.into()));
    }
    let _held = held(ledger)?;
    if swap(ledger).map_err(failed(ledger))? && from.is_none() && !has_files(ledger) {
        return Ok(backup_dir(ledger, last_backup_number(ledger)));
    }

    // The copy is complete before any file moves, so a full disk changes nothing.
    let [incoming, outgoing] = [INCOMING, OUTGOING].map(|name| ledger.join(name));
    let _ = fs::remove_dir_all(&incoming);
    let prepare = || {
        fs::create_dir(&incoming)
            .and_then(|()| fs::create_dir_all(&outgoing))
            .map_err(failed(ledger))?;
        from.map_or(Ok(()), |other| copy_ledger(other, &incoming))?;
        disk::flush_trees(&[&incoming, &outgoing]).map_err(failed(ledger))
    };
    if let Err(error) = prepare() {
        let _ = (fs::remove_dir_all(&incoming), fs::remove_dir(&outgoing));
        return Err(error);
    }

    disk::rename(&incoming, &ledger.join(READY))
        .and_then(|()| swap(ledger))
        .map_err(failed(ledger))?;
    Ok(backup_dir(ledger, last_backup_number(ledger)))
}

/// Finishes a renewal that was interrupted after its commit, if there is one.
///
/// # Errors
/// If the directory is in use, or the system refuses.
pub fn finish(ledger: &Path) -> Result<(), RenewError> {
    if ledger.join(READY).exists() {
        let _held = held(ledger)?;
        swap(ledger).map_err(failed(ledger))?;
    }
    Ok(())
}

/// Copies the database's files of an intact ledger into an empty directory.
fn copy_ledger(other: &Path, to: &Path) -> Result<(), RenewError> {
    finish(other)?;
    let (other, _held, names) = intact(other)?;
    for name in &names {
        copy(&other.join(name), &to.join(name))?;
    }
    // Only the database knows which segments it needs.
    match FjallStore::open(to) {
        Ok(store) => drop(store),
        Err(OpenError::Damaged { damage, .. }) => {
            return Err(RenewError::Other {
                path: other.into(),
                problem: damage.into(),
            });
        }
        Err(error) => return Err(failed(to)(io::Error::other(error))),
    }
    Ok(())
}

/// Whether a directory has any of a database's files, damaged or not.
#[must_use]
pub fn has_files(ledger: &Path) -> bool {
    database_files(ledger).is_ok_and(|files| !files.is_empty())
}

/// Removes the database's files in a ledger directory.
///
/// # Errors
/// If the system refuses.
pub fn remove(ledger: &Path) -> Result<(), RenewError> {
    let files = database_files(ledger).map_err(|problem| RenewError::Other {
        path: ledger.into(),
        problem,
    })?;
    for path in files.into_iter().map(|name| ledger.join(name)) {
        disk::remove_tree(&path).map_err(failed(&path))?;
    }
    Ok(())
}

/// A ledger to copy, its lock, which is held while it is copied, and the names of its files.
fn intact(other: &Path) -> Result<(&Path, fs::File, Vec<String>), RenewError> {
    let wrong = |problem| RenewError::Other {
        path: other.into(),
        problem,
    };
    let names = database_files(other).map_err(wrong)?;
    if names.is_empty() {
        return Err(RenewError::Nothing(other.into()));
    }
    let held = held(other)?;
    look(other).map_err(wrong)?;
    Ok((other, held, names))
}

pub(super) fn held(ledger: &Path) -> Result<fs::File, RenewError> {
    let wrong = |problem| RenewError::Other {
        path: ledger.into(),
        problem,
    };
    hold(ledger)
        .map_err(wrong)?
        .ok_or_else(|| RenewError::InUse(ledger.into()))
}

pub(super) fn copy(from: &Path, to: &Path) -> Result<(), RenewError> {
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

pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> RenewError + '_ {
    move |source| RenewError::Io {
        path: path.into(),
        source,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{disk::tests::with_flushes, ledger_files::blank};
    use std::collections::BTreeSet;
    use sundog_types::store::{Batch, Space, Store as _};

    fn create(ledger: &Path, byte: u8) {
        blank::install(ledger).unwrap();
        let mut batch = Batch::default();
        batch.put(Space::FecSets, vec![0], vec![byte; 100]);
        FjallStore::open(ledger).unwrap().commit(&batch, true).unwrap();
    }

    fn content(ledger: &Path) -> u8 {
        FjallStore::open(ledger)
            .unwrap()
            .get(Space::FecSets, &[0])
            .unwrap()
            .unwrap()[0]
    }

    /// Each rename is followed by a flush, so failing each flush in turn stops the work after every step.
    #[test]
    fn an_interrupted_copy_leaves_the_old_ledger_or_the_new_one() {
        let directory = tempfile::tempdir().unwrap();
        let other = directory.path().join("other");
        create(&other, 2);
        let mut outcomes = BTreeSet::new();
        for allowed in 0.. {
            let ours = directory.path().join(allowed.to_string());
            create(&ours, 1);
            if with_flushes(allowed, || renew(&ours, Some(&other))).0.is_ok() {
                break;
            }
            let found = content(&ours);
            assert!(found == 1 || content(&backup_dir(&ours, 1)) == 1);
            outcomes.insert(found);
        }
        assert_eq!(outcomes, [1, 2].into());
    }

    #[test]
    fn a_second_run_finishes_moving_a_ledger_aside_and_a_copy_can_follow() {
        let directory = tempfile::tempdir().unwrap();
        let [ours, other] = ["ours", "other"].map(|name| directory.path().join(name));
        create(&ours, 1);
        create(&other, 2);
        assert!(with_flushes(5, || renew(&ours, None)).0.is_err());
        assert_eq!(content(&renew(&ours, None).unwrap()), 1);
        assert!(!has_files(&ours));
        renew(&ours, Some(&other)).unwrap();
        assert_eq!(content(&ours), 2);
    }
}
