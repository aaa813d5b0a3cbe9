//! Flags of `surfpool start` that have no counterpart, including those of releases that we have never seen.

use super::start::Start;
use clap::{Arg, Args, Command};
use std::ffi::OsString;

/// Surfpool's flags that a user may miss: the long and short name, and what to do instead.
const ADVICE: [(&str, &str, &str); 4] = [
    ("--db", "", "`sundog localnet` resumes a chain"),
    ("--geyser-plugin-config", "-g", "each node serves Yellowstone gRPC"),
    ("--log-path", "", "see `sundog localnet logs 0`"),
    ("--skip-blockhash-check", "", "blockhashes expire"),
];

/// Flags that Anchor and scripts pass for parts of Surfpool that a localnet does not have.
#[derive(Args)]
pub struct Ignored {
    /// These three ask for what a localnet does anyway.
    #[arg(long = "no-studio", hide = true)]
    _no_studio: bool,
    #[arg(long = "legacy-anchor-compatibility", hide = true)]
    _legacy: bool,
    #[arg(long = "yes", short = 'y', hide = true)]
    _yes: bool,
    #[arg(long, short = 'c', hide = true)]
    max_profiles: Option<String>,
    #[arg(long, short, hide = true)]
    manifest_file_path: Option<String>,
    #[arg(long, short, hide = true)]
    runbook: Vec<String>,
    /// The name of a flag that [`set_aside_unknown_flags`] removed.
    #[arg(long, hide = true, allow_hyphen_values = true)]
    unknown_flag: Vec<String>,
}

impl Ignored {
    /// Each given flag that has no effect, with advice if there is any.
    pub fn without_effect(&self, disables_profiling: bool) -> Vec<String> {
        let known = [
            ("--runbook (the workspace's programs are loaded at genesis)", !self.runbook.is_empty()),
            ("--manifest-file-path", self.manifest_file_path.is_some()),
            // Anchor passes both to turn profiles off.
            ("--max-profiles", self.max_profiles.is_some() && !disables_profiling),
        ];
        let mut flags =
            Vec::from_iter(known.iter().filter(|(_, is_given)| *is_given).map(|(flag, _)| flag.to_string()));
        for name in &self.unknown_flag {
            let flag = match ADVICE.iter().find(|(long, short, _)| name == long || name == short) {
                Some((_, _, advice)) => format!("{name} ({advice})"),
                None => name.clone(),
            };
            if !flags.contains(&flag) {
                flags.push(flag);
            }
        }
        flags
    }
}

/// Rewrites the arguments after `surfpool`, so that `start` accepts any flag. An unknown flag is kept only by name,
/// since its values may be secret.
pub fn set_aside_unknown_flags(arguments: Vec<OsString>) -> Vec<OsString> {
    if !arguments.first().is_some_and(|verb| verb == "start" || verb == "simnet") {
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
