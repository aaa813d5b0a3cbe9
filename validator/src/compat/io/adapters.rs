//! Released signatures of functions that now take other arguments.

use std::{io, path::PathBuf, sync::Arc, thread::JoinHandle};
use sundog_net::{
    capped::Capped,
    faults::Faults,
    http,
    served::Served,
    traffic::Traffic,
    udp::{self, Arrival},
    websocket,
};
use sundog_node::{Effect, Node};
use sundog_platform::{
    clock::Clock,
    signals::{BlockingSignals, Signals},
};
use sundog_rpc::{Budget, Chain, Rpc, budget::BUDGET_BYTES};
use sundog_shell::{
    recording::Writer,
    run::{
        driver::{self, World},
        feed::Feed,
        lanes::{Ends, Lanes},
        shell::Shell,
        storage_thread::{self, Order},
        watch::Watch,
    },
};
use sundog_storage::{latency::Disk, store::FjallStore, tower_file::TowerFile};

/// Runs a node without recording its inputs.
pub fn run(node: Node, ends: &Ends, world: &World, effects: Vec<Effect>) {
    driver::run(node, Writer::default(), ends, world, effects);
}

/// Serves JSON-RPC. It offers no snapshots, and its genesis download is empty.
pub async fn serve(listener: Capped, rpc: Arc<Rpc>, chain: Arc<dyn Chain>) -> io::Result<()> {
    let files = Served::new(Vec::new(), PathBuf::from("/dev/null"), Faults::off());
    http::serve(listener, (rpc, chain), Arc::new(files), Budget::new(BUDGET_BYTES)).await
}

/// Serves subscriptions.
pub async fn serve_websocket(
    listener: Capped,
    chain: Arc<dyn Chain>,
    feed: Feed,
    connections: usize,
) -> io::Result<()> {
    websocket::serve(listener, chain, Budget::new(BUDGET_BYTES), feed, connections).await
}

/// Starts the storage thread.
pub fn start(
    store: Arc<FjallStore>,
    tower: TowerFile,
    lanes: Lanes,
    watch: Watch,
) -> io::Result<(flume::Sender<Order>, JoinHandle<()>)> {
    storage_thread::start(store, tower, Shell::new(Clock::start(), lanes, Faults::off()), Disk::default(), watch)
}

/// Queues a socket's packets for the node.
pub async fn receive(
    socket: Arc<tokio::net::UdpSocket>,
    arrival: Arrival,
    lanes: Lanes,
    traffic: Arc<Traffic>,
    faults: Faults,
) {
    udp::receive(socket, arrival, Shell { traffic, ..Shell::new(Clock::start(), lanes, faults) }).await;
}

/// Waits for SIGINT or SIGTERM.
pub async fn asked_to_end() -> io::Result<()> {
    Signals::listen()?.next().await;
    Ok(())
}

/// Blocks until SIGINT or SIGTERM.
pub fn wait() -> io::Result<()> {
    BlockingSignals::listen()?.wait();
    Ok(())
}
