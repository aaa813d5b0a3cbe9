//! Tests of the client-facing servers together with a node's chain and feed.

mod http;
mod websocket;

use std::{net::SocketAddr, sync::Arc, time::Duration};
use sundog_net::capped::Capped;

async fn listen(places: usize) -> (Capped, SocketAddr) {
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    (Capped::new(listener, places, Duration::from_secs(60), Arc::default()), address)
}
