//! Every command and flag in a message exists for the command that prints it, and has an effect there.

use super::{
    finds, holds, planted,
    tree::{self, File},
};
use clap::Command;
use proc_macro2::{TokenStream, TokenTree};
use sundog_localnet::flags::{Flag, table::Value};

/// The commands that print the messages of a folder. The first match counts. A file under `tools/cli/src/commands/` also
/// belongs to the command of its name.
const PRINTED_BY: &[(&str, &str)] = &[
    ("tools/console/src/remote/", "console"),
    ("tools/console/", "localnet"),
    ("tools/localnet/", "localnet"),
    ("tools/runner/src/coverage/", "coverage"),
    ("tools/runner/src/compare/", "compare"),
    ("tools/debug/src/compare/", "compare"),
    ("tools/runner/", "test merge"),
    ("tools/gateway/", "test localnet"),
    ("tools/relay/", "localnet"),
    ("tools/bench/", "bench"),
    ("tools/cli/src/query/", "tower"),
    ("tools/cli/src/commands/", ""),
    ("validator/reports/src/telemetry/", "localnet"),
    ("validator/faults/", "localnet"),
    ("validator/", "validator"),
    ("api/export/", "export"),
    ("api/client/", "validator"),
    ("api/server/src/geyser/", "localnet"),
    ("api/server/", "validator"),
    ("api/backend/src/explorer/", "validator"),
    ("api/backend/src/handles/", "validator"),
    ("api/", "localnet"),
];

/// The messages outside a file's tests, with their lines.
fn messages(file: &File) -> Vec<(usize, String)> {
    let code = file.outline.without_tests(&file.text);
    let lines = Vec::from_iter(code.lines());
    let mut messages = Vec::new();
    let mut pending = vec![code.parse::<TokenStream>().expect("it parses")];
    while let Some(tokens) = pending.pop() {
        for token in tokens {
            let line = token.span().start().line;
            match token {
                TokenTree::Group(group) => pending.push(group.stream()),
                TokenTree::Literal(literal) if let syn::Lit::Str(text) = syn::Lit::new(literal.clone()) => {
                    messages.extend(message(text.value(), lines[line - 1]).map(|message| (line, message)));
                }
                TokenTree::Ident(name) if lines[line - 1].contains(&format!(".flag(Flag::{name})")) => {
                    let flag = Flag::all().find(|flag| name == format!("{flag:?}"));
                    messages.extend(flag.map(|flag| (line, flag.to_string())));
                }
                _ => {}
            }
        }
    }
    messages
}

/// What a string literal on this line of code tells the user, if anything.
fn message(text: String, code: &str) -> Option<String> {
    if code.contains(&format!(".command(&[&{text:?}")) {
        return Some(format!("sundog localnet {text}"));
    }
    let is_remedy = code.contains(&format!(".flag({text:?})"));
    // Arguments for another process have no words around them.
    let has_words = text.contains(' ')
        && text
            .split(' ')
            .any(|word| word.starts_with(|c: char| c.is_alphabetic() || c == '`'));
    let is_stylesheet_or_script = text.contains("var(--") || text.contains("$*");
    // The examples in the help have their own test.
    let is_documentation =
        code.trim_start().starts_with("//") || text.lines().skip(1).any(|line| line.trim().starts_with("sundog "));
    (is_remedy || has_words && !is_stylesheet_or_script && !is_documentation).then_some(text)
}

fn flags_in(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    words
        .filter_map(|word| word.strip_prefix("--"))
        .filter(|name| name.starts_with(|c: char| c.is_ascii_lowercase()))
}

fn has_flag(command: &Command, name: &str) -> bool {
    let is_ignored = matches!(command.get_name(), "localnet" | "test" | "coverage" | "compare")
        && Flag::named(name).is_some_and(|flag| matches!(flag.row().value, Value::Unused(..)));
    let is_named =
        |arg: &clap::Arg| arg.get_long() == Some(name) || arg.get_all_aliases().unwrap_or_default().contains(&name);
    !is_ignored && command.get_arguments().any(is_named)
}

