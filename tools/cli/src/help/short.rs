//! Lays out `-h`. Clap cannot group subcommands, or limit the length of a page.

use super::{
    examples::{self, Example},
    pages::{self, Group},
};
use clap::{Arg, Command};
use sundog_terminal::text::wrapped;

/// The most lines of a page, at 80 columns or more.
pub(crate) const LINES_MAX: usize = 40;
const EXAMPLES_MAX: usize = 3;
/// A longer label gets a line of its own.
const LABEL_MAX: usize = 26;

/// How much of an option's text is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    Full,
    FirstSentence,
}

struct Section {
    heading: &'static str,
    /// Each with its label and its text.
    rows: Vec<(String, String)>,
}

/// The page of a command that clap has built.
pub(crate) fn page(command: &Command, examples: &[Example], columns: usize) -> String {
    let path = command.get_bin_name().unwrap_or("sundog");
    let head = head(command, examples, columns);
    let lay_out = |sections: &[Section]| {
        let mut lines = head.clone();
        for section in sections.iter().filter(|section| !section.rows.is_empty()) {
            lines.extend([String::new(), heading(command, section.heading)]);
            lines.extend(section.lines(columns));
        }
        lines.push(String::new());
        lines.extend(wrapped(&format!("`{path} --help` has the rest."), columns, ""));
        lines
    };
    if let Some((_, groups)) = pages::GROUPED.iter().find(|(grouped, _)| *grouped == path) {
        let sections = Vec::from_iter(groups.iter().map(|group| Section::chosen(command, group, groups)));
        return lay_out(&sections).join("\n");
    }
    let mut lines = lay_out(&Section::all(command, Detail::Full));
    let mut sections = Section::all(command, Detail::FirstSentence);
    while lines.len() > LINES_MAX {
        lines = lay_out(&sections);
        let [.., options] = &mut sections;
        if options.rows.pop().is_none() {
            break;
        }
    }
    lines.join("\n")
}

/// A row for every subcommand, under its task. Each list of `-h` becomes a section of its own.
pub(crate) fn all_subcommands(command: &Command, groups: &[Group], columns: usize) -> String {
    let mut sections = Vec::new();
    for group in groups {
        for &(task, names) in [(group.heading, group.rows)].iter().chain(group.lists) {
            let rows = expanded(command, names, groups)
                .into_iter()
                .filter_map(|name| row(command, name))
                .collect();
            let lines = Section { heading: task, rows }.lines(columns);
            if !lines.is_empty() {
                sections.push(format!("{}\n{}", heading(command, task), lines.join("\n")));
            }
        }
    }
    sections.join("\n\n")
}

/// The names in a list, with [`pages::REST`] replaced by the subcommands that no group names.
fn expanded<'a>(command: &'a Command, names: &'a str, groups: &[Group]) -> Vec<&'a str> {
    if names != pages::REST {
        return names.split_whitespace().collect();
    }
    let all = visible_subcommands(command).map(Command::get_name);
    all.filter(|name| !groups.iter().flat_map(Group::names).any(|listed| listed == *name))
        .collect()
}

/// The summary, the examples and the usage.
fn head(command: &Command, examples: &[Example], columns: usize) -> Vec<String> {
    let mut lines = wrapped(
        &command.get_about().map(ToString::to_string).unwrap_or_default(),
        columns,
        "",
    );
    if !examples.is_empty() {
        lines.extend([String::new(), heading(command, "Examples")]);
        lines.extend(examples::lines(&examples[..examples.len().min(EXAMPLES_MAX)], columns));
    }
    lines.push(String::new());
    let usage = command.clone().render_usage().to_string();
    let forms = usage.trim_start_matches("Usage:").lines();
    for (index, line) in forms
        .flat_map(|form| wrapped(form, columns - "Usage: ".len(), ""))
        .enumerate()
    {
        let label = if index == 0 {
            heading(command, "Usage")
        } else {
            " ".repeat("Usage:".len())
        };
        lines.push(format!("{label} {line}"));
    }
    lines
}

pub(crate) fn heading(command: &Command, text: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{text}:{style:#}")
}

impl Section {
    /// Every subcommand, argument and option.
    fn all(command: &Command, detail: Detail) -> [Self; 3] {
        let rows = |positional: bool| {
            let mut args = Vec::from_iter(visible_args(command).filter(|arg| arg.is_positional() == positional));
            args.sort_by_key(|arg| (arg.get_index(), arg.is_global_set(), arg.get_display_order()));
            args.into_iter().map(|arg| argument_row(arg, detail)).collect()
        };
        [
            Self {
                heading: "Commands",
                rows: visible_subcommands(command).map(subcommand_row).collect(),
            },
            Self {
                heading: "Arguments",
                rows: rows(true),
            },
            Self {
                heading: "Options",
                rows: rows(false),
            },
        ]
    }

    /// What `group`, one of the page's `groups`, names.
    fn chosen(command: &Command, group: &Group, groups: &[Group]) -> Self {
        let mut rows = Vec::from_iter(group.rows.split_whitespace().filter_map(|name| row(command, name)));
        for (label, names) in group.lists {
            rows.push(((*label).to_owned(), expanded(command, names, groups).join(", ")));
        }
        Self {
            heading: group.heading,
            rows,
        }
    }

    fn lines(&self, columns: usize) -> Vec<String> {
        let lengths = self.rows.iter().map(|(label, _)| label.len());
        let width = lengths
            .filter(|length| *length <= LABEL_MAX.min(columns / 3))
            .max()
            .unwrap_or(4);
        let mut lines = Vec::new();
        for (label, text) in &self.rows {
            let mut label = label.as_str();
            if label.len() > width || text.is_empty() {
                lines.push(format!("  {}", std::mem::take(&mut label)));
            }
            for line in wrapped(text, columns - width - 4, "") {
                lines.push(format!("  {:width$}  {line}", std::mem::take(&mut label)));
            }
        }
        lines
    }
}

pub(crate) fn visible_subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|child| !child.is_hide_set() && child.get_name() != "help")
}

pub(crate) fn visible_args(command: &Command) -> impl Iterator<Item = &Arg> {
    command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set() && !matches!(arg.get_long(), Some("help" | "version")))
}

/// The row of a subcommand, of a `--flag`, or of a positional argument by its id.
pub(crate) fn row(command: &Command, name: &str) -> Option<(String, String)> {
    if let Some(child) = command.find_subcommand(name) {
        return Some(subcommand_row(child));
    }
    let is_named = |arg: &&Arg| match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long),
        None => arg.is_positional() && arg.get_id() == name,
    };
    visible_args(command)
        .find(is_named)
        .map(|arg| argument_row(arg, Detail::FirstSentence))
}

fn subcommand_row(command: &Command) -> (String, String) {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    (command.get_name().to_owned(), first_sentence(&about).to_owned())
}

fn argument_row(arg: &Arg, detail: Detail) -> (String, String) {
    let short = arg.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    let mut text = if detail == Detail::Full {
        help
    } else {
        first_sentence(&help).to_owned()
    };
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let names = Vec::from_iter(
            values
                .iter()
                .filter(|value| !value.is_hide_set())
                .map(|value| value.get_name()),
        );
        if !names.is_empty() {
            text += &format!(" [{}]", names.join(", "));
        }
        if let [default] = arg.get_default_values() {
            text += &format!(" [default: {}]", default.to_string_lossy());
        }
    }
    (format!("{short}{arg}"), text)
}

fn first_sentence(text: &str) -> &str {
    let ends = [". ", "; "].into_iter().filter_map(|end| text.find(end));
    &text[..ends.min().unwrap_or(text.len())]
}
