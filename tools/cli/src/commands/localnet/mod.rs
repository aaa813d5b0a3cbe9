//! `sundog localnet` and its subcommands.

mod activation;
mod cheats;
mod dashboard;
mod hard_fork;
mod node_order;
mod restart;
mod setup;
pub(crate) mod shortcuts;
mod start;

use super::{
    airdrop::{self, AirdropArgs},
    set_identity::SetIdentityArgs,
    status::{self, diagnosis},
};
use anyhow::Context as _;
use clap::{Args, Subcommand};
use node_order::NodeOrder;
use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
};
use sundog_console::{
    Layout,
    cluster::Cluster,
    control::{self, Request},
    events::{self, Problem},
    orders,
};
use sundog_faults::{Order, Region};
use sundog_localnet::{
    Ledgers, StartArgs,
    directory::{
        self, saves,
        search::{self, USUAL_DIR},
    },
    embedded::stand_in,
    flags::{Persona, environment::Environment, no_op, test_validator},
    staking,
};
use sundog_scenario::Cheating;
use sundog_storage::log_file::LogFile;
use sundog_terminal::{
    invocation::{self, Invocation},
    progress, say, tell,
};

/// Maximum number of lines of a log that are printed.
const LINES_MAX: usize = 10_000;
/// How long `start` waits for the nodes, unless `--wait` gives another time.
const START_SECONDS: u64 = 60;

/// Arguments of `sundog localnet`.
#[derive(Args)]
#[command(version, subcommand_precedence_over_arg = true)]
#[command(after_help = "\
Without a command, the localnet runs in this terminal until Ctrl-C. An existing localnet in DIR resumes with its original
settings and accounts, and names any flag that it leaves out. If a node exits, the others keep running. Scripts can use
this command in place of `solana-test-validator`: it accepts the same flags, and reports the ones that have no effect.

Examples:
  sundog localnet                  (run in this terminal until Ctrl-C)
  sundog localnet start --instant --reset --bpf-program ADDRESS program.so
  sundog localnet lag 2 20 --for 30s
  sundog localnet --validators 4 --fast --reset
  sundog localnet --regions frankfurt,virginia,tokyo
  sundog localnet start --rpc-port 0 --dir OTHER    (a second cluster beside the first)
  sundog localnet --validators 4 --agave ~/agave/bin=2    (two validators of each client)
  (trap 'sundog localnet stop' EXIT; sundog localnet start && npm test)")]
pub(crate) struct LocalnetArgs {
    #[command(flatten)]
    pub(crate) options: StartArgs,
    #[command(subcommand)]
    verb: Option<Verb>,
}

/// What to do with a running cluster.
#[derive(Subcommand)]
enum Verb {
    /// Start in the background, and return once it is ready.
    ///
    /// It takes the options of `sundog localnet`. If the localnet is already running, it fails only if those options
    /// ask for something else.
    Start,
    /// Show the cluster's health, and how to fix a problem.
    ///
    /// The cluster is healthy, degraded or halted. A table lists each node's slots, peers, memory, CPU and disk.
    Status(status::StatusArgs),
    /// Send SOL from the faucet to a wallet.
    Airdrop(AirdropArgs),
    /// Open the dashboard in a browser.
    ///
    /// It prints the dashboard's URL, with the token that enables its controls. Without a terminal, it opens nothing.
    Dashboard,
    /// Save the dashboard's last few minutes as an HTML file.
    ///
    /// The file opens in a browser, without a localnet.
    SaveDashboard(dashboard::RecordArgs),
    /// Print a node's log.
    Logs {
        /// Which node: 2 or node-2.
        #[arg(value_parser = sundog_faults::notation::node)]
        node: usize,
        /// Number of lines to print from the end of the log.
        #[arg(long, short = 'n', default_value_t = 40)]
        lines: usize,
    },
    /// Save the state of all nodes under a name, until the next --reset.
    Save {
        /// A name of letters, digits, `-` and `_`.
        #[arg(value_parser = saves::name)]
        name: String,
    },
    /// Roll all nodes back to a saved state, on the same ports.
    Restore {
        /// The name that was given to `save`.
        #[arg(value_parser = saves::name)]
        name: String,
    },
    /// Give a running node another identity, to rehearse a failover.
    ///
    /// The identity's vote account moves with it, but you copy the tower. The node stores the keypair in its ledger
    /// directory, and restarts with it.
    #[command(after_help = "Examples:
  sundog localnet set-identity 2 unstaked.json
  cp localnet/node-2/ledger/tower-* localnet/node-3/ledger
  sundog localnet set-identity 3 --require-tower localnet/node-2/identity.json")]
    SetIdentity {
        /// Which node: 2 or node-2.
        #[arg(value_parser = sundog_faults::notation::node)]
        node: usize,
        #[command(flatten)]
        args: SetIdentityArgs,
    },
    /// Give a client a place in the network: ports of its own for each node's RPC and TPU.
    ///
    /// Point the client at one of the RPC URLs that this prints. Its traffic then has the delay of its region, and the
    /// faults that `link NAME NODE` sets. cluster.json lists its addresses until the localnet stops.
    #[command(after_help = "Examples:
  sundog localnet client bot --region tokyo
  sundog localnet link bot 2 --delay 120 --loss 5")]
    Client {
        /// A name for it, such as bot.
        #[arg(value_parser = sundog_faults::notation::client)]
        name: String,
        /// The client's region, on a localnet with --regions.
        #[arg(long)]
        region: Option<Region>,
    },
    #[command(flatten)]
    Order(NodeOrder),
    #[command(flatten)]
    Cheat(Cheating),
    /// Cheatcode: write the chain's accounts to a file that --snapshot loads.
    ExportSnapshot(cheats::ExportArgs),
}

