//! Runs the app's test command, and ends every process that it started.

use anyhow::{Context as _, bail};
use std::{
    fs::File,
    io::{Read as _, Seek as _, SeekFrom, Write},
    os::unix::fs::FileExt as _,
    process::{Child, Command, ExitStatus},
    time::{Duration, Instant},
};
use sundog_console::Interrupt;
use sundog_localnet::process_group::ProcessGroup;

/// How much of the end of the app's output is kept.
const OUTPUT_BYTES_MAX: u64 = 16 * 1024;

/// How long an interrupted app may take to clean up before it is killed.
const CLEANUP_WAIT: Duration = Duration::from_secs(5);
/// How long an app that the search stops may take to clean up. This is short, because it happens in many runs.
const STOP_WAIT: Duration = Duration::from_millis(500);

/// The failure of an app that its caller stopped.
pub(crate) const STOPPED: &str = "stopped";

/// What to run, and for how long at most.
pub(crate) struct Launch<'a> {
    /// The program and its arguments.
    pub words: &'a [String],
    pub environment: &'a [(&'a str, String)],
    pub limit: Duration,
}

/// How the app ended.
pub(crate) struct Ending {
    /// Why it failed. `None` if it passed.
    pub failure: Option<String>,
    /// Its exit code, unless it was killed.
    pub code: Option<u8>,
    /// The end of its standard output and error.
    pub output: String,
}

/// Runs a command until it exits, its time is up, or `stop` returns true. `echo` gets its output as it comes.
pub(crate) fn run(
    &Launch {
        words,
        environment,
        limit,
    }: &Launch<'_>,
    interrupt: &Interrupt,
    stop: &mut dyn FnMut() -> bool,
    mut echo: Option<&mut dyn Write>,
) -> anyhow::Result<Ending> {
    let (program, arguments) = words.split_first().context("there is no command")?;
    let mut log = tempfile::tempfile().context("cannot create a temporary file")?;
    let mut command = Command::new(program);
    command.args(arguments).envs(environment.iter().cloned());
    command.stdout(log.try_clone()?).stderr(log.try_clone()?);
    let (mut group, mut child) = ProcessGroup::spawn(&mut command)?;

    let mut echoed = 0;
    let mut echo_new_output = || {
        if let Some(output) = &mut echo {
            // A closed pipe must not fail the tests.
            let _ = copy_new(&log, &mut echoed, output);
        }
    };

    let deadline = Instant::now() + limit;
    let mut is_stopped = false;
    let status = wait(&mut child, || {
        echo_new_output();
        is_stopped = stop();
        is_stopped || Instant::now() >= deadline || interrupt.is_asked()
    })?;
    if status.is_none() {
        // The test runner gets a chance to stop its browser or dev server in good order.
        group.interrupt();
        let deadline = Instant::now() + if is_stopped { STOP_WAIT } else { CLEANUP_WAIT };
        wait(&mut child, || Instant::now() >= deadline)?;
    }

    drop(group);
    // The app's own process may have left the group.
    let _ = child.kill();
    child.wait()?;
    echo_new_output();
    if interrupt.is_asked() {
        bail!("interrupted");
    }

    let failure = match status {
        None if is_stopped => Some(STOPPED.to_owned()),
        None => Some(format!("timed out after {} s", limit.as_secs())),
        Some(status) => failure_of(status),
    };
    let code = status.and_then(|status| status.code()?.try_into().ok());
    Ok(Ending {
        failure,
        code,
        output: tail(&mut log)?,
    })
}

/// Copies the log from `offset` on. The app shares the file's own position, so that must not move.
fn copy_new(log: &File, offset: &mut u64, output: &mut dyn Write) -> std::io::Result<()> {
    let end = log.metadata()?.len();
    while *offset < end {
        let mut bytes = vec![0; OUTPUT_BYTES_MAX.min(end - *offset) as usize];
        log.read_exact_at(&mut bytes, *offset)?;
        *offset += bytes.len() as u64;
        output.write_all(&bytes)?;
    }
    output.flush()
}

/// Waits for a process to exit. `None` if `gives_up` says so first.
fn wait(child: &mut Child, mut gives_up: impl FnMut() -> bool) -> std::io::Result<Option<ExitStatus>> {
    while !gives_up() {
        std::thread::sleep(Duration::from_millis(10));
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
    }
    Ok(None)
}

fn failure_of(status: ExitStatus) -> Option<String> {
    match status.code() {
        Some(0) => None,
        Some(code) => Some(format!("exit code {code}")),
        None => Some(status.to_string()),
    }
}

fn tail(log: &mut File) -> std::io::Result<String> {
    let start = log.metadata()?.len().saturating_sub(OUTPUT_BYTES_MAX);
    log.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    log.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, limit: Duration) -> Ending {
        let words = ["sh", "-c", script].map(str::to_owned);
        let launch = Launch {
            words: &words,
            environment: &[("GIVEN", "value".to_owned())],
            limit,
        };
        run(&launch, &Interrupt::default(), &mut || false, None).expect("it runs")
    }

    #[test]
    fn the_exit_code_and_the_end_of_the_output_are_kept() {
        let ending = shell(
            "head -c 99999 /dev/zero; echo $GIVEN >&2; exit 3",
            Duration::from_secs(600),
        );
        assert_eq!(ending.failure.as_deref(), Some("exit code 3"));
        assert!(ending.output.ends_with("value\n") && ending.output.len() as u64 == OUTPUT_BYTES_MAX);
        assert_eq!(
            shell("sleep 600", Duration::ZERO).failure.as_deref(),
            Some("timed out after 0 s")
        );
    }

    #[test]
    fn the_caller_can_stop_an_app_before_its_time_is_up() {
        let words = ["sleep", "600"].map(str::to_owned);
        let launch = Launch {
            words: &words,
            environment: &[],
            limit: Duration::from_secs(600),
        };
        let ending = run(&launch, &Interrupt::default(), &mut || true, None).expect("it runs");
        assert_eq!(ending.failure.as_deref(), Some(STOPPED));
    }

    #[test]
    fn a_process_that_the_app_left_behind_is_killed() {
        assert_is_killed("sleep 9999 &");
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_daemon_that_left_the_process_group_is_killed() {
        // The substitution ends when the daemon closes its output, which it does in its new session.
        assert_is_killed("started=$(setsid sh -c 'exec >&-; while :; do sleep 1; done' &)");
    }

    fn assert_is_killed(start: &str) {
        let directory = tempfile::tempdir().expect("a directory");
        let pipe = directory.path().join("pipe");
        assert!(Command::new("mkfifo").arg(&pipe).status().expect("it runs").success());
        let script = format!("exec 3>'{}'; {start}", pipe.display());
        // The pipe ends only when the last process that holds it has.
        let reader = std::thread::spawn(move || std::fs::read(pipe).expect("a pipe"));
        assert_eq!(shell(&script, Duration::from_secs(600)).failure, None);
        assert!(reader.join().expect("no panic").is_empty());
    }
}
