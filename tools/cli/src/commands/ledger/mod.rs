//! `sundog ledger`: shows people what a node's ledger holds.
//!
//! A running node keeps its ledger directory locked and is asked over HTTP; that of a stopped node is read directly.

mod contents;
mod destake;
mod diff;
mod picture;
mod recovery;
mod renew;
pub(crate) mod restart;
mod stopped;
mod verify;

use crate::query::{member::Member, slots::SlotReader};
use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use std::{collections::BTreeMap, path::Path, sync::Arc};
use sundog_backend::explorer::mechanisms::shreds::SlotShreds;
use sundog_client::{Client, dashboard::Remote};
use sundog_console::{cluster::Cluster, nodes::Server};
use sundog_ledger::Ledger;
use sundog_reports::queries::query;
use sundog_storage::store::FjallStore;
use sundog_terminal::{say, say_json, screen::Screen, tell};
use sundog_types::{quote::printable, store::Store};

/// Characters in a line unless another number is given.
const WIDTH: usize = 100;

/// Arguments of `sundog ledger`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog ledger shreds 120    (node 0 of the running localnet)
  sundog ledger diff 120 node-0 node-2    (where two nodes diverge)
  sundog ledger verify localnet/node-0/ledger
  sundog ledger list localnet/node-0/ledger --from 100
  sundog ledger block localnet/node-0/ledger 120
  sundog ledger accounts localnet/node-0/ledger --owner PROGRAM
  sundog ledger repair localnet/node-0/ledger")]
pub(crate) struct LedgerArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Check the files, the accounts and every rooted block of a stopped node.
    Verify(stopped::Stopped),
    /// List the blocks in a stopped node's ledger.
    List(contents::ListArgs),
    /// Show one block from a stopped node's ledger.
    Block(contents::BlockArgs),
    /// List a stopped node's accounts as of its root.
    Accounts(contents::AccountsArgs),
    /// Repair a stopped node's ledger: drop damaged old blocks, or move everything aside if the state is damaged.
    Repair(stopped::Stopped),
    /// Show how the shreds of a slot arrived: by which path, when, and from which peer.
    Shreds(ShredsArgs),
    /// Show the accounts that differ between two nodes after a slot.
    Diff(diff::DiffArgs),
    /// Move a damaged ledger aside, so that the node fetches everything from its peers again.
    Renew(renew::RenewArgs),
    /// Prepare a stopped node for a cluster restart without stake that is gone for good.
    Destake(destake::DestakeArgs),
}

/// Arguments of `sundog ledger shreds`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog ledger shreds 120
  sundog ledger shreds 120 --node node-2 --width 160
  sundog ledger shreds 120 --metrics-url http://127.0.0.1:8902 --json")]
#[command(mut_arg("url", |url| url.long("metrics-url").alias("url").help("Query the node at this metrics URL instead")))]
struct ShredsArgs {
    /// The slot to show.
    slot: u64,
    #[command(flatten)]
    member: Member,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Line width, in characters. Default: the terminal's width, up to 100.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(40..=1_000))]
    width: Option<u16>,
}

pub(crate) fn run(args: &LedgerArgs) -> anyhow::Result<()> {
    let args = match &args.verb {
        Verb::Shreds(args) => args,
        Verb::Verify(args) => return verify::verify(args),
        Verb::List(args) => return contents::list(args),
        Verb::Block(args) => return contents::block(args),
        Verb::Accounts(args) => return contents::accounts(args),
        Verb::Repair(args) => return verify::repair(args),
        Verb::Diff(args) => return diff::run(args),
        Verb::Renew(args) => return renew::run(args),
        Verb::Destake(args) => return destake::run(args),
    };
    let mut shreds = match &args.member.ledger {
        Some(path) => from_directory(path, args.slot)?,
        None => from_node(&args.member.url(|node| &node.metrics)?, args.slot)?,
    };
    if let Some(cluster) = args.member.cluster() {
        name(&mut shreds, &cluster);
    }
    if args.json {
        say_json(&shreds);
    } else {
        let width = args
            .width
            .map_or_else(|| Screen::now().columns().min(WIDTH), usize::from);
        say(picture::page(&shreds, width).trim_end());
    }
    Ok(())
}

