//! Where a validator's log goes.

use solana_signer::Signer as _;
use std::path::{Path, PathBuf};
use sundog_shell::logging;
use sundog_startup::config::Settings;
use sundog_storage::{files, log_file::LogFile};
use sundog_terminal::say;

/// The destination that the flags ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Destination {
    Stderr,
    File(PathBuf),
    /// Agave's default file, named after the identity. Standard error gets the log too, for service managers
    /// and containers that capture it there.
    AgaveDefault,
}

impl Destination {
    /// Sends the log there, and returns a warning if there is one. A file is rotated at `default_mib` unless a setting
    /// says otherwise.
    pub(super) fn open(&self, settings: &Settings, default_mib: u32) -> anyhow::Result<Option<String>> {
        let log_file = |path: &Path| LogFile::new(path).rotating_at(settings.log_mib.unwrap_or(default_mib));
        match self {
            Self::Stderr if settings.log_mib.is_some() => {
                return Ok(Some("--log-mib has no effect without --log".into()));
            }
            Self::Stderr => {}
            Self::File(path) => log_file(path).take_stderr()?,
            Self::AgaveDefault => {
                // The start reports a key that cannot be read.
                let Some(Ok(identity)) = settings.identity.as_deref().map(files::read_keypair) else {
                    return Ok(None);
                };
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
