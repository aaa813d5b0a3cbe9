//! Keeps resolving the host names of a running node's entrypoints.

use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_backend::handles::shell::Shell;
use sundog_net::registry::PeerRegistry;
use sundog_startup::bootstrap::{
    entrypoints::{Entrypoints, look_up},
    joining::ChainChecks,
};
use tokio::{sync::watch, task::JoinSet, time::MissedTickBehavior};

/// How often the names are checked for a lookup that is due.
const TICK: Duration = Duration::from_millis(250);

/// Everything in the process that knows the entrypoints' addresses.
pub(crate) struct Subscribers {
    /// The node's thread reads this before each round.
    pub node: watch::Sender<Vec<SocketAddr>>,
    pub registry: Arc<PeerRegistry>,
    pub chain_checks: ChainChecks,
}

/// Runs until the runtime ends, unless no entrypoint has a name.
pub(crate) async fn follow(mut entrypoints: Entrypoints, shell: Shell, mut subscribers: Subscribers) {
    if !entrypoints.names.has_names() {
        return;
    }

    // Opening the ledger may have taken minutes, so the addresses from start-up may be stale.
    entrypoints.names.expire();

    let mut interval = tokio::time::interval(TICK);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut lookups = JoinSet::new();
    loop {
        tokio::select! {
            _ = interval.tick() => {
                let peers = shell.view.load().as_ref().map(|view| Arc::clone(&view.peers)).unwrap_or_default();
                for name in entrypoints.names.take_due(shell.clock.now(), &peers) {
                    lookups.spawn_blocking(move || (look_up(&name), name));
                }
            }
            Some(Ok((result, name))) = lookups.join_next() => {
                if entrypoints.set_result(shell.clock.now(), &name, result) {
                    subscribers.notify(entrypoints.names.addresses());
                }
            }
        }
    }
}

impl Subscribers {
    fn notify(&mut self, addresses: Vec<SocketAddr>) {
        self.chain_checks.set_entrypoints(&addresses);
        self.registry.set_entrypoints(addresses.clone());
        self.node.send_replace(addresses);
    }
}
