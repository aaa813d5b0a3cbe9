//! Checks the files of a ledger directory before the database opens them.
//!
//! The database works around what it cannot read: it cuts journals off, removes keyspaces and tables that nothing
//! names, and creates what is missing. After a power cut that is right. After damage, it would serve what is left as if
//! it were everything. So the files are first checked to be complete and as they were written; if they are not, nothing
//! is changed.

pub(crate) mod backup;
pub mod blank;
pub mod dirty;
pub(crate) mod journal;
mod listing;
pub mod ownership;
mod problem;
pub mod renew;
pub(crate) mod seal;
pub(crate) mod swap;
pub(crate) mod tables;

pub(crate) use listing::entries;
pub use problem::{Damage, Problem};

use crate::{
    files::is_mac_metadata,
    segments::{Journaled, OnDamage, Survey},
};
use journal::Journal;
use seal::{Numbers, Synced};
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};
use sundog_types::{compact::CompactSort, store::Space};

/// The file with the version of the database's format.
pub(crate) const VERSION_FILE: &str = "version";
const VERSION: &[u8] = b"FJL\x03";
/// The directory with a directory for each keyspace.
pub(crate) const KEYSPACES: &str = "keyspaces";
/// The file that a process locks while it has the directory open.
const LOCK_FILE: &str = "lock";
/// The extension of journals.
const JOURNAL: &str = "jnl";
/// Bytes of tables that are read at a start at most: a second or two from a usual disk. Blocks of further tables are
/// checked when they are read.
const TABLE_BYTES_MAX: u64 = 1 << 30;

/// What was found in a ledger directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// Whether anything was written into the ledger, so that all its spaces must be there.
    pub written: bool,
    /// How far the tables of each space must have come for the journals to continue from there.
    pub needed: Numbers,
    /// How far the journals go; nothing may have come further.
    pub sequence: Option<u64>,
    /// What is sure to be on disk.
    pub synced: Synced,
    /// The number of the newest journal.
    pub journal: u64,
}

/// Checks a directory that nobody has open. If the creation of the ledger was interrupted, leftovers that are in the
/// way are removed. What a power cut tore at the end of the journal is cut off.
///
/// # Errors
/// If something that was written is lost, or cannot be read.
pub fn look(ledger: &Path) -> Result<Found, Problem> {
    Ok(look_with_segments(ledger, OnDamage::Refuse)?.0)
}

/// Like [`look`]. The values that only the tables point to are left to the survey, once the database is open.
pub(crate) fn look_with_segments(ledger: &Path, on_damage: OnDamage) -> Result<(Found, Survey<'_>), Problem> {
    let synced = Synced::read(ledger);
    let mut values = Journaled::new(ledger, synced.batch, on_damage)?;
    let journals = journals(ledger, &mut values)?;
    let keyspaces = keyspaces(ledger)?;
    let mut written = journals.iter().any(|file| !file.holds.is_blank());
    for (number, path) in &keyspaces {
        written |= *number > 0 && tables::has_some(path)?;
    }
    let version = ledger.join(VERSION_FILE);
    if !written {
        if synced.batch > 0 {
            return Err(Damage::Older(synced.batch).into());
        }
        if !version.exists() {
            clear(&journals, ledger)?;
        }
        return Ok((Found::default(), values.finish()?));
    }
    if read(&version)? != VERSION {
        return Err(Damage::Changed(version).into());
    }
    check_journals(&journals, &synced)?;
    if let Some(missing) = (0..=Space::ALL.len() as u64).find(|number| keyspaces.iter().all(|(n, _)| n != number)) {
        return Err(Damage::Missing(ledger.join(KEYSPACES).join(missing.to_string())).into());
    }
    let mut room = TABLE_BYTES_MAX;
    // The last spaces are small, and everything depends on them.
    keyspaces
        .iter()
        .rev()
        .try_for_each(|(_, path)| tables::check(path, &mut room))?;
    let survey = values.finish()?;
    journals.last().map_or(Ok(()), cut_torn_end)?;
    let sequence = journals.iter().rev().find_map(|file| file.holds.sequence);
    let journal = journals.last().map_or(0, |file| file.number);
    Ok((
        Found {
            written,
            needed: needed(&journals),
            sequence,
            synced,
            journal,
        },
        survey,
    ))
}

/// Locks a directory as the database does, so that nobody opens it in the meantime. `None` if somebody has it open.
///
/// # Errors
/// If the directory has somebody else's files under a ledger's names, or the system refuses.
pub fn hold(ledger: &Path) -> Result<Option<File>, Problem> {
    ownership::check(ledger)?;
    let path = ledger.join(LOCK_FILE);
    let failed = |source| Problem::Io {
        path: path.clone(),
        source,
    };
    let file = File::options()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(&path)
        .map_err(failed)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(fs::TryLockError::WouldBlock) => Ok(None),
        Err(fs::TryLockError::Error(source)) => Err(failed(source)),
    }
}

