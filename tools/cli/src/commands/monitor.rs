//! `sundog monitor`: the live view of a cluster that runs elsewhere.

use crate::query::member;
use anyhow::{Context as _, ensure};
use clap::Args;
use std::{cell::OnceCell, net::SocketAddr, path::PathBuf};
use sundog_client::{
    Client,
    dashboard::{Remote, Source, Stock},
};
use sundog_console::{Interrupt, Layout, control, recording::ASK_EVERY};
use sundog_localnet::ports::RPC_PORT;
use sundog_reports::telemetry::Glance;
use sundog_rpc::Commitment;
use sundog_server::dashboard::FOREIGN_HOST;
use sundog_terminal::{live, say, screen::Screen};

/// How often a cluster is asked before it is printed once: rates need more than a second.
const ROUNDS: usize = 4;

/// Arguments of `sundog monitor`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog monitor
  sundog monitor --dir OTHER
  sundog monitor http://10.0.0.5:8899")]
pub(crate) struct MonitorArgs {
    /// The JSON-RPC URL of any Solana node, or the dashboard URL of a Sundog node or localnet. Default: the localnet in
    /// DIR, or the node at 127.0.0.1:8899 if there has never been one.
    url: Option<String>,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    dir: Option<PathBuf>,
    /// Print the view once and exit. This is the default without a terminal.
    #[arg(long)]
    no_tui: bool,
}

/// Runs `sundog monitor`.
pub(crate) fn run(args: &MonitorArgs) -> anyhow::Result<()> {
    let layout = Layout::new(&member::directory(args.dir.as_deref()));
    let is_localnet = args.url.is_none() && member::is_meant(args.dir.as_deref(), &layout);
    let source = match &args.url {
        Some(url) => at(url.trim())?,
        None if is_localnet => Source::Page(control::page(&layout)?),
        None => at("127.0.0.1").or(Err(control::absent(&layout)))?,
    };

    // Another localnet may get the dashboard's port once this one has ended.
    let check = || {
        ensure!(!is_localnet || !control::has_ended(&layout), control::absent(&layout));
        Ok(())
    };
    if args.no_tui {
        print_once(source)
    } else {
        watch(source, &check)
    }
}

/// Shows the node at a JSON-RPC address until the user quits or `check` fails.
pub(super) fn watch_node(address: SocketAddr, check: &dyn Fn() -> anyhow::Result<()>) -> anyhow::Result<()> {
    watch(at(&address.to_string())?, check)
}

fn watch(source: Source, check: &dyn Fn() -> anyhow::Result<()>) -> anyhow::Result<()> {
    if !live::is_possible() {
        return print_once(source);
    }

    let interrupt = Interrupt::listen(live::leave)?;
    let failure = OnceCell::new();
    let is_over = || interrupt.is_asked() || check().is_err_and(|error| failure.set(error).is_ok());
    live::show(source, "quit", &is_over)?;
    failure.into_inner().map_or(Ok(()), Err)
}

fn print_once(mut source: Source) -> anyhow::Result<()> {
    let (mut glance, mut rounds) = (Glance::default(), 0);
    while rounds < ROUNDS {
        let batch = source.notes()?;
        rounds += usize::from(!batch.more);
        if !batch.more && rounds < ROUNDS {
            std::thread::sleep(ASK_EVERY);
        }
        glance.take(batch);
    }
    glance.numbering = source.numbering();
    say(Screen::now().once(|room| live::text(glance.clone(), room.columns)));
    Ok(())
}

/// Whatever answers at an address.
fn at(address: &str) -> anyhow::Result<Source> {
    let url = match address {
        _ if address.contains("://") => address.to_owned(),
        _ if address.contains(':') => format!("http://{address}"),
        _ => format!("http://{address}:{RPC_PORT}"),
    };
    let Err(error) = Client::new(&url).ledger_slot(Commitment::Processed) else {
        return Ok(Source::Rpc(Box::new(Stock::new(&url))));
    };
    ensure!(
        !Client::new(&url).get(&url).is_ok_and(|page| page == FOREIGN_HOST),
        FOREIGN_HOST
    );
    Remote::new(&url)
        .notes()
        .or(Err(error))
        .context("expected a node's JSON-RPC URL, such as http://127.0.0.1:8899")?;
    Ok(Source::Page(Remote::new(&url)))
}
