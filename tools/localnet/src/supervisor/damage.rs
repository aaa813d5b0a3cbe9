//! Damages the files of a node that is down. Nothing is deleted.

use super::registry::Registry;
use anyhow::Context as _;
use std::{
    collections::BTreeMap,
    fs,
    hash::{DefaultHasher, Hasher as _},
    io::Write as _,
    path::{Path, PathBuf},
};
use sundog_faults::{Fault, File, notation::word};
use sundog_storage::{
    files,
    ledger_files::{journal_paths, renew::renew},
    tower_file::TowerFile,
};

/// The byte that is flipped, in the first batch of a journal.
const BYTE: usize = 40;

fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

/// Writes a file with the byte flipped, and returns its hash.
fn flip(path: &Path, mut bytes: Vec<u8>) -> anyhow::Result<u64> {
    *bytes
        .get_mut(BYTE)
        .context("the ledger's journal is empty; let the node run for a moment first")? ^= 0xff;
    let mut file = fs::File::options().write(true).open(path)?;
    file.write_all(&bytes[..=BYTE])?;
    file.sync_all()?;
    Ok(hash(&bytes))
}

/// What it takes to damage each node's files, or to undo that.
#[derive(Default)]
pub(crate) struct Damage {
    /// The file in which `corrupt` has flipped a byte, and its hash since.
    corrupted: BTreeMap<usize, (PathBuf, u64)>,
    /// The tower file as it was at the node's last start.
    old_towers: BTreeMap<usize, Option<Vec<u8>>>,
}

impl Damage {
    /// Notes the tower that `lose N votes` returns to.
    pub(crate) fn remember_tower(&mut self, registry: &Registry, node: usize) -> anyhow::Result<()> {
        self.old_towers
            .insert(node, tower_file(registry, node)?.load().ok().flatten());
        Ok(())
    }

    /// Makes a byte of a node's ledger wrong, or right again. A ledger that was replaced meanwhile is left alone.
    pub(crate) fn flip_byte(&mut self, registry: &Registry, node: usize, wrong: bool) -> anyhow::Result<()> {
        if wrong {
            let journal = journal_paths(&registry.layout.of_node(node, "ledger"))?
                .into_iter()
                .next();
            let journal =
                journal.with_context(|| format!("node-{node} has no ledger; let it run for a moment first"))?;
            self.corrupted
                .insert(node, (journal.clone(), flip(&journal, fs::read(&journal)?)?));
        } else if let Some((journal, flipped)) = self.corrupted.remove(&node)
            && let Some(bytes) = fs::read(&journal).ok().filter(|bytes| hash(bytes) == flipped)
        {
            flip(&journal, bytes)?;
        }
        Ok(())
    }

    /// Moves a file of a node aside.
    pub(crate) fn lose(&self, registry: &Registry, node: usize, what: File) -> anyhow::Result<String> {
        let (ledger, tower) = (registry.layout.of_node(node, "ledger"), tower_file(registry, node)?);
        if what == File::Ledger {
            renew(&ledger, None)?;
        } else {
            tower.move_aside()?;
            if let (File::Votes, Some(Some(old))) = (what, self.old_towers.get(&node)) {
                tower.save(old)?;
            }
        }
        Ok(format!(
            "node-{node} has lost its {}; a backup is in {}",
            word(&what),
            ledger.display()
        ))
    }
}

fn tower_file(registry: &Registry, node: usize) -> anyhow::Result<TowerFile> {
    Ok(TowerFile::new(
        &registry.layout.of_node(node, "ledger"),
        &registry.cluster.nodes[node].identity.parse()?,
    ))
}

/// The genesis that a node starts with: under the fault `foreign`, one that was made a second earlier.
pub(crate) fn genesis_of(registry: &Registry, node: usize) -> anyhow::Result<PathBuf> {
    if !registry.cluster.network.has(node, Fault::Foreign) {
        return Ok(registry.layout.genesis());
    }
    let (mut genesis, file) = (
        files::read_genesis(&registry.layout.genesis())?,
        registry.layout.of_node(node, "foreign-genesis.bin"),
    );
    genesis.creation_time -= 1;
    files::write_whole(&file, &genesis.encode())?;
    Ok(file)
}
