//! `sundog validator`.

use super::entrypoints::UnresolvedSettings;
use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use std::path::PathBuf;
use sundog_cluster::SetIdentityArgs;
use sundog_shell::{
    config::{self, Settings},
    run::validator::{self, Supervision},
};
use sundog_storage::log_file::LogFile;
use sundog_terminal::say;

/// Arguments of `sundog validator`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog validator --identity id.json --ledger ledger --entrypoint HOST:8000
  sundog validator --print-config > validator.toml
  sundog validator --config validator.toml
  sundog validator --identity id.json --vote-account vote.json --genesis genesis.bin --ledger ledger")]
pub struct ValidatorArgs {
    /// A TOML file with settings; flags and environment variables take precedence.
    #[arg(long, value_name = "FILE", env = "SUNDOG_CONFIG")]
    config: Option<PathBuf>,
    /// Print every setting with its description and its effective value from the file, environment and flags, then
    /// exit.
    #[arg(long)]
    print_config: bool,
    /// Write the log to this file instead of standard error. At 32 MiB it is rotated to FILE.1, replacing the previous
    /// one.
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// Exit when standard input is closed. For nodes started by a supervisor.
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
    /// Fault rules to apply from startup, as JSON.
    #[arg(long, hide = true, value_name = "JSON")]
    fault_rules: Option<String>,
    #[command(flatten)]
    settings: UnresolvedSettings,
    #[command(subcommand)]
    command: Option<Control>,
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
        /// The validator's ledger directory. Default: the one in its settings.
        #[arg(long, short, value_name = "DIR")]
        ledger: Option<PathBuf>,
        #[command(flatten)]
        args: SetIdentityArgs,
    },
}

/// Runs the validator until it is told to stop.
///
/// # Errors
/// If the settings, the ledger, the genesis or a port cannot be used.
pub fn run(args: ValidatorArgs) -> anyhow::Result<()> {
    ensure!(
        args.command.is_none() || args.settings.given.iter().all(|id| id == "ledger" || id == "config"),
        "only --ledger and --config can come before set-identity; its keypair and options follow it"
    );
    let file = args.config.as_deref().map(Settings::read).transpose()?.unwrap_or_default();
    let settings = args.settings.resolve()?.over(file).with_fixed_defaults();
    if let Some(Control::SetIdentity { ledger, args }) = args.command {
        let ledger = ledger.or(settings.ledger).context("pass the validator's ledger directory with --ledger")?;
        return args.apply_to_ledger(&ledger).map(say);
    }
    if args.print_config {
        let printed = config::documented(&settings.with_preferred_ports())
            .context("a setting is too large for TOML; use a smaller number")?;
        say(printed.trim_end());
        return Ok(());
    }
    let settings = settings.validate()?;
    sundog_platform::kernel::memory::share_arenas();
    sundog_platform::kernel::memory::keep_freed_blocks();
    // The log is redirected only here, so that errors in the settings are printed where the command was given.
    if let Some(log) = &args.log {
        LogFile::new(log).take_stderr()?;
    }
    let supervision = Supervision { stop_with_stdin: args.stop_with_stdin, fault_rules: args.fault_rules };
    validator::run(&settings, &supervision)
}
