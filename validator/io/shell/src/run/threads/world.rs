//! The threads and sockets to which the node's thread hands its effects.

use super::{storage_thread::Order, workers::Workers};
use flume::Sender;
use std::sync::Arc;
use sundog_handles::{feed::Feed, shell::Shell};
use sundog_net::{quic::Dialer, sync::SyncNet, udp::Outgoing};
use sundog_poh::RecorderInput;

/// Everything that carries out a node's effects.
pub struct World {
    /// What the rest of the process shares with the node.
    pub shell: Shell,
    pub workers: Workers,
    /// The Proof of History thread.
    pub recorder: Sender<RecorderInput>,
    pub storage: Sender<Order>,
    pub udp: Outgoing<Shell>,
    /// Sends shreds over QUIC.
    pub turbine: Arc<Dialer>,
    /// Sends transactions over QUIC.
    pub tpu: Arc<Dialer>,
    pub sync: Arc<SyncNet>,
    /// Tells subscribers and the log.
    pub feed: Feed,
    /// Takes the reason why the node must end.
    pub stop: tokio::sync::mpsc::Sender<String>,
}
