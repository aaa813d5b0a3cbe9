//! An error or warning with a code and a remedy.
//!
//! Its message is built from parts, so a client package can put its own option or method in place of a flag or command.

use clap::error::{ContextKind, ContextValue};
use serde::{Deserialize, Serialize};
use std::fmt::{self, Display};
use sundog_terminal::invocation::Invocation;
use sundog_types::quote::scrub;

/// The kind of problem. Programs match on these names, so they never change (docs/reference/localnet.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Code {
    FlagIgnored,
    FlagNotResumed,
    InvalidArgument,
    AlreadyRunning,
    NotRunning,
    NotResponding,
    CannotResume,
    CheatcodesOff,
    FaultsOff,
    NoSuchNode,
    NodeDown,
    NodeRunning,
    NodePaused,
    NoSuchSave,
    LowDiskSpace,
    MissingSyscall,
    FeatureGatesDiffer,
    EngineOwnsProcesses,
    /// Any other error, or a code from a newer localnet.
    #[serde(other)]
    Failed,
}

/// Something that a user can pass to `sundog localnet`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Argument {
    Flag(String),
    Command(Vec<String>),
}

/// A piece of a message, and the flag or command that it names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    text: String,
    #[serde(flatten)]
    names: Option<Argument>,
}

/// An error or warning. It displays as its message, and can be the cause or the context of an `anyhow` error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    code: Code,
    /// The text of all parts.
    message: String,
    /// The flag or command that fixes it, if a single one does.
    remedy: Option<Argument>,
    parts: Vec<Part>,
}

impl Problem {
    /// A problem whose message is still empty.
    pub const fn new(code: Code) -> Self {
        Self {
            code,
            message: String::new(),
            remedy: None,
            parts: Vec::new(),
        }
    }

    /// A flag that was accepted but not applied. The message is the flag, followed by `rest`.
    pub fn ignored(flag: impl Display, rest: impl Display) -> Self {
        Self::new(Code::FlagIgnored).flag(flag).text(rest)
    }

    /// A flag whose value cannot be used. The message is the flag, followed by `rest`.
    pub fn invalid(flag: impl Display, rest: impl Display) -> Self {
        Self::new(Code::InvalidArgument).flag(flag).text(rest)
    }

    /// An error with all its causes. The outermost `Problem` among them gives the code and the remedy.
    pub fn of(error: &anyhow::Error) -> Self {
        let Some(known) = error.downcast_ref::<Self>() else {
            return Self::new(Code::Failed).text(format!("{error:#}"));
        };

        let mut whole = Self {
            remedy: known.remedy.clone(),
            ..Self::new(known.code)
        };
        for (depth, cause) in error.chain().enumerate() {
            if depth > 0 {
                whole = whole.text(": ");
            }
            // The chain hides the type of a context, so only its text shows where it stands.
            whole = if cause.to_string() == known.message {
                whole.append(known)
            } else {
                whole.text(cause)
            };
        }
        whole
    }

    /// A command line that does not parse, without clap's usage and its pointer to `--help`.
    pub fn of_arguments(mut error: clap::Error) -> Self {
        error.remove(ContextKind::Usage);
        let error = error.with_cmd(&clap::Command::new("sundog").disable_help_flag(true));
        let rendered = error.to_string();
        let mut rest = rendered.trim_start_matches("error: ").trim_end();

        let mut problem = Self::new(Code::InvalidArgument);
        for kind in [ContextKind::InvalidArg, ContextKind::PriorArg] {
            let usages = match error.get(kind) {
                Some(ContextValue::String(usage)) => std::slice::from_ref(usage),
                Some(ContextValue::Strings(usages)) => usages,
                _ => continue,
            };
            // Clap names an argument by its usage, such as `--validators <N>`, and quotes it except in a list.
            for usage in usages.iter().filter(|usage| usage.starts_with("--")) {
                let quoted = format!("'{usage}'");
                let text = if rest.contains(&quoted) { &quoted } else { usage };
                let Some((before, after)) = rest.split_once(text) else {
                    continue;
                };
                let flag = usage.split([' ', '=', '[']).next().unwrap_or(usage);
                problem = problem.text(before).flag_as(flag, text);
                rest = after;
            }
        }
        problem.text(rest)
    }

    /// Writes its commands as the user `called` this program.
    #[must_use]
    pub fn reworded(self, called: &Invocation) -> Self {
        let mut reworded = Self {
            remedy: self.remedy,
            ..Self::new(self.code)
        };
        for part in self.parts {
            reworded = reworded.part(called.reworded(&part.text), part.names);
        }
        reworded
    }

