//! `sundog console`: follows a cluster whose processes an engine owns.
//!
//! ```text
//!   gossip --contacts--> Surveyor --Survey, each second--> Session --> cluster.json, Hub
//!                         `- Probe: one node's report        `- Dispatch: fault rules over mutual TLS
//! ```
//!
//! The caller listens to gossip, because this crate must not depend on the node.

mod clock;
mod dispatch;
mod members;
mod probe;
mod session;
mod survey;

pub use probe::Contact;
pub use survey::GossipView;

use crate::{
    Interrupt, Layout,
    claim::{self, Claim, IsLocalnet},
    control, faucet,
    hub::Hub,
    server::reached,
};
use anyhow::{Context as _, ensure};
use session::Session;
use solana_signer::Signer as _;
use std::{
    net::{IpAddr, SocketAddr, TcpListener},
    path::PathBuf,
    sync::{Arc, Mutex},
};
use sundog_client::operator::Operator;
use sundog_net::sockets::bind_exclusively;
use sundog_storage::files;
use sundog_terminal::{invocation::Invocation, say};
use survey::Surveyor;

/// The dashboard's port, unless it is busy.
const DASHBOARD_PORT: u16 = 8_901;

/// How a console runs.
pub struct ConsoleSpec {
    pub layout: Layout,
    /// A console refuses a localnet's directory.
    pub is_localnet: IsLocalnet,
    pub called: Invocation,
    pub operator_key: Option<PathBuf>,
    pub faucet: Option<PathBuf>,
    pub bind_address: IpAddr,
    pub dashboard_port: Option<u16>,
    pub faucet_port: Option<u16>,
}

impl ConsoleSpec {
    fn bind(&self, port: u16, flag: &str) -> anyhow::Result<TcpListener> {
        let address = SocketAddr::new(self.bind_address, port);
        bind_exclusively(address).with_context(|| {
            format!(
                "cannot listen on {}; check --bind-address and {flag}",
                self.bind_address
            )
        })
    }

    fn bind_dashboard(&self) -> anyhow::Result<TcpListener> {
        let at = |port| self.bind(port, "--dashboard-port");
        self.dashboard_port
            .map_or_else(|| at(DASHBOARD_PORT).or_else(|_| at(0)), at)
    }
}

/// Runs the console until it is told to stop. The caller keeps `gossip` up to date.
pub fn run(spec: &ConsoleSpec, gossip: Arc<Mutex<GossipView>>) -> anyhow::Result<()> {
    let ConsoleSpec { layout, called, .. } = spec;
    let is_localnet = spec.is_localnet;
    let operator_key = spec.operator_key.as_deref().map(files::read_keypair).transpose()?;
    let faucet_key = spec.faucet.as_deref().map(files::read_keypair).transpose()?;
    ensure!(
        !is_localnet(layout),
        "{} holds a localnet; give the console a directory of its own with --dir",
        layout.shown()
    );

    let forgotten = layout.clone();
    let interrupt = Interrupt::listen(move || claim::forget(&forgotten, is_localnet))?;
    let _claim = Claim::take(layout, &interrupt, is_localnet)?;
    if let Some((port, key)) = spec.faucet_port.zip(faucet_key) {
        faucet::serve(spec.bind(port, "--faucet-port")?, key, faucet::LAMPORTS_MAX)?;
    }

    let token = control::token();
    let hub = Hub::for_console(token.clone(), layout, called);
    let requests = control::listen(layout, token, Default::default())?;
    let listener = spec.bind_dashboard()?;
    let page = format!("http://{}", reached(listener.local_addr()?));
    sundog_server::dashboard::serve(listener, Arc::<Hub>::clone(&hub))?;
    control::record_console(layout, &page)?;

    say(format_args!("the dashboard is at {page}"));
    match &operator_key {
        Some(key) => say(format_args!("commanding nodes as the operator {}", key.pubkey())),
        None => say("only watching; faults need --operator-key"),
    }

    let operator = operator_key.as_ref().map(Operator::new).transpose()?;
    let surveys = Surveyor::new(gossip, operator.clone()).start()?;
    // Commands may run in any directory.
    let faucet = spec
        .faucet
        .as_deref()
        .map(std::path::absolute)
        .transpose()?
        .unwrap_or_default();
    let faucet = faucet
        .to_str()
        .context("the path of --faucet is not UTF-8; rename the file")?
        .to_owned();
    Session::new(layout, hub, operator, page, faucet).run(&requests, &surveys, &interrupt)
}
