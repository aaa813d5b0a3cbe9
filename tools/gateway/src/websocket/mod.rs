//! Relays WebSockets to a node, and drops or silences them.
//!
//! As on a provider, one node serves a WebSocket for its whole life. If the plan has forks, that is the node which
//! forks, so `processed` subscriptions report the abandoned block, and the others stall until the node is back.
//!
//! A fault that drops or silences WebSockets breaks only the *exposed* ones, which the code under test uses. An outage
//! follows, during which a WebSocket has to wait before it is exposed.

mod exempt;
mod pacer;
mod relay;
mod sockets;

pub(crate) use sockets::Sockets;

use crate::{call::REQUEST_BYTES_MAX, fault::Kind, http::error_response, scope::Scope, shared::Shared};
use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, StatusCode, header},
    response::Response,
};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use relay::SocketRelay;
use std::sync::Arc;
use sundog_server::connection_limit::ConnectionPermit;
use tokio::{
    io::{AsyncWrite, Join, ReadHalf},
    net::TcpStream,
};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream,
    tungstenite::{
        client::IntoClientRequest as _,
        handshake::server::create_response_with_body,
        protocol::{Role, WebSocketConfig},
    },
};

/// The read buffer of each side, in bytes.
const READ_BUFFER_BYTES: usize = 8 * 1024;

type NodeSocket = WebSocketStream<MaybeTlsStream<TcpStream>>;
/// The app's end. Its writer can be swapped, which is the only way to keep the library from answering a ping.
type AppSocket = WebSocketStream<Join<ReadHalf<TokioIo<Upgraded>>, Writer>>;
type Writer = Box<dyn AsyncWrite + Send + Unpin>;

pub(crate) async fn upgrade(shared: Arc<Shared>, permit: Arc<ConnectionPermit>, mut request: Request) -> Response {
    let Ok(response) = create_response_with_body(&request, Body::empty) else {
        return error_response(StatusCode::BAD_REQUEST);
    };
    // If faults can hit any request, this WebSocket is exposed from the start. Otherwise the relay exposes it later,
    // once a subscription shows that the code under test uses it.
    let breakage = if shared.plan.scope == Scope::Everything {
        Some(shared.sockets.expose_after_outage(&shared.clock).await)
    } else {
        None
    };

    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(0);
    let Some((node_index, node)) = connect(&shared, request.headers(), config).await else {
        return error_response(StatusCode::BAD_GATEWAY);
    };

    let only_forwards = shared.pool.only_forwards(request.headers());
    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let Ok(upgraded) = upgraded.await else { return };
        // A full port evicts its longest idle connection. Exempt this one: closing idle WebSockets is the node's job.
        let _busy = permit.mark_busy();
        let config = config
            .max_message_size(Some(REQUEST_BYTES_MAX))
            .max_frame_size(Some(REQUEST_BYTES_MAX));
        let (reader, writer) = tokio::io::split(TokioIo::new(upgraded));
        let stream = tokio::io::join(reader, Box::new(writer) as Writer);
        let app = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        SocketRelay::new(shared, app, node, node_index, breakage, only_forwards)
            .run()
            .await;
    });
    response
}

/// Opens a WebSocket to the node that forks, or else to the primary node. Returns that node's index too.
async fn connect(shared: &Shared, headers: &HeaderMap, config: WebSocketConfig) -> Option<(usize, NodeSocket)> {
    let forking_node = match shared.leaders.minority() {
        Some(node) if shared.plan.kinds().contains(&Kind::Fork) => Some(node),
        _ => None,
    };
    for node in forking_node.into_iter().chain([shared.pool.primary]) {
        // The node decides by `Origin` what a web page may do.
        let mut request = shared.pool.nodes[node].websocket.as_str().into_client_request().ok()?;
        for origin in headers.get_all(header::ORIGIN) {
            request.headers_mut().append(header::ORIGIN, origin.clone());
        }
        if let Ok((socket, _)) = tokio_tungstenite::connect_async_with_config(request, Some(config), true).await {
            return Some((node, socket));
        }
    }
    None
}
