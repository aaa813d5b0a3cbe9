//! Chooses the block from which `restart --hard-fork` restarts a cluster. The localnet and the simulator both use this.
//!
//! By default it is the newest block that may have been confirmed, so that clients lose nothing. Nodes that lack the
//! block join the restarted cluster and fetch it. A request that would lose a confirmed block is carried out only if it
//! names its slot.

#[cfg(test)]
mod tests;

use crate::{Refusal, refuse};
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{
    ConsensusKind, RpcSlot, Slot,
    compact::{CompactCollect, CompactSort},
};

/// Restarted nodes wait until this percentage of the stake is in gossip.
pub const SUPERMAJORITY_PERCENT: u64 = 80;
/// The most slots that a refusal names.
const NAMED_MAX: usize = 8;

/// The Merkle root of a block's last FEC set, which tells duplicate blocks apart. Bank hashes are not compared: the
/// restart replays the block, which corrects a wrong one.
pub type BlockId = [u8; 32];

/// What is known about a node once it has stopped.
#[derive(Clone, Debug, Default)]
pub struct StoppedNode {
    /// Whether it was running before the hard fork, and so starts again.
    pub was_running: bool,
    /// The slot that it last reported as confirmed, if it was running.
    pub confirmed: Option<u64>,
    /// Its ledger's root. `None` if it has no ledger.
    pub root: Option<u64>,
    /// The valid, complete blocks above the root, each with its parent.
    pub parents: BTreeMap<u64, u64>,
    /// The ids of these blocks and the root. A root from genesis or a snapshot has none, and matches any block.
    pub ids: BTreeMap<u64, BlockId>,
    /// The slots of the blocks that it voted for, ascending. `None` if its tower or vote history is lost.
    pub votes: Option<Vec<u64>>,
    /// Stakes in its root's epoch, by node number.
    pub stakes: BTreeMap<usize, u64>,
}

impl StoppedNode {
    fn block(&self, slot: u64) -> Option<Block> {
        let is_here = self.root == Some(slot) || self.parents.contains_key(&slot);
        is_here.then(|| Block {
            slot,
            id: self.ids.get(&slot).copied(),
        })
    }

    fn holds(&self, block: Block) -> bool {
        self.block(block.slot).is_some_and(|ours| ours.matches(block))
    }

    /// The block of a slot and its ancestors, down to the root.
    fn fork(&self, slot: u64) -> impl Iterator<Item = Block> {
        std::iter::successors(self.block(slot), |block| self.block(*self.parents.get(&block.slot)?))
    }
}

/// What the user asks of a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HardForkOrder {
    /// The block to restart from. By default it is the newest confirmed one.
    pub slot: Option<u64>,
    /// Whether the nodes that are not running lose their stake. A node that lacks the block then gets a copy of a
    /// holder's ledger, because it could not fetch the block that removes the stake.
    pub destakes: bool,
}

/// How a cluster restarts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HardFork {
    pub slot: u64,
    /// The nodes whose ledgers hold the block. Unless stake is removed, one of them is running. The others must discard
    /// their unrooted blocks, or they would root whichever block they have in that slot.
    pub holders: Vec<usize>,
    /// The slots of the confirmed blocks that are rolled back, each with a node whose ledger holds it.
    pub lost: BTreeMap<u64, Option<usize>>,
    /// The stopped nodes that the restarted ones wait for. Empty if enough stake is running.
    pub awaited: Vec<usize>,
}

impl HardFork {
    /// Plans a restart at the `requested` slot, or else at the newest confirmed block.
    ///
    /// # Errors
    /// If the cluster cannot restart from that block. The message names the nodes to start, or the possible slots.
    pub fn plan(nodes: &[StoppedNode], consensus: ConsensusKind, requested: Option<u64>) -> Result<Self, Refusal> {
        let order = HardForkOrder {
            slot: requested,
            destakes: false,
        };
        Self::plan_numbered(nodes, consensus, order, &|slot| RpcSlot::new(slot.get()))
    }

    /// The same for a chain that may have traveled in time. A refusal has RPC's numbers, and so may the order.
    ///
    /// # Errors
    /// As [`Self::plan`].
    pub fn plan_numbered(
        nodes: &[StoppedNode],
        consensus: ConsensusKind,
        order: HardForkOrder,
        numbering: &dyn Fn(Slot) -> RpcSlot,
    ) -> Result<Self, Refusal> {
        let requested = order.slot;
        let cluster = Cluster {
            destakes: order.destakes,
            ..Cluster::new(nodes, consensus, numbering)?
        };
        let confirmed = cluster.confirmed();
        let block = match requested {
            Some(slot) => cluster.requested(slot)?,
            None => confirmed.last().copied().unwrap_or(cluster.root),
        };
        let (slot, holders) = (block.slot, cluster.holders(block));
        let kept = holders
            .iter()
            .flat_map(|holder| nodes[*holder].fork(slot))
            .collect_set();
        let mut lost = BTreeMap::new();
        for block in confirmed.difference(&kept) {
            lost.insert(block.slot, cluster.holders(*block).first().copied());
        }
        if requested.is_none() {
            cluster.check_default(block, lost.keys().next_back())?;
        }
        if order.destakes {
            cluster.check_destake()?;
            return Ok(Self {
                slot,
                holders,
                lost,
                awaited: Vec::new(),
            });
        }
        if !holders.iter().any(|holder| nodes[*holder].was_running) {
            let slot = cluster.number(slot);
            refuse!(
                "no running node has the block of slot {slot}; first {}",
                start_command(&holders[..1])
            );
        }
        let awaited = cluster.awaited(&holders);
        Ok(Self {
            slot,
            holders,
            lost,
            awaited,
        })
    }
}

