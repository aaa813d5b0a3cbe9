//! Relays WebSockets to a node, and drops them.
//!
//! As on a provider, one node serves a WebSocket for its whole life. If the plan has forks, that is the node which
//! forks, so `processed` subscriptions report the abandoned block, and the others stall until the node is back.

mod lead;

use crate::{
    call::Call,
    fault::Kind,
    http::{RECORDED_BYTES_MAX, REQUEST_BYTES_MAX, refusal},
    journal::{Exchange, Traffic},
    origin::Origin,
    server::Shared,
};
use axum::{
    body::{Body, Bytes},
    extract::Request,
    http::StatusCode,
    response::Response,
};
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use lead::LeadLimit;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use sundog_net::places::Seat;
use tokio::{net::TcpStream, sync::watch};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream,
    tungstenite::{
        Message,
        handshake::server::create_response_with_body,
        protocol::{Role, WebSocketConfig},
    },
};

/// The read buffer of each side, in bytes.
const READ_BUFFER_BYTES: usize = 8 * 1024;

type NodeSocket = WebSocketStream<MaybeTlsStream<TcpStream>>;

/// The open WebSockets.
#[derive(Default)]
pub(crate) struct Sockets {
    /// The block height until which new WebSockets wait. Every open one watches it, and closes when it is set.
    reopen_height: watch::Sender<u64>,
    opened: AtomicU64,
}

impl Sockets {
    /// Drops every WebSocket. Returns whether there was one.
    pub fn disconnect(&self, reopen_height: u64) -> bool {
        self.reopen_height.send(reopen_height).is_ok()
    }
}

pub(crate) async fn upgrade(shared: Arc<Shared>, seat: Arc<Seat>, mut request: Request) -> Response {
    let Ok(response) = create_response_with_body(&request, Body::empty) else {
        return refusal(StatusCode::BAD_REQUEST);
    };
    let reopen_height = *shared.sockets.reopen_height.borrow();
    shared.clock.reach(reopen_height).await;
    let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER_BYTES).write_buffer_size(0);
    let Some((number, node)) = connect(&shared, config).await else { return refusal(StatusCode::BAD_GATEWAY) };
    let lead = (number != shared.pool.primary).then(LeadLimit::default);
    let (upgraded, mut dropped) = (hyper::upgrade::on(&mut request), shared.sockets.reopen_height.subscribe());
    tokio::spawn(async move {
        let Ok(upgraded) = upgraded.await else { return };
        // The node closes WebSockets that are idle.
        let _held = seat.hold();
        let config = config.max_message_size(Some(REQUEST_BYTES_MAX)).max_frame_size(Some(REQUEST_BYTES_MAX));
        let app = WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(config)).await;
        let socket = shared.sockets.opened.fetch_add(1, Ordering::Relaxed);
        let mut relay = SocketRelay { shared: Arc::clone(&shared), socket, app, node, lead };
        let is_dropped = tokio::select! {
            biased;
            _ = dropped.changed() => true,
            _ = relay.run() => false,
        };
        drop(relay);
        if is_dropped {
            shared.journal.add(Traffic::Dropped { socket, at: shared.clock.stamp() }).await;
        }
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

/// Both ends of one WebSocket. A message is read only after the one before was written, so nothing queues here.
struct SocketRelay {
    shared: Arc<Shared>,
    socket: u64,
    app: WebSocketStream<TokioIo<Upgraded>>,
    node: NodeSocket,
    /// `None` if the node is the primary one.
    lead: Option<LeadLimit>,
}

impl SocketRelay {
    /// Relays until either end closes.
    async fn run(&mut self) -> Option<()> {
        loop {
            let (from_app, message) = tokio::select! {
                message = self.app.next() => (true, message?.ok()?),
                message = self.node.next() => (false, message?.ok()?),
            };
            match message {
                // The library answers pings.
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => {}
                Message::Close(frame) => {
                    // Either end may be gone already. The flush sends the library's reply to the app's close frame.
                    let _ = self.node.close(None).await;
                    let _ = self.app.close(frame).await;
                    return self.app.flush().await.ok();
                }
                message if from_app => self.relay_request(message).await?,
                message => self.relay_response(message).await?,
            }
        }
    }

    async fn relay_request(&mut self, message: Message) -> Option<()> {
        let shared = Arc::clone(&self.shared);
        let (origin, message) = match Origin::split_message(&message.clone().into_data()) {
            Some((origin, text)) => (Some(origin), Message::text(text)),
            None => (None, message),
        };
        let mut request =
            Box::new(Exchange { origin, ..Exchange::new(shared.clock.stamp(), message.clone().into_data()) });

        let calls = Call::parse_all(&request.request);
        let subscription = calls.first().filter(|call| call.method.ends_with("Subscribe"));
        if let Some((lead, call)) = self.lead.as_mut().zip(subscription) {
            lead.note_subscribe(call);
        }
        let fault = subscription.and_then(|call| shared.fault_for(call, None, &mut request));
        let fault = fault.filter(|fault| fault.kind == Kind::Disconnect);
        let outage = fault.as_ref().map(|fault| fault.length);
        request.fault = fault;
        shared.journal.add(Traffic::FromApp { socket: self.socket, request }).await;
        self.node.send(message).await.ok()?;
        if let Some(blocks) = outage {
            // The app learns that it is subscribed before the connection breaks.
            let reply = self.node.next().await?.ok()?;
            self.relay_response(reply).await?;
            shared.sockets.disconnect(shared.clock.deadline(blocks));
            return std::future::pending().await;
        }
        Some(())
    }

    async fn relay_response(&mut self, message: Message) -> Option<()> {
        let text: Bytes = message.clone().into_data();
        if let Some(lead) = &mut self.lead {
            lead.admit(&self.shared, &text).await;
        }
        let at = self.shared.clock.stamp();
        // The app may exit as soon as it has the message, so the journal comes first.
        if text.len() <= RECORDED_BYTES_MAX {
            self.shared.journal.add(Traffic::FromNode { socket: self.socket, at, text }).await;
        }
        self.app.send(message).await.ok()
    }
}
