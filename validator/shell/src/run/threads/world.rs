//! The threads and sockets to which the node's thread hands its effects.

use super::{storage_thread::WriteRequest, workers::Workers};
use flume::Sender;
use std::{net::SocketAddr, path::PathBuf, sync::Arc};
use sundog_backend::handles::{feed::Feed, shell::Shell};
use sundog_net::{quic::Dialer, registry::PeerRegistry, sync::SyncNet, udp::Outgoing};
use sundog_poh::RecorderInput;
use tokio::sync::watch;

/// Everything that carries out a node's effects, and the sources of changes to its environment.
pub(crate) struct World {
    /// What the rest of the process shares with the node.
    pub shell: Shell,
    pub workers: Workers,
    /// The Proof of History thread.
    pub recorder: Sender<RecorderInput>,
    pub storage: Sender<WriteRequest>,
    pub udp: Outgoing<Shell>,
    /// Sends shreds over QUIC.
    pub turbine: Arc<Dialer>,
    /// Sends transactions over QUIC.
    pub tpu: Arc<Dialer>,
    /// Sends votes over QUIC, under a protocol that has no vote transactions.
    pub votes: Option<Arc<Dialer>>,
    pub sync: Arc<SyncNet>,
    /// Knows which peers `max-peers` leaves without a connection.
    pub registry: Arc<PeerRegistry>,
    /// Publishes events to subscribers and the log.
    pub feed: Feed,
    /// Stops the process with the reason that is sent.
    pub stop: tokio::sync::mpsc::Sender<String>,
    /// The file that a supervisor creates before it resumes the node from a pause.
    pub pause_file: Option<PathBuf>,
    /// The entrypoints' addresses, which change when their host names resolve differently.
    pub entrypoints: watch::Receiver<Vec<SocketAddr>>,
}
