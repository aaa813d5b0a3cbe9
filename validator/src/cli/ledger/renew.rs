//! `sundog ledger renew`.

use clap::Args;
use std::path::PathBuf;
use sundog_storage::ledger_files::renew::renew;
use sundog_terminal::say;

/// Arguments of `sundog ledger renew`.
#[derive(Args)]
#[command(after_help = "The node's identity and its tower file stay where they are: it keeps its promises.

Examples:
  sundog ledger renew localnet/node-2/ledger
  sundog localnet restart 2

  When the peers no longer have the oldest blocks, with the ledger of a node that is stopped:
  sundog ledger renew localnet/node-2/ledger --from localnet/node-1/ledger")]
pub struct RenewArgs {
    /// The ledger directory of a stopped node.
    ledger: PathBuf,
    /// Copy the ledger of this node, which must be stopped too, instead of fetching it from the peers.
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
}

pub fn run(args: &RenewArgs) -> anyhow::Result<()> {
    let aside = renew(&args.ledger, args.from.as_deref())?;
    let then = match &args.from {
        Some(from) => format!("a copy of {} is in its place", from.display()),
        None => "its node fetches everything from its peers".to_owned(),
    };
    say(format_args!("the old files are in {}; start the node again: {then}", aside.display()));
    say("remove that directory once the node has caught up");
    Ok(())
}
