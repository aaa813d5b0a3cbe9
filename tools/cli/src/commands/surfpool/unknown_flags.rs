//! Lets `surfpool start` accept the flags of Surfpool releases that we have never seen.

use super::start::Start;
use clap::{Arg, Args as _, Command};
use std::ffi::OsString;

/// Rewrites the arguments after `surfpool`, so that `start` accepts any flag. An unknown flag is kept only by name,
/// since its values may be secret.
pub(crate) fn set_aside_unknown_flags(arguments: Vec<OsString>) -> Vec<OsString> {
    if !arguments
        .first()
        .is_some_and(|verb| verb == "start" || verb == "simnet")
    {
        return arguments;
    }

    let mut command = Start::augment_args(Command::new("start"));
    command.build();

    let mut kept = Vec::new();
    // `start` has no positional arguments, so the words up to the next flag are an unknown flag's values.
    let mut is_in_unknown = false;
    for argument in arguments {
        match argument.to_str().and_then(flag_name) {
            Some(name) => {
                is_in_unknown = !command.get_arguments().any(|arg| is_named(arg, name));
                let set_aside = is_in_unknown.then(|| format!("--unknown-flag={name}").into());
                kept.push(set_aside.unwrap_or(argument));
            }
            None if is_in_unknown => {}
            None => kept.push(argument),
        }
    }
    kept
}

/// The flag that a word begins with, such as `--port` or `-p`.
fn flag_name(word: &str) -> Option<&str> {
    let letters = word.strip_prefix('-')?;
    match letters.chars().next()? {
        '-' => word.split('=').next(),
        letter => letter.is_ascii_alphabetic().then(|| &word[..2]),
    }
}

fn is_named(arg: &Arg, name: &str) -> bool {
    match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long) || arg.get_all_aliases().unwrap_or_default().contains(&long),
        None => arg.get_short().is_some_and(|short| name.ends_with(short)),
    }
}
