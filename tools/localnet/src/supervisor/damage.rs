//! Damages the files of a node that is down. Nothing is deleted.

use super::nodes::Localnet;
use anyhow::Context as _;
use std::{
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
    *bytes.get_mut(BYTE).context("the ledger's journal is empty; let the node run for a moment first")? ^= 0xff;
    let mut file = fs::File::options().write(true).open(path)?;
    file.write_all(&bytes[..=BYTE])?;
    file.sync_all()?;
    Ok(hash(&bytes))
}

impl Localnet<'_> {
    pub fn tower_file(&self, node: usize) -> anyhow::Result<TowerFile> {
        Ok(TowerFile::new(&self.layout.of_node(node, "ledger"), &self.cluster.nodes[node].identity.parse()?))
    }

    /// The genesis that a node starts with: under the fault `foreign`, one that was made a second earlier.
    pub fn genesis_of(&self, node: usize) -> anyhow::Result<PathBuf> {
        if !self.cluster.network.has(node, Fault::Foreign) {
            return Ok(self.layout.genesis());
        }
        let (mut genesis, file) =
            (files::read_genesis(&self.layout.genesis())?, self.layout.of_node(node, "foreign-genesis.bin"));
        genesis.creation_time -= 1;
        files::write_whole(&file, &genesis.encode())?;
        Ok(file)
    }

    /// Makes a byte of a node's ledger wrong, or right again. A ledger that was replaced meanwhile is left alone.
    pub fn flip_byte(&mut self, node: usize, wrong: bool) -> anyhow::Result<()> {
        let corrupted = &mut self.running[node].corrupted;
        if wrong {
            let journal = journal_paths(&self.layout.of_node(node, "ledger"))?.into_iter().next();
            let journal =
                journal.with_context(|| format!("node-{node} has no ledger; let it run for a moment first"))?;
            *corrupted = Some((journal.clone(), flip(&journal, fs::read(&journal)?)?));
        } else if let Some((journal, flipped)) = corrupted.take()
            && let Some(bytes) = fs::read(&journal).ok().filter(|bytes| hash(bytes) == flipped)
        {
            flip(&journal, bytes)?;
        }
        Ok(())
    }

    /// Moves a file of a node aside.
    pub fn lose(&mut self, node: usize, what: File) -> anyhow::Result<String> {
        let (ledger, tower) = (self.layout.of_node(node, "ledger"), self.tower_file(node)?);
        if what == File::Ledger {
            self.undo(&Fault::Corrupt.of(node))?;
            renew(&ledger, None)?;
        } else {
            tower.move_aside()?;
            self.running[node].old_tower.iter().filter(|_| what == File::Votes).try_for_each(|old| tower.save(old))?;
        }
        Ok(format!("node-{node} has lost its {}; a backup is in {}", word(&what), ledger.display()))
    }
}