/// Runs `sundog localnet`.
pub(crate) fn run(LocalnetArgs { options: args, verb }: &LocalnetArgs, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    let is_start = matches!(verb, Some(Verb::Start));
    let default_dir = args.persona.default_dir();
    if stand_in::is_active() {
        let ledger = invocation::meant(args.dir.as_deref().unwrap_or(default_dir));
        return match verb {
            None | Some(Verb::Start) => stand_in::start(args, Some(&ledger), is_start),
            Some(Verb::Order(NodeOrder::StopAll)) => stand_in::stop(Some(&ledger), None),
            Some(_) => anyhow::bail!("under `sundog test`, a suite can only start and stop its validator"),
        };
    }

    if let Some(verb) = verb.as_ref().filter(|_| !is_start) {
        no_op::beside_command(&args.given).into_iter().for_each(tell);
        let nearest = || {
            if args.persona == Persona::TestValidator {
                search::nearest_of(&[default_dir])
            } else {
                search::nearest()
            }
        };
        return control(verb, args.dir.as_deref(), nearest);
    }

    let environment = Environment::of_this_process();
    let done = match args.wait.or(is_start.then_some(START_SECONDS)) {
        Some(seconds) if !args.awaited => start::run(args, &environment, seconds),
        _ => sundog_localnet::start(args.clone(), &environment, ledgers),
    };
    done.map_err(|error| {
        args.persona
            .respell(Problem::of(&error))
            .reworded(&args.invocation())
            .into()
    })
}

/// Runs a command on the localnet in `dir`, or else on the `nearest` one.
fn control(verb: &Verb, dir: Option<&Path>, nearest: impl FnOnce() -> PathBuf) -> anyhow::Result<()> {
    if dir.is_some() && matches!(verb, Verb::Airdrop(args) if args.url.is_some()) {
        tell(events::warning(&Problem::ignored("--dir", " has no effect with --url")));
    }
    let layout = Layout::new(&dir.map_or_else(nearest, invocation::meant));
    // Hints must name a localnet that was found elsewhere, because a start would not find it.
    let usual = if test_validator::is_called_as_test_validator() {
        test_validator::DIR
    } else {
        USUAL_DIR
    };
    let elsewhere = (layout.dir != Path::new(usual)).then_some(layout.dir.as_path());
    let called = Invocation::of_this_process().in_directory(dir.or(elsewhere));
    verb.run(&layout, &called)
        .map_err(|error| Problem::of(&error).reworded(&called).into())
}

impl Verb {
    /// The command's name, if it reads a node's files or would warn before a console can refuse it.
    fn needs_processes(&self) -> Option<String> {
        match self {
            Self::Logs { .. } => Some("logs".to_owned()),
            Self::Client { .. } => Some("client".to_owned()),
            Self::SetIdentity { .. } => Some("set-identity".to_owned()),
            Self::Order(NodeOrder::Add { .. }) => Some("add".to_owned()),
            Self::Order(NodeOrder::Restart { .. }) => Some("restart".to_owned()),
            Self::Order(NodeOrder::Order(Order { verb, .. })) => {
                orders::needs_processes(verb).then(|| verb.to_string())
            }
            _ => None,
        }
    }

