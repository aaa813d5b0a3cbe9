//! Tests of the client-facing servers together with a node's chain and feed.

mod http;
mod websocket;

use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_backend::{
    NodeChain, NodeHandle,
    handles::{feed::Feed, lanes::Lanes, shell::Shell},
};
use sundog_ledger::{Ledger, MemoryStore};
use sundog_net::faults::Faults;
use sundog_os::clock::Clock;
use sundog_rpc::Chain as _;
use sundog_runtime::{Rules, chain::Chain};
use sundog_server::limited_listener::LimitedListener;
use sundog_types::{Hash, Pubkey};

/// The chain of a node that knows only its own identity.
fn idle_chain(identity: Pubkey) -> NodeChain {
    let chain = Chain {
        genesis: Hash::default(),
        shred_version: 1,
        rules: Rules::V4_4,
        restarting: false,
    };
    let shell = Shell::new(Clock::start(), Lanes::new().0, Faults::off());
    NodeChain::open(
        NodeHandle::new(&shell, Arc::default()),
        chain,
        identity,
        Ledger::new(Arc::new(MemoryStore::new())),
        None,
    )
}

/// A listener on a free loopback port.
async fn listen(connections_max: usize) -> (LimitedListener, SocketAddr) {
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0))
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    (
        LimitedListener::new(listener, connections_max, Duration::from_secs(60), Arc::default()),
        address,
    )
}

#[tokio::test]
async fn the_view_for_apps_shares_its_state_with_the_ledger_view_and_leads_back_to_it() {
    let ledger_view = Arc::new(idle_chain(Pubkey::default()));
    let for_apps = ledger_view.for_apps(Feed::new(Pubkey::default()));
    ledger_view.set_dashboard(8_902, sundog_backend::explorer::failures::rejection);

    assert_eq!(for_apps.metrics_port(), Some(8_902));
    assert!(for_apps.startup_delay().is_some());

    let reached = for_apps.ledger_view().expect("apps have a view of their own");
    assert!(reached.ledger_view().is_none() && reached.startup_delay().is_none());
}
