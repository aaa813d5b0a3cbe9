//! Asks a `sundog` binary what it is, which flags its validator takes, and which feature gates it has.

use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use std::{
    io::{Read as _, Seek as _},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};
use sundog_runtime::Rules;
use sundog_types::quote::quote;

/// Sundog answers within milliseconds, but the file may be another program that never ends.
const ANSWER_WAIT: Duration = Duration::from_secs(20);
const POLL_EVERY: Duration = Duration::from_millis(1);
/// The rest of an answer is not read. The longest is the list of feature gates, with about 200 bytes for each.
const ANSWER_BYTES_MAX: u64 = 1 << 20;
/// A flag that the supervisor cannot do without. The oldest builds lack it.
const REQUIRED_FLAG: &str = "--supervisor-rpc";

/// How a run of the binary ended.
struct Answer {
    is_success: bool,
    first_line: String,
    output: Vec<u8>,
}

/// A row of `sundog features --json`.
#[derive(Deserialize)]
pub(crate) struct ListedGate {
    pub address: String,
    /// Whether that build activates it on a new chain.
    pub active: bool,
    /// Text, because a later build may have kinds of support that this one lacks.
    support: String,
}

impl ListedGate {
    pub(crate) fn is_implemented(&self) -> bool {
        self.support != "unsupported"
    }
}

#[derive(Deserialize)]
struct GateList {
    features: Vec<ListedGate>,
}

/// What `binary` prints for `--version`, such as `sundog 0.1.0 (80887be0)`.
pub(crate) fn version(binary: &Path) -> anyhow::Result<String> {
    let answer = ask(binary, &["--version"])?;
    ensure!(answer.is_success, "{} is not a `sundog` binary", binary.display());
    Ok(answer.first_line)
}

/// Checks that `binary` can run a node of this localnet with these further flags.
pub(crate) fn check(binary: &Path, flags: &[String]) -> anyhow::Result<()> {
    let shown = binary.display();
    ensure!(
        version(binary)?.starts_with("sundog "),
        "{shown} is not a `sundog` binary"
    );
    ensure!(
        takes(binary, REQUIRED_FLAG)?,
        "{shown} is too old to run under this supervisor; use a newer build"
    );

    let mut words = vec!["validator", "--print-config"];
    words.extend(flags.iter().map(String::as_str));
    match ask(binary, &words)? {
        Answer { is_success: true, .. } => Ok(()),
        Answer { first_line, .. } => {
            bail!(
                "{shown} refuses the settings: {}",
                first_line.trim_start_matches("error: ")
            )
        }
    }
}

/// The feature gates that `binary` knows under these rules.
pub(crate) fn gates(binary: &Path, rules: Rules) -> anyhow::Result<Vec<ListedGate>> {
    let answer = ask(binary, &["features", "--json", "--rules", &rules.to_string()])?;
    let list: GateList = serde_json::from_slice(&answer.output).with_context(|| {
        format!(
            "{} does not list its feature gates: {}",
            binary.display(),
            answer.first_line
        )
    })?;
    Ok(list.features)
}

/// Whether the validator of `binary` knows a flag. An unknown one is an error before `--help` is reached.
pub(crate) fn takes(binary: &Path, flag: &str) -> anyhow::Result<bool> {
    Ok(ask(binary, &["validator", flag, "--help"])?.is_success)
}

fn ask(binary: &Path, words: &[&str]) -> anyhow::Result<Answer> {
    let mut output = tempfile::tempfile().context("cannot create a temporary file")?;
    let mut command = Command::new(binary);
    // Under the name of another program, Sundog would report that program's version.
    std::os::unix::process::CommandExt::arg0(&mut command, "sundog");
    command.args(words).env_remove(sundog_console::events::VARIABLE);
    command
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output.try_clone()?);
    let mut child = command
        .spawn()
        .with_context(|| format!("cannot run {}", binary.display()))?;

    let deadline = Instant::now() + ANSWER_WAIT;
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if Instant::now() > deadline {
            child.kill()?;
            child.wait()?;
            bail!(
                "{} did not answer within {} s; is it a `sundog` binary?",
                binary.display(),
                ANSWER_WAIT.as_secs()
            );
        }
        std::thread::sleep(POLL_EVERY);
    };

    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(ANSWER_BYTES_MAX).read_to_end(&mut bytes)?;
    let first_line = quote(String::from_utf8_lossy(&bytes).lines().next().unwrap_or_default());
    Ok(Answer {
        is_success: status.success(),
        first_line,
        output: bytes,
    })
}
