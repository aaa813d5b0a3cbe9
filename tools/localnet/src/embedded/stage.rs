//! A localnet, or a console's cluster, as the stage of a scenario. It is used as any program could: by its verbs, its notes and RPC.

use crate::{
    OwnLocalnet,
    directory::{
        self,
        setups::{Setups, check_is_free},
    },
    embedded::{
        commands::Commands,
        history::History,
        operations,
        supplies::{Files, Supplies, WALLET_VARIABLE},
    },
};
use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::BTreeMap,
    path::PathBuf,
    time::{Duration, Instant},
};
use sundog_client::{Client, Preflight, RequestError, SignatureStatus, dashboard::Remote, scrape};
use sundog_console::{
    Interrupt, Layout,
    cluster::{Cluster, setup::NodeSetup},
    control::{self, Request},
    recording,
};
use sundog_faults::{FaultCommand, Refusal, notation::listed, refuse};
use sundog_reports::telemetry::{Batch, Member, Recording};
use sundog_rpc::Commitment;
use sundog_scenario::{Broken, CommandEvent, Level, Life, Operation, Scenario, Sending, Stage};
use sundog_storage::files;
use sundog_types::{Hash, Pubkey, Signature};

/// The most signatures in a call of `getSignatureStatuses`. Each call is timed on its own.
const STATUSES_MAX: usize = 256;

enum Owner {
    /// It ends with the stage.
    Localnet { _localnet: OwnLocalnet },
    /// The cluster ran before the scenario, and outlives it.
    Engine(History),
}

/// A localnet that plays a scenario.
pub struct LocalStage {
    /// Dropped first, so that the user's processes end before the cluster that they use.
    commands: Commands,
    files: Files,
    /// The funded keypair file that the user's command gets, if the scenario runs that.
    wallet: Option<PathBuf>,
    layout: Layout,
    owner: Owner,
    pub cluster: Cluster,
    /// By node: its RPC, and its notes.
    nodes: Vec<(Client, Remote)>,
    faucet: Keypair,
    started: Instant,
    /// How many calls took how many milliseconds. A call is given up after ten seconds.
    calls: BTreeMap<u64, u64>,
    interrupt: Interrupt,
}

impl LocalStage {
    /// Starts a scenario's cluster.
    pub fn start(
        mut localnet: OwnLocalnet,
        scenario: &Scenario,
        records: bool,
        interrupt: &Interrupt,
    ) -> anyhow::Result<Self> {
        let sundog_scenario::Cluster {
            stakes,
            slot_ms,
            slots_per_epoch,
            regions,
            ..
        } = &scenario.cluster;
        let flags = format!(
            "--faults --stakes={} --slot-ms={slot_ms} --slots-per-epoch={slots_per_epoch}",
            listed(stakes)
        );
        prepare_directory(&localnet.layout, scenario)?;
        let placement = format!("--regions={}", listed(regions));
        let more = [
            (!regions.is_empty()).then_some(placement.as_str()),
            records.then_some("--record"),
            scenario.cheats().then_some("--cheatcodes"),
            scenario.is_alpenglow().then_some("--alpenglow"),
            scenario.cluster.instant.then_some("--instant"),
        ];
        let cluster = localnet.start(&flags.split(' ').chain(more.into_iter().flatten()).collect::<Vec<_>>())?;
        let (layout, faucet) = (localnet.layout.clone(), files::read_keypair(&localnet.layout.faucet())?);
        Self::new(
            layout,
            Owner::Localnet { _localnet: localnet },
            cluster,
            faucet,
            interrupt,
        )
    }

    /// Plays on the cluster of the console in a directory, and heals it afterward. `payer` has the lamports.
    pub fn attach(layout: &Layout, payer: Keypair, interrupt: &Interrupt) -> anyhow::Result<Self> {
        let cluster = Cluster::read(&layout.cluster())?;
        Self::new(
            layout.clone(),
            Owner::Engine(History::of(&cluster)?),
            cluster,
            payer,
            interrupt,
        )
    }

