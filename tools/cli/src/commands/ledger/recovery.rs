//! Applies [`sundog_node::recovery`] to the ledger directories of a localnet that was not stopped cleanly.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_faults::hard_fork::StoppedNode;
use sundog_ledger::Ledger;
use sundog_node::recovery::{StoppedLedger, heaviest_tip};
use sundog_storage::{
    disk,
    ledger_files::{hold, renew},
    store::{FjallStore, OpenError, salvage::Salvage},
    tower_file::TowerFile,
};
use sundog_types::{HardForks, Pubkey, store::Store};

pub(super) struct Recovery<'a> {
    pub(super) ledgers: &'a [PathBuf],
    /// Each node's identity and genesis stake.
    pub(super) nodes: &'a [(Pubkey, u64)],
    pub(super) forks: &'a HardForks,
}

impl Recovery<'_> {
    /// Returns a notice for each ledger that had to be replaced.
    pub(super) fn run(&self) -> anyhow::Result<Vec<String>> {
        let (mut surveys, mut damage) = (Vec::new(), None);
        for node in 0..self.nodes.len() {
            match self.survey(node) {
                Ok(survey) => surveys.push(survey),
                Err(error) if is_damage(&error) => {
                    damage = Some(error);
                    surveys.push(StoppedNode::default());
                }
                Err(error) => return Err(error),
            }
        }
        // Without damage, no node has applied the newest hard fork yet. Applying it reconciles them too.
        let Some((source, tip)) = heaviest_tip(&surveys) else {
            return damage.map_or(Ok(Vec::new()), Err);
        };

        let best = StoppedLedger::new(open(&self.ledgers[source])?);
        best.root_fork(tip)?;
        self.void_tower(source, &best)?;
        let mut stranded = Vec::new();
        for node in (0..self.nodes.len()).filter(|node| *node != source) {
            if surveys[node].root.is_none() || !self.catch_up(node, &best)? {
                stranded.push(node);
            }
        }

        // A copy needs the source's lock.
        drop(best);
        stranded.into_iter().map(|node| self.replace(node, source)).collect()
    }

    /// A ledger from before the newest hard fork counts as empty, because its blocks may have been rolled back.
    fn survey(&self, node: usize) -> anyhow::Result<StoppedNode> {
        let path = &self.ledgers[node];
        renew::finish(path)?;
        if !renew::has_files(path) {
            return Ok(StoppedNode::default());
        }
        let store = open(path)?;
        if Ledger::new(Arc::clone(&store)).restarts()?.forks != *self.forks {
            return Ok(StoppedNode::default());
        }
        let identities = Vec::from_iter(self.nodes.iter().map(|(identity, _)| *identity));
        Ok(sundog_node::survey(
            store,
            self.tower(node).load()?.as_deref(),
            &identities,
            node,
        )?)
    }

    fn catch_up(&self, node: usize, best: &StoppedLedger) -> anyhow::Result<bool> {
        let ledger = StoppedLedger::new(open(&self.ledgers[node])?);
        let has_caught_up = ledger.catch_up(best)?;
        if has_caught_up {
            self.void_tower(node, &ledger)?;
        }
        Ok(has_caught_up)
    }

    fn replace(&self, node: usize, source: usize) -> anyhow::Result<String> {
        let path = &self.ledgers[node];
        // A node that was just added may have neither a directory nor a lock file.
        disk::create_dir_all(path)?;
        drop(hold(path)?);
        let aside = renew::renew(path, Some(&self.ledgers[source]))?;
        self.void_tower(node, &StoppedLedger::new(open(path)?))?;
        Ok(format!(
            "node-{node} continues from a copy of node-{source}'s ledger; you can delete {}",
            aside.display()
        ))
    }

    fn void_tower(&self, node: usize, ledger: &StoppedLedger) -> anyhow::Result<()> {
        let (tower, (_, stake)) = (self.tower(node), self.nodes[node]);
        // A voter without a file would look for its earlier votes, find them, and stop voting.
        if stake > 0 && tower.load()?.is_none() {
            tower.save(&[])?;
        }
        tower.sync()?;
        Ok(ledger.void_unrooted(tower.load()?.as_deref())?)
    }

    fn tower(&self, node: usize) -> TowerFile {
        TowerFile::new(&self.ledgers[node], &self.nodes[node].0)
    }
}

/// Opens a ledger. When the database starts a new journal, it flushes pointers without waiting for their segment, so a
/// power cut at that moment looks like damage to the newest blocks.
fn open(path: &Path) -> anyhow::Result<Arc<dyn Store>> {
    let damage = match FjallStore::open(path) {
        Err(damage @ OpenError::Damaged { .. }) => damage,
        store => return Ok(Arc::new(store?)),
    };
    let salvage = Salvage::open(path)?;
    if salvage.damaged_slots().first().copied() <= Ledger::new(salvage.store()).root()? {
        return Err(damage.into());
    }
    salvage.repair(None)?;
    Ok(Arc::new(FjallStore::open(path)?))
}

/// A ledger that is in use, or that this user may not read, must not be replaced.
fn is_damage(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(OpenError::Damaged { .. }))
        || matches!(error.downcast_ref(), Some(sundog_node::BootError::Bank(_)))
}
