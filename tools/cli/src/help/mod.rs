//! Help for every command: `-h` fits on one screen, and `--help` has everything.
//!
//! A new command needs only doc comments and an `Examples:` block in its `after_help`, or in its parent's. Its `-h` then
//! shows the examples first, and shortens the options until they fit. A command with many options or subcommands can
//! choose and group them in [`pages::GROUPED`].

mod examples;
mod pages;
mod short;
#[cfg(test)]
mod tests;

use clap::Command;
use examples::Example;
use std::ffi::OsString;
use sundog_terminal::screen::Screen;

/// The narrowest and the widest text.
const COLUMNS: (usize, usize) = (40, 100);

/// Parses arguments that ask for help again, with our texts. Clap then picks the command, the stream and the exit code.
pub(crate) fn for_arguments(mut command: Command, arguments: &[OsString]) -> Option<clap::Error> {
    let has = |word: &str| arguments.iter().skip(1).any(|argument| argument == word);
    let is_long = !has("-h") && (has("--help") || has("help"));
    let command = if is_long {
        with_long_help(
            with_commands_by_task(command, columns()),
            "sundog",
            &examples::shared(),
            columns(),
        )
    } else {
        let unbuilt = command.clone();
        // Building adds the global options and the full names to each subcommand.
        command.build();
        with_short_help(unbuilt, &command, &examples::shared(), columns())
    };
    command.try_get_matches_from(arguments).err()
}

fn columns() -> usize {
    // A screen keeps its last column free, and has no limit in a pipe.
    let terminal = Screen::now().columns().checked_add(1);
    let variable = || std::env::var("COLUMNS").ok()?.parse().ok();
    terminal
        .or_else(variable)
        .unwrap_or(COLUMNS.1)
        .clamp(COLUMNS.0, COLUMNS.1)
}

fn with_short_help(command: Command, built: &Command, inherited: &[Example], columns: usize) -> Command {
    let examples = examples::of(built, built.get_bin_name().unwrap_or("sundog"), inherited);
    let inherited = [&examples[..], inherited].concat();
    let command = command.override_help(short::page(built, &examples, columns));
    command.mut_subcommands(|child| match built.find_subcommand(child.get_name()) {
        Some(built) => with_short_help(child, built, &inherited, columns),
        None => child,
    })
}

/// Replaces clap's flat list of commands with the groups of `-h`.
fn with_commands_by_task(command: Command, columns: usize) -> Command {
    let commands = short::all_subcommands(&command, pages::SUNDOG, columns);
    let options = short::heading(&command, "Options");
    let command = command.mut_subcommand("localnet", |localnet| with_localnet_commands(localnet, columns));
    command.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{commands}\n\n{options}\n{{options}}{{after-help}}"
    ))
}

/// The same for `sundog localnet`, whose options keep their headings.
fn with_localnet_commands(command: Command, columns: usize) -> Command {
    let commands = short::all_subcommands(&command, pages::LOCALNET_COMMANDS, columns);
    command.mut_subcommands(|child| child.hide(true)).help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}} [COMMAND]\n\n{commands}\n\n{{all-args}}{{after-help}}"
    ))
}

fn with_long_help(command: Command, path: &str, inherited: &[Example], columns: usize) -> Command {
    let examples = examples::of(&command, path, inherited);
    let mut text = examples::notes(&command);
    if !examples.is_empty() {
        text.push(format!("Examples:\n{}", examples::lines(&examples, columns).join("\n")));
    }
    let inherited = [&examples[..], inherited].concat();
    command.after_help(text.join("\n\n")).mut_subcommands(|child| {
        let path = format!("{path} {}", child.get_name());
        with_long_help(child, &path, &inherited, columns)
    })
}
