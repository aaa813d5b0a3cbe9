//! A node's process: how it is started, given orders and ended, and why it ended by itself.

use super::agave;
use anyhow::Context as _;
use std::{
    fs::File,
    io::{Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::process::ExitStatusExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};
use sundog_os::kernel::{
    parent::{self, Watchdog},
    process::{self, Signal},
};

/// How long a node may take to stop cleanly before it is killed.
const STOP_WAIT: Duration = Duration::from_secs(10);
/// SIGHUP, SIGINT, SIGQUIT, SIGKILL and SIGTERM, whose numbers POSIX fixes. Other signals mean a crash.
const ENDING_SIGNALS: [i32; 5] = [1, 2, 3, 9, 15];
/// How much of a log's end is searched for the cause.
const LAST_BYTES: u64 = 64 << 10;

/// A process that runs a node.
pub struct NodeProcess {
    child: Child,
    log: PathBuf,
    /// Where in its log the current run begins.
    log_from: u64,
    _watchdog: Option<Watchdog>,
}

impl NodeProcess {
    /// Starts a process that writes to a log, and holds a share of its localnet's claim.
    pub fn start(command: &mut Command, log: &Path, share: File) -> anyhow::Result<Self> {
        // A terminal sends Ctrl-C to a whole process group. The nodes are in groups of their own, so that their
        // localnet ends them in order, and a node that ended without being asked to is known to have failed.
        std::os::unix::process::CommandExt::process_group(command, 0);
        // A fixture that kills the localnet deletes its directory next, and a clean shutdown would write to it. So a node
        // must not take the end of its input as an order to stop: the kernel closes that pipe before it sends the signal.
        parent::end_with_parent(command);
        let file = File::options()
            .create(true)
            .append(true)
            .open(log)
            .context("cannot open the log")?;
        let log_from = file.metadata().map_or(0, |meta| meta.len());
        // A node prints nothing, so its standard output can be used just to hold the share.
        let child = command.stdin(Stdio::piped()).stdout(share).stderr(file).spawn();
        let child = child.with_context(|| format!("{} cannot be started", command.get_program().display()))?;
        let _watchdog = Watchdog::guard(&child)?;
        Ok(Self {
            child,
            log: log.into(),
            log_from,
            _watchdog,
        })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn tell(&mut self, line: &str) {
        if let Some(stdin) = &mut self.child.stdin {
            // If it has just ended, that is noticed elsewhere.
            let _ = stdin.write_all(line.as_bytes());
        }
    }

    /// How and why it ended, if it has.
    pub fn ended(&mut self) -> std::io::Result<Option<String>> {
        let Some(status) = self.child.try_wait()? else {
            return Ok(None);
        };
        let last = last_of(&self.log, self.log_from).unwrap_or_default();
        Ok(Some(why(&last, &status.to_string())))
    }

    /// Whether it has ended because somebody signaled it. A node exits with 0 after SIGTERM, SIGINT or SIGHUP.
    pub(crate) fn was_signaled(&mut self) -> bool {
        let Ok(Some(status)) = self.child.try_wait() else {
            return false;
        };
        status.success() || status.signal().is_some_and(|number| ENDING_SIGNALS.contains(&number))
    }

    /// Asks it to end cleanly.
    pub(crate) fn ask_to_end(&mut self) {
        // The id of a process that has been waited for may belong to another one.
        if matches!(self.child.try_wait(), Ok(None)) {
            // If it has just ended, that is noticed elsewhere.
            let _ = signal(self.pid(), Signal::TERM);
        }
    }

    /// Ends it at once, as a power cut does.
    pub fn kill(&mut self) -> std::io::Result<()> {
        self.child.kill()
    }

    /// Waits until it has ended; kills it if that takes too long after it was `asked` to.
    pub fn wait(mut self, asked: Instant) -> std::io::Result<()> {
        let deadline = asked + STOP_WAIT;
        while self.child.try_wait()?.is_none() {
            if Instant::now() > deadline {
                self.child.kill()?;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }
}

/// The end of a log, no further back than the start of the current run; a log shorter than that was rotated since.
fn last_of(log: &Path, life_from: u64) -> std::io::Result<String> {
    let mut file = File::open(log)?;
    let length = file.metadata()?.len();
    let life_from = if length < life_from { 0 } else { life_from };
    file.seek(SeekFrom::Start(life_from.max(length.saturating_sub(LAST_BYTES))))?;
    let mut bytes = Vec::new();
    file.take(LAST_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Why a process ended, from its last log lines and its exit status.
fn why(last: &str, status: &str) -> String {
    if let Some(remedy) = agave::remedy(last) {
        return format!("{remedy} ({status})");
    }
    match last.lines().rev().find_map(fatal_error) {
        Some(error) => format!("{error} ({status})"),
        None => format!("{status}, and its log shows no cause; was it killed, or is the disk full?"),
    }
}

/// The error or panic with which a process ends, if this line of its log is one.
fn fatal_error(line: &str) -> Option<String> {
    // In a JSON log, the command's own messages have the bare target.
    if let Ok(event) = serde_json::from_str::<serde_json::Value>(line) {
        let is_fatal = event["level"] == "ERROR" && event["target"] == "sundog";
        return event["message"].as_str().filter(|_| is_fatal).map(str::to_owned);
    }
    let from_agave = line.split_once(" ERROR agave_validator] ").map(|(_, error)| error);
    line.strip_prefix("error: ")
        .or(from_agave)
        .or(line.contains(" panicked at ").then_some(line))
        .map(str::to_owned)
}

/// Sends a signal to a process that this one started and has not waited for, so its id cannot belong to another yet.
pub fn signal(pid: u32, signal: Signal) -> anyhow::Result<()> {
    process::signal(pid, signal).with_context(|| format!("cannot signal process {pid}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn why_a_node_ended_is_the_last_cause_in_its_log_of_this_life() {
        let directory = tempfile::tempdir().expect("a directory");
        let log = directory.path().join("validator.log");
        std::fs::write(&log, "error: long ago\nslot 1\nerror: no space\nslot 2\n").expect("written");
        let why = |life_from| why(&last_of(&log, life_from).expect("read"), "exit status: 1");
        assert_eq!(why(16), "no space (exit status: 1)");
        assert_eq!(why(1_000), "no space (exit status: 1)", "it was put aside since");
        assert_eq!(
            why(39),
            "exit status: 1, and its log shows no cause; was it killed, or is the disk full?"
        );
        let long = "slot\n".repeat(100_000) + "thread 'node' panicked at a.rs:1\n";
        std::fs::write(&log, long).expect("written");
        assert!(why(0).starts_with("thread 'node' panicked at a.rs:1"));
    }

    #[test]
    fn a_json_log_gives_the_same_cause() {
        let log = r#"{"level":"ERROR","message":"no space","target":"sundog"}
            {"level":"ERROR","message":"a write failed","target":"sundog_storage"}"#;
        assert_eq!(why(log, "exit status: 1"), "no space (exit status: 1)");
    }

    #[test]
    fn agaves_last_error_is_a_cause() {
        let log = "[2027-01-08T13:33:54Z ERROR agave_validator] Failed to start validator: no address\n";
        assert_eq!(
            why(log, "exit status: 1"),
            "Failed to start validator: no address (exit status: 1)"
        );
    }
}
