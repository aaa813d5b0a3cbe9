//! The storage thread: writes in order, and reports when writes are durable.

use crate::run::process::{shell::Shell, watch::Watch};
use flume::{Receiver, Sender, bounded};
use std::{
    sync::{Arc, Weak},
    time::Duration,
};
use sundog_faults::Fault;
use sundog_node::{Input, transactions_batch};
use sundog_rpc::subscriptions::FrozenBlock;
use sundog_storage::{latency::Disk, queued::Ticket, store::FjallStore, tower_file::TowerFile};
use sundog_types::store::{Batch, Store as _};

/// Writes that may wait. When the disk does not keep up, the node's thread waits here: a slow node is better than one
/// that forgets.
const WRITES_MAX: usize = 8_192;

/// How often the ledger is synced to disk if nothing waits for that. A power cut may cost this much.
const SYNC_EVERY: Duration = Duration::from_secs(1);

/// A write.
pub enum Order {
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
pub fn start(
    store: Arc<FjallStore>,
    tower: TowerFile,
    shell: Shell,
    disk: Disk,
    watch: Watch,
) -> std::io::Result<(Sender<Order>, std::thread::JoinHandle<()>)> {
    let (sender, orders) = bounded(WRITES_MAX);
    let tower = tower.with_durability(store.durability());
    // Only one thread waits for the disk: the storage thread, or, if promises need not be on disk, one that nobody
    // waits for.
    let disk = if store.is_left_to_system() {
        let store = Arc::downgrade(&store);
        std::thread::Builder::new().name("disk".into()).spawn(move || keep_synced(&store, &disk))?;
        Disk::default()
    } else {
        disk
    };
    let thread = std::thread::Builder::new().name("storage".into()).spawn(move || {
        if let Err(error) = run(&store, &tower, &disk, &shell, &orders) {
            tracing::error!(%error, "a write failed");
            watch.fail(&format!("a write failed ({error}); check the ledger directory's disk, and restart the node"));
        }
    })?;
    Ok((sender, thread))
}

/// After a failed write, nothing more is written or answered: the node never tells others what is not durable.
fn run(
    store: &FjallStore,
    tower: &TowerFile,
    disk: &Disk,
    shell: &Shell,
    orders: &Receiver<Order>,
) -> anyhow::Result<()> {
    for order in orders {
        if let Some(conduct) = shell.faults.conduct() {
            anyhow::ensure!(!conduct.has(&Fault::FullDisk), std::io::Error::from(std::io::ErrorKind::StorageFull));
            if matches!(order, Order::Ledger { durable: Some(_), .. } | Order::Tower { .. }) {
                disk.wait(|| std::thread::sleep(conduct.disk_delay()));
            }
        }
        let done = match order {
            Order::Ledger { batch, durable } => {
                disk.wait(|| store.commit(&batch, durable.is_some()))?;
                durable
            }
            Order::Transactions { block, ticket } => {
                let batch = transactions_batch(&block);
                disk.wait(|| store.commit(&batch, false))?;
                drop(ticket);
                None
            }
            Order::Tower { id, bytes } => {
                disk.wait(|| tower.save(&bytes))?;
                Some(id)
            }
        };
        if let Some(id) = done {
            let _ = shell.lanes.answer(Input::Durable { id });
        }
    }
    Ok(store.commit(&Batch::default(), true)?)
}

/// Syncs the ledger to disk again and again, until it is closed.
fn keep_synced(store: &Weak<FjallStore>, disk: &Disk) {
    let mut failed = false;
    loop {
        std::thread::sleep(SYNC_EVERY);
        let Some(store) = store.upgrade() else { return };
        match disk.wait(|| store.sync()) {
            Ok(()) => failed = false,
            Err(error) if !failed => {
                tracing::warn!(%error, "cannot sync the ledger to disk; a power failure would lose unsynced data");
                failed = true;
            }
            Err(_) => {}
        }
    }
}
