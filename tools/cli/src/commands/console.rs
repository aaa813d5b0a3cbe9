//! `sundog console`.

use anyhow::ensure;
use clap::Args;
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_console::{
    Layout,
    remote::{self, ConsoleSpec, Contact, GossipView},
};
use sundog_localnet::directory::{ownership, search::USUAL_DIR};
use sundog_startup::{
    bootstrap::{entrypoints::look_up, spy::Spy},
    config::entrypoints::Entrypoint,
};
use sundog_terminal::invocation::{Invocation, meant};
use sundog_types::lock;

/// How often the nodes in gossip are passed on.
const PUBLISH_EVERY: Duration = Duration::from_millis(500);
/// How often the entrypoints' names are resolved again.
const RESOLVE_EVERY: Duration = Duration::from_secs(5);
/// After this long without any node, the console joins anew, because the cluster may have another shred version.
const REJOIN_AFTER: Duration = Duration::from_secs(10);
/// A node that gossip has not heard from for this long has left it. Nodes refresh their contact info every 7.5 seconds.
const LEFT_AFTER: Duration = Duration::from_secs(20);

/// Arguments of `sundog console`.
#[derive(Args)]
#[command(after_help = "\
While it runs, `sundog status`, `trace`, `localnet partition` and the other commands work in this directory as they do on a
localnet. Those that need the nodes' processes, such as `kill`, are left to the engine that runs them.

Examples:
  sundog console --entrypoint HOST:8000    (only watch)
  sundog console --entrypoint HOST:8000 --operator-key operator.json --faucet faucet.json")]
pub(crate) struct ConsoleArgs {
    /// Gossip addresses of the cluster's nodes. Repeat the flag, or separate with commas. A host name stands for all of
    /// its addresses, and is resolved again while the console runs.
    #[arg(
        long = "entrypoint",
        required = true,
        value_delimiter = ',',
        value_name = "HOST:PORT"
    )]
    entrypoints: Vec<Entrypoint>,
    /// The keypair file whose address the nodes have as --operator. Without it, the console only watches.
    #[arg(long, value_name = "FILE")]
    operator_key: Option<PathBuf>,
    /// The keypair file that pays for airdrops, traced transfers and scenarios. Without it, airdrops are requested from a
    /// node.
    #[arg(long, value_name = "FILE")]
    faucet: Option<PathBuf>,
    /// Where to write cluster.json. Other commands find the default without --dir.
    #[arg(long, value_name = "DIR", default_value = USUAL_DIR)]
    dir: PathBuf,
    /// The address that the dashboard and the faucet listen on.
    #[arg(long, value_name = "IP", default_value_t = Ipv4Addr::LOCALHOST.into())]
    bind_address: IpAddr,
    /// The dashboard's port. Default: 8901, or a free port if that is busy.
    #[arg(long, value_name = "PORT")]
    dashboard_port: Option<u16>,
    /// Sign airdrops on this port, for nodes that have it as --faucet-address. Whoever reaches it gets SOL.
    #[arg(long, value_name = "PORT", requires = "faucet", value_parser = clap::value_parser!(u16).range(1..))]
    faucet_port: Option<u16>,
}

/// Runs `sundog console` until it is told to stop.
pub(crate) fn run(args: ConsoleArgs) -> anyhow::Result<()> {
    let layout = Layout::new(&meant(&args.dir));
    let elsewhere = (layout.dir.as_os_str() != USUAL_DIR).then_some(layout.dir.as_path());
    let spec = ConsoleSpec {
        called: Invocation::of_this_process().in_directory(elsewhere),
        layout,
        is_localnet: ownership::is_localnet,
        operator_key: args.operator_key,
        faucet: args.faucet,
        bind_address: args.bind_address,
        dashboard_port: args.dashboard_port,
        faucet_port: args.faucet_port,
    };

    let mut listener = GossipListener {
        entrypoints: args.entrypoints,
        view: Arc::default(),
    };
    let view = Arc::clone(&listener.view);
    std::thread::Builder::new()
        .name("gossip".into())
        .spawn(move || listener.run())?;
    remote::run(&spec, view)
}

/// Finds the cluster's nodes, for as long as the process runs.
struct GossipListener {
    entrypoints: Vec<Entrypoint>,
    view: Arc<Mutex<GossipView>>,
}

impl GossipListener {
    fn run(&mut self) {
        loop {
            let silence = match self.resolve().and_then(|addresses| Ok(Spy::join(&addresses)?)) {
                // Relaying would carry votes across a partition.
                Ok(spy) => self.follow(spy.without_relaying()),
                Err(error) => format!("{error:#}"),
            };
            *lock(&self.view) = GossipView {
                contacts: Vec::new(),
                silence: Some(silence),
            };
            std::thread::sleep(PUBLISH_EVERY * 2);
        }
    }

    /// Returns why gossip has no node, once it has had none for a while.
    fn follow(&self, mut spy: Spy) -> String {
        let (mut resolved, mut heard) = (Instant::now(), Instant::now());
        while heard.elapsed() < REJOIN_AFTER {
            spy.listen(PUBLISH_EVERY);
            let nodes = spy
                .sightings()
                .into_iter()
                .filter(|node| !node.is_spy() && node.seen_ago < LEFT_AFTER);
            let contacts = Vec::from_iter(nodes.filter_map(|node| {
                Some(Contact {
                    identity: node.identity,
                    gossip: node.addresses.gossip?,
                    rpc: node.addresses.rpc,
                })
            }));
            if !contacts.is_empty() {
                heard = Instant::now();
                *lock(&self.view) = GossipView {
                    contacts,
                    silence: None,
                };
            }

            if resolved.elapsed() >= RESOLVE_EVERY {
                if let Ok(addresses) = self.resolve() {
                    spy.set_entrypoints(&addresses);
                }
                resolved = Instant::now();
            }
        }
        format!("no entrypoint responds; {}", spy.silence())
    }

    /// The entrypoints' addresses in one family, so that one socket reaches all. IPv4 is preferred.
    fn resolve(&self) -> anyhow::Result<Vec<SocketAddr>> {
        let (mut addresses, mut failures) = (Vec::new(), Vec::new());
        for entrypoint in &self.entrypoints {
            match entrypoint {
                Entrypoint::Address(address) => addresses.push(*address),
                Entrypoint::Name(name) => match look_up(name) {
                    Ok(found) => addresses.extend(found),
                    Err(error) => failures.push(format!("{name} ({error})")),
                },
            }
        }
        ensure!(
            !addresses.is_empty(),
            "no entrypoint resolves: {}; check --entrypoint",
            failures.join(", ")
        );

        let has_ipv4 = addresses.iter().any(SocketAddr::is_ipv4);
        addresses.retain(|address| address.is_ipv4() == has_ipv4);
        Ok(addresses)
    }
}
