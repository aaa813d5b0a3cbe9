//! The steps that run the user's command.
//!
//! A file never names a program. It gives only arguments, which are added to the command line of `sundog scenario run`.

use std::{fmt, str::FromStr};
use sundog_faults::{Refusal, notation, refuse};

/// Words of the rules' grammar, which a rule would not take for a name.
const RESERVED_NAMES: [&str; 14] = [
    "a", "all", "balance", "cheat", "does", "feature", "for", "no", "node", "not", "nothing", "on", "the", "within",
];
const NAME_CHARS_MAX: usize = 32;
const QUOTES: [char; 2] = ['\'', '"'];

/// What a step does with the user's command. Rules refer to a run by its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandStep {
    /// Runs it with these further arguments, and waits until it exits.
    Run { name: String, arguments: Vec<String> },
    /// Starts it in the background.
    Start { name: String, arguments: Vec<String> },
    /// Asks it to exit, and waits until it has.
    Stop { name: String },
}

/// What a run of the command has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandEvent {
    /// A line of its standard output or error.
    Printed(String),
    /// A part of a long line, which goes on in the next event.
    PrintedPart(String),
    /// Its exit status, or `None` if a signal ended it. It prints nothing after this.
    Exited(Option<i32>),
}

impl CommandStep {
    /// The name of the run.
    #[must_use]
    pub fn name(&self) -> &str {
        let (Self::Run { name, .. } | Self::Start { name, .. } | Self::Stop { name }) = self;
        name
    }

    /// Whether a `do` is such a step. `stop` with a node is the localnet's command.
    pub(crate) fn is_meant_by(line: &str) -> bool {
        match Vec::from_iter(line.to_lowercase().split_whitespace().take(2))[..] {
            ["run" | "start", ..] => true,
            ["stop", name] => checked_name(name).is_ok(),
            _ => false,
        }
    }
}

fn checked_name(word: &str) -> Result<String, Refusal> {
    let name = word.to_lowercase();
    let is_word = name.starts_with(|first: char| first.is_ascii_lowercase())
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    if !is_word || name.len() > NAME_CHARS_MAX || RESERVED_NAMES.contains(&&*name) || notation::node(&name).is_ok() {
        refuse!(
            "`{word}` cannot name a run of your command; use a word such as `payer`, as in `start payer -- --fast`"
        );
    }
    Ok(name)
}

/// Splits at whitespace outside of quotes. No other character is special.
fn split(text: &str) -> Result<Vec<String>, Refusal> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    for letter in text.chars() {
        match quote {
            _ if letter == '\0' => refuse!("an argument cannot contain a NUL character"),
            Some(open) if letter == open => quote = None,
            None if QUOTES.contains(&letter) => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            None if letter.is_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }

    if let Some(open) = quote {
        refuse!("a {open} is not closed; to pass that character, put it between the other kind of quotes");
    }
    words.extend(word);
    Ok(words)
}

/// The word as [`split`] reads it back.
fn quoted(word: &str) -> String {
    let is_plain =
        !word.is_empty() && !word.contains(|letter: char| letter.is_whitespace() || QUOTES.contains(&letter));
    if is_plain {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\"'\"'"))
    }
}

impl FromStr for CommandStep {
    type Err = Refusal;

    fn from_str(line: &str) -> Result<Self, Refusal> {
        let words = split(line)?;
        let verb = words.first().map(|verb| verb.to_lowercase()).unwrap_or_default();
        let (name, arguments) = match &words[..] {
            [_, name] => (checked_name(name)?, Vec::new()),
            [_, name, dashes, arguments @ ..] if dashes == "--" && verb != "stop" => {
                (checked_name(name)?, arguments.to_vec())
            }
            _ => {
                refuse!("write `run NAME -- ARGUMENTS`, `start NAME -- ARGUMENTS` or `stop NAME`; you choose the name")
            }
        };
        match &*verb {
            "run" => Ok(Self::Run { name, arguments }),
            "start" => Ok(Self::Start { name, arguments }),
            "stop" => Ok(Self::Stop { name }),
            _ => refuse!("`{verb}` is not `run`, `start` or `stop`"),
        }
    }
}

impl fmt::Display for CommandStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, arguments) = match self {
            Self::Run { arguments, .. } => ("run", &arguments[..]),
            Self::Start { arguments, .. } => ("start", &arguments[..]),
            Self::Stop { .. } => ("stop", &[][..]),
        };
        write!(
            f,
            "{verb} {}{}",
            self.name(),
            if arguments.is_empty() { "" } else { " --" }
        )?;
        arguments.iter().try_for_each(|word| write!(f, " {}", quoted(word)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn arguments_are_split_at_spaces_and_quotes_and_nothing_is_expanded() {
        let step: CommandStep = r#"Start Payer -- --To AbC "two words" '' $HOME;ls * #1 a,b"#.parse().unwrap();
        let arguments = ["--To", "AbC", "two words", "", "$HOME;ls", "*", "#1", "a,b"]
            .map(str::to_owned)
            .to_vec();
        assert_eq!(
            step,
            CommandStep::Start {
                name: "payer".to_owned(),
                arguments
            }
        );
    }

    #[test]
    fn a_step_without_a_name_or_with_an_open_quote_is_refused() {
        for line in [
            "run",
            "run ./pay.sh",
            "run payer --fast",
            "start not",
            "run node-2",
            "run a1 -- 'open",
            "stop x -- y",
        ] {
            assert!(line.parse::<CommandStep>().is_err(), "{line}");
        }
    }

    #[test]
    fn stop_with_a_node_stays_the_localnets_command() {
        assert!(CommandStep::is_meant_by(" stop payer"));
        for line in ["stop 2", "stop node-2", "stop node 2", "stop", "restart 2"] {
            assert!(!CommandStep::is_meant_by(line), "{line}");
        }
    }

    proptest! {
        #[test]
        fn what_a_step_prints_reads_back(arguments in prop::collection::vec("[^\0]{0,8}|['\" ]{0,4}", 0..4)) {
            let step = CommandStep::Run { name: "check".to_owned(), arguments };
            prop_assert_eq!(step.to_string().parse::<CommandStep>(), Ok(step));
        }

        #[test]
        fn no_text_panics(text in "(run|start|stop)? ?.{0,30}") {
            let _ = CommandStep::is_meant_by(&text) && text.parse::<CommandStep>().is_ok();
        }
    }
}
