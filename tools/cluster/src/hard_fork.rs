//! `sundog localnet restart --hard-fork`: does for a localnet what the operators of a stopped cluster do together.

use super::{
    Cluster, Layout, control,
    nodes::Localnet,
    restart_block::{HELD_PERCENT, NodeLedger, newest, possible},
};
use anyhow::{Context as _, bail};
use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};
use sundog_net::client::Client;
use sundog_runtime::genesis::GenesisConfig;
use sundog_storage::{files, store::FjallStore};
use sundog_terminal::{invocation::Invocation, say};
use sundog_types::{HardForks, Hash, Pubkey, Slot};

/// How long the restarted cluster may take to root its first new block.
const ROOT_WAIT: Duration = Duration::from_secs(180);
/// How often the nodes are asked for their roots.
const ASK_EVERY: Duration = Duration::from_millis(200);
/// Maximum number of slots that a refusal names.
const NAMED_MAX: usize = 8;

/// Asks the running localnet to restart, and waits until it roots blocks again.
pub fn ask(layout: &Layout, called: &Invocation, slot: Option<u64>) -> anyhow::Result<()> {
    super::ask(layout, called, &control::Request::HardFork { slot })?;
    let cluster = Cluster::read(&layout.cluster())?;
    let running = cluster.nodes.iter().filter(|node| node.pid.is_some());
    let clients: Vec<Client> = running.map(|node| Client::new(&node.rpc)).collect();
    let roots = || clients.iter().map(|client| client.slot("finalized").unwrap_or_default());
    let before = roots().max().unwrap_or_default();
    let started = Instant::now();
    while !roots().all(|root| root > before) {
        if started.elapsed() > ROOT_WAIT {
            bail!(
                "the nodes are running, but not all rooted a block above slot {before} within {} s; see `sundog \
                 localnet status` and `sundog localnet logs 0`",
                ROOT_WAIT.as_secs()
            );
        }
        std::thread::sleep(ASK_EVERY);
    }
    let root = roots().min().unwrap_or_default();
    say(format_args!(
        "all nodes are rooting blocks again: slot {root}, {:.1} s after the restart",
        started.elapsed().as_secs_f64()
    ));
    Ok(())
}

/// Reads the ledgers of stopped nodes. That takes the node's own code, which this crate does not know.
pub trait Ledgers {
    /// What the ledger and the tower of a node with this identity and stake hold.
    fn survey(&self, ledger: &Path, identity: &Pubkey, stake: u64) -> anyhow::Result<Survey>;

    /// The bank hash that the block of `slot` has after the restart, computed from a ledger that holds it.
    fn bank_hash(&self, ledger: &Path, forks: &HardForks, slot: Slot) -> anyhow::Result<Hash>;

    /// The block ids of the surveyed blocks, which tell duplicate blocks apart. A block without one matches any other.
    fn block_ids(&self, _ledger: &Path, _survey: &Survey) -> anyhow::Result<BTreeMap<Slot, Hash>> {
        Ok(BTreeMap::new())
    }

    /// Removes the blocks above the root, so that the node fetches the cluster's versions of them.
    fn discard_unrooted(&self, _ledger: &Path) -> anyhow::Result<()> {
        Ok(())
    }
}

/// What a stopped node's ledger holds.
pub struct Survey {
    pub stake: u64,
    pub root: Slot,
    /// The valid, complete blocks above the root, with their parents.
    pub blocks: BTreeMap<Slot, Slot>,
    /// The last slot that its tower voted for.
    pub voted: Option<Slot>,
}

impl Localnet<'_> {
    /// Stops all nodes, and starts them again from one block on another shred version.
    ///
    /// # Errors
    /// If no slot is suitable, or a node does not start; then the nodes can be started again as they were.
    pub fn hard_fork(&mut self, ledgers: &dyn Ledgers, slot: Option<u64>) -> anyhow::Result<String> {
        let ran: Vec<usize> = (0..self.running.len()).filter(|node| self.running[*node].process.is_some()).collect();
        self.stop_nodes();
        let restart = self.prepare(ledgers, slot.map(Slot::new));
        let Restart { slot, hash, version, held } = match restart {
            Ok(restart) => restart,
            Err(error) => {
                self.start(&ran)?;
                self.spread_addresses()?;
                self.write_cluster()?;
                return Err(error.context("nothing was changed, and the nodes are running again"));
            }
        };
        self.agree(slot.get(), hash)?;
        let (start, late): (Vec<usize>, Vec<usize>) = ran.into_iter().partition(|node| held.contains(node));
        self.start(&start)?;
        self.wait = None;
        self.start(&late)?;
        self.spread_addresses()?;
        let mut message = format!("restarted at slot {slot}: bank hash {hash}, shred version {version}");
        for node in late {
            message += &format!("; node {node} has no block in that slot and will catch up");
        }
        Ok(message)
    }

    fn survey(&self, ledgers: &dyn Ledgers) -> anyhow::Result<Vec<(usize, NodeLedger)>> {
        let mut surveys = Vec::new();
        for (node, known) in self.cluster.nodes.iter().enumerate() {
            let ledger = self.layout.of_node(node, "ledger");
            if FjallStore::is_at(&ledger) {
                let identity = known.identity.parse().context("an identity of cluster.json")?;
                let survey = ledgers.survey(&ledger, &identity, known.stake)?;
                let ids = ledgers.block_ids(&ledger, &survey)?;
                surveys.push((node, NodeLedger { survey, ids }));
            }
        }
        Ok(surveys)
    }

    fn prepare(&self, ledgers: &dyn Ledgers, requested: Option<Slot>) -> anyhow::Result<Restart> {
        let (nodes, surveys): (Vec<usize>, Vec<NodeLedger>) = self.survey(ledgers)?.into_iter().unzip();
        let possible = possible(&surveys);
        let named = || {
            let slots: Vec<String> =
                possible.iter().rev().take(NAMED_MAX).map(|block| block.slot.to_string()).collect();
            slots.join(", ")
        };
        let block = match requested {
            Some(slot) => *possible.iter().find(|block| block.slot == slot).with_context(|| {
                format!(
                    "nodes with {HELD_PERCENT}% of the stake cannot roll back to slot {slot}; the latest possible \
                     slots are {}",
                    named()
                )
            })?,
            None => newest(&surveys, self.plan.features.is_alpenglow())
                .context("no slot is in the ledgers of 80% of the stake; wait for the lagging nodes to catch up")?,
        };
        let slot = block.slot;
        let held: Vec<usize> =
            nodes.iter().zip(&surveys).filter(|(_, s)| s.holds(block)).map(|(node, _)| *node).collect();
        let first = held.first().context("no node has the restart block")?;
        let mut forks = HardForks::new(&self.plan.hard_forks.iter().map(|slot| Slot::new(*slot)).collect::<Vec<_>>());
        forks.add(slot);
        let hash = ledgers.bank_hash(&self.layout.of_node(*first, "ledger"), &forks, slot)?;
        let genesis: GenesisConfig = files::read_genesis(&self.layout.genesis())?;
        // Such a node would otherwise root whichever block it has in that slot.
        for node in nodes.iter().filter(|node| !held.contains(node)) {
            ledgers.discard_unrooted(&self.layout.of_node(*node, "ledger"))?;
        }
        Ok(Restart { slot, hash, version: forks.shred_version(&genesis.hash()), held })
    }
}

/// The block from which the cluster restarts.
struct Restart {
    slot: Slot,
    hash: Hash,
    version: u16,
    /// The nodes whose ledgers hold the block.
    held: Vec<usize>,
}
