//! Takes a snapshot every few slots.
//!
//! Copying the accounts takes a while, and nothing waits for it. So it copies those of the newest block, which the root
//! reaches only some seconds later: until then, nothing that it reads changes. The archive gets its name, and is
//! announced, once that block is final.

use crate::run::shell::Shell;
use std::{
    fs,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_node::{Input, View};
use sundog_os::disk::snapshots::{Name, archive};
use sundog_runtime::{Bank, snapshot::SnapshotError};
use sundog_types::{Hash, Slot};

/// How often to look whether a snapshot is due.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Snapshots that are kept: the newest, and those that somebody has just heard of or still fetches.
const KEPT: usize = 3;
/// Taking snapshots may use one part in so many of the time.
const REST: u32 = 50;

/// An archive whose block is not final yet.
struct Waiting {
    name: Name,
    bank_hash: Hash,
}

/// Takes snapshots.
pub struct Taker {
    directory: PathBuf,
    interval: u64,
    shell: Shell,
    /// The newest slot of which there is an archive.
    newest: Option<u64>,
    waiting: Option<Waiting>,
    rest_until: Instant,
}

impl Taker {
    /// Takes a snapshot every `interval` slots into a directory.
    pub fn new(directory: PathBuf, interval: u64, shell: Shell) -> Self {
        Self { directory, interval, shell, newest: None, waiting: None, rest_until: Instant::now() }
    }

    /// Runs until the runtime ends. With an interval of 0 it does nothing.
    pub async fn run(mut self) {
        if self.interval == 0 {
            return;
        }
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let Some(view) = self.shell.view.load_full() else { continue };
            let looked = tokio::task::spawn_blocking(move || {
                self.look(&view);
                self
            });
            let Ok(taker) = looked.await else { return };
            self = taker;
        }
    }

    fn look(&mut self, view: &View) {
        let newest = *self.newest.get_or_insert_with(|| kept(&self.directory, view.finalized.slot()));
        match self.waiting.take() {
            Some(waiting) if view.finalized.slot().get() < waiting.name.slot => self.waiting = Some(waiting),
            Some(waiting) => self.settle(&waiting, &view.finalized),
            None if self.is_due(&view.processed, newest) => self.take(&view.processed),
            None => {}
        }
    }

    fn is_due(&self, bank: &Bank, newest: u64) -> bool {
        let due = bank.slot().get() >= newest.saturating_add(self.interval);
        due && !bank.rewards_pending() && Instant::now() >= self.rest_until
    }

    fn take(&mut self, bank: &Arc<Bank>) {
        let began = Instant::now();
        match archive::pack(bank, &self.directory) {
            Ok(name) => self.waiting = Some(Waiting { name, bank_hash: bank.hash() }),
            Err(error @ SnapshotError::Changed) => tracing::debug!(slot = %bank.slot(), %error, "no snapshot"),
            Err(error) => {
                let directory = self.directory.display();
                tracing::warn!(slot = %bank.slot(), %error, %directory, "no snapshot; check the disk, or turn them off with --snapshot-interval-slots 0");
            }
        }
        self.rest_until = Instant::now() + began.elapsed() * REST;
    }

    /// Names an archive whose block is final, or drops it if another block is.
    fn settle(&mut self, waiting: &Waiting, finalized: &Bank) {
        let Waiting { name, bank_hash } = waiting;
        if !has_in_chain(finalized, name.slot, bank_hash) {
            return;
        }
        if let Err(error) = archive::publish(name, &self.directory) {
            tracing::warn!(%error, "a snapshot cannot be kept");
            return;
        }
        let all = Name::all_in(&self.directory);
        for old in &all[..all.len().saturating_sub(KEPT)] {
            let _ = fs::remove_file(self.directory.join(old.to_string()));
        }
        self.newest = Some(name.slot);
        tracing::info!(slot = name.slot, hash = %name.hash, "snapshot");
        let _ = self.shell.lanes.answer(Input::Snapshot { slot: Slot::new(name.slot), hash: name.hash });
    }
}

/// Removes archives above the root, which a restart has taken back. Returns the slot of the newest that is left.
fn kept(directory: &std::path::Path, root: Slot) -> u64 {
    let (kept, void): (Vec<Name>, Vec<Name>) =
        Name::all_in(directory).into_iter().partition(|name| name.slot <= root.get());
    for name in void {
        let _ = fs::remove_file(directory.join(name.to_string()));
    }
    kept.last().map_or(0, |name| name.slot)
}

/// Whether a block with this bank hash is the bank's own, or one of its last 512 ancestors.
fn has_in_chain(bank: &Bank, slot: u64, hash: &Hash) -> bool {
    bank.slot().get() == slot && bank.hash() == *hash || bank.slot_hashes().contains(&(slot, *hash))
}
