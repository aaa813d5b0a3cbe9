//! The storage thread: writes in order, and reports when writes are durable.

use super::flusher::Flusher;
use crate::run::process::watch::Watch;
use arc_swap::ArcSwap;
use flume::{Receiver, Sender, bounded};
use std::sync::Arc;
use sundog_faults::Fault;
use sundog_handles::shell::Shell;
use sundog_ledger::{FrozenBlock, Ledger};
use sundog_node::Input;
use sundog_storage::{durability::Durability, latency::Disk, queued::Ticket, store::FjallStore, tower_file::TowerFile};
use sundog_types::store::{Batch, Space, Store as _, Write};

/// Writes that may wait. When the disk does not keep up, the node's thread waits here: a slow node is better than one
/// that forgets.
const WRITES_MAX: usize = 8_192;

/// Queued writes that nobody waits for are committed together, up to about this many changes.
const GROUP_MAX: usize = 1_024;
/// The index thread looks for work after this many blocks or transactions.
const MERGE_AFTER_BLOCKS: usize = 32;
const MERGE_AFTER_TRANSACTIONS: usize = 4_096;

/// A write.
pub(crate) enum Order {
    /// Change the ledger.
    Ledger {
        batch: Batch,
        /// If set, make them durable, and answer with this id.
        durable: Option<u64>,
    },
    /// Write the transactions of a block. Readers wait for that.
    Transactions { block: Arc<FrozenBlock>, ticket: Ticket },
    /// Replace the tower file durably, and answer with this id.
    Tower { id: u64, bytes: Vec<u8> },
}

/// Starts the thread. It ends after the last write once the returned sender is dropped, or when a write fails.
/// `set-identity` can replace the tower file.
pub(crate) fn start(
    store: Arc<FjallStore>,
    tower: Arc<ArcSwap<TowerFile>>,
    shell: Shell,
    disk: Disk,
    watch: Watch,
) -> std::io::Result<(Sender<Order>, std::thread::JoinHandle<()>)> {
    let (sender, orders) = bounded(WRITES_MAX);
    tower.rcu(|file| TowerFile::clone(file).with_durability(store.durability()));
    // Only one thread waits for the disk: the storage thread, or, if promises need not be on disk, one that nobody
    // waits for.
    let (flusher, disk) = if store.durability() == Durability::ProcessCrash {
        (
            Some(Flusher::start(Arc::clone(&store), Arc::clone(&tower), disk)?),
            Disk::default(),
        )
    } else {
        (None, disk)
    };
    let (wake_index, woken) = bounded(1);
    let indexed = Arc::clone(&store);
    let index = std::thread::Builder::new()
        .name("index".into())
        .spawn(move || keep_merged(&indexed, &woken))?;
    let thread = std::thread::Builder::new().name("storage".into()).spawn(move || {
        let writer = Writer {
            store,
            disk,
            group: Batch::default(),
            wake_index,
            unmerged: (0, 0),
        };
        if let Err(error) = run(writer, &tower, &shell, &orders) {
            tracing::error!(%error, "a write failed");
            watch.fail(&format!(
                "a write failed ({error}); check the ledger directory's disk, and restart the node"
            ));
        }
        drop(orders);
        // A clean stop must not leave a commit under way.
        let _ = index.join();
        if let Some(Err(error)) = flusher.map(Flusher::finish) {
            tracing::error!(%error, "the last flush failed");
        }
    })?;
    Ok((sender, thread))
}

/// After a failed write, nothing more is written or answered: the node never tells others what is not durable.
fn run(mut writer: Writer, tower: &ArcSwap<TowerFile>, shell: &Shell, orders: &Receiver<Order>) -> anyhow::Result<()> {
    for order in orders {
        if let Some(conduct) = shell.faults.conduct() {
            writer.commit(false)?;
            anyhow::ensure!(
                !conduct.has(&Fault::FullDisk),
                std::io::Error::from(std::io::ErrorKind::StorageFull)
            );
            if matches!(order, Order::Ledger { durable: Some(_), .. } | Order::Tower { .. }) {
                writer.disk.wait(|| std::thread::sleep(conduct.disk_delay()));
            }
        }
        let done = match order {
            Order::Ledger { batch, durable } => {
                writer.group.writes.extend(batch.writes);
                if durable.is_some() || orders.is_empty() || writer.group.writes.len() >= GROUP_MAX {
                    writer.commit(durable.is_some())?;
                }
                durable
            }
            Order::Transactions { block, ticket } => {
                writer.write_block(&block)?;
                drop(ticket);
                None
            }
            Order::Tower { id, bytes } => {
                writer.commit(false)?;
                writer.disk.wait(|| tower.load().save(&bytes))?;
                Some(id)
            }
        };
        if let Some(id) = done {
            let _ = shell.lanes.answer(Input::Durable { id });
        }
    }
    writer.commit(true)
}

struct Writer {
    store: Arc<FjallStore>,
    disk: Disk,
    /// Changes that wait for the next commit, because more orders are queued.
    group: Batch,
    wake_index: Sender<()>,
    /// Blocks and transactions written since the index thread was woken.
    unmerged: (usize, usize),
}

impl Writer {
    fn commit(&mut self, durable: bool) -> anyhow::Result<()> {
        let batch = std::mem::take(&mut self.group);
        if durable || !batch.is_empty() {
            self.disk.wait(|| self.store.commit(&batch, durable))?;
        }
        Ok(())
    }

    fn write_block(&mut self, block: &FrozenBlock) -> anyhow::Result<()> {
        // The block's shreds and any earlier results are read back, and neither is in the space of slots.
        if self
            .group
            .writes
            .iter()
            .any(|(Write::Put(space, ..) | Write::Delete(space, _))| *space != Space::Slots)
        {
            self.commit(false)?;
        }
        let ledger = Ledger::new(Arc::<FjallStore>::clone(&self.store));
        self.group.writes.extend(ledger.block_batch(block)?.writes);
        self.commit(false)?;
        self.unmerged = (self.unmerged.0 + 1, self.unmerged.1 + block.transactions.len());
        if self.unmerged.0 >= MERGE_AFTER_BLOCKS || self.unmerged.1 >= MERGE_AFTER_TRANSACTIONS {
            self.unmerged = (0, 0);
            let _ = self.wake_index.try_send(());
        }
        Ok(())
    }
}

/// Merges the indexes of rooted blocks, which takes milliseconds that no vote should wait for. Lookups work without it,
/// only more slowly, so a failure does not end the node.
fn keep_merged(store: &Arc<FjallStore>, woken: &Receiver<()>) {
    let ledger = Ledger::new(Arc::<FjallStore>::clone(store));
    let merge = || loop {
        let batch = ledger.merge_indexes()?;
        if batch.is_empty() {
            return anyhow::Ok(());
        }
        store.commit(&batch, false)?;
    };
    let mut failed = false;
    for () in woken {
        let merged = merge();
        if let (Err(error), false) = (&merged, failed) {
            tracing::warn!(%error, "cannot merge the ledger's indexes; lookups by signature and address will slow down");
        }
        failed = merged.is_err();
    }
}