/// Every journal continues where the one before it ends. Only the newest may end in the middle of a batch, and only
/// after what was on disk.
fn check_journals(files: &[JournalFile], synced: &Synced) -> Result<(), Problem> {
    let Some((newest, older)) = files.split_last() else {
        return Err(Damage::NoJournal.into());
    };
    let (mut number, mut batch) = (None, None);
    for file in files {
        let holds = &file.holds;
        let follows = number.is_none_or(|number: u64| file.number == number + 1)
            && batch
                .zip(holds.numbers)
                .is_none_or(|(batch, (first, _)): (u64, _)| first == batch + 1);
        if holds.has_gap || !follows {
            return Err(Damage::Journal(file.path.clone()).into());
        }
        number = Some(file.number);
        batch = holds.numbers.map(|(_, last)| last).or(batch);
    }
    if let Some(torn) = older.iter().find(|file| file.holds.is_torn) {
        return Err(Damage::Journal(torn.path.clone()).into());
    }
    // If nothing says what was on disk, a hole in the middle counts as damage, although a power cut can leave one.
    let lost = match batch {
        _ if synced.batch == 0 => newest.holds.goes_on,
        Some(batch) => batch < synced.batch,
        // Journals are deleted once all of their batches are in the tables, and the newest begins empty.
        None => newest.number <= synced.journal,
    };
    if lost {
        return Err(Damage::Journal(newest.path.clone()).into());
    }
    Ok(())
}

/// Cuts off what a power cut left after the last whole batch, since the database may refuse to read it.
fn cut_torn_end(journal: &JournalFile) -> Result<(), Problem> {
    let JournalFile { path, holds, .. } = journal;
    if holds.is_torn {
        tracing::warn!(journal = %path.display(), "truncated a torn write at the end of the journal, probably from a power failure");
        let file = File::options().write(true).open(path);
        file.and_then(|file| file.set_len(holds.whole as u64))
            .map_err(Problem::at(path))?;
    }
    Ok(())
}

/// How far each space had come before the oldest journal that changes it.
fn needed(files: &[JournalFile]) -> Numbers {
    let mut needed = Numbers::default();
    for (space, number) in needed.iter_mut().enumerate() {
        *number = files.iter().find_map(|file| file.holds.before[space]).unwrap_or(0);
    }
    needed
}

/// Removes what an interrupted creation of a ledger left behind, which the database would fail on.
fn clear(journals: &[JournalFile], ledger: &Path) -> Result<(), Problem> {
    for JournalFile { path, .. } in journals {
        fs::remove_file(path).map_err(Problem::at(path))?;
    }
    let keyspaces = ledger.join(KEYSPACES);
    if keyspaces.exists() {
        fs::remove_dir_all(&keyspaces).map_err(Problem::at(&keyspaces))?;
    }
    Ok(())
}

/// A journal and its path.
struct JournalFile {
    number: u64,
    path: PathBuf,
    holds: Journal,
}

/// The journals, oldest first.
fn journals(ledger: &Path, values: &mut Journaled<'_>) -> Result<Vec<JournalFile>, Problem> {
    let mut journals = Vec::new();
    for name in entries(ledger)? {
        let path = ledger.join(&name);
        if path.extension().is_some_and(|end| end.eq_ignore_ascii_case(JOURNAL)) {
            let number = name.strip_suffix(".jnl").and_then(|number| number.parse().ok());
            let Some(number) = number.filter(|_| path.is_file()) else {
                return Err(Problem::Stranger(path));
            };
            let holds = Journal::read_with_values(&path, values)?;
            journals.push(JournalFile { number, path, holds });
        }
    }
    journals.compact_sort_by_key(|file| file.number);
    Ok(journals)
}

pub(crate) fn journal_path(ledger: &Path, number: u64) -> PathBuf {
    ledger.join(number.to_string()).with_extension(JOURNAL)
}

pub fn journal_paths(ledger: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(ledger)?.map(|entry| entry.map(|entry| entry.path()));
    let is_journal = |path: &io::Result<PathBuf>| match path {
        Ok(path) => path.extension().is_some_and(|end| end == JOURNAL) && !is_mac_metadata(path),
        Err(_) => true,
    };
    paths.filter(is_journal).collect()
}

/// The directories of the keyspaces, by their numbers.
fn keyspaces(ledger: &Path) -> Result<Vec<(u64, PathBuf)>, Problem> {
    let directory = ledger.join(KEYSPACES);
    let mut keyspaces = Vec::new();
    for name in entries(&directory)? {
        let path = directory.join(&name);
        if path.is_dir() {
            let Ok(number) = name.parse() else {
                return Err(Problem::Stranger(path));
            };
            keyspaces.push((number, path));
        }
    }
    keyspaces.compact_sort();
    Ok(keyspaces)
}

/// Removes the AppleDouble files of journals, such as `._0.jnl`, which the database would take for journals.
pub(crate) fn remove_journal_metadata(ledger: &Path) -> Result<(), Problem> {
    for entry in fs::read_dir(ledger).map_err(Problem::at(ledger))? {
        let path = entry.map_err(Problem::at(ledger))?.path();
        if is_mac_metadata(&path) && path.extension().is_some_and(|end| end == JOURNAL) {
            fs::remove_file(&path).map_err(Problem::at(&path))?;
        }
    }
    Ok(())
}

fn read(path: &Path) -> Result<Vec<u8>, Problem> {
    fs::read(path).map_err(Problem::at(path))
}