fn has_flag_below(command: &Command, name: &str) -> bool {
    has_flag(command, name) || command.get_subcommands().any(|child| has_flag_below(child, name))
}

/// The first word of a `sundog` command line that the program would refuse or ignore.
fn wrong_word<'a>(sundog: &Command, line: &'a str) -> Option<&'a str> {
    let line = line.split(" -- ").next().unwrap_or_default();
    let mut command = sundog;
    for word in line
        .split(' ')
        .take_while(|word| word.starts_with(|c: char| c.is_ascii_lowercase()))
    {
        match command.find_subcommand(word) {
            // `localnet start` takes the options of `localnet`.
            Some(_) if word == "start" && command.get_name() == "localnet" => break,
            Some(child) => command = child,
            None if command.has_subcommands() => return Some(word),
            None => break,
        }
    }
    // A placeholder may stand for a subcommand.
    let has = if line.split("--").next().is_some_and(|head| head.contains('{')) {
        has_flag_below
    } else {
        has_flag
    };
    flags_in(line).find(|name| !has(command, name))
}

fn bad_advice(files: &[File]) -> Vec<String> {
    let mut sundog = sundog_cli::command();
    sundog.build();

    let mut wrong = Vec::new();
    let may_advise = |file: &&File| ["--", "sundog ", "Problem"].iter().any(|sign| file.text.contains(sign));
    for file in files
        .iter()
        .filter(|file| file.kind != tree::Kind::Test)
        .filter(may_advise)
    {
        let own = file
            .path
            .strip_prefix("tools/cli/src/commands/")
            .and_then(|rest| rest.split(['/', '.']).next());
        let names = PRINTED_BY
            .iter()
            .find(|(folder, _)| file.path.starts_with(folder))
            .map_or("", |(_, names)| names);
        let mut printers = Vec::from_iter(
            names
                .split(' ')
                .chain(own)
                .filter_map(|name| sundog.find_subcommand(name)),
        );
        if printers.is_empty() {
            printers.push(&sundog);
        }

        for (line, message) in messages(file) {
            // A flag may also belong to a command that the message names.
            let named = sundog
                .get_subcommands()
                .filter(|command| message.contains(&format!("`sundog {}", command.get_name())));
            let printers = Vec::from_iter(printers.iter().copied().chain(named));
            for (index, part) in message.split('`').enumerate() {
                let word = match part.strip_prefix("sundog ") {
                    Some(command) => wrong_word(&sundog, command),
                    // This is another program's command line.
                    None if index % 2 == 1 && !part.starts_with("--") => None,
                    None => flags_in(part).find(|name| !printers.iter().any(|command| has_flag_below(command, name))),
                };
                wrong.extend(word.map(|word| format!("{}:{line}: `{word}` does not work there: {message}", file.path)));
            }
        }
    }
    wrong
}

#[test]
fn every_command_and_flag_in_a_message_works_for_its_reader() {
    holds(&bad_advice(tree::files()));
}

#[test]
fn advice_that_is_unknown_ignored_or_for_another_command_is_found() {
    for (message, word) in [
        ("choose another --metrics-port", "`metrics-port`"),
        ("pass --gossip-host", "`gossip-host`"),
        ("run `sundog localnet reset`", "`reset`"),
        ("run `sundog localnet restart {node} --faults`", "`faults`"),
        ("sundog localnet restart --hard", "`hard`"),
    ] {
        finds(
            &bad_advice(&planted(
                "tools/localnet/src/a.rs",
                &format!("fn f() {{ bail!({message:?}) }}"),
            )),
            &[word],
        );
    }
    for remedy in [
        r#"flag("--metrics-port")"#,
        "flag(Flag::GossipHost)",
        r#"command(&[&"reset"])"#,
    ] {
        let code = format!("fn f() {{ Problem::new().{remedy} }}");
        finds(
            &bad_advice(&planted("tools/localnet/src/a.rs", &code)),
            &["does not work"],
        );
    }
}
