//! Rewrites Agave's command line into ours, before it is parsed.
//!
//! Whatever `sundog validator` understands stays as it is. So does a flag that nobody knows, and the parser refuses it:
//! it might restrict something.

use super::{
    commands,
    table::{self, Choice, Effect, Values},
};
use clap::Command;
use std::{ffi::OsString, iter::Peekable, net::IpAddr, vec::IntoIter};

/// Agave's short flags, with their long names.
const SHORT_FLAGS: [(&str, &str); 4] = [
    ("-i", "identity"),
    ("-l", "ledger"),
    ("-n", "entrypoint"),
    ("-o", "log"),
];

/// Agave's default subcommand, which a script may spell out.
const RUN: &str = "run";

type Words = Peekable<IntoIter<OsString>>;

/// Rewrites the arguments of `validator`. Each of Agave's flags becomes `--agave-flag=NAME[=VALUE]`, once per value.
pub(super) fn rewritten(arguments: Vec<OsString>, validator: &Command) -> Vec<OsString> {
    let mut words = arguments.into_iter().peekable();
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        if word == RUN {
            continue;
        }

        if let Some(name) = word.to_str().filter(|name| commands::advice(name).is_some()) {
            return vec![format!("--agave-command={name}").into()];
        }

        // A subcommand has its own flags, and some share a name with those in the table.
        let Some((name, attached)) = word.to_str().and_then(split_flag) else {
            let is_subcommand = validator.find_subcommand(&word).is_some();
            kept.push(word);
            if is_subcommand {
                break;
            }
            continue;
        };

        let (effect, expected) = match table::find(name) {
            Some((effect, expected)) => (Some(effect), expected),
            None if takes_value(validator, name) => (None, Values::One),
            None => (None, Values::Zero),
        };
        let values = match attached {
            Some(value) => vec![value.into()],
            None => take_values(&mut words, expected, validator),
        };
        if values.is_empty() {
            kept.extend(translated(name, None, effect));
        }
        for value in &values {
            kept.extend(translated(name, Some(value), effect));
        }
    }
    kept.extend(words);
    kept
}

/// The long name of a flag, and its value if that follows an equals sign.
fn split_flag(word: &str) -> Option<(&str, Option<&str>)> {
    let (flag, value) = word
        .split_once('=')
        .map_or((word, None), |(flag, value)| (flag, Some(value)));
    let long = SHORT_FLAGS
        .iter()
        .find(|(short, _)| *short == flag)
        .map(|(_, long)| *long);
    Some((long.or(flag.strip_prefix("--"))?, value))
}

fn takes_value(validator: &Command, name: &str) -> bool {
    for arg in validator.get_arguments() {
        if arg.get_long() == Some(name) || arg.get_all_aliases().unwrap_or_default().contains(&name) {
            return arg.get_action().takes_values();
        }
    }
    false
}

fn take_values(words: &mut Words, expected: Values, validator: &Command) -> Vec<OsString> {
    // A required value may be `-`, a negative number or the name of a subcommand.
    let may_be_required = |word: &OsString| !word.to_string_lossy().starts_with("--");
    let may_be_optional = |word: &OsString| {
        let text = word.to_string_lossy();
        let is_command = word == RUN || validator.find_subcommand(word).is_some() || commands::advice(&text).is_some();
        !text.starts_with('-') && !is_command
    };

    let mut values = Vec::new();
    match expected {
        Values::Zero => {}
        Values::Optional => values.extend(words.next_if(may_be_optional)),
        Values::One => values.extend(words.next_if(may_be_required)),
        Values::Many => {
            values.extend(words.next_if(may_be_required));
            while let Some(value) = words.next_if(may_be_optional) {
                values.push(value);
            }
        }
    }
    values
}

/// The arguments that stand for one flag with one value.
fn translated(name: &str, value: Option<&OsString>, effect: Option<Effect>) -> Vec<OsString> {
    let with_value = |name: &str| {
        let mut word = OsString::from(format!("--{name}"));
        if let Some(value) = value {
            word.push("=");
            word.push(value);
        }
        word
    };
    let Some(effect) = effect.filter(|effect| !is_ours(*effect, value)) else {
        return vec![with_value(name)];
    };

    let set_aside = with_value(&format!("agave-flag={name}"));
    match effect {
        Effect::Renamed(ours) => vec![set_aside, with_value(ours)],
        Effect::Sets(ours, value) => vec![set_aside, format!("--{ours}={value}").into()],
        _ => vec![set_aside],
    }
}

/// Whether a flag that both programs have is written in a way that ours accepts.
fn is_ours(effect: Effect, value: Option<&OsString>) -> bool {
    let Some(value) = value else { return false };
    match effect {
        Effect::Applied(Choice::LedgerSize | Choice::RequireTower) => true,
        Effect::Applied(Choice::LogToStderr) => value != "-",
        Effect::Applied(Choice::BindHost) => value.to_string_lossy().parse::<IpAddr>().is_ok(),
        _ => false,
    }
}
