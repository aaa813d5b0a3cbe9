//! JSON events for programs that run `sundog`, so that they need not parse its text.
//!
//! Events are appended to the file that `SUNDOG_EVENTS` names, one per line. It is a variable so that a command line
//! that does not parse can be reported too, and a file so that the output stays as it is.

mod problem;

pub use problem::{Code, Problem};

use anyhow::Context as _;
use serde::Serialize;
use std::{fs::File, io::Write as _, path::Path, sync::OnceLock};
use sundog_terminal::{invocation::meant, tell};

/// The environment variable that names the file.
pub const VARIABLE: &str = "SUNDOG_EVENTS";

static FILE: OnceLock<File> = OnceLock::new();

/// One line of the file.
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum Event<'a> {
    /// A localnet has begun to start.
    Starting,
    /// The nodes serve requests at the URLs in `cluster.json`.
    Ready,
    /// A flag was accepted but not applied.
    Warning(&'a Problem),
    /// The command failed.
    Error(&'a Problem),
}

impl Event<'_> {
    /// Appends the event, if [`open`] has opened a file.
    pub fn emit(&self) {
        let Some(mut file) = FILE.get() else { return };
        // A single write keeps the line whole when a background localnet shares the file.
        let line = sundog_terminal::json::line(self) + "\n";
        if let Err(error) = file.write_all(line.as_bytes()) {
            tell(format_args!(
                "warning: cannot write to {VARIABLE} ({error}); check its disk"
            ));
        }
    }
}

/// Opens the file, if the environment names one.
pub fn open() -> anyhow::Result<()> {
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else {
        return Ok(());
    };
    let path = meant(Path::new(&path));
    let file = File::options().create(true).append(true).open(&path);
    let file = file.with_context(|| format!("cannot open {}; set {VARIABLE} to a writable file", path.display()))?;
    FILE.get_or_init(|| file);
    Ok(())
}

/// Emits a warning, and returns its text for the caller to print.
#[must_use]
pub fn warning(problem: &Problem) -> String {
    Event::Warning(problem).emit();
    problem.to_string()
}

/// The error of a command that needs a running node.
pub fn node_down(node: usize) -> Problem {
    let problem = Problem::new(Code::NodeDown).text(format!("node-{node} is not running; "));
    problem.command(&[&"restart", &node]).fixes_it().text(" starts it")
}
