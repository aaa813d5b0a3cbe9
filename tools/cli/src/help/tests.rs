//! Walks the whole command tree, so that a new command is checked without being listed here.

use super::{examples, pages, short, with_long_help, with_short_help};
use crate::{Cli, spellings};
use clap::{Arg, Command, CommandFactory as _, error::ErrorKind};
use std::ffi::OsString;

fn built(mut command: Command) -> Command {
    command.build();
    command
}

/// A command and all commands below it, each with its full name.
fn walk<'a>(command: &'a Command, path: &str) -> Vec<(String, &'a Command)> {
    let mut all = vec![(path.to_owned(), command)];
    for child in short::visible_subcommands(command) {
        all.extend(walk(child, &format!("{path} {}", child.get_name())));
    }
    all
}

/// The `-h` of every command.
fn short_pages(command: Command, columns: usize) -> Vec<(String, String)> {
    let tree = with_short_help(command.clone(), &built(command), &examples::shared(), columns);
    let page = |(path, command): (String, &Command)| (path, command.clone().render_help().to_string());
    walk(&tree, "sundog").into_iter().map(page).collect()
}

#[test]
fn every_short_help_fits_on_a_screen_and_starts_with_an_example() {
    for columns in [80, 100] {
        let pages = short_pages(Cli::command(), columns);
        assert!(pages.len() > 90, "the walk found only {} commands", pages.len());
        for (path, page) in pages {
            assert!(
                page.lines().count() <= short::LINES_MAX,
                "`{path} -h` is too long at {columns}:\n{page}"
            );
            assert!(
                page.lines().all(|line| line.chars().count() <= columns),
                "`{path} -h` is too wide:\n{page}"
            );
            let first = page.split("\n\n").nth(1).unwrap_or_default();
            assert!(
                first.starts_with("Examples:\n"),
                "`{path}` needs an `Examples:` block in its `after_help`"
            );
        }
    }
}

#[test]
fn a_new_command_with_too_many_options_is_shortened_to_fit() {
    let option = |number| {
        Arg::new(format!("o{number}"))
            .long(format!("o{number}"))
            .help("Short. Details follow")
    };
    let page = |count: usize| {
        let new = Command::new("new")
            .about("New")
            .after_help("Example:\n  sundog new")
            .args((0..count).map(option));
        short_pages(Command::new("sundog").subcommand(new), 80).remove(1).1
    };
    assert!(page(3).contains("--o2 <o2>  Short. Details follow"), "{}", page(3));
    let long = page(99);
    assert_eq!(long.lines().count(), short::LINES_MAX);
    assert!(
        long.contains("--o0 ") && !long.contains("Details") && long.contains("`sundog new --help`"),
        "{long}"
    );
}

#[test]
fn grouped_pages_name_only_what_exists() {
    let tree = built(Cli::command());
    let commands = walk(&tree, "sundog");
    for (path, groups) in pages::GROUPED {
        let (_, command) = commands.iter().find(|(found, _)| found == path).expect(path);
        for name in groups.iter().flat_map(pages::Group::names) {
            assert!(short::row(command, name).is_some(), "`{path}` has no {name}");
        }
    }
}

#[test]
fn every_command_and_argument_is_described_in_the_long_help() {
    let tree = built(with_long_help(Cli::command(), "sundog", &examples::shared(), 100));
    for (path, command) in walk(&tree, "sundog") {
        assert!(command.get_about().is_some(), "`{path}` needs a doc comment");
        let page = command.clone().render_long_help().to_string();
        for arg in short::visible_args(command) {
            assert!(arg.get_help().is_some(), "{arg} of `{path}` needs a doc comment");
            assert!(page.contains(&arg.to_string()), "`{path} --help` lacks {arg}");
        }
    }
}

#[test]
fn the_long_help_lists_every_command_once_under_a_task() {
    let arguments = ["sundog", "--help"].map(OsString::from);
    let page = super::for_arguments(Cli::command(), &arguments)
        .expect("help")
        .to_string();
    assert!(
        page.contains("\nRun validators:\n  validator ") && !page.contains("Commands:"),
        "{page}"
    );
    assert!(page.contains("--version") && page.contains("Examples:"), "{page}");
    for command in short::visible_subcommands(&Cli::command()) {
        let name = command.get_name();
        assert_eq!(page.matches(&format!("\n  {name} ")).count(), 1, "{name} in:\n{page}");
    }
}

#[test]
fn the_localnets_long_help_groups_every_command() {
    let arguments = ["sundog", "localnet", "--help"].map(OsString::from);
    let page = super::for_arguments(Cli::command(), &arguments)
        .expect("help")
        .to_string();
    let heading = |name: &str| {
        let sections = Vec::from_iter(
            page.split("\n\n")
                .filter(|section| section.contains(&format!("\n  {name} "))),
        );
        assert_eq!(sections.len(), 1, "{name} in:\n{page}");
        sections[0].lines().next().unwrap_or_default()
    };
    assert_eq!(["restart", "partition"].map(heading), ["Nodes:", "Faults:"]);
    for name in short::visible_subcommands(&spellings::localnet()).map(Command::get_name) {
        let is_cheat =
            <sundog_scenario::Cheating as clap::Subcommand>::has_subcommand(name) || name == "export-snapshot";
        assert_eq!(heading(name) == "Cheatcodes:", is_cheat, "{name}");
    }
}

#[test]
fn every_example_uses_commands_and_flags_that_exist() {
    let mut tree = Cli::command();
    let mut all = examples::shared();
    for (path, command) in walk(&tree, "sundog") {
        all.extend(examples::of(command, &path, &[]));
    }
    for example in all {
        let line = example
            .command
            .split(['|', '>', '&', ';', '\''])
            .next()
            .unwrap_or_default();
        let mut words = Vec::new();
        for word in line.split_whitespace() {
            words.push(OsString::from(match word {
                "ADDRESS" | "OWNER" | "MINT" | "PROGRAM" => "1".repeat(32),
                "SIGNATURE" => "1".repeat(64),
                word => word.to_owned(),
            }));
        }
        if words.first().is_some_and(|program| program == "sundog")
            && let Err(error) = tree.try_get_matches_from_mut(spellings::normalized(words))
        {
            // Other placeholders and quoted values are not understood here.
            let is_placeholder = matches!(
                error.kind(),
                ErrorKind::ValueValidation | ErrorKind::MissingRequiredArgument
            );
            assert!(is_placeholder, "{}: {error}", example.command);
        }
    }
}
