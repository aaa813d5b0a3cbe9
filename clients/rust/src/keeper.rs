//! Ties a localnet's life to that of the test process.
//!
//! `Drop` is not enough: it never runs for a localnet in a `static`, or in a process that is killed. So a shell runs
//! the localnet, and stops it when a pipe from this process brings a line or closes.

use crate::Error;
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};
use tempfile::TempDir;

/// Its arguments are the scratch directory and the command. The shells trap the signal instead of ignoring it, which
/// the localnet would inherit. A signal is lost if the localnet has not been forked yet, so it has a second try.
const SCRIPT: &str = r#"
    scratch=$1; shift
    (trap : TERM; "$@"; echo $? >"$scratch/exit") </dev/null &
    localnet=$!
    trap : TERM
    read -r _
    kill -s TERM 0
    (sleep 30; kill -s TERM 0) &
    until wait $localnet || [ $? -lt 128 ]; do kill -0 $localnet || break; done
    rm -rf -- "$scratch"
    kill -s KILL 0
"#;
/// Files in the scratch directory.
const EXIT: &str = "exit";
const EVENTS: &str = "events.jsonl";
const LOG: &str = "localnet.log";
/// A shell's exit codes for a command that it cannot run.
const NOT_RUNNABLE: [&str; 2] = ["126\n", "127\n"];
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct Keeper {
    shell: Mutex<Child>,
    scratch: TempDir,
}

impl Keeper {
    /// The command for [`Self::spawn`]. The caller adds the binary's arguments.
    pub(crate) fn command(scratch: &Path, binary: &Path) -> Command {
        let mut command = Command::new("/bin/sh");
        command
            .args(["-c", SCRIPT, "sh"])
            .args([scratch, binary])
            .env("SUNDOG_EVENTS", scratch.join(EVENTS));
        command
    }

    pub(crate) fn spawn(mut command: Command, scratch: TempDir) -> io::Result<Self> {
        let log = File::create(scratch.path().join(LOG))?;
        // The script signals its whole group, and must survive Ctrl-C to clean up.
        command
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log);
        Ok(Self {
            shell: Mutex::new(command.spawn()?),
            scratch,
        })
    }

    /// Also prints the start's warnings, such as those about flags that have no effect.
    pub(crate) fn wait_until_ready(&self, timeout: Duration) -> Result<(), Error> {
        let started = Instant::now();
        let is_ready = |line: &str| serde_json::from_str::<Value>(line).is_ok_and(|event| event["event"] == "ready");
        while !self.read(EVENTS).lines().any(is_ready) {
            let exit = self.read(EXIT);
            if NOT_RUNNABLE.contains(&exit.as_str()) {
                return Err(self.failure(
                    "cannot run `sundog`; set SUNDOG_PROGRAM to its path, or install it from a checkout of Sundog \
                     with `cargo install --locked --path validator`",
                ));
            }
            if !exit.is_empty() {
                return Err(self.failure("the localnet did not start"));
            }
            if started.elapsed() > timeout {
                return Err(self.failure(&format!("the localnet was not ready within {timeout:?}")));
            }
            std::thread::sleep(POLL_INTERVAL);
        }

        let _ = io::stderr().write_all(self.read(LOG).as_bytes());
        Ok(())
    }

    /// Whether the localnet has exited, or the shell that would report that is gone.
    pub(crate) fn has_ended(&self) -> bool {
        let mut shell = self.shell.lock().unwrap_or_else(PoisonError::into_inner);
        !self.read(EXIT).is_empty() || matches!(shell.try_wait(), Ok(Some(_)))
    }

    /// An error that quotes the localnet's warnings and errors.
    pub(crate) fn failure(&self, summary: &str) -> Error {
        Error::new(format!("{summary}\n{}", self.read(LOG)).trim_end())
    }

    fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.scratch.path().join(name)).unwrap_or_default()).into_owned()
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        let shell = self.shell.get_mut().unwrap_or_else(PoisonError::into_inner);
        // Closing the pipe is not enough. On macOS, a process that another thread starts can inherit it.
        if let Some(pipe) = &mut shell.stdin {
            let _ = pipe.write_all(b"\n");
        }
        let _ = shell.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::fd::AsFd as _;

    #[test]
    fn a_drop_stops_the_localnet_even_if_another_process_has_inherited_the_pipe() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().to_owned();
        let mut command = Keeper::command(&path, Path::new("sh"));
        command.args(["-c", r#"echo '{"event": "ready"}' >"$SUNDOG_EVENTS"; exec sleep 600"#]);
        let keeper = Keeper::spawn(command, scratch).unwrap();
        keeper.wait_until_ready(Duration::from_secs(120)).unwrap();

        let _inherited = keeper
            .shell
            .lock()
            .unwrap()
            .stdin
            .as_ref()
            .unwrap()
            .as_fd()
            .try_clone_to_owned()
            .unwrap();
        drop(keeper);
        assert!(!path.exists());
    }
}
