//! The one temporary directory of a command. It is removed however the command ends.

use anyhow::Context as _;
use std::{
    ffi::OsString,
    fs::{self, File, Permissions},
    io::Write as _,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use sundog_localnet::process_group::{IGNORE_SIGNALS, KILL_MARKED, end_guard};
use sundog_terminal::invocation::quoted;
use tempfile::TempDir;

/// A process that has this variable set to the directory is killed before the directory is removed.
pub(crate) const MARKER: &str = "_SUNDOG_SCRATCH";

/// The guard's command that runs the script of a [`Cleanup`] that was never dropped. `$1` is `MARKER=directory`, so
/// `${1#*=}` is the directory.
const CLEAN_UP: &str = r#"/bin/sh "${1#*=}/cleanup""#;
/// The guard's command that removes the directory. It retries, because a node that is still exiting can create a file
/// during the first attempt.
const REMOVE: &str = r#"for _ in 1 2 3 4 5 6 7 8 9 10; do rm -rf -- "${1#*=}" && break; sleep 1; done"#;

pub(crate) struct Scratch {
    directory: TempDir,
    /// A shell that cleans up once it reads a line or its input closes. The kernel closes that even if we get SIGKILL.
    guard: Child,
}

impl Scratch {
    pub(crate) fn new() -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new()
            .prefix("sundog-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir();
        let directory = directory.context("cannot create a temporary directory; check TMPDIR")?;
        let mut marker = OsString::from(format!("{MARKER}="));
        marker.push(directory.path());

        let script = [IGNORE_SIGNALS, "read -r _", KILL_MARKED, CLEAN_UP, REMOVE].join("\n");
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &script, "sh"]).arg(marker);
        shell
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        Ok(Self {
            guard: shell.spawn().context("cannot start /bin/sh")?,
            directory,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        end_guard(&mut self.guard);
    }
}

/// Creates links and directories outside the scratch directory. They are removed when it is dropped, or by the guard.
/// Only one may exist at a time.
pub(crate) struct Cleanup {
    script: PathBuf,
}

impl Cleanup {
    pub(crate) fn new(scratch: &Path) -> Self {
        Self {
            script: scratch.join("cleanup"),
        }
    }

    /// Creates a directory and its missing parents. They are removed later only if they are empty.
    pub(crate) fn create_directory(&self, path: &Path) -> std::io::Result<()> {
        let missing = path.ancestors().take_while(|ancestor| !ancestor.exists());
        let missing: Vec<_> = missing.map(|ancestor| quoted(&ancestor.to_string_lossy())).collect();
        // The script collects directories in its arguments, newest first, and removes them on exit, after the links.
        self.add(&format!(
            r#"set -- {} "$@"; trap 'rmdir -- "$@"' EXIT"#,
            missing.join(" ")
        ))?;
        fs::create_dir_all(path)
    }

    pub(crate) fn create_link(&self, target: &Path, path: &Path) -> std::io::Result<()> {
        self.add(&format!("[ -L {0} ] && rm -- {0}", quoted(&path.to_string_lossy())))?;
        std::os::unix::fs::symlink(target, path)
    }

    /// Appends a line to the cleanup script.
    fn add(&self, line: &str) -> std::io::Result<()> {
        File::options()
            .create(true)
            .append(true)
            .open(&self.script)?
            .write_all(format!("{line}\n").as_bytes())
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        if !self.script.exists() {
            return;
        }

        // If the shell cannot start, the script stays for the guard.
        let output = Command::new("/bin/sh").arg(&self.script).process_group(0).output();
        if output.is_ok() {
            let _ = fs::remove_file(&self.script);
        }
    }
}
