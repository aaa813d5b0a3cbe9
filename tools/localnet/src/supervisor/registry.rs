//! What is known about a localnet and its nodes. It is the only writer of `cluster.json`.

use crate::{
    directory::{gateway, roster::Roster, setups::Setups},
    flags::Flag,
    genesis::plan::Plan,
    spec::RunSpec,
};
use anyhow::bail;
use solana_signer::Signer as _;
use std::{collections::BTreeMap, net::SocketAddr, ops::Range};
use sundog_console::{
    Layout,
    cluster::{AGAVE_CLIENT, Cluster, ClusterNode, builds::NodeBuild, overview::Overview, setup::NodeSetup},
    events::{Code, Problem},
};
use sundog_faults::Region;
use sundog_runtime::genesis::ChainSettings;
use sundog_storage::{files, unflushed};

pub(crate) struct Registry {
    pub layout: Layout,
    pub plan: Plan,
    /// The execution settings in the genesis.
    pub settings: ChainSettings,
    pub cluster: Cluster,
    /// The active stake in SOL of each validator that was added, by the node that it was created with.
    pub added_stakes: BTreeMap<usize, u64>,
    /// The addresses that each node sends packets from, or sent them from when it last ran.
    pub senders: Vec<Vec<SocketAddr>>,
    /// What each node starts with next.
    pub setups: Setups,
}

impl Registry {
    /// Lists the nodes of a plan, those that were added later, and those that serve stale reads.
    pub(crate) fn open(run: &RunSpec, plan: Plan) -> anyhow::Result<Self> {
        let layout = &run.layout;
        gateway::provide_nodes(layout, plan.stakes.len(), run.lagging_nodes)?;
        let genesis = files::read_genesis(&layout.genesis())?;
        let settings = ChainSettings::of(&genesis)?;

        let modes = [
            (Flag::Instant, settings.instant),
            (Flag::Cheatcodes, genesis.accounts.contains_key(&sundog_cheats::PROGRAM)),
            (Flag::Fork, run.has_fork),
            (Flag::Conditions, run.conditions.is_some()),
            (Flag::Faults, run.has_faults),
        ];
        let modes = modes
            .iter()
            .filter(|(_, is_on)| *is_on)
            .map(|(flag, _)| flag.row().name.to_owned())
            .collect();
        let chain = Overview {
            resumed: !plan.untried,
            modes,
            slot_ms: plan.slot_ms,
            history: plan.history(),
        };
        let mut registry = Self {
            layout: layout.clone(),
            plan,
            settings,
            cluster: Cluster {
                genesis_hash: genesis.hash().to_string(),
                faucet: "faucet.json".into(),
                chain,
                ..Cluster::default()
            },
            added_stakes: BTreeMap::new(),
            senders: Vec::new(),
            setups: Setups::read(layout)?,
        };

        let founders = registry.plan.stakes.len();
        while registry.count() < founders || crate::directory::node_files::has_node(layout, registry.count()) {
            registry.adopt();
        }
        registry.refresh_identities(&[])?;
        Ok(registry)
    }

    pub(crate) const fn count(&self) -> usize {
        self.cluster.nodes.len()
    }

    pub(crate) const fn nodes(&self) -> Range<usize> {
        0..self.count()
    }

    /// Adds a node to the list, without its keys and stake.
    pub(crate) fn adopt(&mut self) {
        let name = Layout::node_name(self.count());
        let is_agave = self.is_agave(self.count());
        self.cluster.nodes.push(ClusterNode {
            client: is_agave.then(|| AGAVE_CLIENT.to_owned()),
            log: format!("{name}/validator.log"),
            ledger: format!("{name}/{}", if is_agave { AGAVE_CLIENT } else { "ledger" }),
            region: self.plan.region_of(self.count()),
            name,
            ..ClusterNode::default()
        });
        self.senders.push(Vec::new());
        self.cluster.builds.push(NodeBuild::default());
    }

    /// Chooses the region of the next node that is added, in this run and in later ones.
    pub(crate) fn place_next(&mut self, region: Option<Region>) -> anyhow::Result<()> {
        if region.is_some() && self.plan.regions.is_empty() {
            let problem = Problem::new(Code::InvalidArgument).text("this localnet has no regions; start it with ");
            bail!(problem.flag(Flag::Regions));
        }

        // A failed `add`, or a node that a restore has removed, may have left an entry.
        let (node, mut plan) = (self.count(), self.plan.clone());
        plan.added_in.retain(|(added, _)| *added != node);
        plan.added_in.extend(region.map(|region| (node, region)));
        if plan == self.plan {
            Ok(())
        } else {
            self.write_plan(plan)
        }
    }