fn from_node(url: &str, number: u64) -> anyhow::Result<SlotShreds> {
    // Without an answer to this query, the number is taken as a ledger slot.
    let server = Server {
        name: "the node".to_owned(),
        id: None,
        dashboard: Remote::new(url),
        rpc: None,
    };
    let clocks = query::gulfstream().ask(&server);
    let clock = clocks.iter().flatten().next_back();
    let reader = clock.map(|clock| SlotReader {
        tip: clock.ledger_slot,
        numbering: clock.facts.numbering.clone(),
    });
    let slot = reader.unwrap_or_default().read(number);

    let base = &server.dashboard.url;
    let page = format!("{base}/shreds/{slot}");
    let (status, text) = Client::new(base).page(&page)?;
    if let (200, Err(silence)) = (status, &clocks) {
        tell(printable(&format!(
            "warning: {number} is read as a ledger slot, because {silence}"
        )));
    }
    match status {
        200 => serde_json::from_str(&text).with_context(|| {
            format!("{page} returned an unexpected response; --metrics-url must be a node's metrics endpoint")
        }),
        // A node gives its reason in one line of plain text.
        404 if text.lines().count() == 1 && !text.starts_with(['<', '{']) => bail!("{}", text.trim_end()),
        _ => {
            bail!("{page} returned {status}; --metrics-url must be a Sundog node's metrics endpoint, http://HOST:PORT")
        }
    }
}

fn from_directory(path: &Path, number: u64) -> anyhow::Result<SlotShreds> {
    // Opening would create a missing directory.
    if !FjallStore::is_at(path) {
        bail!(
            "{} is not a ledger directory; pass a node's ledger, such as localnet/node-0/ledger",
            path.display()
        );
    }
    let store =
        FjallStore::open(path).context("to query a running node, use --node or --metrics-url instead of --ledger")?;
    let store: Arc<dyn Store> = Arc::new(store);
    let slot = SlotReader::of_store(&store)?.read(number);
    Ok(SlotShreds::read(&Ledger::new(store), slot)?)
}

/// Fills in the names of the nodes that the cluster knows.
fn name(shreds: &mut SlotShreds, cluster: &Cluster) {
    let names: BTreeMap<&str, &String> = cluster.nodes.iter().map(|n| (n.identity.as_str(), &n.name)).collect();
    shreds.leader_name = names.get(shreds.leader.as_str()).copied().cloned();
    for arrival in &mut shreds.arrivals {
        arrival.name = arrival
            .from
            .as_deref()
            .and_then(|from| names.get(from).copied().cloned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_terminal::invocation::parse;

    #[test]
    fn a_directory_that_is_not_there_is_named_and_not_made() {
        let directory = tempfile::tempdir().expect("a directory");
        let absent = directory.path().join("ledger");
        let error = from_directory(&absent, 1).expect_err("it is not there").to_string();
        assert!(
            error.contains("is not a ledger directory") && !absent.exists(),
            "{error}"
        );
    }

    #[test]
    fn nothing_is_made_in_a_directory_that_is_no_ledger() {
        let directory = tempfile::tempdir().expect("a directory");
        let ledger = directory.path().join("ledger");
        drop(FjallStore::open(&ledger).expect("opened"));
        let refused = from_directory(directory.path(), 1)
            .expect_err("the node's directory")
            .to_string();
        assert!(refused.contains("is not a ledger directory"), "{refused}");
        let held: Vec<_> = std::fs::read_dir(directory.path())
            .expect("a directory")
            .flatten()
            .collect();
        assert_eq!(held.len(), 1, "{held:?}");
        let of_the_ledger = from_directory(&ledger, 1).expect_err("an empty ledger").to_string();
        assert!(of_the_ledger.contains("slot 1"), "{of_the_ledger}");
    }

    #[test]
    fn a_ledger_and_a_node_contradict_each_other() {
        for line in [
            ["--ledger", "x", "--url", "y"],
            ["--ledger", "x", "--node", "y"],
            ["--url", "x", "--node", "y"],
        ] {
            assert!(parse::<ShredsArgs>(["7"].iter().chain(&line)).is_err(), "{line:?}");
        }
    }

    #[test]
    fn a_directory_in_use_says_how_to_ask_the_node() {
        let directory = tempfile::tempdir().expect("a directory");
        let _node = FjallStore::open(directory.path()).expect("opened");
        let error = format!("{:#}", from_directory(directory.path(), 1).expect_err("in use"));
        assert!(
            error.contains("instead of --ledger") && error.contains("in use by another process"),
            "{error}"
        );
    }
}
