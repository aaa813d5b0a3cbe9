//! Gives each run its clusters.

use crate::{
    TestArgs,
    app::Ending,
    pace::{Meter, Pace},
    warnings::{self, Warning},
};
use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_cluster::{AnchorSetup, Cluster, Interrupt, OwnLocalnet, open_gateway};
use sundog_gateway::{Listeners, Output, journal::Record, plan::Plan};
use sundog_terminal::tell;

/// How long a blockhash must last: this many blocks, plus this much time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lifetime {
    pub blocks: u64,
    pub time: Duration,
}

/// Runs the app with these environment variables.
pub(crate) type App<'a> = dyn FnMut(&[(&str, String)]) -> anyhow::Result<Ending> + 'a;

/// What the clusters of a run saw.
pub(crate) struct Hosted {
    pub ending: Ending,
    pub record: Record,
    pub warnings: Vec<Warning>,
    /// Whether the stakes allow an abandoned block.
    pub can_fork: bool,
}

pub(crate) struct Clusters<'a> {
    args: &'a TestArgs,
    interrupt: &'a Interrupt,
    scratch: PathBuf,
    anchor: AnchorSetup,
    pace: Pace,
}

impl<'a> Clusters<'a> {
    pub fn new(args: &'a TestArgs, interrupt: &'a Interrupt, scratch: &Path) -> anyhow::Result<Self> {
        let anchor = AnchorSetup::read()?;
        anchor.notices.iter().for_each(tell);
        for name in ["bin", "ports"] {
            std::fs::create_dir_all(scratch.join(name))?;
        }
        Ok(Self { args, interrupt, scratch: scratch.to_owned(), anchor, pace: Pace::new(args.localnet.sets_slots) })
    }

    pub fn slot_time(&self) -> Duration {
        self.pace.slot_time()
    }

    /// Runs the app. A failure on a starved cluster says nothing about the app, so that run is repeated.
    pub fn host(&mut self, plan: &Plan, _lifetime: Lifetime, app: &mut App<'_>) -> anyhow::Result<Hosted> {
        loop {
            let listeners = Listeners::bind(Ipv4Addr::LOCALHOST.into(), self.args.rpc_port.unwrap_or(0), None)?;
            for url in [listeners.rpc_url(), listeners.websocket_url()] {
                std::fs::write(self.scratch.join("ports").join(url.rsplit(':').next().unwrap_or_default()), "")?;
            }
            let mut environment = vec![
                ("SOLANA_RPC_URL", listeners.rpc_url()),
                ("SOLANA_WS_URL", listeners.websocket_url()),
                ("SOLANA_GRPC_URL", listeners.grpc_url()),
                ("ANCHOR_PROVIDER_URL", listeners.rpc_url()),
                ("PATH", format!("{}/bin:{}", self.scratch.display(), std::env::var("PATH").unwrap_or_default())),
            ];
            if std::env::var_os("ANCHOR_WALLET").is_none() {
                environment.extend(self.anchor.wallet.clone().map(|wallet| ("ANCHOR_WALLET", wallet)));
            }
            let localnet = self.start_localnet()?;
            let gateway = open_gateway(&localnet.layout, listeners, plan.clone(), Output::Record)?;

            let meter = Meter::start(&Cluster::read(&localnet.layout.cluster())?);
            let ending = app(&environment)?;
            let (progress, can_fork) = (meter.read(), gateway.can_fork());
            let record = gateway.finish();
            // A failure must not be blamed on the app if a node crashed under it.
            for node in Cluster::read(&localnet.layout.cluster())?.nodes {
                if let Some(why) = node.ended {
                    anyhow::bail!("{} exited during the run: {why}", node.name);
                }
            }
            if ending.failure.is_none() || !self.pace.rejects(progress, &record.faults()) {
                return Ok(Hosted { ending, warnings: warnings::find(&record), record, can_fork });
            }
        }
    }

    fn start_localnet(&mut self) -> anyhow::Result<OwnLocalnet> {
        loop {
            anyhow::ensure!(!self.interrupt.is_asked(), "interrupted");
            let (mut localnet, slot_flag) = (OwnLocalnet::new(Some(&self.scratch.join("localnet")))?, self.pace.flag());
            let flags = self.anchor.flags.iter().chain(&self.args.localnet.words).chain(&slot_flag);
            let cluster = localnet.start(&flags.map(String::as_str).collect::<Vec<_>>())?;
            if self.pace.accepts(&cluster, self.interrupt) {
                return Ok(localnet);
            }
        }
    }
}
