//! The WebSocket transport of subscriptions: sockets and their limits. [`Subscriptions`] implements the topics.
//!
//! Each socket has a task. One thread runs the state machine for all sockets, and queues their outgoing messages.

use crate::{
    cheat_calls::{self, WAITING_MAX},
    connection_limit::{BusyGuard, ConnectionLimit, ConnectionPermit},
    http_server,
    limited_listener::LimitedListener,
};
use axum::{
    Extension, Router,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use dashmap::DashMap;
use flume::{Receiver, Sender, TrySendError, bounded};
use futures_util::{Sink, SinkExt as _, Stream, StreamExt as _, stream::FuturesUnordered};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use std::{
    io::ErrorKind,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use sundog_os::clock::Clock;
use sundog_rpc::{
    Budget, Chain, ChainEvent, Origin, RpcError, SubscriptionEffect, SubscriptionInput, Subscriptions, Text,
    fork::{self, Footprint},
    subscriptions::SubscriptionLimits,
};
use sundog_types::Machine as _;
use tokio::{
    io::AsyncWriteExt as _,
    sync::{Notify, Semaphore, broadcast, mpsc},
    time::timeout,
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        self, Message,
        error::ProtocolError,
        handshake::server::create_response_with_body,
        protocol::{
            CloseFrame, Role, WebSocketConfig,
            frame::{
                Frame,
                coding::{CloseCode, Data, OpCode},
            },
        },
    },
};

/// The longest message that is read, in bytes.
const MESSAGE_BYTES_MAX: usize = 50 * 1024;
/// Messages that wait for a slow WebSocket before it is closed: all that a full block can change for one subscriber. Their
/// memory counts toward the budget.
const UNSENT_MAX: usize = 65_536;
/// The reasons that a client gets in its close frame.
const QUEUE_FULL: &str = "too many notifications are queued for this client; read faster or use fewer subscriptions";
pub const NO_ROOM: &str = "the node has no capacity for this client or its notifications; try again";
const MEMORY_NEEDED: &str = "this client's unread notifications use memory that other clients need";
/// A longer message is split into frames of this many bytes, each built once the previous one is written.
const FRAME_BYTES: usize = 32 * 1024;
/// The read buffer of every WebSocket, in bytes: requests are short.
const READ_BUFFER_BYTES: usize = 8 * 1024;
/// Unsent bytes of a WebSocket: a frame, and the pongs for a client that pings without reading.
const WRITE_BUFFER_BYTES_MAX: usize = 2 * FRAME_BYTES;
/// How long the closing handshake may take.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Inputs that may wait for the subscriptions' thread. Each WebSocket has at most one message among them.
const INPUTS_MAX: usize = 16_384;
/// A client that has read no message for this long, in milliseconds, is closed when others need the memory.
const STALLED_AFTER_MS: u64 = 2_000;

/// The state that the socket tasks share with the subscriptions' thread.
struct Sockets {
    inputs: Sender<SubscriptionInput>,
    open: DashMap<u64, OpenSocket>,
    next_id: AtomicU64,
    clock: Clock,
    chain: Arc<dyn Chain>,
    /// One permit for each thread that may wait for a fork's source.
    waiting_threads: Arc<Semaphore>,
}

/// A WebSocket, as the subscriptions' thread sees it.
struct OpenSocket {
    outgoing: mpsc::Sender<Text>,
    permit: Arc<ConnectionPermit>,
    /// Keeps the connection from counting as idle while it has subscriptions.
    busy: Option<BusyGuard>,
    state: Arc<SocketState>,
}

/// The signals between a WebSocket's task and the subscriptions' thread.
#[derive(Default)]
struct SocketState {
    /// Notified when the client's last request has been handled.
    handled: Notify,
    /// Notified when the WebSocket is to be closed at once.
    disconnect: Notify,
    close_reason: OnceLock<&'static str>,
    /// Since when a message has been waiting, in milliseconds on the clock; 0 if none is.
    stalled_since_ms: AtomicU64,
}

impl Sockets {
    /// Submits an input that must not be lost: a WebSocket whose end went unnoticed would keep its permit forever.
    async fn submit(&self, mut input: SubscriptionInput) {
        while let Err(TrySendError::Full(rejected)) = self.inputs.try_send(input) {
            input = rejected;
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Fetches a fork's accounts for a message, and returns the input to submit for it.
    async fn fetch(&self, footprint: Footprint, origin: Origin, connection: u64, text: String) -> SubscriptionInput {
        let chain = Arc::clone(&self.chain);
        let fetched = cheat_calls::on_own_thread(&self.waiting_threads, move || footprint.fetch(&*chain, origin)).await;
        match fetched.unwrap_or_else(|| Err(RpcError::internal("The node cannot start a thread; try again"))) {
            Ok(()) => SubscriptionInput::Text { connection, text },
            Err(error) => SubscriptionInput::Refused {
                connection,
                text,
                error,
            },
        }
    }

    /// Never 0, which [`SocketState::stalled_since_ms`] reserves for an empty queue.
    fn now_ms(&self) -> u64 {
        1 + self.clock.now().mono_us / 1_000
    }

    fn disconnect(&self, connection: u64, why: &'static str) {
        if let Some((_, open)) = self.open.remove(&connection) {
            let _ = open.state.close_reason.set(why);
            open.state.disconnect.notify_one();
        }
    }

    fn send(&self, connection: u64, text: Text) {
        let Some(open) = self.open.get(&connection) else { return };
        let sent = open.outgoing.try_send(text);
        let _ = open
            .state
            .stalled_since_ms
            .compare_exchange(0, self.now_ms(), Ordering::Relaxed, Ordering::Relaxed);

        // Release the map's read lock, because `disconnect` needs the write lock.
        drop(open);
        if sent.is_err() {
            self.disconnect(connection, QUEUE_FULL);
        }
    }

    /// Closes the client that has been stalled longest, because others need the memory of its unread messages.
    fn disconnect_slowest(&self) {
        let stalled_since = |open: &OpenSocket| open.state.stalled_since_ms.load(Ordering::Relaxed);
        let slowest = self
            .open
            .iter()
            .map(|open| (stalled_since(&open), *open.key()))
            .filter(|(since_ms, _)| *since_ms > 0)
            .min();
        let Some((since_ms, slowest)) = slowest else { return };

        if since_ms + STALLED_AFTER_MS <= self.now_ms() {
            tracing::info!("closed a slow WebSocket client to free the memory held by its unread messages");
            self.disconnect(slowest, MEMORY_NEEDED);
        }
    }

    /// Keeps WebSockets with subscriptions from counting as idle, even if they get no notifications.
    fn update_busy(&self, subscriptions: &Subscriptions) {
        for mut open in self.open.iter_mut() {
            let subscribed = subscriptions.of_connection(*open.key()) > 0;
            if !subscribed {
                open.busy = None;
            } else if open.busy.is_none() {
                open.busy = Some(open.permit.mark_busy());
            }
        }
    }
}

/// What a node tells its WebSocket server.
pub enum Notice {
    /// Events for the subscriptions.
    Events(Vec<ChainEvent>),
    /// Closes every connection.
    HangUp,
}

/// A source of [`Notice`]s.
pub trait Publisher {
    /// What is broadcast. Each receiver converts it, so the node's thread does not pay for that.
    type News: Clone + Send + Into<Notice> + 'static;

    /// Receives everything that is published from now on.
    fn subscribe(&self) -> broadcast::Receiver<Self::News>;
}

/// Serves subscriptions until the runtime ends. The memory of what is sent counts toward the budget.
pub async fn serve(
    listener: LimitedListener,
    chain: Arc<dyn Chain>,
    budget: Arc<Budget>,
    feed: impl Publisher,
    connections: usize,
) -> std::io::Result<()> {
    let (inputs, received) = bounded(INPUTS_MAX);
    let sockets = Arc::new(Sockets {
        inputs,
        open: DashMap::new(),
        next_id: AtomicU64::new(1),
        clock: Clock::start(),
        chain: Arc::clone(&chain),
        waiting_threads: Arc::new(Semaphore::new(WAITING_MAX)),
    });

    let limits = SubscriptionLimits {
        connections,
        ..SubscriptionLimits::default()
    };
    let subscriptions = Subscriptions::new(limits, chain, &budget);
    let thread_sockets = Arc::clone(&sockets);
    std::thread::Builder::new()
        .name("subscriptions".into())
        .spawn(move || {
            sundog_os::kernel::priority::give_way();
            run_subscriptions(subscriptions, &received, &thread_sockets);
        })?;

    tokio::spawn(forward_events(
        feed.subscribe(),
        Arc::clone(&sockets),
        listener.connection_limit(),
    ));

    let router = Router::new().fallback(upgrade).with_state(sockets);
    http_server::serve(listener, |_, permit| {
        router.clone().layer(Extension(Arc::clone(permit)))
    })
    .await
}

/// Forwards the node's events to the subscriptions.
async fn forward_events(
    mut news: broadcast::Receiver<impl Clone + Into<Notice>>,
    sockets: Arc<Sockets>,
    limit: Arc<ConnectionLimit>,
) {
    loop {
        if news.is_empty() {
            limit.sleep_while_empty().await;
        }

        let events = match news.recv().await.map(Into::into) {
            Ok(Notice::Events(events)) => events,
            Ok(Notice::HangUp) => {
                // Collect first, because `disconnect` would deadlock on the iterator's lock.
                let open: Vec<u64> = sockets.open.iter().map(|open| *open.key()).collect();
                for connection in open {
                    sockets.disconnect(connection, "the hang-up fault is active on this node");
                }
                continue;
            }
            Err(broadcast::error::RecvError::Lagged(_)) => continue,
            Err(broadcast::error::RecvError::Closed) => return,
        };

        for event in events {
            let _ = sockets.inputs.try_send(SubscriptionInput::Event(event));
        }
    }
}

/// Runs the state machine, and carries out its effects.
fn run_subscriptions(mut subscriptions: Subscriptions, inputs: &Receiver<SubscriptionInput>, sockets: &Sockets) {
    let mut out = Vec::new();
    for input in inputs {
        let requester = match &input {
            SubscriptionInput::Text { connection, .. } | SubscriptionInput::Refused { connection, .. } => {
                Some(*connection)
            }
            _ => None,
        };
        let may_change_busy = requester.is_some() || matches!(input, SubscriptionInput::Event(ChainEvent::Moved));
        subscriptions.handle(sockets.clock.now(), input, &mut out);

        // This comes before the response, or a new client could evict a client that has just been told its subscription id.
        if may_change_busy {
            sockets.update_busy(&subscriptions);
        }

        for effect in out.drain(..) {
            match effect {
                SubscriptionEffect::Send { connection, text } => sockets.send(connection, text),
                SubscriptionEffect::Close { connection } => sockets.disconnect(connection, NO_ROOM),
                SubscriptionEffect::Full => sockets.disconnect_slowest(),
            }
        }

        // Let the socket's task read its next request.
        if let Some(open) = requester.and_then(|connection| sockets.open.get(&connection)) {
            open.state.handled.notify_one();
        }
    }
}

async fn upgrade(
    State(sockets): State<Arc<Sockets>>,
    Extension(permit): Extension<Arc<ConnectionPermit>>,
    mut request: Request,
) -> Response {
    let Ok(response) = create_response_with_body(&request, Body::empty) else {
        let why = "this is the WebSocket port; JSON-RPC over HTTP is one port lower";
        let supported = [(header::UPGRADE, "websocket"), (header::SEC_WEBSOCKET_VERSION, "13")];
        return (StatusCode::UPGRADE_REQUIRED, supported, why).into_response();
    };

    let origin = cheat_calls::origin(request.headers());
    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        if let Ok(upgraded) = upgraded.await {
            serve_connection(upgraded, origin, permit, &sockets).await;
        }
    });
    response
}

async fn serve_connection(upgraded: Upgraded, origin: Origin, permit: Arc<ConnectionPermit>, sockets: &Sockets) {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(0)
        .max_write_buffer_size(WRITE_BUFFER_BYTES_MAX)
        .max_message_size(Some(MESSAGE_BYTES_MAX))
        .max_frame_size(Some(MESSAGE_BYTES_MAX));
    let socket = WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(config)).await;

    let connection = sockets.next_id.fetch_add(1, Ordering::Relaxed);
    let (outgoing, texts) = mpsc::channel(UNSENT_MAX);
    let state = Arc::<SocketState>::default();
    let open = OpenSocket {
        outgoing,
        permit: Arc::clone(&permit),
        busy: None,
        state: Arc::clone(&state),
    };
    sockets.open.insert(connection, open);
    sockets.submit(SubscriptionInput::Opened(connection)).await;

    let (mut sink, mut stream) = socket.split();
    let closing_frame = tokio::select! {
        () = state.disconnect.notified() => state.close_reason.get().map(|why| close_frame(CloseCode::Again, why)),
        () = permit.evicted() => Some(if permit.is_server_closing() {
            close_frame(CloseCode::Away, "the node is shutting down")
        } else {
            close_frame(CloseCode::Again, NO_ROOM)
        }),
        result = read(&mut stream, connection, origin, &state, sockets) => match result {
            Ok(()) => None,
            Err(error) => close_frame_for(&error),
        },
        Err(error) = write(&mut sink, texts, &state, sockets) => close_frame_for(&error),
    };

    sockets.open.remove(&connection);
    sockets.submit(SubscriptionInput::Closed(connection)).await;

    let Ok(mut socket) = sink.reunite(stream) else { return };
    let close = async {
        if closing_frame.is_some() {
            let _ = socket.close(closing_frame).await;
        }
        // The library queues its reply to a client's close frame, and only a flush sends it.
        let _ = socket.flush().await;
        let _ = socket.get_mut().shutdown().await;
    };
    let _ = timeout(CLOSE_TIMEOUT, close).await;
}

