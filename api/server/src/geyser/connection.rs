//! HTTP/2 around the gRPC services: limits on calls and requests, and eviction of idle connections.

use crate::geyser::{
    Guard, Peer,
    batch::Encoding,
    subscription::{PIECE_BYTES, STREAMS_MAX, Subscription},
};
use futures_util::{FutureExt as _, StreamExt as _};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::{
    HeaderMap, Request, Response,
    body::{Frame, Incoming},
    header::HeaderValue,
    server::conn::http2,
    service::{Service as _, service_fn},
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use std::{
    convert::Infallible,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use sundog_rpc::budget::Charge;
use sundog_types::lock;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::timeout,
};
use yellowstone_grpc_proto::tonic::{Status, body::Body, service::Routes};

/// Concurrent calls on one connection. Clients queue further calls silently, so subscriptions alone must never reach it.
const CALLS_MAX: u32 = 4 * STREAMS_MAX as u32;
/// What a call is charged apart from its messages.
const CALL_BYTES: usize = 2 << 10;
/// Unread request bytes on one connection.
const WINDOW_BYTES: u32 = 256 << 10;
/// How long a request may take to arrive, as for JSON-RPC.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// How often an evicted connection is checked if a call arrived just before GOAWAY.
const DRAIN_POLL: Duration = Duration::from_secs(5);

/// The bytes to and from a client.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// The state of a call, which its handler finds among the request's extensions.
#[derive(Clone)]
pub(crate) struct Call(Arc<Mutex<CallState>>);

struct CallState {
    charge: Charge,
    /// Bytes that have arrived since the last whole request.
    received: usize,
    largest_request: usize,
    subscription: Option<Subscription>,
}

fn over_budget() -> Status {
    Status::resource_exhausted("the node is out of memory for clients; try again, or send a smaller request")
}

impl CallState {
    /// The decoder's buffer never shrinks, and the filters take about as much again.
    fn charge_request(&mut self, bytes: usize) -> Result<(), Status> {
        if bytes > self.largest_request {
            if !self.charge.grow(2 * (bytes - self.largest_request)) {
                return Err(over_budget());
            }
            self.largest_request = bytes;
        }
        Ok(())
    }
}

impl Call {
    fn state(&self) -> MutexGuard<'_, CallState> {
        lock(&self.0)
    }

    fn received(&self, bytes: usize) -> Result<(), Status> {
        let mut state = self.state();
        let received = state.received + bytes;
        state.received = received;
        state.charge_request(received)
    }

    /// Charges a whole request by its size after decompression.
    pub(crate) fn decoded(&self, bytes: usize) -> Result<(), Status> {
        let mut state = self.state();
        state.received = 0;
        state.charge_request(bytes)
    }

    /// Replaces the body of the handler's response with a subscription.
    pub(crate) fn respond_with(&self, subscription: Subscription) {
        self.state().subscription = Some(subscription);
    }
}

pub(crate) async fn serve(routes: Routes, connection: Box<dyn Connection>, peer: Arc<dyn Peer>) {
    let caller = Arc::clone(&peer);
    let service = service_fn(move |request| {
        let response = respond(routes.clone(), request, Arc::clone(&caller), caller.begin_call());
        async { Ok::<_, Infallible>(response.await.unwrap_or_else(Status::into_http)) }
    });
    let mut http = http2::Builder::new(TokioExecutor::new());
    http.timer(TokioTimer::new())
        .max_concurrent_streams(CALLS_MAX)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES / 4)
        .max_send_buf_size(2 * PIECE_BYTES);
    let mut serving = pin!(http.serve_connection(TokioIo::new(connection), service));
    tokio::select! {
        _ = serving.as_mut() => return,
        () = peer.evicted() => {}
    }
    serving.as_mut().graceful_shutdown();
    // One poll sends GOAWAY and accepts calls that have already arrived. The new client cannot wait for a reply.
    if serving.as_mut().now_or_never().is_none() {
        while peer.is_busy() && timeout(DRAIN_POLL, serving.as_mut()).await.is_err() {}
    }
}

async fn respond(
    routes: Routes,
    request: Request<Incoming>,
    peer: Arc<dyn Peer>,
    busy: Guard,
) -> Result<Response<Body>, Status> {
    if let Some(why) = sundog_rpc::searcher_refusal(request.uri().path()) {
        return Err(Status::unimplemented(why));
    }
    let charge = peer.purse().take(CALL_BYTES).ok_or_else(over_budget)?;
    let call = Call(Arc::new(Mutex::new(CallState {
        charge,
        received: 0,
        largest_request: 0,
        subscription: None,
    })));
    let mut request = request.map(|body| metered(body, call.clone()));
    request.extensions_mut().insert(call.clone());
    request.extensions_mut().insert(Arc::clone(&peer));
    let handled = timeout(REQUEST_TIMEOUT, TowerToHyperService::new(routes).call(request)).await;
    let Ok(mut response) = handled.map_err(|_| Status::deadline_exceeded("the request took too long to arrive"))?;
    let subscription = call.state().subscription.take();
    if let Some(subscription) = subscription {
        *response.body_mut() = streamed(subscription, peer, response.headers());
    }
    // The body owns the guards, so the call counts until its response is sent.
    let guards = (busy, call);
    let keep_guards = move |frame| {
        let _guards = &guards;
        frame
    };
    Ok(response.map(|body| Body::new(body.map_frame(keep_guards))))
}

/// Charges a request body as it arrives.
fn metered(body: Incoming, call: Call) -> Body {
    Body::new(StreamBody::new(body.into_data_stream().map(move |data| {
        let data = data.map_err(|error| Status::from_error(error.into()))?;
        call.received(data.len()).map(|()| Frame::data(data))
    })))
}

/// The body of a subscription, compressed as tonic has announced in the response's headers.
fn streamed(subscription: Subscription, peer: Arc<dyn Peer>, headers: &HeaderMap) -> Body {
    let encoding = match headers.get("grpc-encoding").map(HeaderValue::as_bytes) {
        Some(b"gzip") => Encoding::Gzip,
        Some(b"zstd") => Encoding::Zstd,
        _ => Encoding::Identity,
    };
    Body::new(StreamBody::new(subscription.start(peer, encoding).map(
        |piece| match piece {
            Ok(bytes) => Ok(Frame::data(bytes)),
            Err(status) => {
                let mut trailers = HeaderMap::new();
                status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
            }
        },
    )))
}