    fn new(
        layout: Layout,
        owner: Owner,
        cluster: Cluster,
        faucet: Keypair,
        interrupt: &Interrupt,
    ) -> anyhow::Result<Self> {
        let (nodes, calls) = Default::default();
        let mut stage = Self {
            commands: Commands::default(),
            files: Files::new()?,
            wallet: None,
            layout,
            owner,
            cluster,
            nodes,
            faucet,
            started: Instant::now(),
            calls,
            interrupt: interrupt.clone(),
        };
        stage.read_cluster()?;
        Ok(stage)
    }

    /// Takes what the scenario's steps refer to, and funds a wallet if they run the user's command.
    pub fn supply(&mut self, scenario: &Scenario, supplies: Supplies) -> anyhow::Result<()> {
        self.commands.words.clone_from(&supplies.command);
        self.files.supplies = supplies;
        if scenario.runs_command() {
            self.wallet = Some(self.files.fund_wallet(&self.cluster)?);
        }
        Ok(())
    }

    /// The last minutes for the page, ending with the rule that was broken if one was.
    /// It includes what the nodes know about the `named` transactions.
    pub fn recording(&self, broken: Option<String>, named: &[Signature]) -> anyhow::Result<Recording> {
        recording::gather(
            control::page(&self.layout)?,
            Duration::ZERO,
            &self.interrupt,
            broken,
            named,
        )
    }

    fn read_cluster(&mut self) -> anyhow::Result<()> {
        anyhow::ensure!(!self.interrupt.is_asked(), "the run was interrupted");
        let cluster = Cluster::read(&self.layout.cluster())?;
        let is_same = |number: usize| {
            cluster
                .nodes
                .get(number)
                .is_some_and(|node| node.identity == self.cluster.nodes[number].identity)
        };
        anyhow::ensure!(
            matches!(self.owner, Owner::Localnet { .. }) || (0..self.cluster.nodes.len()).all(is_same),
            "the nodes have other numbers now, because some joined or left; run the scenario again"
        );

        for (number, node) in cluster.nodes.iter().enumerate() {
            let clients = || (Client::new(&node.rpc), Remote::new(&node.metrics));
            match self.nodes.get_mut(number) {
                Some(known) if self.cluster.nodes[number].metrics != node.metrics => *known = clients(),
                Some(_) => {}
                None => self.nodes.push(clients()),
            }
        }
        self.cluster = cluster;

        if let (Owner::Engine(history), Some(console)) = (&self.owner, self.cluster.console.clone()) {
            for (node, why) in history.failures(&self.cluster, &console) {
                self.cluster.nodes[node].ended = Some(why);
                self.cluster.failed.insert(node);
            }
        }
        Ok(())
    }

    fn ask(&mut self, verb: &FaultCommand, request: &Request) -> Result<(), Refusal> {
        let done = control::ask(&self.layout, request);
        match self.read_cluster().and(done) {
            Err(_) if matches!(verb, FaultCommand::Act(node, _) if verb.needs_down().is_none() && matches!(self.life(*node), Life::Failed(_))) => {
                Ok(())
            }
            done => done.map(drop).map_err(|error| Refusal(format!("{error:#}"))),
        }
    }

    /// Makes a call, and records how long it took.
    fn call<T>(&mut self, node: usize, call: impl FnOnce(&Client) -> Result<T, RequestError>) -> Result<T, Refusal> {
        if self.cluster.awake(node).is_none() {
            refuse!("node-{node} is not running");
        }
        let began = Instant::now();
        let answer = call(&self.nodes[node].0);
        *self.calls.entry(began.elapsed().as_millis() as u64).or_default() += 1;
        answer.map_err(|error| Refusal(error.to_string()))
    }
}

