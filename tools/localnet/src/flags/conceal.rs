//! Keeps API keys out of the process list, where every user of the machine can read a command line.

use super::{Persona, StartArgs, cluster_url::ENV_PREFIX, table::Value};
use std::{env, ffi::OsString, process::Command};

/// How the names of the variables that [`pass_arguments`] sets begin.
const PASSED_PREFIX: &str = "SUNDOG_URL_";
/// Short flags without a value, which may precede `u` in one word.
const SWITCHES: [char; 3] = ['q', 'r', 'y'];

/// Gives a command this process's arguments, with each cluster URL moved to its environment.
pub fn pass_arguments(command: &mut Command) {
    pass(command, env::args_os().skip(1));
}

/// Whether a URL flag names a variable that the user has set, which a later command may have too.
pub(crate) fn is_users_variable(value: &str) -> bool {
    let name = value.trim().strip_prefix(ENV_PREFIX);
    name.is_some_and(|name| {
        name.strip_prefix(PASSED_PREFIX)
            .is_none_or(|index| index.parse::<usize>().is_err())
    })
}

/// Gives a command these arguments, with their URLs in its environment.
pub fn pass(command: &mut Command, arguments: impl Iterator<Item = OsString>) {
    let secret_flags = secret_flags();
    let mut follows_flag = false;
    for (index, argument) in arguments.enumerate() {
        let text = argument.to_str().unwrap_or_default();
        let url = if follows_flag {
            Some(text)
        } else {
            attached_url(text, &secret_flags)
        };
        follows_flag = !follows_flag && url == Some("");
        match url.filter(|url| !url.is_empty() && !url.starts_with(ENV_PREFIX)) {
            Some(url) => {
                let name = format!("{PASSED_PREFIX}{index}");
                command
                    .arg(format!("{}{ENV_PREFIX}{name}", &text[..text.len() - url.len()]))
                    .env(name, url);
            }
            None => {
                command.arg(&argument);
            }
        }
    }
}

/// What follows a URL flag in the same word. `None` for any other word.
fn attached_url<'a>(word: &'a str, secret_flags: &[String]) -> Option<&'a str> {
    if word.starts_with("--") {
        let (flag, url) = word.split_once('=').unwrap_or((word, ""));
        return secret_flags.iter().any(|secret| secret == flag).then_some(url);
    }
    let rest = word.strip_prefix('-')?.trim_start_matches(SWITCHES).strip_prefix('u')?;
    Some(rest.strip_prefix('=').unwrap_or(rest))
}

/// Every long name of the options that may hold a secret. Their short name is `-u`.
fn secret_flags() -> Vec<String> {
    let mut names = Vec::new();
    for (flag, arg) in StartArgs::arguments()
        .iter()
        .filter(|(flag, _)| flag.row().value == Value::Secret)
    {
        names.extend([flag.to_string(), Persona::Surfpool.spell(*flag)]);
        names.extend(
            arg.get_all_aliases()
                .into_iter()
                .flatten()
                .map(|alias| format!("--{alias}")),
        );
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_url_flag_moves_its_value_to_the_environment() {
        let line =
            "--fork KEY --url=KEY -u KEY -ruKEY --rpc-url KEY --fork-cache file --fork env:MINE -lup --clone-from KEY";
        let mut command = Command::new("sundog");
        pass(&mut command, line.split(' ').map(OsString::from));
        let shown: Vec<_> = command
            .get_args()
            .map(|word| word.to_string_lossy().replace("env:SUNDOG_URL_", "$"))
            .collect();
        assert_eq!(
            shown.join(" "),
            "--fork $1 --url=$2 -u $4 -ru$5 --rpc-url $7 --fork-cache file --fork env:MINE -lup --clone-from $14"
        );
        assert_eq!(
            command
                .get_envs()
                .filter(|(_, value)| value.is_some_and(|value| value == "KEY"))
                .count(),
            6
        );
    }
}
