//! The `sundog localnet` commands that are neither faults nor cheats, as steps.
//!
//! A file is data, so it never holds a path. Where the command line takes one, a step has a [`Reference`], and the
//! stage supplies the path.

use clap::{Args, Subcommand};
use std::{fmt, str::FromStr};
use sundog_faults::{Order, Refusal, Region, notation};
use sundog_types::{Pubkey, Sol};

const NAME_CHARS_MAX: usize = 64;
/// The options that `restart` and `add` have beyond those of the fault commands.
const CHANGE_OPTIONS: [&str; 5] = ["--rolling", "--defaults", "--binary", "--set", "--stake"];

/// A step that operates the cluster. The fields are the options of the command with the same name.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum Operation {
    /// Restarts one node with another build or settings, or all nodes in turn.
    Restart(Restart),
    /// Adds a node with a stake, a build or settings.
    Add {
        #[arg(long)]
        region: Option<Region>,
        #[arg(long, value_name = "SOL", value_parser = clap::value_parser!(u64).range(1..))]
        stake: Option<u64>,
        #[command(flatten)]
        setup: Setup,
    },
    /// Stops every node.
    Stop,
    /// Starts every node that is down.
    Start,
    Status {
        #[arg(long)]
        json: bool,
        #[arg(long, value_name = "SECONDS")]
        measure: Option<u16>,
    },
    Logs {
        #[arg(value_parser = notation::node)]
        node: usize,
        #[arg(long, short = 'n')]
        lines: Option<u16>,
    },
    Airdrop {
        #[arg(value_name = "SOL")]
        amount: Sol,
        address: Pubkey,
    },
    Client {
        #[arg(value_parser = notation::client)]
        name: String,
        #[arg(long)]
        region: Option<Region>,
    },
    Dashboard,
    SaveDashboard {
        #[arg(value_parser = plain_name, default_value = "localnet.html")]
        file: String,
        #[arg(long)]
        seconds: Option<u16>,
    },
    ExportSnapshot {
        #[arg(value_parser = plain_name)]
        file: String,
        #[arg(long)]
        programs: bool,
    },
    Save {
        #[arg(value_parser = plain_name)]
        name: String,
    },
    Restore {
        #[arg(value_parser = plain_name)]
        name: String,
    },
    SetIdentity {
        #[arg(value_parser = notation::node)]
        node: usize,
        identity: Identity,
        #[arg(long)]
        require_tower: bool,
        #[arg(long)]
        do_not_require_vote_history: bool,
    },
}

/// The options of `restart`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct Restart {
    /// `None` with `--rolling`.
    #[arg(value_parser = notation::node, required_unless_present = "rolling")]
    pub node: Option<usize>,
    #[arg(long, conflicts_with_all = ["node", "vote_without_tower"])]
    pub rolling: bool,
    #[arg(long)]
    pub vote_without_tower: bool,
    #[arg(long)]
    pub defaults: bool,
    #[command(flatten)]
    pub setup: Setup,
}

/// A node's own build and settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct Setup {
    #[arg(long, value_name = "NAME", value_parser = binary_name)]
    pub binary: Option<String>,
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_and_value)]
    pub settings: Vec<(String, String)>,
}

/// A keypair that `set-identity` gives to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    /// The one that this node was created with.
    Of(usize),
    /// A new one.
    Unstaked,
}

/// What a step has where the command line has a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reference<'a> {
    /// A build that the user names on the command line.
    Binary(&'a str),
    /// A file to write, in the report's directory.
    Output(&'a str),
    Identity(Identity),
}

/// Accepts a name that cannot leave a directory, or pass for an option.
fn plain_name(text: &str) -> Result<String, String> {
    let is_plain = text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter));
    if !is_plain || text.len() > NAME_CHARS_MAX {
        return Err(format!(
            "a scenario file holds no paths; use a name of up to {NAME_CHARS_MAX} letters, digits, `-`, `_` and `.`"
        ));
    }
    Ok(text.to_owned())
}

pub(crate) fn binary_name(text: &str) -> Result<String, String> {
    plain_name(text).map_err(|_| {
        "a scenario file cannot name a program; use a word such as `next`, and run it with --binary next=FILE"
            .to_owned()
    })
}

/// Splits `KEY=VALUE`.
///
/// # Errors
/// If there is no `=`.
pub fn key_and_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or("write KEY=VALUE, such as ledger-slots=512")?;
    Ok((key.to_owned(), value.to_owned()))
}

impl FromStr for Identity {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.eq_ignore_ascii_case("unstaked") {
            return Ok(Self::Unstaked);
        }
        notation::node(text).map(Self::Of).map_err(|_| {
            "a scenario file holds no keypairs; write `node-2` for that node's own identity, or `unstaked`".to_owned()
        })
    }
}

impl Restart {
    /// Whether it changes a node's build or settings.
    pub(crate) fn changes_setup(&self) -> bool {
        self.defaults || self.setup != Setup::default()
    }
}