    /// Gives a node the setup for its next start, in this run and in later ones.
    pub(crate) fn write_setup(&mut self, node: usize, setup: NodeSetup) -> anyhow::Result<()> {
        let mut setups = self.setups.clone();
        setups.set(node, setup);
        if setups != self.setups {
            setups.write(&self.layout)?;
            self.setups = setups;
        }
        Ok(())
    }

    /// Lists each node with the identity that its directory gives it, and with that identity's vote account and stake.
    pub(crate) fn refresh_identities(&mut self, starting: &[usize]) -> anyhow::Result<()> {
        let mut roster = Roster::read(&self.layout, self.count())?;
        for node in starting {
            roster.avoid_duplicate(*node)?;
        }
        for (listed, identity) in self.cluster.nodes.iter_mut().zip(&roster.current) {
            let vote_key = roster
                .vote_account(identity)
                .map(|path| files::read_keypair(&path))
                .transpose()?;
            let stake_of = |home| self.plan.stakes.get(home).or(self.added_stakes.get(&home)).copied();
            listed.identity = identity.to_string();
            listed.vote_account = vote_key.map(|key| key.pubkey().to_string());
            listed.stake = roster.home(identity).and_then(stake_of).unwrap_or_default();
        }
        Ok(())
    }

    /// Records that a node is not running, and why.
    pub(crate) fn mark_ended(&mut self, node: usize, why: &str) {
        self.cluster.nodes[node].pid = None;
        self.cluster.nodes[node].ended = Some(why.to_owned());
        self.cluster.network.paused.retain(|paused| *paused != node);
        // Its lag returns once it has caught up.
        if let Some(gateway) = &mut self.cluster.gateway {
            gateway.lags.remove(&node);
        }
    }

    /// Records that a block was confirmed: from then on there is something to lose in the directory.
    pub(crate) fn mark_tried(&mut self) {
        if self.plan.untried {
            // If the disk is full, this is retried until there is room.
            let _ = self.write_plan(Plan {
                untried: false,
                ..self.plan.clone()
            });
        }
    }

    /// Replaces the plan, for this run and for later ones.
    pub(crate) fn write_plan(&mut self, plan: Plan) -> anyhow::Result<()> {
        files::write_json(&self.layout.plan(), &plan)?;
        self.plan = plan;
        Ok(())
    }

    /// Writes `cluster.json`, which tells other programs about the localnet.
    pub(crate) fn write_cluster(&self) -> anyhow::Result<()> {
        Ok(unflushed::write_json(&self.layout.cluster(), &self.cluster)?)
    }

    pub(crate) fn is_running(&self, node: usize) -> bool {
        self.cluster.nodes[node].pid.is_some()
    }

    pub(crate) fn is_paused(&self, node: usize) -> bool {
        self.cluster.network.paused.contains(&node)
    }

    pub(crate) fn is_agave(&self, node: usize) -> bool {
        self.plan
            .agave
            .as_ref()
            .is_some_and(|agave| agave.runs(node, self.plan.stakes.len()))
    }

    /// How many slots `--conditions` keeps a node behind at this moment.
    pub(crate) fn profile_lag(&self, node: usize) -> Option<u8> {
        self.cluster.gateway.as_ref()?.lags.get(&node).copied()
    }

    pub(crate) fn check_exists(&self, node: usize) -> anyhow::Result<()> {
        if node >= self.count() {
            let text = format!("there is no node {node}; nodes are 0 to {}", self.count() - 1);
            bail!(Problem::new(Code::NoSuchNode).text(text));
        }
        Ok(())
    }

    /// Refuses what only works if every node is Sundog's.
    pub(crate) fn needs_own_nodes(&self, what: &str) -> anyhow::Result<()> {
        match self.nodes().find(|node| self.is_agave(*node)) {
            Some(node) => bail!("node-{node} runs Agave, and {what}; create a localnet without --agave to do that"),
            None => Ok(()),
        }
    }
}
