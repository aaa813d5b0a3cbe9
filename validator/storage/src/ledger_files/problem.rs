//! Why a ledger directory cannot be opened.

use std::{
    io,
    path::{Path, PathBuf},
};

/// What is wrong with a ledger.
#[derive(Debug, thiserror::Error)]
pub enum Damage {
    /// A file or directory is missing.
    #[error("{0} is missing")]
    Missing(PathBuf),
    /// A file does not hold what was written.
    #[error("{0} is corrupt")]
    Changed(PathBuf),
    /// There is no journal.
    #[error("its journal is missing")]
    NoJournal,
    /// Batches are missing from a journal.
    #[error("the journal {0} has lost data")]
    Journal(PathBuf),
    /// The spaces are not from the same moment.
    #[error("its files are from different points in time, so some data is lost")]
    Mixed,
    /// A space is missing.
    #[error("its part {0} is missing")]
    Space(&'static str),
    /// The database cannot read it.
    #[error("{0}")]
    Unreadable(String),
    /// The ledger is older than what was recorded as being on disk.
    #[error("its newest part is lost: {0} changes that had reached the disk are missing")]
    Older(u64),
}

/// Why a ledger directory cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    /// Something is lost.
    #[error(transparent)]
    Damage(#[from] Damage),
    /// There is something among the files that does not belong there.
    #[error("{0} does not belong there")]
    Stranger(PathBuf),
    /// The system refuses access.
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
}

impl Problem {
    /// What a failure to read a path means: a path that does not exist is missing.
    pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self + '_ {
        move |source| match source.kind() {
            io::ErrorKind::NotFound => Damage::Missing(path.into()).into(),
            _ => Self::Io {
                path: path.into(),
                source,
            },
        }
    }
}
