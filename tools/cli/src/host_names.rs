//! Lets the fault commands name a console's nodes by their hosts.
//!
//! Scenario files and the control connection share those commands' grammar, and know only numbers. So the names are
//! resolved here, while the command line is parsed.

use crate::{query::member::directory, spellings};
use clap::{Arg, Command, Subcommand as _};
use std::{ffi::OsString, path::PathBuf};
use sundog_console::{
    Layout,
    cluster::{Cluster, hosts::ConsoleInfo},
    control,
};
use sundog_faults::{End, FEED, Order, Party, notation};

/// Makes the grammar of all commands accept host names, if the `arguments` give a fault command to a console.
pub(crate) fn accepted_by(command: Command, arguments: &[OsString]) -> Command {
    match console_of(arguments) {
        Some(console) => command.mut_subcommand("localnet", |localnet| with_hosts(localnet, console)),
        None => command,
    }
}

fn console_of(arguments: &[OsString]) -> Option<ConsoleInfo> {
    if arguments.get(1)? != "localnet" {
        return None;
    }

    // `--dir` may follow the nodes, so a first pass takes any word for a node.
    let matches = with_nodes(spellings::localnet(), |_| Ok(0))
        .try_get_matches_from(&arguments[1..])
        .ok()?;
    if !Order::has_subcommand(matches.subcommand_name()?) {
        return None;
    }
    let layout = Layout::new(&directory(matches.get_one::<PathBuf>("dir").map(PathBuf::as_path)));
    if !control::is_console(&layout) {
        return None;
    }
    Cluster::read(&layout.cluster()).ok()?.console
}

/// A number wins over a host name, because a node can report any name.
fn with_hosts(localnet: Command, console: ConsoleInfo) -> Command {
    with_nodes(localnet, move |text| {
        if let Ok(node) = notation::node(text) {
            return Ok(node);
        }
        let node = console.node_on(text.trim())?;
        node.ok_or_else(|| format!("`{text}` is not a node; use a number or a host name from `sundog status`"))
    })
}

/// Makes `read` the parser of every node in the fault commands.
fn with_nodes(
    localnet: Command,
    read: impl Fn(&str) -> Result<usize, String> + Clone + Send + Sync + 'static,
) -> Command {
    localnet.mut_subcommands(|verb| {
        if !Order::has_subcommand(verb.get_name()) {
            return verb;
        }
        let is_link = verb.get_name() == "link";
        verb.mut_args(|arg: Arg| {
            let read = read.clone();
            match arg.get_id().as_str() {
                "from" | "to" if is_link => arg.value_parser(move |text: &str| link_end(text, &read)),
                "node" | "to" => arg.value_parser(read),
                "groups" => arg.value_parser(move |text: &str| numbered_groups(text, &read)),
                _ => arg,
            }
        })
    })
}

/// A console has no clients, so any name but the feed's is a host's.
fn link_end(text: &str, read: &impl Fn(&str) -> Result<usize, String>) -> Result<Party, String> {
    match text.parse() {
        Ok(Party::Nodes(nodes)) => Ok(Party::Nodes(nodes)),
        Ok(Party::Outside(name)) if name == FEED => Ok(Party::Outside(name)),
        _ => Ok(Party::Nodes(End(Some(read(text)?)))),
    }
}

/// Replaces the nodes in some groups with their numbers, and keeps what separates them.
fn numbered_groups(text: &str, read: &impl Fn(&str) -> Result<usize, String>) -> Result<String, String> {
    let is_separator = |c: char| c.is_whitespace() || ",|/;".contains(c);
    let mut numbered = String::new();
    for part in text.split_inclusive(is_separator) {
        let node = part.trim_end_matches(is_separator);
        if !node.is_empty() {
            numbered += &read(node)?.to_string();
        }
        numbered += &part[node.len()..];
    }
    Ok(numbered)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::FromArgMatches as _;
    use sundog_console::cluster::hosts::Host;

    fn order(line: &str) -> String {
        let hosts = ["paris", "tokyo", "votes", "node-0", "lab", "lab"];
        let hosts = hosts
            .map(|name| Host {
                name: name.to_owned(),
                ..Host::default()
            })
            .to_vec();
        let localnet = with_hosts(
            spellings::localnet(),
            ConsoleInfo {
                hosts,
                ..ConsoleInfo::default()
            },
        );
        match localnet.no_binary_name(true).try_get_matches_from(line.split(' ')) {
            Ok(matches) => Order::from_arg_matches(&matches).unwrap().to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn a_host_name_stands_wherever_a_node_does() {
        for (line, numbered) in [
            ("partition paris, 2 | tokyo", "partition 0,2 1"),
            ("link tokyo all --block", "link 1 all --block"),
            ("link 2 paris --block", "link 2 0 --block"),
            ("link feed tokyo --loss 5", "link feed 1 --loss=5"),
            ("equivocate tokyo --to paris,2", "equivocate 1 --to=0,2"),
            ("withhold votes votes --for 3s", "withhold 2 votes --for 3 s"),
            ("skip node-0", "skip 0"),
        ] {
            assert_eq!(order(line), numbered);
        }
        assert!(order("flood repair --from tokyo").starts_with("flood repair --from=1"));
    }

    #[test]
    fn an_unknown_or_shared_host_name_is_refused() {
        assert!(order("partition paris rome").contains("`rome` is not a node; use a number or a host name"));
        assert!(order("skip lab").contains("the nodes 4,5 all run on lab; use a number"));
    }
}
