//! The storage thread: writes in order, and reports when writes are durable.

use super::{flusher::Flusher, index_thread};
use crate::run::process::watch::ThreadGuard;
use arc_swap::ArcSwap;
use flume::{Receiver, Sender, bounded};
use std::sync::Arc;
use sundog_backend::handles::shell::Shell;
use sundog_faults::Fault;
use sundog_ledger::{FrozenBlock, Ledger};
use sundog_node::Input;
use sundog_storage::{durability::Durability, latency::Disk, queued::Ticket, store::FjallStore, tower_file::TowerFile};
use sundog_types::store::{Batch, Space, Store as _, Write};

/// The capacity of the write queue. If the disk does not keep up, the node's thread blocks rather than lose a write.
const WRITES_MAX: usize = 8_192;

/// Queued writes that nobody waits for are committed together, up to about this many changes.
const GROUP_MAX: usize = 1_024;
/// The index thread looks for work after this many blocks or transactions.
const MERGE_AFTER_BLOCKS: usize = 32;
const MERGE_AFTER_TRANSACTIONS: usize = 4_096;

/// A write for the storage thread.
pub(crate) enum WriteRequest {
    /// Change the ledger.
    Ledger {
        batch: Batch,
        /// If set, make the batch durable, and acknowledge it with this id.
        durable: Option<u64>,
    },
    /// Write the transactions of a block. Until `ticket` is dropped, RPC sees the block as queued.
    Transactions { block: Arc<FrozenBlock>, ticket: Ticket },
    /// Replace the tower file durably, and acknowledge it with this id.
    Tower { id: u64, bytes: Vec<u8> },
}

/// Starts the thread. It ends after the last write once the returned sender is dropped, or when a write fails.
/// `set-identity` can replace the tower file.
pub(crate) fn start(
    store: Arc<FjallStore>,
    tower: Arc<ArcSwap<TowerFile>>,
    shell: Shell,
    disk: Disk,
    guard: ThreadGuard,
) -> std::io::Result<(Sender<WriteRequest>, std::thread::JoinHandle<()>)> {
    let (sender, requests) = bounded(WRITES_MAX);
    tower.rcu(|file| TowerFile::clone(file).with_durability(store.durability()));

    // Only one thread waits for the disk, and `disk` times that thread. If votes need not be on disk before they are
    // sent, it is the background flusher. Otherwise it is the storage thread.
    let (flusher, disk) = if store.durability() == Durability::ProcessCrash {
        let flusher = Flusher::start(Arc::clone(&store), Arc::clone(&tower), disk)?;
        (Some(flusher), Disk::default())
    } else {
        (None, disk)
    };

    let (wake_index, wakeups) = bounded(1);
    let index_store = Arc::clone(&store);
    let view = Arc::clone(&shell.view);
    let index_thread = std::thread::Builder::new()
        .name("index".into())
        .spawn(move || index_thread::run(&index_store, &view, &wakeups))?;

    let thread = std::thread::Builder::new().name("storage".into()).spawn(move || {
        let writer = Writer {
            store,
            disk,
            group: Batch::default(),
            wake_index,
            unmerged_blocks: 0,
            unmerged_transactions: 0,
        };
        if let Err(error) = run(writer, &tower, &shell, &requests) {
            tracing::error!(%error, "a write failed");
            guard.fail(&format!(
                "a write failed ({error}); check the ledger directory's disk, and restart the node"
            ));
        }
        drop(requests);

        // A clean stop must not leave a commit in progress.
        let _ = index_thread.join();
        if let Some(flusher) = flusher
            && let Err(error) = flusher.finish()
        {
            tracing::error!(%error, "the last flush failed");
        }
    })?;
    Ok((sender, thread))
}

/// Serves the requests in order. After a failed write, nothing more is written or acknowledged, so the node never sends
/// what is not durable.
fn run(
    mut writer: Writer,
    tower: &ArcSwap<TowerFile>,
    shell: &Shell,
    requests: &Receiver<WriteRequest>,
) -> anyhow::Result<()> {
    for request in requests {
        // Inject the `full-disk` and `slow-disk` faults.
        if let Some(node_faults) = shell.faults.node_faults() {
            writer.commit()?;
            anyhow::ensure!(
                !node_faults.has(&Fault::FullDisk),
                std::io::Error::from(std::io::ErrorKind::StorageFull)
            );
            if matches!(
                request,
                WriteRequest::Ledger { durable: Some(_), .. } | WriteRequest::Tower { .. }
            ) {
                writer.disk.wait(|| std::thread::sleep(node_faults.disk_delay()));
            }
        }

        let durable_id = match request {
            WriteRequest::Ledger { batch, durable } => {
                writer.group.writes.extend(batch.writes);
                if durable.is_some() {
                    writer.commit_durably()?;
                } else if requests.is_empty() || writer.group.writes.len() >= GROUP_MAX {
                    writer.commit()?;
                }
                durable
            }
            WriteRequest::Transactions { block, ticket } => {
                writer.write_block(&block)?;
                drop(ticket);
                None
            }
            WriteRequest::Tower { id, bytes } => {
                writer.commit()?;
                writer.disk.wait(|| tower.load().save(&bytes))?;
                Some(id)
            }
        };
        if let Some(id) = durable_id {
            let _ = shell.lanes.answer(Input::Durable { id });
        }
    }
    writer.commit_durably()
}

struct Writer {
    store: Arc<FjallStore>,
    disk: Disk,
    /// Changes that wait for the next commit, because more requests are queued.
    group: Batch,
    wake_index: Sender<()>,
    /// Blocks and transactions written since the index thread was woken.
    unmerged_blocks: usize,
    unmerged_transactions: usize,
}

impl Writer {
    /// Commits the group, without asking for durability.
    fn commit(&mut self) -> anyhow::Result<()> {
        let batch = std::mem::take(&mut self.group);
        if !batch.is_empty() {
            self.disk.wait(|| self.store.commit(&batch, false))?;
        }
        Ok(())
    }

    /// Commits the group durably. It does so even if the group is empty, because earlier commits may not be durable yet.
    fn commit_durably(&mut self) -> anyhow::Result<()> {
        let batch = std::mem::take(&mut self.group);
        self.disk.wait(|| self.store.commit(&batch, true))?;
        Ok(())
    }

    fn write_block(&mut self, block: &FrozenBlock) -> anyhow::Result<()> {
        // `block_batch` reads the block's shreds and any earlier results from the store, so pending writes must be
        // committed first. Writes to `Space::Slots` hold neither, and can wait.
        let must_commit_first = self.group.writes.iter().any(|write| {
            let (Write::Put(space, ..) | Write::Delete(space, _)) = write;
            *space != Space::Slots
        });
        if must_commit_first {
            self.commit()?;
        }

        let ledger = Ledger::new(Arc::<FjallStore>::clone(&self.store));
        self.group.writes.extend(ledger.block_batch(block)?.writes);
        self.commit()?;

        self.unmerged_blocks += 1;
        self.unmerged_transactions += block.transactions.len();
        if self.unmerged_blocks >= MERGE_AFTER_BLOCKS || self.unmerged_transactions >= MERGE_AFTER_TRANSACTIONS {
            self.unmerged_blocks = 0;
            self.unmerged_transactions = 0;
            let _ = self.wake_index.try_send(());
        }
        Ok(())
    }
}
