//! Serves an HTTP request: picks its fault, injects it, and records what happened.
//!
//! This file reads the request, and forwards it at once if its calls do not matter. Otherwise `dispatch` decides how to
//! serve it, and `injection` carries out its fault. `relay` talks to the node and to the journal.

mod dispatch;
mod injection;
mod provider;
mod relay;

pub(crate) use provider::error_response;

use crate::{
    call::REQUEST_BYTES_MAX,
    fault::{SEND, SEND_BUNDLE},
    idle,
    journal::Exchange,
    origin::Origin,
    setup,
    shared::Shared,
    websocket,
};
use axum::{
    Extension,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{Method, StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use dispatch::ParsedRequest;
use hyper::body::Body as _;
use relay::Relay;
use std::{sync::Arc, time::Duration};
use sundog_server::connection_limit::ConnectionPermit;
use tokio::sync::watch;

/// How long a request body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Handles every request on the gateway's HTTP and WebSocket ports.
pub(crate) async fn respond(
    State(shared): State<Arc<Shared>>,
    Extension(permit): Extension<Arc<ConnectionPermit>>,
    request: Request,
) -> Response {
    if is_websocket_upgrade(&request) {
        return websocket::upgrade(shared, permit, request).await;
    }

    let (mut head, body) = request.into_parts();
    let origin = Origin::take_from_headers(&mut head.headers);
    if shared.pool.only_forwards(&head.headers) {
        let response = shared.pool.forward(shared.pool.primary, &head, body).await;
        return response.unwrap_or_else(|| error_response(StatusCode::BAD_GATEWAY));
    }
    if let Some(wanted_ms) = head.uri.path().strip_prefix(idle::PATH) {
        let skipped = skip_idle_time(&shared, origin, wanted_ms).await;
        return skipped.as_millis().to_string().into_response();
    }

    // No time is skipped while a request is in flight, so a request to skip time must not count as one.
    let _in_flight = shared.idle.begin_request();
    let is_oversized = body.size_hint().lower() > REQUEST_BYTES_MAX as u64;
    if head.method != Method::POST || is_oversized {
        return stream_to_primary(&shared, &head, body).await;
    }
    let body = match read_body(body).await {
        Ok(body) => body,
        // The rest of the body is unread, so the connection cannot carry another request.
        Err(status) => return (status, [(header::CONNECTION, "close")]).into_response(),
    };

    // The journal must learn which transactions have landed before the chain forgets them.
    if setup::rewrites_history(&body) {
        shared.journal.settle().await;
    }

    // Even a calm run counts tagged requests, whose positions the record reports, and sends, on which the position of
    // a gRPC connection depends.
    let needs_parsing = !shared.is_calm || origin.is_some() || may_contain_send(&body);
    let exchange = Exchange {
        origin,
        ..Exchange::new(shared.clock.stamp(), body)
    };
    // The server drops this future when the app hangs up, and the relay notices that the receiver is gone.
    let (app_connection, _receiver) = watch::channel(());
    let mut relay = Relay::new(Arc::clone(&shared), head, exchange, app_connection);
    if !needs_parsing {
        let response = relay.forward(shared.pool.primary).await;
        relay.record().await;
        return response;
    }

    // A fault must run to its end and be recorded even if the app hangs up, so it gets a task of its own.
    let task = tokio::spawn(ParsedRequest::new(relay).serve());
    match task.await {
        Ok(response) => response,
        Err(_) => error_response(StatusCode::INTERNAL_SERVER_ERROR),
    }
}

fn is_websocket_upgrade(request: &Request) -> bool {
    let upgrade = request.headers().get(header::UPGRADE);
    upgrade.is_some_and(|protocol| protocol.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Serves the runner's preload, and returns the time that was skipped. `wanted_ms` is the rest of the request's path.
async fn skip_idle_time(shared: &Arc<Shared>, origin: Option<Arc<Origin>>, wanted_ms: &str) -> Duration {
    let wanted = wanted_ms.parse().ok().map(Duration::from_millis);
    let skip = move |shared: &Arc<Shared>| {
        let origin = origin?;
        let test = origin.test.as_deref()?;
        idle::skip(&shared.idle, &shared.pool, test, wanted?)
    };
    shared.blocking(skip).await.flatten().unwrap_or_default()
}

/// Forwards a request without reading or recording it.
async fn stream_to_primary(shared: &Arc<Shared>, head: &Parts, body: Body) -> Response {
    let response = shared.pool.forward(shared.pool.primary, head, body).await;

    // This POST is oversized, and a node accepts only a cheat of that size.
    if head.method == Method::POST && !shared.is_calm {
        shared
            .blocking(|shared| shared.setup.await_propagation(&shared.pool, &shared.clock, Vec::new()))
            .await;
    }
    response.unwrap_or_else(|| error_response(StatusCode::BAD_GATEWAY))
}

async fn read_body(body: Body) -> Result<Bytes, StatusCode> {
    match tokio::time::timeout(BODY_TIMEOUT, axum::body::to_bytes(body, REQUEST_BYTES_MAX)).await {
        Ok(Ok(body)) => Ok(body),
        Ok(Err(_)) => Err(StatusCode::PAYLOAD_TOO_LARGE),
        Err(_) => Err(StatusCode::REQUEST_TIMEOUT),
    }
}

/// Searches the text instead of parsing it. A false match only costs a parse.
fn may_contain_send(body: &[u8]) -> bool {
    str::from_utf8(body).is_ok_and(|text| text.contains(SEND) || text.contains(SEND_BUNDLE))
}
