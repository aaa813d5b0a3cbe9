//! `sundog validator`.

pub(crate) mod agave;
mod exit;
mod flags;
mod init;
mod log;
mod node_names;
mod ready;
mod restart_window;

use super::{monitor, set_identity::SetIdentityArgs};
use agave::Translation;
use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use exit::ExitArgs;
use flags::SettingFlags;
use log::Destination;
use restart_window::RestartWindowArgs;
use std::{
    net::{IpAddr, SocketAddr},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
};
use sundog_client::admin::{AdminClient, RpcService};
use sundog_console::Layout;
use sundog_net::sockets::PortTaken;
use sundog_os::{kernel::process, signals::ReopenSignal};
use sundog_shell::{
    log_names, logging,
    recording::Build,
    run::validator::{self, Ending, Options, Supervision, WhenStranded},
};
use sundog_startup::{bootstrap::entrypoints::Entrypoints, config::Settings};
use sundog_terminal::say;

/// How a validator tells its next run to rejoin. Unlike a flag, it replaces the value from an earlier restart.
const REJOIN_VARIABLE: &str = "_SUNDOG_REJOIN_VIA";

/// Arguments of `sundog validator`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog validator --identity id.json --ledger ledger --entrypoint HOST:8000
  sundog validator --print-config > validator.toml
  sundog validator --config validator.toml
  sundog validator --identity id.json --vote-account vote.json --genesis genesis.bin --ledger ledger")]
#[command(mut_args = |arg| if arg.get_id() == "ledger" { arg.short('l') } else { arg })]
pub(crate) struct ValidatorArgs {
    /// A TOML file with settings; flags and environment variables take precedence.
    #[arg(long, value_name = "FILE", env = "SUNDOG_CONFIG")]
    config: Option<PathBuf>,
    /// Print every setting with its description and its effective value from the file, environment and flags, then
    /// exit.
    #[arg(long)]
    print_config: bool,
    /// Write the log to this file instead of standard error. It is rotated at the size of --log-mib, and reopened on SIGUSR1
    /// or if it is moved.
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// Exit when standard input is closed. For nodes started by a supervisor.
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
    /// Create this file instead of restarting if no peer has the next block any more.
    #[arg(long, hide = true, value_name = "FILE")]
    stranded_file: Option<PathBuf>,
    /// Create this file before exiting because a port is taken.
    #[arg(long, hide = true, value_name = "FILE")]
    port_taken_file: Option<PathBuf>,
    /// Replace the ledger with a recent state first, from the peers at these gossip addresses.
    #[arg(long, hide = true, env = REJOIN_VARIABLE, value_delimiter = ',', value_name = "ADDRESS")]
    rejoin_via: Vec<SocketAddr>,
    /// The file that tells a pause from a stall.
    #[arg(long, hide = true, value_name = "FILE")]
    pause_file: Option<PathBuf>,
    /// Answer no app while this file exists.
    #[arg(long, hide = true, env = sundog_localnet::STARTING_VARIABLE, value_name = "FILE")]
    starting_file: Option<PathBuf>,
    /// Name the leaders in the log as this file of a localnet does.
    #[arg(long, hide = true, env = sundog_localnet::CLUSTER_VARIABLE, value_name = "FILE")]
    cluster_file: Option<PathBuf>,
    /// Serve gRPC on this address instead of JSON-RPC's.
    #[arg(long, hide = true, value_name = "IP")]
    grpc_bind_address: Option<IpAddr>,
    /// Serve confirmed state at `processed`.
    #[arg(long, hide = true)]
    hide_forks: bool,
    /// Sign airdrops that the faucet cannot pay, too.
    #[arg(long, hide = true)]
    sign_any_airdrop: bool,
    /// Also serve JSON-RPC on the metrics port.
    #[arg(long, hide = true)]
    supervisor_rpc: bool,
    /// Fault rules to apply from startup, as JSON.
    #[arg(long, hide = true, value_name = "JSON")]
    fault_rules: Option<String>,
    /// A flag that only Agave has, as it was set aside under the name `agave-validator`.
    #[arg(long, hide = true, value_name = "NAME[=VALUE]")]
    agave_flag: Vec<String>,
    /// A command that only Agave has, as it was set aside.
    #[arg(long, hide = true, value_name = "NAME")]
    agave_command: Option<String>,
    #[command(flatten)]
    flags: SettingFlags,
    #[command(subcommand)]
    command: Option<Verb>,
}

