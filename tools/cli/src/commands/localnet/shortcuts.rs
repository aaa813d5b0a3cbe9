//! The localnet's commands that also exist at the top level: `sundog status` and `sundog airdrop`.

use super::Verb;
use crate::commands::{airdrop::AirdropArgs, status::StatusArgs};
use clap::Args;
use std::path::{Path, PathBuf};
use sundog_localnet::directory::search;

/// Arguments of `sundog status`.
#[derive(Args)]
pub(crate) struct Status {
    #[command(flatten)]
    args: StatusArgs,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

/// Arguments of `sundog airdrop`.
#[derive(Args)]
pub(crate) struct Airdrop {
    #[command(flatten)]
    args: AirdropArgs,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

/// Runs `sundog status`.
pub(crate) fn status(Status { args, dir }: Status) -> anyhow::Result<()> {
    run(&Verb::Status(args), dir.as_deref())
}

/// Runs `sundog airdrop`.
pub(crate) fn airdrop(Airdrop { args, dir }: Airdrop) -> anyhow::Result<()> {
    run(&Verb::Airdrop(args), dir.as_deref())
}

fn run(verb: &Verb, dir: Option<&Path>) -> anyhow::Result<()> {
    super::control(verb, dir, search::nearest)
}
