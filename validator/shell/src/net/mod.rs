//! A node's sockets, its datagrams, and its servers of JSON-RPC.

pub(crate) mod grpc;
pub mod http;
pub mod sockets;
pub mod udp;
pub mod websocket;

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, sync::Arc, time::Duration};
    use sundog_os::net::capped::Capped;

    pub async fn listen(places: usize) -> (Capped, SocketAddr) {
        let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        (Capped::new(listener, places, Duration::from_secs(60), Arc::default()), address)
    }
}
