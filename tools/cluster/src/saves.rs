//! Saves the ledgers of all nodes under a name, and rolls the cluster back to them.
//!
//! A save copies the files of suspended processes, which is what a kill would leave behind. Ledgers and towers go back
//! together, so no node can contradict a vote that the restored cluster knows of.

use crate::{Layout, clock_wait::ClockWait, nodes::Localnet, plan::Plan};
use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, Write as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_net::client::Client;
use sundog_platform::kernel::process::{self, Signal};
use sundog_storage::files;

const NAME_CHARS_MAX: usize = 64;
/// The file that completes a save.
const MANIFEST: &str = "save.json";
/// How long a restored cluster may take to confirm a new block, and how often it is asked.
const READY_TIMEOUT: Duration = Duration::from_secs(40);
const ASK_EVERY: Duration = Duration::from_millis(10);
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// Blocks of zeros of this size are not written, because the database preallocates its journals.
const BLOCK_BYTES: usize = 64 << 10;

/// What a save holds besides ledgers.
#[derive(Serialize, Deserialize)]
struct Manifest {
    genesis_hash: String,
    hard_forks: Vec<u64>,
    /// The highest confirmed and finalized slots.
    confirmed: u64,
    finalized: u64,
}

/// Parses the name of a save, which becomes a directory's.
pub fn name(text: &str) -> Result<String, String> {
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
    let is_valid = is_plain && (1..=NAME_CHARS_MAX).contains(&text.len());
    is_valid.then(|| text.to_owned()).ok_or_else(|| format!("use 1 to {NAME_CHARS_MAX} letters, digits, `-` or `_`"))
}

fn directory(layout: &Layout, text: &str) -> anyhow::Result<PathBuf> {
    Ok(layout.saves().join(name(text).map_err(anyhow::Error::msg)?))
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = if entry.file_type()?.is_dir() { copy_tree } else { copy_sparse };
        copy(&entry.path(), &to.join(entry.file_name()))?;
    }
    Ok(())
}

fn copy_sparse(from: &Path, to: &Path) -> io::Result<()> {
    static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];
    let mut source = File::open(from)?;
    let mut target = File::create(to)?;
    // Recordings hold private keys.
    target.set_permissions(source.metadata()?.permissions())?;
    let mut block = vec![0; BLOCK_BYTES];
    loop {
        match source.read(&mut block)? {
            0 => return target.set_len(source.stream_position()?),
            read if block[..read] == ZEROS[..read] => target.seek_relative(read as i64)?,
            read => target.write_all(&block[..read])?,
        }
    }
}

