//! What `sundog explain` prints.

use crate::printer::Printer;
use serde_json::Value;
use sundog_reports::telemetry::trace::Step;
use sundog_terminal::{say, say_json};
use sundog_types::quote::printable;

/// An explanation in both of its forms.
#[derive(Default)]
pub(super) struct Output {
    pub json: Value,
    pub lines: Vec<String>,
    /// The transaction's steps through the cluster, which follow the lines.
    pub path: Vec<Step>,
}

impl Output {
    pub(super) fn print(&self, as_json: bool) {
        if as_json {
            return say_json(&self.json);
        }

        // Logs, IDLs and symbols come from programs, and must not send commands to the terminal.
        for line in &self.lines {
            say(printable(line));
        }
        if !self.path.is_empty() {
            say(format_args!("\n{}", Printer::new().remaining(&self.path).join("\n")));
        }
    }
}
