//! Why a ledger cannot be opened or read, and what to do about it.

use crate::ledger_files::{Damage, Problem};
use std::{
    io,
    path::{Path, PathBuf},
};

/// Why a ledger directory cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has it open.
    #[error("the ledger directory {0} is in use by another process; stop that process, or use another directory")]
    InUse(PathBuf),
    /// It cannot be read or written, or is not a ledger directory.
    #[error("the ledger directory {path} cannot be opened ({}); {}", why(.cause), advice(.cause, .path))]
    Failed {
        /// The directory.
        path: PathBuf,
        /// What the database says.
        cause: fjall::Error,
    },
    /// A part of it is lost. Nothing was changed.
    #[error("the ledger in {path} is damaged: {damage}; {}", remedy(.path))]
    Damaged {
        /// The directory.
        path: PathBuf,
        /// What is wrong.
        damage: Damage,
    },
    /// It contains something that the database would fail on.
    #[error("{0} is among the ledger's files but does not belong to the ledger; move it, or use another directory")]
    Stranger(PathBuf),
}

impl OpenError {
    /// The error for a problem with the files in this directory.
    pub fn new(path: &Path, problem: Problem) -> Self {
        let path = path.to_owned();
        match problem {
            Problem::Damage(damage) => Self::Damaged { path, damage },
            Problem::Stranger(stranger) => Self::Stranger(stranger),
            Problem::Io { path: file, source } => {
                let told = io::Error::new(source.kind(), format!("{}: {source}", file.display()));
                Self::Failed {
                    path,
                    cause: fjall::Error::Io(told),
                }
            }
        }
    }
}

pub(super) fn why(cause: &fjall::Error) -> String {
    match cause {
        fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error)) => error.to_string(),
        cause => cause.to_string(),
    }
}

/// What to do about it. A ledger that cannot be read for lack of a permission must not be thrown away.
pub(super) fn advice(cause: &fjall::Error, path: &Path) -> String {
    use io::ErrorKind::{
        AlreadyExists, NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull,
    };
    let (fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error))) = cause else {
        return remedy(path);
    };
    let advice = match error.kind() {
        PermissionDenied | ReadOnlyFilesystem => "give the current user access to it and everything in it",
        StorageFull | QuotaExceeded => "free some space on its disk, and restart",
        NotADirectory | AlreadyExists => "specify a directory",
        _ => "check its disk, and restart",
    };
    advice.to_owned()
}

/// How to restore a damaged ledger.
pub(super) fn remedy(path: &Path) -> String {
    format!(
        "`sundog ledger repair {0}` keeps the accounts and the blocks after the damage, and moves the older ones \
         aside; `sundog ledger renew {0}` moves it all aside, so that the node fetches everything from its peers; both keep its identity and its tower",
        path.display()
    )
}

/// What a failure of the database means while a directory is opened.
pub(super) fn unread(path: &Path, cause: fjall::Error) -> Problem {
    match cause {
        fjall::Error::Io(source) | fjall::Error::Storage(fjall::LsmError::Io(source)) => Problem::Io {
            path: path.into(),
            source,
        },
        cause => Damage::Unreadable(cause.to_string()).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_told_to_give_up_a_ledger_for_want_of_a_permission_or_of_room() {
        let told = |kind| {
            let source = io::Error::from(kind);
            OpenError::new(
                Path::new("here"),
                Problem::Io {
                    path: "here/0.jnl".into(),
                    source,
                },
            )
            .to_string()
        };
        let denied = told(io::ErrorKind::PermissionDenied);
        assert!(
            denied.contains("here/0.jnl") && denied.contains("give the current user access"),
            "{denied}"
        );
        let full = told(io::ErrorKind::StorageFull);
        assert!(full.contains("free some space"), "{full}");
        assert!(
            [denied, full]
                .iter()
                .all(|told| !told.contains("renew") && !told.contains("remove"))
        );
    }
}
