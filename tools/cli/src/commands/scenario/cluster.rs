//! `sundog scenario run --on cluster`: fits scenarios to a cluster that is already running.

use anyhow::{Context as _, bail, ensure};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{path::Path, time::Duration};
use sundog_client::Client;
use sundog_console::{
    Interrupt, Layout,
    cluster::{Cluster, hosts::ConsoleInfo, overview::Overview},
    control,
    nodes::none_awake,
    orders, transfer,
};
use sundog_faults::notation::listed;
use sundog_localnet::LocalStage;
use sundog_scenario::{Protocol, Scenario};
use sundog_storage::files;
use sundog_types::LAMPORTS_PER_SOL;

/// What a run's payer gets: enough for the heaviest load that a file can ask for, for ten minutes.
const PAYER_SOL: u64 = 10_000;
const FUNDING_TIMEOUT: Duration = Duration::from_secs(60);

/// The cluster of a running console.
pub(super) struct RunningCluster {
    layout: Layout,
    cluster: Cluster,
    console: ConsoleInfo,
    chain: Overview,
}

impl RunningCluster {
    pub(super) fn find(layout: Layout) -> anyhow::Result<Self> {
        ensure!(
            control::is_console(&layout),
            "no console is running in {}; start one with `sundog console`, pass its --dir, or use --on localnet",
            layout.shown()
        );
        let cluster = Cluster::read(&layout.cluster())?;
        ensure!(
            cluster.network.is_whole(),
            "the cluster has faults already; `sundog localnet heal` clears them"
        );
        let (console, chain) = (
            cluster.console.clone().context("the console has just stopped")?,
            cluster.chain.clone(),
        );
        Ok(Self {
            layout,
            cluster,
            console,
            chain,
        })
    }

    /// Gives a scenario this cluster's nodes, slots and protocol. Returns a warning if its stakes differ.
    ///
    /// # Errors
    /// If any step could not be carried out here.
    pub(super) fn fit(&self, scenario: &mut Scenario) -> anyhow::Result<Option<String>> {
        self.check_steps(scenario)?;
        let (needed, count) = (scenario.nodes(), self.cluster.nodes.len());
        ensure!(
            needed <= count,
            "it needs {needed} nodes, and the cluster has {count}; add some, or use --on localnet"
        );

        let protocol = Protocol::ALL
            .into_iter()
            .find(|protocol| self.console.consensus == (*protocol).into());
        if let Some(only) = scenario.only_under().filter(|only| Some(*only) != protocol) {
            bail!(
                "it applies only to {only}, and the cluster runs {}; use --on localnet",
                self.console.consensus
            );
        }
        ensure!(
            !scenario.cluster.instant || self.chain.has("instant"),
            "it needs a genesis with --instant; use --on localnet"
        );
        ensure!(
            scenario.cluster.regions.is_empty(),
            "it places its nodes in regions; use --on localnet"
        );
        ensure!(
            !scenario.cheats() || self.chain.has("cheatcodes") && !self.cluster.faucet.is_empty(),
            "it needs a chain from `sundog genesis --cheatcodes`, and its faucet's key on the console; use --on localnet"
        );

        let stakes = Vec::from_iter(self.cluster.nodes.iter().map(|node| node.stake));
        let warning = (percentages(&stakes) != percentages(&scenario.cluster.stakes)).then(|| {
            let (written, actual) = (listed(&scenario.cluster.stakes), listed(&stakes));
            format!("it was written for the stakes {written}, and the cluster has {actual}, so a rule may not hold")
        });
        (scenario.cluster.stakes, scenario.cluster.nodes) = (stakes, None);
        (scenario.cluster.slot_ms, scenario.cluster.slots_per_epoch) =
            (self.chain.slot_ms, self.console.slots_per_epoch);
        scenario.rules.protocol = protocol;
        Ok(warning)
    }

    fn check_steps(&self, scenario: &Scenario) -> anyhow::Result<()> {
        if let Some(verb) = scenario.verbs().find(|verb| orders::needs_processes(verb)) {
            bail!("its step `{verb}` needs the nodes' processes, which this cluster's engine owns; use --on localnet");
        }

        for verb in scenario.verbs() {
            if let Some(obstacle) = self.console.obstacle(verb, |node| self.cluster.awake(node).is_some()) {
                bail!("its step `{verb}` cannot be carried out: {obstacle}");
            }
        }
        Ok(())
    }

    /// A scenario derives its accounts from its payer, so each run gets a new one. Only the faucet can sign cheats.
    pub(super) fn attach(&self, scenario: &Scenario, interrupt: &Interrupt) -> anyhow::Result<LocalStage> {
        if scenario.cheats() {
            return LocalStage::attach(
                &self.layout,
                files::read_keypair(Path::new(&self.cluster.faucet))?,
                interrupt,
            );
        }

        let (cluster, payer) = (Cluster::read(&self.layout.cluster())?, Keypair::new());
        let client = Client::new(&cluster.own_awake().next().with_context(|| none_awake(&cluster))?.rpc);
        let signature = transfer::airdrop(&cluster, &client, &payer.pubkey(), PAYER_SOL * LAMPORTS_PER_SOL)?;
        ensure!(
            client
                .confirm(&signature, FUNDING_TIMEOUT)?
                .is_some_and(|status| status.err.is_none()),
            "the scenario's payer was not funded; `sundog explain {signature}` shows why"
        );
        LocalStage::attach(&self.layout, payer, interrupt)
    }
}

/// Each validator's share of the stake. Unstaked nodes at the end change nothing.
fn percentages(stakes: &[u64]) -> Vec<u128> {
    let total = stakes.iter().map(|stake| u128::from(*stake)).sum::<u128>().max(1);
    let count = stakes.iter().rposition(|stake| *stake > 0).map_or(0, |last| last + 1);
    stakes[..count]
        .iter()
        .map(|stake| u128::from(*stake) * 100 / total)
        .collect()
}
