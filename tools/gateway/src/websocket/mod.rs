//! Relays WebSockets to a node, and drops or silences them.
//!
//! As on a provider, one node serves a WebSocket for its whole life. If the plan has forks, that is the node which
//! forks, so `processed` subscriptions report the abandoned block, and the others stall until the node is back.

mod lead;
mod relay;
mod spared;

use crate::{
    fault::Kind,
    http::{REQUEST_BYTES_MAX, refusal},
    scope::Scope,
    server::Shared,
};
use axum::{body::Body, extract::Request, http::StatusCode, response::Response};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use relay::SocketRelay;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use sundog_net::places::Seat;
use tokio::{
    io::{AsyncWrite, Join, ReadHalf},
    net::TcpStream,
    sync::watch,
};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream,
    tungstenite::{
        handshake::server::create_response_with_body,
        protocol::{Role, WebSocketConfig},
    },
};

/// The read buffer of each side, in bytes.
const READ_BUFFER_BYTES: usize = 8 * 1024;

type NodeSocket = WebSocketStream<MaybeTlsStream<TcpStream>>;
/// Its writer can be swapped, which is the only way to keep the library from answering a ping.
type AppSocket = WebSocketStream<Join<ReadHalf<TokioIo<Upgraded>>, Writer>>;
type Writer = Box<dyn AsyncWrite + Send + Unpin>;

/// The open WebSockets.
#[derive(Default)]
pub(crate) struct Sockets {
    /// The latest `disconnect` or `silence`. Every WebSocket that is exposed to faults watches it.
    breakage: watch::Sender<Option<Kind>>,
    /// The block height until which new WebSockets wait.
    reopen_height: AtomicU64,
    opened: AtomicU64,
}

impl Sockets {
    /// Whether there is a WebSocket that a fault may break: the product uses it, and it is not silent yet.
    pub fn has_exposed(&self) -> bool {
        !self.breakage.is_closed()
    }

    /// Disconnects or silences those. Returns whether there was one.
    pub fn break_all(&self, kind: Kind, reopen_height: u64) -> bool {
        if self.has_exposed() {
            self.reopen_height.fetch_max(reopen_height, Ordering::Relaxed);
        }
        self.breakage.send(Some(kind)).is_ok()
    }
}

/// Waits for the end of an outage, and then exposes a WebSocket to faults.
async fn expose(shared: &Shared) -> watch::Receiver<Option<Kind>> {
    shared.clock.reach(shared.sockets.reopen_height.load(Ordering::Relaxed)).await;
    shared.sockets.breakage.subscribe()
}

pub(crate) async fn upgrade(shared: Arc<Shared>, seat: Arc<Seat>, mut request: Request) -> Response {
    let Ok(response) = create_response_with_body(&request, Body::empty) else {
        return refusal(StatusCode::BAD_REQUEST);
    };
    // Under a narrower scope, only its subscriptions tell whether the product uses it.
    let breakage = if shared.plan.scope == Scope::Everything { Some(expose(&shared).await) } else { None };
    let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER_BYTES).write_buffer_size(0);
    let Some((number, node)) = connect(&shared, config).await else { return refusal(StatusCode::BAD_GATEWAY) };

    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let Ok(upgraded) = upgraded.await else { return };
        // The node closes WebSockets that are idle.
        let _held = seat.hold();
        let config = config.max_message_size(Some(REQUEST_BYTES_MAX)).max_frame_size(Some(REQUEST_BYTES_MAX));
        let (reader, writer) = tokio::io::split(TokioIo::new(upgraded));
        let stream = tokio::io::join(reader, Box::new(writer) as Writer);
        let app = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        SocketRelay::new(shared, app, node, number, breakage).run().await;
    });
    response
}

/// Opens the other end of a new WebSocket. Returns its node too.
async fn connect(shared: &Shared, config: WebSocketConfig) -> Option<(usize, NodeSocket)> {
    let forking = shared.leaders.minority().filter(|_| shared.plan.kinds().contains(&Kind::Fork));
    for number in forking.into_iter().chain([shared.pool.primary]) {
        let url = shared.pool.nodes[number].websocket.as_str();
        if let Ok((socket, _)) = tokio_tungstenite::connect_async_with_config(url, Some(config), true).await {
            return Some((number, socket));
        }
    }
    None
}
