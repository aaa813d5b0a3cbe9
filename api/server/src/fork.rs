//! Serves a fork's accounts to the nodes of a localnet. Only the localnet knows the source's URL, and holds the cache.

use crate::{http_server, limited_listener::LimitedListener};
use axum::{Router, body::Bytes, routing::post};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{io, net::TcpListener, sync::Arc};
use sundog_client::fork::{BATCH_MAX, Request, TIMEOUT, Upstream};

/// Connections from the nodes, each with at most one request.
const CONNECTIONS_MAX: usize = 256;

fn respond(upstream: &dyn Upstream, body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Call {
        params: Request,
    }
    match serde_json::from_slice(body).map(|call: Call| call.params) {
        Ok(Request::Accounts(addresses)) if addresses.len() <= BATCH_MAX => reply(upstream.accounts(&addresses)),
        Ok(Request::Latest(addresses)) if addresses.len() <= BATCH_MAX => reply(upstream.latest(&addresses)),
        Ok(Request::Scan(scan)) => reply(upstream.scan(&scan)),
        Ok(Request::Apply(rule)) => reply(upstream.apply(rule)),
        _ => reply::<()>(Err(format!("expected a request with at most {BATCH_MAX} addresses"))),
    }
}

fn reply<T: Serialize>(result: Result<T, String>) -> String {
    #[derive(Serialize)]
    struct Success<T> {
        id: u8,
        result: T,
    }
    match result {
        // Accounts have megabytes, so they are written without a copy in a `Value`.
        Ok(result) => serde_json::to_string(&Success { id: 1, result }).expect("a result has only text keys"),
        Err(message) => json!({"id": 1, "error": {"message": message}}).to_string(),
    }
}

/// Serves the nodes at `/TOKEN` on a thread of its own, until the process ends. Without the token, a web page could use
/// up the source's quota.
///
/// # Errors
/// If the listener cannot be used, or the runtime or thread cannot be started.
pub fn serve_upstream(listener: TcpListener, token: &str, upstream: impl Upstream + 'static) -> io::Result<()> {
    let upstream = Arc::new(upstream);
    let route = post(move |body: Bytes| async move {
        tokio::task::spawn_blocking(move || respond(&*upstream, &body))
            .await
            .unwrap_or_default()
    });
    let router = Router::new().route(&format!("/{token}"), route);

    let runtime = tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(CONNECTIONS_MAX)
        .enable_all()
        .build()?;
    listener.set_nonblocking(true)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;
    let listener = LimitedListener::new(listener, CONNECTIONS_MAX, 2 * TIMEOUT, Arc::default());
    let serving = http_server::serve(listener, move |_, _| router.clone());

    std::thread::Builder::new()
        .name("fork".into())
        .spawn(move || runtime.block_on(serving))?;
    Ok(())
}
