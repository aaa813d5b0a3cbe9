//! One run: a fresh localnet, a gateway with a plan, and the app.

use crate::{
    TestArgs, app,
    pace::{Meter, Pace, Progress},
    warnings::{self, Warning},
};
use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};
use sundog_cluster::{AnchorSetup, Cluster, Interrupt, OwnLocalnet, open_gateway};
use sundog_gateway::{Listeners, Output, journal::Record, plan::Plan};
use sundog_terminal::tell;

/// What a run showed.
#[derive(Clone, Default)]
pub(crate) struct Trial {
    /// Why it failed. `None` if it passed.
    pub failure: Option<String>,
    pub record: Record,
    pub warnings: Vec<Warning>,
    /// The end of the app's output.
    pub output: String,
    /// Including the cluster's start and end.
    pub duration: Duration,
    /// Whether the cluster's stakes allow an abandoned block.
    pub can_fork: bool,
}

/// What all runs of a command share.
pub(crate) struct Trials<'a> {
    args: &'a TestArgs,
    interrupt: &'a Interrupt,
    anchor: AnchorSetup,
    pace: Pace,
}

impl<'a> Trials<'a> {
    pub fn new(args: &'a TestArgs, interrupt: &'a Interrupt) -> anyhow::Result<Self> {
        let anchor = AnchorSetup::read()?;
        anchor.notices.iter().for_each(tell);
        Ok(Self { args, interrupt, anchor, pace: Pace::new(args.localnet.sets_slots) })
    }

    /// Runs the app. A failure on a starved cluster says nothing about the app, so that run is repeated.
    pub fn run(&mut self, plan: &Plan) -> anyhow::Result<Trial> {
        loop {
            let (trial, progress) = self.run_once(plan.clone())?;
            if trial.failure.is_none() || !self.pace.rejects(progress, &trial.record.faults()) {
                return Ok(trial);
            }
        }
    }

    fn run_once(&mut self, plan: Plan) -> anyhow::Result<(Trial, Progress)> {
        let (args, started) = (self.args, Instant::now());
        let listeners = Listeners::bind(Ipv4Addr::LOCALHOST.into(), args.rpc_port.unwrap_or(0), None)?;
        let mut environment = vec![
            ("SOLANA_RPC_URL", listeners.rpc_url()),
            ("SOLANA_WS_URL", listeners.websocket_url()),
            ("ANCHOR_PROVIDER_URL", listeners.rpc_url()),
        ];
        if std::env::var_os("ANCHOR_WALLET").is_none() {
            environment.extend(self.anchor.wallet.clone().map(|wallet| ("ANCHOR_WALLET", wallet)));
        }
        let localnet = self.start_localnet()?;
        let gateway = open_gateway(&localnet.layout, listeners, plan, Output::Record)?;

        let meter = Meter::start(&Cluster::read(&localnet.layout.cluster())?);
        let ending = app::run(&args.command, &environment, Duration::from_secs(args.timeout), self.interrupt)?;
        let (progress, can_fork) = (meter.read(), gateway.can_fork());
        let record = gateway.finish();
        // A failure must not be blamed on the app if a node crashed under it.
        for node in Cluster::read(&localnet.layout.cluster())?.nodes {
            if let Some(why) = node.ended {
                anyhow::bail!("{} exited during the run: {why}", node.name);
            }
        }
        drop(localnet);

        let warnings = warnings::find(&record);
        let denied = (args.deny_warnings && !warnings.is_empty()).then(|| "warnings are denied".to_owned());
        let failure = ending.failure.or(denied);
        let trial = Trial { failure, record, warnings, output: ending.output, duration: started.elapsed(), can_fork };
        Ok((trial, progress))
    }

    fn start_localnet(&mut self) -> anyhow::Result<OwnLocalnet> {
        loop {
            anyhow::ensure!(!self.interrupt.is_asked(), "interrupted");
            let (mut localnet, slot_flag) = (OwnLocalnet::new(None)?, self.pace.flag());
            let flags = self.anchor.flags.iter().chain(&self.args.localnet.words).chain(&slot_flag);
            let cluster = localnet.start(&flags.map(String::as_str).collect::<Vec<_>>())?;
            if self.pace.accepts(&cluster, self.interrupt) {
                return Ok(localnet);
            }
        }
    }
}
