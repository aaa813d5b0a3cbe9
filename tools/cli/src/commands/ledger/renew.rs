//! `sundog ledger renew`.

use clap::Args;
use std::path::PathBuf;
use sundog_storage::ledger_files::renew::renew;
use sundog_terminal::{progress, say};

/// Arguments of `sundog ledger renew`.
#[derive(Args)]
#[command(
    after_help = "The node's identity and tower file stay in place, so it still honors its lockouts. Start the node
again afterward. If its peers no longer have the oldest blocks, copy the ledger of another stopped node with --from.

Examples:
  sundog ledger renew localnet/node-2/ledger
  sundog ledger renew localnet/node-2/ledger --from localnet/node-1/ledger"
)]
pub(crate) struct RenewArgs {
    /// The ledger directory of a stopped node.
    ledger: PathBuf,
    /// Copy this ledger instead of fetching from peers. Its node must also be stopped.
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
}

pub(crate) fn run(args: &RenewArgs) -> anyhow::Result<()> {
    let aside = progress::during("renewing the ledger", || renew(&args.ledger, args.from.as_deref()))?;
    let then = match &args.from {
        Some(from) => format!("the ledger is now a copy of {}", from.display()),
        None => "it will fetch everything from its peers".to_owned(),
    };
    say(format_args!(
        "the old files are in {}; start the node again: {then}",
        aside.display()
    ));
    say("remove that directory once the node has caught up");
    Ok(())
}