/// Discards an earlier run's chain, and writes the settings of single nodes, if the scenario has any.
fn prepare_directory(layout: &Layout, scenario: &Scenario) -> anyhow::Result<()> {
    let mut setups = Setups::default();
    for (node, settings) in scenario.cluster.settings.clone() {
        settings.keys().try_for_each(|setting| check_is_free(setting))?;
        setups.set(node, NodeSetup { binary: None, settings });
    }

    directory::discard_chain(layout, &|notice| sundog_terminal::tell(notice))?;
    if setups == Setups::default() {
        return Ok(());
    }
    directory::ownership::check_new_chain(layout, 0, false)?;
    files::make_directory(&layout.dir)?;
    setups.write(layout)
}

impl Drop for LocalStage {
    fn drop(&mut self) {
        let has_faults = || Cluster::read(&self.layout.cluster()).is_ok_and(|cluster| !cluster.network.is_whole());
        if matches!(self.owner, Owner::Engine(_))
            && has_faults()
            && let Err(error) = control::ask(&self.layout, &Request::Heal)
        {
            sundog_terminal::tell(format_args!(
                "warning: the scenario's faults may still be in place: {error:#}"
            ));
        }
    }
}

impl Stage for LocalStage {
    fn wait(&mut self, time: Duration) -> Result<Batch, Broken> {
        std::thread::sleep(time);
        self.read_cluster()
            .map_err(|error| Broken::new("the localnet runs", format!("{error:#}")))?;
        let mut all = Batch::default();
        for node in &self.cluster.nodes {
            all.about
                .members
                .push(Member::new(&node.identity.parse().unwrap_or_default(), node.stake));
        }

        // In turn, distant nodes would take longer than a slot.
        let cluster = &self.cluster;
        let batches: Vec<Batch> = std::thread::scope(|scope| {
            let nodes = self.nodes.iter_mut().enumerate();
            let asking =
                Vec::from_iter(nodes.map(|(place, (_, notes))| {
                    scope.spawn(move || cluster.awake(place).and_then(|_| notes.notes().ok()))
                }));
            asking
                .into_iter()
                .map(|thread| thread.join().expect("asking does not panic").unwrap_or_default())
                .collect()
        });

        for (place, Batch { mut notes, .. }) in batches.into_iter().enumerate() {
            if let Owner::Engine(history) = &self.owner {
                history.filter(place, &mut notes);
            }
            all.notes.append(&mut notes);
        }
        Ok(all)
    }

