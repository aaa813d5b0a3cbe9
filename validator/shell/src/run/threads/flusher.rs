//! Flushes the tower and the ledger in the background, for a node whose votes do not wait for the disk.

use arc_swap::ArcSwap;
use flume::{Receiver, RecvTimeoutError, Sender, bounded};
use std::{io, sync::Arc, thread::JoinHandle, time::Duration};
use sundog_storage::{latency::Disk, ledger_files::dirty, store::FjallStore, tower_file::TowerFile};

/// A power failure may lose the writes of this much time.
const FLUSH_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Flusher {
    stop: Sender<()>,
    thread: JoinHandle<io::Result<()>>,
}

impl Flusher {
    /// Marks the ledger as dirty. Call it before the node sends anything.
    pub(super) fn start(store: Arc<FjallStore>, tower: Arc<ArcSwap<TowerFile>>, disk: Disk) -> io::Result<Self> {
        // Until a first flush is recorded, a torn write cannot be told from damage.
        dirty::mark(store.path()).and_then(|()| store.sync()).map_err(|error| {
            let path = store.path().display();
            io::Error::new(
                error.kind(),
                format!("cannot flush {path} ({error}); check its disk and free space"),
            )
        })?;

        let (stop, stopped) = bounded(0);
        let thread = std::thread::Builder::new()
            .name("disk".into())
            .spawn(move || run(&store, &tower, &disk, &stopped))?;
        Ok(Self { stop, thread })
    }

    /// Flushes once more and clears the marker. Call it after the last write.
    pub(super) fn finish(self) -> io::Result<()> {
        let _ = self.stop.send(());
        self.thread
            .join()
            .unwrap_or_else(|_| Err(io::Error::other("its thread panicked")))
    }
}

fn run(store: &FjallStore, tower: &ArcSwap<TowerFile>, disk: &Disk, stopped: &Receiver<()>) -> io::Result<()> {
    // The tower goes first, because a node stops voting if its ledger has a vote that its tower lacks.
    let flush = || disk.wait(|| tower.load().sync().and_then(|()| store.sync()));
    let mut has_warned = false;
    loop {
        match stopped.recv_timeout(FLUSH_EVERY) {
            Ok(()) => return flush().and_then(|()| dirty::clear(store.path())),
            // Without `finish`, this is not a clean stop, so the ledger stays marked as dirty.
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => {}
        }

        let flushed = flush();
        if let Err(error) = &flushed
            && !has_warned
        {
            tracing::warn!(%error, "cannot sync the ledger to disk; a power failure would lose unsynced data");
        }
        has_warned = flushed.is_err();
    }
}
