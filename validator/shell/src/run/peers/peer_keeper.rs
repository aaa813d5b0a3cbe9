//! Copies a running node's peers into its file of known peers.

use arc_swap::ArcSwapOption;
use std::{sync::Arc, time::Duration};
use sundog_node::View;
use sundog_storage::known_peers::KnownPeers;
use sundog_types::Pubkey;
use tokio::{sync::oneshot, task::JoinHandle};

/// How often a running node's peers are read.
const POLL_EVERY: Duration = Duration::from_secs(1);

/// The task that keeps the file of known peers up to date.
pub(crate) struct KnownPeersWriter {
    end: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl KnownPeersWriter {
    /// Reads the node's peers once a second, and writes the file when it is due.
    pub(crate) fn start(mut known: KnownPeers, me: Pubkey, view: Arc<ArcSwapOption<View>>) -> Self {
        let (end, mut ended) = oneshot::channel();
        let task = tokio::spawn(async move {
            let mut interval = tokio::time::interval(POLL_EVERY);
            let mut running = true;
            while running {
                tokio::select! {
                    _ = interval.tick() => {}
                    _ = &mut ended => running = false,
                }

                if let Some(view) = view.load_full() {
                    known.meet(&me, &view.peers);
                }
                let written = if running {
                    known.write_if_due()
                } else {
                    known.write_if_changed()
                };
                if let Err(error) = written {
                    tracing::warn!("cannot save known peers: {error}");
                }
            }
        });
        Self { end, task }
    }

    /// Writes the file a last time if anything changed, and ends.
    pub(crate) async fn end(self) {
        let _ = self.end.send(());
        let _ = self.task.await;
    }
}
