//! `sundog scenario run --on cluster`: fits scenarios to a cluster that is already running.

use anyhow::{Context as _, anyhow, bail, ensure};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::path::Path;
use sundog_console::{
    Interrupt, Layout,
    cluster::{Cluster, hosts::ConsoleInfo, overview::Overview},
    control, orders, transfer,
};
use sundog_faults::notation::listed;
use sundog_localnet::{LocalStage, Supplies};
use sundog_scenario::{Protocol, Scenario};
use sundog_storage::files;
use sundog_terminal::invocation::Invocation;
use sundog_types::LAMPORTS_PER_SOL;

/// What a run's payer gets: enough for the heaviest load that a file can ask for, for ten minutes.
const PAYER_SOL: u64 = 10_000;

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
            reworded(
                &layout,
                "the cluster has faults already; `sundog localnet heal` clears them"
            )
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

    /// Gives a scenario this cluster's nodes, slots and protocol. Returns a warning if its file `lists_stakes`, and they
    /// differ.
    ///
    /// # Errors
    /// If any step could not be carried out here.
    pub(super) fn fit(&self, scenario: &mut Scenario, lists_stakes: bool) -> anyhow::Result<Option<String>> {
        self.check_steps(scenario)?;
        self.check_size(scenario, lists_stakes)?;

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
        let warning = (lists_stakes && percentages(&stakes) != percentages(&scenario.cluster.stakes)).then(|| {
            let (written, actual) = (listed(&scenario.cluster.stakes), listed(&stakes));
            format!("it was written for the stakes {written}, and the cluster has {actual}, so a rule may not hold")
        });
        (scenario.cluster.stakes, scenario.cluster.nodes) = (stakes, None);
        (scenario.cluster.slot_ms, scenario.cluster.slots_per_epoch) =
            (self.chain.slot_ms, self.console.slots_per_epoch);
        scenario.rules.protocol = protocol;
        Ok(warning)
    }

    fn check_size(&self, scenario: &Scenario, lists_stakes: bool) -> anyhow::Result<()> {
        let (needed, count) = (scenario.nodes(), self.cluster.nodes.len());
        if needed <= count {
            return Ok(());
        }
        ensure!(
            !lists_stakes && scenario.cluster.nodes.is_none(),
            "it needs {needed} nodes, and the cluster has {count}; add some, or use --on localnet"
        );

        // The file asks for no size, so it only needs the nodes that its steps and rules name.
        let mut smaller = scenario.clone();
        smaller.cluster.stakes.truncate(count);
        smaller
            .check()
            .or_else(|(_, why)| bail!("{why}; add nodes to the cluster, or use --on localnet"))
    }

    fn check_steps(&self, scenario: &Scenario) -> anyhow::Result<()> {
        let verb = scenario.verbs().find(|verb| orders::needs_processes(verb));
        let operation = scenario.operations().find(|operation| !operation.is_remote());
        if let Some(step) = verb.map(ToString::to_string).or(operation.map(ToString::to_string)) {
            bail!("its step `{step}` needs the nodes' processes, which this cluster's engine owns; use --on localnet");
        }
        ensure!(
            scenario.cluster.binary.is_none(),
            "it chooses its nodes' build, which this cluster's engine does; use --on localnet"
        );

        for verb in scenario.verbs() {
            if let Some(obstacle) = self.console.obstacle(verb, |node| self.cluster.awake(node).is_some()) {
                bail!("its step `{verb}` cannot be carried out: {obstacle}");
            }
        }
        Ok(())
    }

    pub(super) fn attach(
        &self,
        scenario: &Scenario,
        supplies: Supplies,
        interrupt: &Interrupt,
    ) -> anyhow::Result<LocalStage> {
        let stage = self.payer(scenario).and_then(|payer| {
            let mut stage = LocalStage::attach(&self.layout, payer, interrupt)?;
            stage.supply(scenario, supplies)?;
            Ok(stage)
        });
        stage.map_err(|error| anyhow!(reworded(&self.layout, &format!("{error:#}"))))
    }

    /// A scenario derives its accounts from its payer, so each run gets a new one. Only the faucet can sign cheats.
    fn payer(&self, scenario: &Scenario) -> anyhow::Result<Keypair> {
        if scenario.cheats() {
            return Ok(files::read_keypair(Path::new(&self.cluster.faucet))?);
        }

        let payer = Keypair::new();
        let cluster = Cluster::read(&self.layout.cluster())?;
        transfer::fund(&cluster, &payer.pubkey(), PAYER_SOL * LAMPORTS_PER_SOL)
            .context("cannot fund the scenario's payer")?;
        Ok(payer)
    }
}

/// A message whose commands reach this console from any directory.
fn reworded(layout: &Layout, message: &str) -> String {
    Invocation::of_this_process()
        .in_directory(Some(&layout.dir))
        .reworded(message)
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