fn remove_tree(path: &Path) -> io::Result<()> {
    fs::remove_dir_all(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

fn rename_if_there(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() { fs::rename(from, to) } else { Ok(()) }
}

impl Localnet<'_> {
    fn clients(&self) -> Vec<Client> {
        self.cluster.own_awake().map(|node| Client::patient(&node.rpc, ASK_TIMEOUT)).collect()
    }

    pub fn save(&mut self, name: &str) -> anyhow::Result<String> {
        self.needs_own_nodes("its ledger cannot be saved")?;
        let target = directory(self.layout, name)?;
        let draft = target.with_extension("new");
        let clients = self.clients();
        let highest = |level| clients.iter().filter_map(|client| client.slot(level).ok()).max().unwrap_or_default();
        let manifest = Manifest {
            genesis_hash: self.cluster.genesis_hash.clone(),
            hard_forks: self.plan.hard_forks.clone(),
            confirmed: highest("confirmed"),
            finalized: highest("finalized"),
        };
        let pids: Vec<u32> = self.cluster.own_awake().filter_map(|node| node.pid).collect();
        let copy = |node| copy_tree(&self.layout.of_node(node, "ledger"), &draft.join(Layout::node_name(node)));
        let mut nodes = (0..self.running.len()).filter(|node| self.layout.of_node(*node, "ledger").is_dir());
        let copied = remove_tree(&draft)
            .and_then(|()| pids.iter().try_for_each(|pid| process::suspend(*pid)))
            .and_then(|()| nodes.try_for_each(copy));
        for pid in pids {
            // A node that has just ended is noticed elsewhere.
            let _ = process::signal(pid, Signal::CONT);
        }
        copied.with_context(|| format!("the ledgers cannot be copied to {}; is the disk full?", draft.display()))?;
        files::write_json(&draft.join(MANIFEST), &manifest)?;
        remove_tree(&target).and_then(|()| fs::rename(&draft, &target))?;
        Ok(format!("saved {name} at slot {}; `sundog localnet restore {name}` returns to it", manifest.confirmed))
    }

    pub fn restore(&mut self, name: &str) -> anyhow::Result<String> {
        self.needs_own_nodes("its ledger cannot be restored")?;
        let source = directory(self.layout, name)?;
        let manifest = fs::read(source.join(MANIFEST)).ok().and_then(|text| serde_json::from_slice(&text).ok());
        let Some(manifest): Option<Manifest> = manifest else {
            bail!("there is no save named {name}; `sundog localnet save {name}` creates it");
        };
        ensure!(
            manifest.genesis_hash == self.cluster.genesis_hash,
            "{name} is a save of another localnet; save it again"
        );
        let nodes: Vec<usize> = (0..self.running.len()).collect();
        let draft = |node| self.layout.of_node(node, "ledger.restored");
        // The nodes run on until every copy is there, so a full disk changes nothing.
        for node in &nodes {
            let saved = source.join(Layout::node_name(*node));
            let copied = remove_tree(&draft(*node))
                .and_then(|()| if saved.is_dir() { copy_tree(&saved, &draft(*node)) } else { Ok(()) });
            copied.context("the save cannot be copied, and nothing was changed; is the disk full?")?;
        }
        let drafts: Vec<PathBuf> = nodes.iter().copied().map(draft).collect();
        for node in &nodes {
            if self.running[*node].process.is_some() {
                self.end(*node, true)?;
            }
        }
        let replaced: Vec<PathBuf> = nodes.iter().map(|node| self.layout.of_node(*node, "ledger.replaced")).collect();
        for (node, (draft, replaced)) in drafts.iter().zip(&replaced).enumerate() {
            let ledger = self.layout.of_node(node, "ledger");
            remove_tree(replaced).and_then(|()| rename_if_there(&ledger, replaced))?;
            // A node that was added after the save joins from the others.
            rename_if_there(draft, &ledger)?;
        }
        self.plan = Plan { hard_forks: manifest.hard_forks.clone(), ..self.plan.clone() };
        files::write_json(&self.layout.plan(), &self.plan)?;
        self.start(&nodes)?;
        self.spread_addresses()?;
        // Deleting takes time, which the nodes now use to replay.
        replaced.iter().try_for_each(|path| remove_tree(path))?;
        self.wait_beyond(&manifest)?;
        Ok(format!("restored {name}; the cluster continues from slot {}", manifest.confirmed))
    }

    /// Waits until every node shows all that the saved cluster did, and has confirmed a new block.
    fn wait_beyond(&self, saved: &Manifest) -> anyhow::Result<()> {
        // A fault may hold the cluster up on purpose.
        if !self.cluster.network.is_whole() {
            return Ok(());
        }
        let deadline = Instant::now() + READY_TIMEOUT;
        let clients = self.clients();
        let mut clock =
            self.settings.clock_catches_up.then(|| ClockWait::new(Duration::from_millis(self.plan.slot_ms)));
        let is_ready = |client: &Client| {
            client.slot("confirmed").is_ok_and(|slot| slot > saved.confirmed)
                && client.slot("finalized").is_ok_and(|slot| slot >= saved.finalized)
                && client.call("getHealth", &serde_json::json!([])).is_ok()
        };
        while !(clients.iter().all(is_ready) && clock.as_mut().is_none_or(|clock| clock.is_over(&clients))) {
            ensure!(
                Instant::now() < deadline,
                "the ledgers were restored, but the cluster confirms no block; see `sundog localnet status`"
            );
            std::thread::sleep(ASK_EVERY);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_leave_the_directory_of_saves() {
        assert!(["funded", "after_init-2"].iter().all(|text| name(text).is_ok()));
        assert!(["", "..", "a/b", "a.new", "/", &"x".repeat(65)].iter().all(|text| name(text).is_err()));
    }

    #[test]
    fn a_copy_has_the_same_bytes_around_and_after_runs_of_zeros() {
        let directory = tempfile::tempdir().expect("a directory");
        let [from, to] = ["from", "to"].map(|name| directory.path().join(name));
        let bytes = [&[1][..], &vec![0; 3 * BLOCK_BYTES], &[2], &vec![0; 2 * BLOCK_BYTES]].concat();
        fs::create_dir_all(from.join("below"))
            .and_then(|()| fs::write(from.join("below/file"), &bytes))
            .expect("a file");
        copy_tree(&from, &to).expect("a copy");
        assert!(fs::read(to.join("below/file")).expect("it is there") == bytes);
    }
}