    fn run(&self, layout: &Layout, called: &Invocation) -> anyhow::Result<()> {
        let ask = |step: String, request: Request| {
            let response = progress::during(step, || control::ask(layout, &request))?;
            say(called.reworded(&response));
            Ok(())
        };
        if let Some(command) = self.needs_processes().filter(|_| control::is_console(layout)) {
            anyhow::bail!(orders::engine_owns_processes(command));
        }

        if matches!(self, Self::Cheat(_) | Self::ExportSnapshot(_)) && control::is_console(layout) {
            let has_cheatcodes = Cluster::read(&layout.cluster())?.chain.has("cheatcodes");
            anyhow::ensure!(
                has_cheatcodes,
                "cheatcodes need a chain from `sundog genesis --cheatcodes`"
            );
        }

        match self {
            Self::Start => unreachable!("`start` needs no running localnet"),
            Self::Status(args) => status::run(layout, called, args),
            Self::Airdrop(args) => airdrop::run(layout, args),
            Self::Dashboard => dashboard::open(layout),
            Self::SaveDashboard(args) => dashboard::record(layout, args),
            Self::Logs { node, lines } => logs(layout, *node, *lines),
            Self::Save { name } => ask(format!("saving {name}"), Request::Save { name: name.clone() }),
            Self::Restore { name } => ask(format!("restoring {name}"), Request::Restore { name: name.clone() }),
            Self::Client { name, region } => {
                let request = Request::PlaceClient {
                    name: name.clone(),
                    region: *region,
                };
                ask(format!("opening the ports of {name}"), request)
            }
            Self::SetIdentity { node, args } => args.apply_to_node(layout, *node).map(say),
            Self::Order(NodeOrder::Add { sol, region, setup }) => add(layout, called, *sol, *region, setup),
            Self::Order(NodeOrder::Restart {
                node,
                vote_without_tower,
                resets,
                setup,
            }) => {
                // Without a localnet, this says so before any option is judged.
                Cluster::read(&layout.cluster())?;
                let change = setup.change(layout, *resets)?;
                let Some(node) = node else {
                    return restart::rolling(layout, called, &change);
                };
                restart::one(layout, *node, *vote_without_tower, &change).map(|done| say(called.reworded(&done)))
            }
            Self::Order(NodeOrder::StopAll) => {
                ask("stopping the nodes".to_owned(), Request::Down)?;
                if let Some(notice) = directory::ledger_notice(layout) {
                    say(called.reworded(&notice));
                }
                Ok(())
            }
            Self::Order(NodeOrder::Order(Order {
                verb: sundog_faults::FaultCommand::HardFork(order),
                ..
            })) => hard_fork::ask(layout, called, *order),
            Self::Order(NodeOrder::Order(order)) => {
                if let Some(warning) = diagnosis::warning(layout, &order.verb) {
                    tell(called.reworded(&warning));
                }
                ask(
                    order.to_string(),
                    Request::Order {
                        line: order.to_string(),
                    },
                )
            }
            Self::Cheat(Cheating::ActivateFeature(request)) => activation::run(layout, called, request),
            Self::Cheat(cheating) => cheats::run(layout, cheating),
            Self::ExportSnapshot(args) => cheats::export(layout, args),
        }
    }
}

/// Adds a node with a stake, a build or settings.
fn add(
    layout: &Layout,
    called: &Invocation,
    sol: Option<u64>,
    region: Option<Region>,
    setup: &setup::SetupArgs,
) -> anyhow::Result<()> {
    Cluster::read(&layout.cluster())?;
    let change = setup.change(layout, false)?;
    if let Some(sol) = sol {
        return staking::add(layout, called, sol, region, change);
    }

    let request = Request::AddWith {
        sol: None,
        region,
        change,
    };
    let node: usize = progress::during("adding a node", || control::ask(layout, &request))?.parse()?;
    let rpc = &Cluster::read(&layout.cluster())?.nodes[node].rpc;
    say(format_args!(
        "node-{node} was added as an unstaked node; its RPC is {rpc}"
    ));
    Ok(())
}

/// Prints the last lines of a node's log.
fn logs(layout: &Layout, node: usize, lines: usize) -> anyhow::Result<()> {
    let path = layout.of_node(node, "validator.log");
    let log = LogFile::new(&path).lines();
    let log = log.with_context(|| {
        format!(
            "{} does not exist; `sundog localnet status` lists the nodes",
            path.display()
        )
    })?;
    let lines = lines.min(LINES_MAX);
    let mut last = VecDeque::with_capacity(lines + 1);
    for line in log {
        last.push_back(line);
        last.drain(..last.len().saturating_sub(lines));
    }
    last.into_iter().for_each(say);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verb(line: &str) -> Result<Option<Verb>, clap::Error> {
        invocation::parse::<LocalnetArgs>(line.split(' ')).map(|args| args.verb)
    }

    #[test]
    fn stop_means_the_whole_localnet_only_without_a_node() {
        assert!(matches!(
            verb("stop --dir other"),
            Ok(Some(Verb::Order(NodeOrder::StopAll)))
        ));
        for line in ["stop 0", "stop 2 --for 3 slots"] {
            let Ok(Some(Verb::Order(NodeOrder::Order(order)))) = verb(line) else {
                panic!("{line}")
            };
            assert_eq!(order.to_string(), line);
        }
        assert!(verb("stop --for 3s").is_err() && verb("kill").is_err() && verb("stop ").is_err());
    }

    #[test]
    fn start_flags_before_a_command_are_named() {
        let args = |line: &str| invocation::parse::<LocalnetArgs>(line.split(' ')).expect(line).options;
        assert_eq!(no_op::beside_command(&args("--dir other status").given), None);
        assert_eq!(no_op::beside_command(&args("logs 0 -n 5 --dir other").given), None);
        let said = no_op::beside_command(&args("--reset --alpenglow restart 0").given).expect("a warning");
        assert!(said.contains("ignored: --alpenglow, --reset;"), "{said}");
    }

    #[test]
    fn every_command_is_also_a_step_of_a_scenario() {
        for command in Verb::augment_subcommands(clap::Command::new("")).get_subcommands() {
            // A step may complain about missing arguments, but it must know the command.
            let refusal = command.get_name().parse::<sundog_scenario::Action>().err();
            assert!(
                refusal.is_none_or(|why| !why.0.contains("does not start with a command")),
                "{command}"
            );
        }
    }
}
