//! Where a validator's log goes.

use solana_signer::Signer as _;
use std::path::{Path, PathBuf};
use sundog_config::{ExtraSettings, Settings};
use sundog_shell::logging;
use sundog_storage::{
    files,
    log_file::{DEFAULT_MIB, LogFile},
};
use sundog_terminal::say;

/// The destination that the flags ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Destination {
    Stderr,
    File(PathBuf),
    /// Agave's default file, named after the identity. Standard error gets the log too, because scripts that were
    /// written for Sundog's releases capture it there.
    AgaveDefault,
}

impl Destination {
    /// Sends the log there, and returns a warning if there is one.
    pub(super) fn open(&self, settings: &Settings, extra: &ExtraSettings) -> anyhow::Result<Option<String>> {
        let log_file = |path: &Path| LogFile::new(path).rotating_at(extra.log_mib.unwrap_or(DEFAULT_MIB));
        match self {
            Self::Stderr if extra.log_mib.is_some() => return Ok(Some("--log-mib has no effect without --log".into())),
            Self::Stderr => {}
            Self::File(path) => log_file(path).take_stderr()?,
            Self::AgaveDefault => {
                // The start reports a key that cannot be read.
                let Some(Ok(identity)) = settings.identity.as_deref().map(files::read_keypair) else { return Ok(None) };
                let path = PathBuf::from(format!("agave-validator-{}.log", identity.pubkey()));
                let copy = |file| {
                    logging::copy_to(file);
                    Ok(())
                };
                match log_file(&path).keep_open(copy) {
                    Ok(()) => say(format_args!("log file: {}", path.display())),
                    Err(error) => return Ok(Some(format!("the log goes to standard error only: {error}"))),
                }
            }
        }
        Ok(None)
    }
}