/// Tells the user to start these nodes.
#[must_use]
pub fn start_command(nodes: &[usize]) -> String {
    let steps = nodes
        .iter()
        .map(|node| format!("node-{node} with `sundog localnet restart {node}`"));
    format!("start {}", Vec::from_iter(steps).join(" and "))
}

/// One version of a slot's block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Block {
    slot: u64,
    id: Option<BlockId>,
}

impl Block {
    fn matches(self, other: Self) -> bool {
        self.slot == other.slot && self.id.zip(other.id).is_none_or(|(ours, theirs)| ours == theirs)
    }
}

/// The ledgers of all nodes, taken together.
struct Cluster<'a> {
    nodes: &'a [StoppedNode],
    consensus: ConsensusKind,
    numbering: &'a dyn Fn(Slot) -> RpcSlot,
    stakes: Vec<u64>,
    destakes: bool,
    /// The highest root. No node can go back behind its root.
    root: Block,
    /// Every ledger's descendants of that root.
    blocks: BTreeSet<Block>,
}

impl<'a> Cluster<'a> {
    fn new(
        nodes: &'a [StoppedNode],
        consensus: ConsensusKind,
        numbering: &'a dyn Fn(Slot) -> RpcSlot,
    ) -> Result<Self, Refusal> {
        let Some(root) = nodes.iter().filter_map(|node| node.block(node.root?)).max() else {
            refuse!("no node has a ledger to restart from; start over with --reset");
        };
        let mut by_root = Vec::from_iter(nodes);
        by_root.compact_sort_by_key(|node| node.root);
        // Later entries win, so the newest ledger decides.
        let stakes = by_root.iter().flat_map(|node| &node.stakes).collect_map();
        let stakes = (0..nodes.len())
            .map(|node| stakes.get(&node).map_or(0, |stake| **stake))
            .collect();
        let mut blocks = BTreeSet::new();
        for node in nodes.iter().filter(|node| node.holds(root)) {
            let mut descendants = [root.slot].into_iter().collect_set();
            for (slot, parent) in &node.parents {
                if descendants.contains(parent) {
                    descendants.insert(*slot);
                    blocks.extend(node.block(*slot));
                }
            }
        }
        Ok(Self {
            nodes,
            consensus,
            numbering,
            stakes,
            destakes: false,
            root,
            blocks,
        })
    }

    fn number(&self, slot: u64) -> RpcSlot {
        (self.numbering)(Slot::new(slot))
    }

    fn stake(&self, nodes: impl IntoIterator<Item = usize>) -> u128 {
        nodes.into_iter().map(|node| u128::from(self.stakes[node])).sum()
    }

    fn total_stake(&self) -> u128 {
        self.stake(0..self.nodes.len())
    }

