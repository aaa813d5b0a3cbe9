//! `sundog surfpool`: stands in for Surfpool, which `anchor test` starts by default.

mod database;
mod ignored;
mod start;
#[cfg(test)]
mod tests;
mod unknown_flags;

pub(crate) use unknown_flags::set_aside_unknown_flags;

use super::localnet::{self, LocalnetArgs};
use anyhow::anyhow;
use clap::{Args, Subcommand};
use start::Start;
use std::path::{Path, PathBuf};
use sundog_console::{Layout, cluster::Cluster, control, workspace};
use sundog_localnet::{Ledgers, embedded::stand_in, flags::Persona};
use sundog_terminal::{
    invocation::{self, Invocation},
    tell,
};

/// The name under which Anchor looks for it.
pub(crate) const NAME: &str = stand_in::SURFPOOL;

/// Arguments of `sundog surfpool`.
#[derive(Args)]
#[command(
    version,
    after_help = "Example:
  sundog surfpool start --offline"
)]
pub(crate) struct SurfpoolArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Start a new localnet with cheatcodes, and load the Anchor workspace's programs.
    #[command(alias = "simnet")]
    Start(Box<Start>),
    /// Stop the localnet that `start` started in this workspace.
    Stop {
        /// Its JSON-RPC port, if several are running.
        #[arg(long, short)]
        port: Option<u16>,
    },
}

/// The directory of the localnet on a port: the usual one, unless a localnet on another port is running there.
fn directory(root: &Path, port: u16) -> PathBuf {
    let usual = Layout::new(&workspace::localnet_dir(root));
    let second = Layout::new(&usual.dir.with_file_name(format!("sundog-{port}")));
    let has_other_port = |cluster: Cluster| {
        cluster
            .nodes
            .first()
            .is_some_and(|node| !node.rpc.ends_with(&format!(":{port}")))
    };
    let is_taken = port != 0 && Cluster::read(&usual.cluster()).is_ok_and(has_other_port) && control::answers(&usual);
    if is_taken || control::answers(&second) {
        second.dir
    } else {
        usual.dir
    }
}

fn localnet_args(flags: &[String]) -> anyhow::Result<LocalnetArgs> {
    let mut args: LocalnetArgs = invocation::parse(flags).map_err(|error| {
        anyhow!(
            "{}",
            error
                .to_string()
                .trim_start_matches("error: ")
                .lines()
                .next()
                .unwrap_or_default()
        )
    })?;
    args.options.persona = Persona::Surfpool;
    Ok(args)
}

/// Runs `sundog surfpool`.
pub(crate) fn run(args: &SurfpoolArgs, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    let root = workspace::root();
    let localnet = match &args.verb {
        Verb::Start(start) if stand_in::is_active() => {
            let mut line = start.translate(&root, &workspace::localnet_dir(&root))?;
            line.notices.iter().for_each(tell);
            // The runner chooses the slot time unless the suite did.
            line.flags
                .retain(|flag| start.slot_time.is_some() || !flag.starts_with("--slot-ms="));
            return stand_in::start(&localnet_args(&line.flags)?.options, None, false);
        }
        Verb::Stop { port } if stand_in::is_active() => return stand_in::stop(None, *port),
        Verb::Start(start) => {
            let directory = directory(&root, start.port);
            let line = start.translate(&root, &directory)?;
            let kept = start.database.directory()?;
            database::select(&directory, kept.as_deref())?;
            if !start.is_waiting() {
                let called = Invocation::of_this_process().in_directory(Some(&directory));
                line.notices.iter().for_each(|notice| tell(called.reworded(notice)));
            }
            let mut localnet = localnet_args(&line.flags)?;
            localnet.options.discards_chain = kept.is_none();
            localnet
        }
        Verb::Stop { port } => {
            let directory = directory(&root, port.unwrap_or(0));
            localnet_args(&[format!("--dir={}", directory.display()), "stop".to_owned()])?
        }
    };
    localnet::run(&localnet, ledgers)
}