    fn first_slot(&self) -> u64 {
        if let Owner::Engine(history) = &self.owner {
            history.slot
        } else {
            0
        }
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn runs_in_real_time(&self) -> bool {
        true
    }

    fn act(&mut self, verb: &FaultCommand) -> Result<(), Refusal> {
        self.ask(verb, &Request::Order { line: verb.to_string() })
    }

    fn undo(&mut self, verb: &FaultCommand) -> Result<(), Refusal> {
        self.ask(verb, &Request::Undo { line: verb.to_string() })
    }

    fn operate(&mut self, operation: &Operation) -> Result<Vec<String>, Refusal> {
        // The command's link has the token that controls the cluster, which does not belong in a report.
        if *operation == Operation::Dashboard {
            return Ok(vec![format!("the dashboard is at {}", self.cluster.page)]);
        }
        let done = operations::run(operation, &self.layout, &self.files);
        self.read_cluster()
            .and(done)
            .map_err(|error| Refusal(format!("{error:#}")))
    }

    fn life(&self, node: usize) -> Life {
        match self.cluster.nodes.get(node).map(|node| &node.ended) {
            _ if self.cluster.awake(node).is_some() => Life::Runs,
            Some(None) => Life::Paused,
            Some(Some(why)) if self.cluster.failed.contains(&node) => Life::Failed(why.clone()),
            _ => Life::Down,
        }
    }

    fn count(&mut self, node: usize, metric: &str, label: Option<&str>) -> Option<u64> {
        let url = &self.cluster.awake(node)?.metrics;
        let count = self.nodes[node]
            .0
            .get(url)
            .map_or(Some(0), |page| scrape::count(&page, metric, label))?;
        let earlier = if let Owner::Engine(history) = &self.owner {
            history.count(node, metric, label)
        } else {
            0
        };
        Some(count.saturating_sub(earlier))
    }

    fn rpc_p99(&self) -> Option<Duration> {
        let slowest_first = self
            .calls
            .iter()
            .rev()
            .flat_map(|(ms, calls)| std::iter::repeat_n(*ms, *calls as usize));
        slowest_first
            .map(Duration::from_millis)
            .nth(self.calls.values().sum::<u64>() as usize / 100)
    }

    fn faucet(&self) -> Keypair {
        self.faucet.insecure_clone()
    }

    fn blockhash(&mut self, node: usize) -> Option<(Hash, u64)> {
        let latest = self.call(node, Client::latest_blockhash).ok()?.value;
        Some((latest.blockhash, latest.last_valid_block_height))
    }

    fn height(&mut self, node: usize) -> Option<u64> {
        self.call(node, |client| client.block_height(Commitment::Confirmed))
            .ok()
    }

    fn account(&mut self, node: usize, address: &Pubkey) -> Option<(u64, Vec<u8>)> {
        let account = self
            .call(node, |client| client.account(address, Commitment::Confirmed))
            .ok()??;
        Some((account.lamports, account.data))
    }

    fn balance(&mut self, node: usize, address: &Pubkey) -> Option<u64> {
        self.call(node, |client| client.balance(address, Commitment::Confirmed))
            .ok()
    }

    fn scan(&mut self, node: usize, owner: &Pubkey) -> Option<Vec<(Pubkey, u64)>> {
        let accounts = self
            .call(node, |client| {
                client.program_accounts(owner, Commitment::Finalized, None)
            })
            .ok()?;
        Some(
            accounts
                .into_iter()
                .map(|(address, account)| (address, account.lamports))
                .collect(),
        )
    }

    fn statuses(&mut self, node: usize, signatures: &[Signature]) -> Option<Vec<Option<Level>>> {
        let level = |status: SignatureStatus| match status.commitment() {
            Commitment::Processed => Level::Processed,
            Commitment::Confirmed => Level::Confirmed,
            Commitment::Finalized => Level::Finalized,
        };

        let mut levels = Vec::new();
        for chunk in signatures.chunks(STATUSES_MAX) {
            let statuses = self.call(node, |client| client.signature_statuses(chunk, false)).ok()?;
            levels.extend(statuses.into_iter().map(|status| status.map(level)));
        }
        Some(levels)
    }

    fn send(&mut self, node: usize, transaction: &VersionedTransaction, how: Sending) -> Result<(), Refusal> {
        let bytes = sundog_types::transaction::encode_transaction(transaction);
        let preflight = if how.skip_preflight {
            Preflight::Skip
        } else {
            Preflight::Confirmed
        };
        self.call(node, |client| client.send_transaction(&bytes, preflight, how.retries))
            .map(drop)
    }

    fn start_command(&mut self, name: &str, arguments: &[String]) -> Result<(), Refusal> {
        let node = &self.cluster.nodes[0];
        let cluster_file = std::path::absolute(self.layout.cluster()).unwrap_or_else(|_| self.layout.cluster());
        let mut environment = vec![
            ("SOLANA_RPC_URL", node.rpc.clone()),
            ("SOLANA_WS_URL", node.websocket.clone()),
            ("SOLANA_GRPC_URL", node.grpc.clone()),
            ("ANCHOR_PROVIDER_URL", node.rpc.clone()),
            ("SUNDOG_CLUSTER", cluster_file.display().to_string()),
        ];
        // `AnchorProvider.env()` needs a wallet too.
        if let Some(wallet) = &self.wallet {
            environment.push((WALLET_VARIABLE, wallet.display().to_string()));
        }
        self.commands
            .start(name, arguments, &environment)
            .map_err(|error| Refusal(format!("{error:#}")))
    }

    fn stop_command(&mut self, name: &str) -> bool {
        self.commands.stop(name)
    }

    fn command_events(&mut self) -> Vec<(String, CommandEvent)> {
        self.commands.events()
    }
}
