//! Reads the examples and notes in a command's `after_help`.

use super::pages;
use clap::Command;
use sundog_terminal::text::wrapped;

/// A line such as `sundog tower --watch    (redraws on every vote)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Example {
    pub command: String,
    /// With its parentheses; empty if there is none.
    remark: String,
}

impl Example {
    fn read(line: &str) -> Self {
        let line = line.trim();
        let start = line.find(" (").filter(|_| line.ends_with(')')).unwrap_or(line.len());
        let (command, remark) = line.split_at(start);
        Self {
            command: command.trim_end().to_owned(),
            remark: remark.trim_start().to_owned(),
        }
    }

    fn runs(&self, path: &str) -> bool {
        self.command
            .strip_prefix(path)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    }
}

/// The examples that any command without its own can inherit.
pub(crate) fn shared() -> Vec<Example> {
    pages::EXAMPLES.lines().map(Example::read).collect()
}

fn paragraphs(command: &Command) -> Vec<String> {
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    text.split("\n\n")
        .filter(|paragraph| !paragraph.trim().is_empty())
        .map(str::to_owned)
        .collect()
}

fn example_lines(paragraph: &str) -> Option<&str> {
    paragraph
        .strip_prefix("Examples:\n")
        .or_else(|| paragraph.strip_prefix("Example:\n"))
}

/// The command's own examples, or else the inherited ones that run it. `path` is its full name, such as `sundog sim`.
pub(crate) fn of(command: &Command, path: &str, inherited: &[Example]) -> Vec<Example> {
    let mut examples = Vec::new();
    for paragraph in paragraphs(command) {
        examples.extend(example_lines(&paragraph).unwrap_or_default().lines().map(Example::read));
    }
    let is_parent = command.has_subcommands();
    // A subcommand may share its parent's `after_help`, which has examples of its siblings too.
    examples.retain(|example| is_parent || example.runs(path) || !inherited.contains(example));
    if examples.is_empty() {
        for example in inherited {
            if example.runs(path) && !examples.contains(example) {
                examples.push(example.clone());
            }
        }
    }
    examples
}

/// The other paragraphs. Prose loses the line breaks of its source, because clap wraps it again.
pub(crate) fn notes(command: &Command) -> Vec<String> {
    let mut notes = paragraphs(command);
    notes.retain(|paragraph| example_lines(paragraph).is_none());
    for note in notes.iter_mut().filter(|note| !note.contains("\n ")) {
        *note = note.replace('\n', " ");
    }
    notes
}

/// The examples as indented lines. A remark that does not fit is left out, and a long command continues after a `\`.
pub(crate) fn lines(examples: &[Example], columns: usize) -> Vec<String> {
    let with_remark = examples.iter().filter(|example| !example.remark.is_empty());
    let aligned = with_remark
        .map(|example| example.command.len())
        .max()
        .unwrap_or_default();
    let mut lines = Vec::new();
    for Example { command, remark } in examples {
        let forms = [
            format!("  {command:aligned$}  {remark}"),
            format!("  {command}  {remark}"),
            format!("  {command}"),
        ];
        match forms
            .iter()
            .map(|form| form.trim_end())
            .find(|form| form.chars().count() <= columns)
        {
            Some(form) => lines.push(form.to_owned()),
            None => {
                let continued = format!("  {}", wrapped(command, columns - 6, "").join(" \\\n    "));
                lines.extend(continued.lines().map(str::to_owned));
            }
        }
    }
    lines
}