impl Operation {
    /// Reads a line, unless it is another kind of step. `restart`, `add` and `stop` are also fault commands, and `start`
    /// and `stop` also apply to the user's command.
    pub(crate) fn read(line: &str) -> Option<Result<Self, Refusal>> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let is_change = |word: &&str| CHANGE_OPTIONS.contains(&word.split('=').next().unwrap_or_default());
        let is_meant = match *words.first()? {
            "restart" | "add" => words.iter().any(is_change),
            "start" | "stop" => words.len() == 1,
            name => Self::has_subcommand(name),
        };
        is_meant.then(|| Order::read(line))
    }

    /// Whether it only stops and starts nodes as they are, which the simulator can do too.
    pub(crate) fn is_portable(&self) -> bool {
        match self {
            Self::Restart(restart) => !restart.changes_setup(),
            Self::Stop | Self::Start => true,
            _ => false,
        }
    }

    /// Whether it leaves the nodes' processes and files alone.
    #[must_use]
    pub const fn is_remote(&self) -> bool {
        matches!(
            self,
            Self::Status { .. }
                | Self::Airdrop { .. }
                | Self::Dashboard
                | Self::SaveDashboard { .. }
                | Self::ExportSnapshot { .. }
        )
    }

    /// Whether it writes a file for the user.
    #[must_use]
    pub const fn has_output(&self) -> bool {
        matches!(self, Self::SaveDashboard { .. } | Self::ExportSnapshot { .. })
    }

    /// The build and settings that it gives to a node.
    #[must_use]
    pub const fn setup(&self) -> Option<&Setup> {
        match self {
            Self::Restart(Restart { setup, .. }) | Self::Add { setup, .. } => Some(setup),
            _ => None,
        }
    }

    /// The arguments of `sundog localnet` that carry it out.
    ///
    /// # Errors
    /// Those of `path_of`.
    pub fn arguments<E>(&self, path_of: impl Fn(Reference<'_>) -> Result<String, E>) -> Result<Vec<String>, E> {
        let mut line = Arguments::default();
        match self {
            Self::Restart(restart) => {
                line.word("restart");
                line.0.extend(restart.node.map(|node| node.to_string()));
                line.switch("rolling", restart.rolling);
                line.switch("vote-without-tower", restart.vote_without_tower);
                line.switch("defaults", restart.defaults)
            }
            Self::Add { region, stake, .. } => line.word("add").option("region", *region).option("stake", *stake),
            Self::Stop => line.word("stop"),
            Self::Start => line.word("start"),
            Self::Status { json, measure } => line.word("status").switch("json", *json).option("measure", *measure),
            Self::Logs { node, lines } => line.word("logs").word(node).option("lines", *lines),
            Self::Airdrop { amount, address } => line.word("airdrop").word(amount).word(address),
            Self::Client { name, region } => line.word("client").word(name).option("region", *region),
            Self::Dashboard => line.word("dashboard"),
            Self::SaveDashboard { file, seconds } => {
                line.word("save-dashboard").word(path_of(Reference::Output(file))?);
                line.option("seconds", *seconds)
            }
            Self::ExportSnapshot { file, programs } => {
                line.word("export-snapshot").word(path_of(Reference::Output(file))?);
                line.switch("programs", *programs)
            }
            Self::Save { name } => line.word("save").word(name),
            Self::Restore { name } => line.word("restore").word(name),
            Self::SetIdentity {
                node,
                identity,
                require_tower,
                do_not_require_vote_history,
            } => {
                line.word("set-identity").word(node);
                line.word(path_of(Reference::Identity(*identity))?);
                line.switch("require-tower", *require_tower);
                line.switch("do-not-require-vote-history", *do_not_require_vote_history)
            }
        };

        if let Some(Setup { binary, settings }) = self.setup() {
            let binary = binary.as_deref().map(|name| path_of(Reference::Binary(name)));
            line.option("binary", binary.transpose()?);
            for (key, value) in settings {
                line.word(format!("--set={key}={value}"));
            }
        }
        Ok(line.0)
    }
}

#[derive(Default)]
struct Arguments(Vec<String>);

impl Arguments {
    fn word(&mut self, word: impl ToString) -> &mut Self {
        self.0.push(word.to_string());
        self
    }

    fn switch(&mut self, name: &str, is_set: bool) -> &mut Self {
        self.0.extend(is_set.then(|| format!("--{name}")));
        self
    }

    fn option(&mut self, name: &str, value: Option<impl fmt::Display>) -> &mut Self {
        self.0.extend(value.map(|value| format!("--{name}={value}")));
        self
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arguments = self.arguments(|reference| {
            Ok::<_, fmt::Error>(match reference {
                Reference::Binary(name) | Reference::Output(name) => name.to_owned(),
                Reference::Identity(Identity::Of(node)) => format!("node-{node}"),
                Reference::Identity(Identity::Unstaked) => "unstaked".to_owned(),
            })
        })?;
        f.write_str(&arguments.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use crate::Action;

    #[test]
    fn every_operation_prints_as_it_was_read() {
        for line in [
            "restart --rolling",
            "restart 2 --vote-without-tower --defaults --binary=v1.2 --set=workers=1 --set=ledger-slots=512",
            "add --region=tokyo --stake=5 --binary=Next",
            "stop",
            "start",
            "status --json --measure=1",
            "logs 1 --lines=5",
            "airdrop 0.5 TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA",
            "client bot --region=tokyo",
            "dashboard",
            "save-dashboard halt.html --seconds=2",
            "export-snapshot accounts.json --programs",
            "save Before",
            "restore Before",
            "set-identity 3 node-2 --require-tower --do-not-require-vote-history",
            "set-identity 2 unstaked",
        ] {
            let action: Action = format!("sundog localnet {line}").parse().expect(line);
            assert!(matches!(action, Action::Operation(_)), "{line}");
            assert_eq!(action.to_string(), line);
        }
    }

    #[test]
    fn no_operation_takes_a_path() {
        for path in ["/bin/true", "./next", "../up", "a/b", "..", "~"] {
            for command in [
                "restart 1 --binary",
                "add --binary",
                "save-dashboard",
                "export-snapshot",
                "restore",
                "set-identity 1",
                "airdrop 1",
            ] {
                assert!(
                    format!("{command} {path}").parse::<Action>().is_err(),
                    "{command} {path}"
                );
            }
        }
    }
}