fn close_frame(code: CloseCode, reason: &str) -> CloseFrame {
    CloseFrame {
        code,
        reason: reason.into(),
    }
}

/// The close frame for an error (RFC 6455, section 7.4.1), unless the client is gone.
fn close_frame_for(error: &tungstenite::Error) -> Option<CloseFrame> {
    use tungstenite::Error;
    match error {
        Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => None,
        Error::Protocol(_) => Some(close_frame(
            CloseCode::Protocol,
            "a frame violates the WebSocket protocol",
        )),
        Error::Utf8(_) => Some(close_frame(CloseCode::Invalid, "text must be valid UTF-8")),
        Error::Capacity(_) => Some(close_frame(
            CloseCode::Size,
            &format!("a message can be at most {MESSAGE_BYTES_MAX} bytes"),
        )),
        Error::Io(error) if error.kind() == ErrorKind::TimedOut => Some(close_frame(
            CloseCode::Policy,
            "this client was idle or did not read for too long",
        )),
        _ => None,
    }
}

/// Submits messages one at a time, each after the one before has been handled, until the client closes.
async fn read(
    stream: &mut (impl Stream<Item = tungstenite::Result<Message>> + Unpin),
    connection: u64,
    origin: Origin,
    state: &SocketState,
    sockets: &Sockets,
) -> tungstenite::Result<()> {
    // Later messages overtake those that wait for a fork's source. Clients do not wait for a subscription before they
    // send the transaction that it is about.
    let mut fetching = FuturesUnordered::new();
    loop {
        let input = tokio::select! {
            Some(input) = fetching.next() => input,
            message = stream.next(), if fetching.len() < WAITING_MAX => {
                // Some clients send their text in binary frames.
                let text = match message.transpose()? {
                    Some(Message::Text(text)) => text.to_string(),
                    Some(Message::Binary(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
                    Some(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)) => continue,
                    Some(Message::Close(_)) | None => return Ok(()),
                };
                match fork::of_subscriptions(&*sockets.chain, &text) {
                    Some(footprint) if footprint.needs_source(&*sockets.chain) => {
                        fetching.push(sockets.fetch(footprint, origin, connection, text));
                        continue;
                    }
                    _ => SubscriptionInput::Text { connection, text },
                }
            }
        };
        sockets.submit(input).await;
        state.handled.notified().await;
    }
}

/// Writes the queued messages, as fast as the client reads them.
async fn write(
    sink: &mut (impl Sink<Message, Error = tungstenite::Error> + Unpin),
    mut texts: mpsc::Receiver<Text>,
    state: &SocketState,
    sockets: &Sockets,
) -> tungstenite::Result<()> {
    while let Some(mut text) = texts.recv().await {
        let mut opcode = Data::Text;
        while !text.is_empty() {
            let payload = next_frame(&mut text);
            let is_final = text.is_empty();
            let frame = Frame::message(payload, OpCode::Data(opcode), is_final);
            sink.send(Message::Frame(frame)).await?;
            opcode = Data::Continue;
        }

        // The client has made progress, so its stall time restarts.
        let stalled_since_ms = if texts.is_empty() { 0 } else { sockets.now_ms() };
        state.stalled_since_ms.store(stalled_since_ms, Ordering::Relaxed);
    }
    Ok(())
}

/// The next bytes of a message: all of a short one, a part of a long one.
fn next_frame(text: &mut Text) -> Bytes {
    let Some(mut first) = text.next_piece() else {
        return Bytes::new();
    };

    // A frame that lies within one piece needs no copy.
    if first.len() > FRAME_BYTES {
        let rest = first.split_off(FRAME_BYTES);
        text.put_back(rest);
        return first;
    }
    if text.is_empty() {
        return first;
    }

    let mut frame = Vec::with_capacity(FRAME_BYTES.min(first.len() + text.len()));
    frame.extend_from_slice(&first);
    while let Some(mut piece) = text.next_piece() {
        let room = FRAME_BYTES - frame.len();
        if piece.len() > room {
            text.put_back(piece.split_off(room));
        }
        frame.extend_from_slice(&piece);
        if frame.len() == FRAME_BYTES {
            break;
        }
    }
    frame.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_message_is_split_into_frames() {
        let text = |pieces: &[usize]| {
            let mut text = Text::default();
            for len in pieces {
                text.push(Bytes::from(vec![b'a' + (len % 26) as u8; *len]));
            }
            text
        };
        for pieces in [
            &[10][..],
            &[100, 20_000, 30],
            &[200, FRAME_BYTES, 5],
            &[50, 3 * FRAME_BYTES + 1, 7, 9],
        ] {
            let whole = text(pieces).to_vec();
            let mut text = text(pieces);
            let mut frames = Vec::new();
            while !text.is_empty() {
                frames.push(next_frame(&mut text));
            }

            assert_eq!(frames.concat(), whole);
            assert!(
                frames
                    .iter()
                    .all(|frame| !frame.is_empty() && frame.len() <= FRAME_BYTES)
            );
            assert!(whole.len() > FRAME_BYTES || frames.len() == 1);
        }
    }
}
