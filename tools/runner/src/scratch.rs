//! The one temporary directory of a command. It is removed however the command ends.

use crate::app::{IGNORE_SIGNALS, KILL_MARKED};
use anyhow::Context as _;
use std::{
    ffi::OsString,
    fs::Permissions,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::Path,
    process::{Child, Command, Stdio},
};
use tempfile::TempDir;

/// A process that has this variable set to the directory is killed before the directory is removed.
pub(crate) const MARKER: &str = "_SUNDOG_SCRATCH";

/// A node that is still exiting can create a file during the first attempt.
const REMOVE: &str = r#"for _ in 1 2 3 4 5 6 7 8 9 10; do rm -rf -- "${1#*=}" && break; sleep 1; done"#;

pub(crate) struct Scratch {
    directory: TempDir,
    /// A shell that cleans up at the end of its input, which the kernel closes even after SIGKILL.
    guard: Child,
}

impl Scratch {
    pub fn new() -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("sundog-").permissions(Permissions::from_mode(0o700)).tempdir();
        let directory = directory.context("cannot create a temporary directory; check TMPDIR")?;
        let mut marker = OsString::from(format!("{MARKER}="));
        marker.push(directory.path());

        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &[IGNORE_SIGNALS, "read -r _", KILL_MARKED, REMOVE].join("\n"), "sh"]).arg(marker);
        shell.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self { guard: shell.spawn().context("cannot start /bin/sh")?, directory })
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // `wait` closes the pipe first.
        let _ = self.guard.wait();
    }
}