#[derive(Subcommand)]
enum Verb {
    /// Prepare the ledger directory for a first start, and exit.
    ///
    /// It takes the settings of a start, which come before it. It fetches the genesis, and a recent state if the settings
    /// allow one.
    #[command(after_help = "Examples:
  sundog validator --identity id.json --ledger ledger --entrypoint HOST:8000 init")]
    Init,
    #[command(flatten)]
    Control(Control),
}

#[derive(Subcommand)]
enum Control {
    /// Change the identity of the running validator.
    ///
    /// The validator is found by its ledger directory. It keeps its vote account and
    /// authorized voters, and votes only while the vote account names its identity.
    #[command(after_help = "Examples:
  sundog validator --ledger ledger set-identity unstaked.json
  sundog validator set-identity -l ledger --require-tower staked.json")]
    SetIdentity {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        args: SetIdentityArgs,
    },
    /// Wait for a good time to restart the running validator.
    ///
    /// That is when it is healthy, does not lead soon, and has just taken a snapshot. A nonzero exit status means that
    /// this is not a good time.
    #[command(after_help = "Examples:
  sundog validator -l ledger wait-for-restart-window --min-idle-time 2")]
    WaitForRestartWindow {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        args: RestartWindowArgs,
    },
    /// Stop the running validator at its next restart window.
    #[command(after_help = "Examples:
  sundog validator -l ledger exit --force")]
    Exit {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        args: ExitArgs,
    },
    /// Check that the running validator follows its cluster.
    ///
    /// It prints what `/ready` says. A nonzero exit status means that the validator should get no requests.
    #[command(after_help = "Examples:
  sundog validator -l ledger ready")]
    Ready {
        #[command(flatten)]
        target: Target,
    },
    /// Watch the running validator in the terminal.
    #[command(after_help = "Examples:
  sundog validator -l ledger monitor")]
    Monitor {
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Args)]
struct Target {
    /// The validator's ledger directory. Default: the one in its settings.
    #[arg(long, short, value_name = "DIR")]
    ledger: Option<PathBuf>,
}

impl Control {
    fn run(self, configured_ledger: Option<PathBuf>) -> anyhow::Result<()> {
        let ledger = |target: Target| {
            target
                .ledger
                .or(configured_ledger)
                .context("pass the validator's ledger directory with --ledger")
        };
        match self {
            Self::SetIdentity { target, args } => args.apply_to_ledger(&ledger(target)?).map(say),
            Self::WaitForRestartWindow { target, args } => args.wait(rpc_service(&ledger(target)?)?),
            Self::Exit { target, args } => {
                let ledger = ledger(target)?;
                args.run(&ledger, || rpc_service(&ledger))
            }
            Self::Ready { target } => ready::run(rpc_service(&ledger(target)?)?),
            Self::Monitor { target } => watch(&ledger(target)?),
        }
    }
}

/// Shows the validator until it stops, since another node may get its port then.
fn watch(ledger: &Path) -> anyhow::Result<()> {
    let address = rpc_service(ledger)?.address;
    let pid = AdminClient::connect(&node_ledger(ledger))?.pid;
    let check = || {
        // A process id means nothing outside the validator's container.
        let is_there = process::is_running(pid) || rpc_service(ledger).is_ok_and(|now| now.address == address);
        ensure!(is_there, "the validator in {} has stopped", ledger.display());
        Ok(())
    };
    monitor::watch_node(address, &check)
}

/// Scripts pass the test validator's directory, where node 0 stands for the whole localnet.
fn node_ledger(given: &Path) -> PathBuf {
    let localnet = Layout::new(given);
    if localnet.plan().exists() {
        localnet.of_node(0, "ledger")
    } else {
        given.to_owned()
    }
}

fn rpc_service(ledger: &Path) -> anyhow::Result<RpcService> {
    Ok(AdminClient::connect(&node_ledger(ledger))?.service)
}