    fn holders(&self, block: Block) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|node| self.nodes[*node].holds(block))
            .collect()
    }

    /// Whether these nodes have enough stake to confirm a block.
    fn can_confirm(&self, nodes: impl IntoIterator<Item = usize>) -> bool {
        self.consensus.quorum().is_met(self.stake(nodes), self.total_stake())
    }

    /// Whether the holders of a block can continue from it alone. The votes of a node that has to fetch the block count
    /// only once the others have rooted new blocks, because until then its tower conflicts with its vote account.
    fn can_restart_at(&self, block: Block) -> bool {
        let holders = self.holders(block);
        if self.destakes {
            !holders.is_empty()
        } else {
            self.can_confirm(holders)
        }
    }

    /// The fork that ends at a slot, as a node saw it. A killed node may have voted for a block that it never wrote, so
    /// the other ledgers fill in.
    fn fork(&self, node: &StoppedNode, slot: u64) -> Option<BTreeSet<Block>> {
        let ledger = std::iter::once(node)
            .chain(self.nodes)
            .find(|ledger| ledger.block(slot).is_some())?;
        Some(ledger.fork(slot).collect_set())
    }

    /// The blocks that a node may have helped to confirm: the fork of its last vote, which it cannot leave once it is
    /// confirmed. If its votes are lost, any block that it could have voted for.
    fn supported(&self, node: &StoppedNode) -> BTreeSet<Block> {
        match &node.votes {
            Some(votes) => votes
                .iter()
                .rev()
                .find_map(|slot| self.fork(node, *slot))
                .unwrap_or_default(),
            None => self
                .blocks
                .iter()
                .copied()
                .filter(|block| node.root.is_none() || node.holds(*block))
                .collect_set(),
        }
    }

    /// The blocks above the root that a client may have seen as confirmed or finalized.
    fn confirmed(&self) -> BTreeSet<Block> {
        let supported: Vec<BTreeSet<Block>> = self.nodes.iter().map(|node| self.supported(node)).collect();
        let mut confirmed = BTreeSet::new();
        for block in &self.blocks {
            if self.can_confirm((0..self.nodes.len()).filter(|node| supported[*node].contains(block))) {
                confirmed.insert(*block);
            }
        }
        // A stale tower file, or stake that has moved since the root, can hide a confirmation that a node saw.
        for node in self.nodes {
            let Some(slot) = node.confirmed else { continue };
            let fork = self
                .fork(node, slot)
                .unwrap_or_else(|| [Block { slot, id: None }].into());
            confirmed.extend(fork.into_iter().filter(|block| block.slot > self.root.slot));
        }
        confirmed
    }

    fn requested(&self, slot: u64) -> Result<Block, Refusal> {
        let newest_first = self.blocks.iter().rev().chain([&self.root]).copied();
        let possible: Vec<Block> = newest_first.filter(|block| self.can_restart_at(*block)).collect();
        // A number that RPC gives to none of these blocks may be a ledger slot from a log.
        let by_rpc = possible.iter().find(|block| self.number(block.slot).get() == slot);
        if let Some(block) = by_rpc.or_else(|| possible.iter().find(|block| block.slot == slot)) {
            return Ok(*block);
        }

        let root = self.number(self.root.slot);
        let is_unrooted_ledger_slot = slot > self.root.slot && self.blocks.last().is_some_and(|tip| slot <= tip.slot);
        let why = if slot < root.get() && !is_unrooted_ledger_slot {
            format!("slot {root} is rooted")
        } else {
            "too little stake has a block there".to_owned()
        };
        let slots = Vec::from_iter(
            possible
                .iter()
                .take(NAMED_MAX)
                .map(|block| self.number(block.slot).to_string()),
        )
        .join(", ");
        if slots.is_empty() {
            refuse!(
                "the nodes cannot roll back to slot {slot}, because {why}; {}",
                self.catch_up(self.root)
            );
        }
        refuse!("the nodes cannot roll back to slot {slot}, because {why}; the latest possible slots are {slots}")
    }

    /// Refuses to choose a block that would lose another confirmed one, or from which the cluster could not continue.
    fn check_default(&self, block: Block, lost: Option<&u64>) -> Result<(), Refusal> {
        let slot = self.number(block.slot);
        if !self.can_restart_at(block) {
            let otherwise = if block == self.root {
                ""
            } else {
                ", or pass an earlier slot to roll it back"
            };
            refuse!(
                "slot {slot} may have been confirmed, but too little stake has its block; {}{otherwise}",
                self.catch_up(block)
            );
        }
        if let Some(other) = lost.map(|other| self.number(*other)) {
            let hint = if self.destakes {
                " (a fork that began after the lost validators had stopped was not confirmed)"
            } else {
                ""
            };
            refuse!(
                "slots {other} and {slot} are on different forks, and either may have been confirmed; pass the one to \
                 keep to --hard-fork{hint}"
            );
        }
        Ok(())
    }

    fn check_destake(&self) -> Result<(), Refusal> {
        let running = (0..self.nodes.len()).filter(|node| self.nodes[*node].was_running);
        if self.stake(running) == 0 {
            refuse!("no running node has stake, so none would be left; first start the nodes that keep theirs");
        }
        Ok(())
    }

    /// Tells the user how to spread a block to the nodes that lack it.
    fn catch_up(&self, block: Block) -> String {
        let has_running_holder = self.holders(block).iter().any(|node| self.nodes[*node].was_running);
        let is_needed = |node: &usize| !has_running_holder || !self.nodes[*node].holds(block);
        let stopped: Vec<usize> = self.stopped().filter(is_needed).collect();
        if stopped.is_empty() {
            return "clear any faults and let the nodes catch up".to_owned();
        }
        format!("{}, and let the nodes catch up", start_command(&stopped))
    }

    /// The staked nodes that stay down.
    fn stopped(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|node| !self.nodes[*node].was_running && self.stakes[*node] > 0)
    }

    /// The stopped nodes to start, so that the holders can confirm blocks and a supermajority is in gossip.
    fn awaited(&self, holders: &[usize]) -> Vec<usize> {
        let mut stopped: Vec<usize> = self.stopped().collect();
        stopped.compact_sort_by_key(|node| (!holders.contains(node), std::cmp::Reverse(self.stakes[*node])));
        let mut online: Vec<usize> = (0..self.nodes.len())
            .filter(|node| self.nodes[*node].was_running)
            .collect();
        let mut awaited = Vec::new();
        for node in stopped {
            let percent = self.stake(online.iter().copied()) * 100 / self.total_stake();
            let can_confirm = self.can_confirm(online.iter().copied().filter(|node| holders.contains(node)));
            if can_confirm && percent >= SUPERMAJORITY_PERCENT.into() {
                break;
            }
            online.push(node);
            awaited.push(node);
        }
        awaited.compact_sort();
        awaited
    }
}