    /// The same without the secret keys and control characters that a library's message may have brought along.
    #[must_use]
    pub fn scrubbed(self) -> Self {
        let mut scrubbed = Self {
            remedy: self.remedy,
            ..Self::new(self.code)
        };
        for part in self.parts {
            scrubbed = scrubbed.part(scrub(&part.text), part.names);
        }
        scrubbed
    }

    /// Renames the flags for which `spell` has another name.
    #[must_use]
    pub fn respelled(self, spell: impl Fn(&str) -> Option<String>) -> Self {
        let mut spelled = Self {
            remedy: self.remedy,
            ..Self::new(self.code)
        };
        for Part { text, names } in self.parts {
            let other_name = if names.is_some() { spell(&text) } else { None };
            spelled = spelled.part(other_name.unwrap_or(text), names);
        }
        spelled
    }

    /// Appends plain text.
    pub fn text(self, text: impl Display) -> Self {
        self.part(text.to_string(), None)
    }

    /// The command that stops the localnet.
    pub fn stop_command(self) -> Self {
        self.part(
            "`sundog localnet stop`".to_owned(),
            Some(Argument::Command(vec!["stop".to_owned()])),
        )
    }

    /// Appends a flag, with its dashes.
    pub fn flag(self, flag: impl Display) -> Self {
        self.flag_as(&flag.to_string(), &flag.to_string())
    }

    /// Appends `text`, which stands for `flag`.
    pub fn flag_as(self, flag: &str, text: &str) -> Self {
        self.part(text.to_owned(), Some(Argument::Flag(flag.to_owned())))
    }

    /// Appends a comma-separated list.
    pub fn flags(mut self, flags: &[impl Display]) -> Self {
        for (index, flag) in flags.iter().enumerate() {
            self = self.text(if index == 0 { "" } else { ", " }).flag(flag);
        }
        self
    }

    /// Appends a command of `sundog localnet`.
    pub fn command(self, words: &[&dyn Display]) -> Self {
        let words = Vec::from_iter(words.iter().map(ToString::to_string));
        self.part(
            format!("`sundog localnet {}`", words.join(" ")),
            Some(Argument::Command(words)),
        )
    }

    /// Makes the flag or command that was just appended the remedy.
    pub fn fixes_it(mut self) -> Self {
        self.remedy = self.parts.last().and_then(|part| part.names.clone());
        self
    }

    /// Appends the advice to erase the localnet, which becomes the remedy.
    pub fn advise_reset(self) -> Self {
        self.text("pass ").flag("--reset").fixes_it().text(" to start over")
    }

    fn append(mut self, other: &Self) -> Self {
        self.message += &other.message;
        self.parts.extend_from_slice(&other.parts);
        self
    }

    fn part(mut self, text: String, names: Option<Argument>) -> Self {
        if !text.is_empty() {
            self.message += &text;
            self.parts.push(Part { text, names });
        }
        self
    }
}

impl Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Problem {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::Event;
    use anyhow::anyhow;
    use serde_json::json;

    #[test]
    fn an_event_has_a_code_a_remedy_and_the_parts_of_its_message() {
        let problem = Problem::new(Code::NodeDown)
            .text("try ")
            .command(&[&"restart", &2])
            .fixes_it();
        let expected = json!({
            "event": "error",
            "code": "node-down",
            "message": "try `sundog localnet restart 2`",
            "remedy": {"command": ["restart", "2"]},
            "parts": [{"text": "try "}, {"text": "`sundog localnet restart 2`", "command": ["restart", "2"]}],
        });
        assert_eq!(json!(Event::Error(&problem)), expected);
        assert_eq!(serde_json::from_value::<Problem>(expected).unwrap(), problem);
    }

    #[test]
    fn a_problem_keeps_its_code_and_remedy_as_a_cause_and_as_a_context() {
        let known = Problem::new(Code::CannotResume).advise_reset();
        for error in [
            anyhow!(known.clone()).context("outer"),
            anyhow!("inner").context(known.clone()).context("outer"),
        ] {
            let whole = Problem::of(&error);
            assert_eq!((whole.code, &whole.remedy), (known.code, &known.remedy));
            assert_eq!(whole.message, format!("{error:#}"));
            assert!(whole.parts.contains(&known.parts[1]));
        }
    }

    #[test]
    fn text_that_looks_like_a_flag_is_not_taken_for_one() {
        let problem = Problem::of(&anyhow!("cannot read my --reset notes"));
        assert_eq!(
            (problem.code, problem.remedy, problem.parts.len()),
            (Code::Failed, None, 1)
        );
    }
}