/// Runs the validator until it is told to stop.
///
/// # Errors
/// If the settings, the ledger, the genesis or a port cannot be used.
pub(crate) fn run(args: ValidatorArgs, version: &str) -> anyhow::Result<()> {
    if let Some(name) = &args.agave_command {
        return Err(agave::missing_command(name));
    }
    let (control, only_prepares) = match args.command {
        Some(Verb::Control(control)) => (Some(control), false),
        verb => (None, verb.is_some()),
    };
    ensure!(
        control.is_none() || args.flags.given.iter().all(|id| id == "ledger" || id == "config"),
        "only --ledger and --config can come before a command such as set-identity; its own options follow it"
    );
    let file = args
        .config
        .as_deref()
        .map(Settings::read)
        .transpose()?
        .unwrap_or_default();
    let given = args.flags.settings.over(file);
    if let Some(command) = control {
        if !args.agave_flag.is_empty() {
            agave::warn("Agave's flags before a command have no effect; they only apply when the validator starts");
        }
        return command.run(given.ledger.or_else(agave::default_ledger));
    }

    logging::set_format(given.log_format());
    let is_agave = agave::is_standing_in() || !args.agave_flag.is_empty();
    let Translation {
        settings,
        notices,
        log,
        log_mib,
    } = if is_agave {
        Translation::new(&args.agave_flag, given)?
    } else {
        Translation::unchanged(given)
    };
    for notice in &notices {
        agave::warn(notice);
    }

    let settings = with_sole_shred_limit(settings).with_fixed_defaults();
    if args.print_config {
        let text = settings.with_preferred_ports().documented();
        say(text
            .context("a setting is too large for TOML; use a smaller number")?
            .trim_end());
        return Ok(());
    }

    // logrotate may signal every validator on a host, whether it has a log file or not.
    ReopenSignal::listen().context("cannot listen for signals")?;
    logging::log_to_stderr(logging::VALIDATOR_FILTER);

    let mut settings = settings.validate()?;
    let mut entrypoints = Entrypoints::new(&settings);
    entrypoints.resolve_for_start(&mut settings)?;
    // Only now can the names' addresses be checked.
    let mut settings = settings.validate()?;
    agave::accept_genesis(&mut settings)?;

    sundog_os::kernel::memory::share_arenas();
    sundog_os::kernel::memory::keep_freed_blocks();
    // The log is redirected only here, so that errors in the settings are printed where the command was given.
    if let Some(warning) = args.log.map_or(log, Destination::File).open(&settings, log_mib)? {
        agave::warn(&warning);
    }

    if only_prepares {
        return init::run(&settings);
    }
    if let Some(file) = args.cluster_file {
        log_names::set_lookup(node_names::lookup(file));
    }

    let supervision = Supervision {
        stop_with_stdin: args.stop_with_stdin,
        fault_rules: args.fault_rules,
    };
    let options = Options {
        when_stranded: args.stranded_file.map_or(WhenStranded::End, WhenStranded::Report),
        rejoin_via: args.rejoin_via,
        pause_file: args.pause_file,
        starting_file: args.starting_file,
        hides_forks: args.hide_forks,
        has_supervisor_rpc: args.supervisor_rpc,
        entrypoints,
        build: Build(version.to_owned()),
        signs_any_airdrop: args.sign_any_airdrop,
    };
    settings.grpc_bind_address = args.grpc_bind_address.or(settings.grpc_bind_address);

    // Once another build has replaced the file, the system reports a path that does not exist.
    let program = std::env::current_exe();
    let ending = validator::run(&settings, &supervision, &options);
    if let Some(file) = args
        .port_taken_file
        .filter(|_| ending.as_ref().is_err_and(anyhow::Error::is::<PortTaken>))
    {
        // Without the file, the supervisor reports the error instead of trying other ports.
        let _ = std::fs::File::create(file);
    }
    if let Ending::Stranded(peers) = ending? {
        let error = program.map_or_else(|error| error, |program| restart_to_rejoin(program, &peers));
        return Err(error)
            .context("cannot restart to fetch a recent state; run `sundog ledger renew`, and start again");
    }
    Ok(())
}

/// Runs the same command again in this process, so that its parent notices nothing. Returns only if that fails.
fn restart_to_rejoin(program: PathBuf, peers: &[SocketAddr]) -> std::io::Error {
    let mut words = std::env::args_os();
    let peers = Vec::from_iter(peers.iter().map(SocketAddr::to_string)).join(",");
    std::process::Command::new(program)
        .arg0(words.next().unwrap_or_default())
        .args(words)
        .env(REJOIN_VARIABLE, peers)
        .exec()
}

/// As in Agave, a limit on shreds is the only one, unless the operator has set others too.
fn with_sole_shred_limit(mut settings: Settings) -> Settings {
    if settings.limit_ledger_size.is_some() {
        settings.ledger_mib.get_or_insert(u32::MAX);
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_on_shreds_replaces_only_the_default_size() {
        let limits = |limit_ledger_size, ledger_slots| {
            let settings = with_sole_shred_limit(Settings {
                limit_ledger_size,
                ledger_slots,
                ..Settings::default()
            });
            (settings.ledger_slots, settings.ledger_mib())
        };
        assert_eq!(limits(None, None), (None, 32_768));
        assert_eq!(limits(Some(500_000_000), None), (None, u32::MAX));
        assert_eq!(limits(Some(500_000_000), Some(900)), (Some(900), u32::MAX));
    }
}
