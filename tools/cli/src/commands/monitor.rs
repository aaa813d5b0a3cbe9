//! `sundog monitor`: the live view of a cluster that runs elsewhere.

use crate::query::member;
use anyhow::Context as _;
use clap::Args;
use std::path::PathBuf;
use sundog_localnet::{
    Layout,
    ports::RPC_PORT,
    recording::ASK_EVERY,
    supervisor::{control, interrupt::Interrupt},
};
use sundog_net::{
    client::{Client, Commitment},
    page::{Remote, Source, Stock},
};
use sundog_terminal::{invocation::meant, live, say, screen::Screen};
use sundog_watch::Glance;

/// How often a cluster is asked before it is printed once: rates need more than a second.
const ROUNDS: usize = 4;

/// Arguments of `sundog monitor`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog monitor
  sundog monitor --dir OTHER
  sundog monitor http://10.0.0.5:8899")]
pub struct MonitorArgs {
    /// The JSON-RPC URL of any Solana node, or the dashboard URL of a Sundog node or localnet. Default: the localnet in
    /// DIR, or else the node at 127.0.0.1:8899.
    url: Option<String>,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    dir: Option<PathBuf>,
    /// Print the view once and exit. This is the default without a terminal.
    #[arg(long)]
    no_tui: bool,
}

/// Runs `sundog monitor`.
pub fn run(args: &MonitorArgs) -> anyhow::Result<()> {
    let mut source = match (&args.url, &args.dir) {
        (Some(url), _) => at(url.trim())?,
        (None, Some(dir)) => Source::Page(control::page(&Layout::new(&meant(dir)))?),
        (None, None) => match control::page(&Layout::new(&member::directory(None))) {
            Ok(remote) => Source::Page(remote),
            Err(absent) => at("127.0.0.1").or(Err(absent))?,
        },
    };
    if !args.no_tui && live::is_possible() {
        let interrupt = Interrupt::listen(live::leave)?;
        return Ok(live::show(source, "quit", &|| interrupt.is_asked())?);
    }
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
    Remote::new(&url)
        .notes()
        .or(Err(error))
        .context("expected a node's JSON-RPC URL, such as http://127.0.0.1:8899")?;
    Ok(Source::Page(Remote::new(&url)))
}
