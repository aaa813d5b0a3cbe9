//! The HTTP transport of JSON-RPC: body limits, CORS and fair scheduling. [`sundog_rpc`] implements the methods.

use crate::{
    calls::Calls,
    cheat_calls::{self, LARGE_BODIES_MAX, WAITING_MAX},
    export, http_server,
    limited_listener::LimitedListener,
    served::{Found, Served},
    turns::{Client, Clients, TURN},
};
use axum::{
    Extension, Router,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header},
    middleware::{self, Next},
    response::{IntoResponse as _, Response},
};
use hyper::body::Body as _;
use std::{
    convert::Infallible,
    error::Error,
    net::SocketAddr,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use sundog_os::cores::Cores;
use sundog_rpc::{
    Budget, Caller, Chain, Origin, Reply, Rpc, SNAPSHOT_PATH, Text, Work, chain::Delay, request::CHEAT_BODY_BYTES_MAX,
    rest,
};
use tokio::sync::{Semaphore, watch};

/// The longest request body, in bytes.
const BODY_BYTES_MAX: usize = 50 * 1024;
/// The longest body that the I/O thread parses itself: enough for one transaction of any version.
const SMALL_BODY_BYTES: usize = 6 * 1024;
/// The longest body that the I/O thread parses to see whether it can answer the call too.
const TRIVIAL_BODY_BYTES: usize = 320;
/// How long a request body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// The response header that names the bundle of a transaction sent with `bundleOnly=true`.
const BUNDLE_ID: &str = "x-bundle-id";
/// Where a localnet's node also serves JSON-RPC on its metrics port, for its supervisor.
pub const SUPERVISOR_PATH: &str = "/supervisor-rpc";

/// The state that all requests share.
#[derive(Clone)]
struct Shared {
    rpc: Arc<Rpc>,
    chain: Arc<dyn Chain>,
    files: Arc<Served>,
    calls: Arc<Calls>,
    /// One permit for each thread that may wait for the cluster or for a fork's source.
    waiting_threads: Arc<Semaphore>,
    large_bodies: Arc<Semaphore>,
}

/// JSON-RPC, the REST endpoints and the files that other nodes fetch. Its clones share all limits.
#[derive(Clone)]
pub struct Routes {
    router: Router,
    clients: Arc<Clients>,
}

impl Routes {
    /// The memory of responses counts toward the budget.
    pub fn new(rpc: Arc<Rpc>, chain: Arc<dyn Chain>, files: Arc<Served>, budget: &Arc<Budget>) -> Self {
        let shared = Shared {
            rpc,
            chain,
            files,
            calls: Calls::new(Cores::detect().rpc_calls()),
            waiting_threads: Arc::new(Semaphore::new(WAITING_MAX)),
            large_bodies: Arc::new(Semaphore::new(LARGE_BODIES_MAX)),
        };
        Self {
            router: Router::new().fallback(handle_request).with_state(shared),
            clients: Arc::new(Clients::new(budget)),
        }
    }

    /// Makes apps wait until `is_open` is true. Sundog's own tools, and nodes that fetch files, get through.
    #[must_use]
    pub fn held_until(self, is_open: watch::Receiver<bool>) -> Self {
        Self {
            router: self
                .router
                .layer(middleware::from_fn_with_state(is_open, wait_until_open)),
            ..self
        }
    }

    /// The router for one connection.
    pub fn for_client(&self, from: SocketAddr) -> Router {
        self.router.clone().layer(Extension(self.clients.at(from)))
    }

    /// Serves them until the runtime ends.
    pub async fn serve(self, listener: LimitedListener) -> std::io::Result<()> {
        http_server::serve(listener, |from, _| self.for_client(from)).await
    }
}

/// Serves new [`Routes`] until the runtime ends.
pub async fn serve(
    listener: LimitedListener,
    (rpc, chain): (Arc<Rpc>, Arc<dyn Chain>),
    files: Arc<Served>,
    budget: Arc<Budget>,
) -> std::io::Result<()> {
    Routes::new(rpc, chain, files, &budget).serve(listener).await
}

async fn wait_until_open(State(mut is_open): State<watch::Receiver<bool>>, request: Request, next: Next) -> Response {
    let is_rpc_or_health = request.method() == Method::POST || request.uri().path() == "/health";
    if is_rpc_or_health && !request.headers().contains_key(sundog_client::LEDGER_VIEW) {
        let _ = is_open.wait_for(|is_open| *is_open).await;
    }
    next.run(request).await
}

async fn handle_request(
    State(shared): State<Shared>,
    Extension(client): Extension<Arc<Client>>,
    request: Request,
) -> Response {
    let mut response = match *request.method() {
        Method::POST => handle_post(&shared, &client, request).await,
        Method::GET if request.uri().path() == SNAPSHOT_PATH => handle_export(&shared, &request),
        Method::GET | Method::HEAD => handle_get(&shared, &client, request.into_parts().0.uri).await,
        Method::OPTIONS => preflight(request.headers()),
        _ => (
            StatusCode::METHOD_NOT_ALLOWED,
            [(header::ALLOW, "GET, HEAD, POST, OPTIONS")],
        )
            .into_response(),
    };
    response
        .headers_mut()
        .insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

/// Allows a browser's request with the headers that it wants to send. `*` would not cover `Authorization`.
fn preflight(request_headers: &HeaderMap) -> Response {
    let any = HeaderValue::from_static("*");
    let headers = [
        (
            header::ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("POST, GET, OPTIONS"),
        ),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            request_headers
                .get(header::ACCESS_CONTROL_REQUEST_HEADERS)
                .cloned()
                .unwrap_or(any),
        ),
        (header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("86400")),
    ];
    (StatusCode::OK, headers).into_response()
}

/// Reads a JSON-RPC request, and runs it to its reply.
async fn handle_post(shared: &Shared, client: &Arc<Client>, request: Request) -> Response {
    let uri = request.uri().clone();
    if let Some(why) = sundog_rpc::searcher_refusal(uri.path()) {
        return (StatusCode::NOT_IMPLEMENTED, [(header::CONNECTION, "close")], why).into_response();
    }

    let origin = cheat_calls::origin(request.headers());
    let wants_ledger_view = request.headers().contains_key(sundog_client::LEDGER_VIEW);
    let chain = match shared.chain.ledger_view() {
        Some(ledger_view) if wants_ledger_view => ledger_view,
        _ => Arc::clone(&shared.chain),
    };

    // Check the declared length before reading anything. Only local callers of cheatcodes may exceed the usual limit.
    let body = request.into_body();
    let declared_bytes = body.size_hint().lower();
    let may_send_large =
        declared_bytes > BODY_BYTES_MAX as u64 && origin == Origin::Local && shared.chain.cheater().is_some();
    let limit = if may_send_large {
        CHEAT_BODY_BYTES_MAX
    } else {
        BODY_BYTES_MAX
    };
    if declared_bytes > limit as u64 {
        return refuse_body(StatusCode::PAYLOAD_TOO_LARGE);
    }

    let _large_body_permit = if may_send_large {
        shared.large_bodies.acquire().await.ok()
    } else {
        None
    };
    let body = match tokio::time::timeout(BODY_TIMEOUT, axum::body::to_bytes(body, limit)).await {
        Ok(Ok(body)) => body,
        Ok(Err(error)) if is_malformed(&error) => return refuse_body(StatusCode::BAD_REQUEST),
        Ok(Err(_)) => return refuse_body(StatusCode::PAYLOAD_TOO_LARGE),
        Err(_) => return refuse_body(StatusCode::REQUEST_TIMEOUT),
    };

    // A client's disconnect drops this future, and this token with it, which cancels the remaining work.
    let connected = Arc::new(());
    let may_share_preflight = body.len() <= SMALL_BODY_BYTES && !wants_ledger_view && mentions_send_transaction(&body);
    let may_be_trivial = body.len() <= TRIVIAL_BODY_BYTES;
    let mut stage = Stage::Unparsed(uri, body, Caller { origin, may_send_large }, Arc::downgrade(&connected));
    if may_share_preflight || may_be_trivial {
        stage = stage.parse(&shared.rpc, client);
    }
    if let Stage::Runnable(work) = &mut stage {
        if may_share_preflight {
            shared.rpc.share_preflight(&*chain, work);
        } else if work.is_trivial() {
            stage = stage.advance(&shared.rpc, &*chain, client);
        }
    }
    if let Stage::Done(reply, bundle_id) = stage {
        return json_response(reply, bundle_id);
    }

    loop {
        let rpc = Arc::clone(&shared.rpc);
        let chain = Arc::clone(&chain);
        let charged_client = Arc::clone(client);
        let will_block = matches!(stage, Stage::Blocking(_));
        let advance = move || stage.advance(&rpc, &*chain, &charged_client);
        let next = if will_block {
            cheat_calls::on_own_thread(&shared.waiting_threads, advance)
                .await
                .ok_or_else(|| StatusCode::SERVICE_UNAVAILABLE.into_response())
        } else {
            run_in_turn(shared, client, advance).await
        };

        match next {
            Ok(Stage::Done(reply, bundle_id)) => return json_response(reply, bundle_id),
            Ok(Stage::Delayed(work, delay)) => {
                delay.await;
                stage = Stage::Runnable(work);
            }
            Ok(next) => stage = next,
            Err(refusal) => return refusal,
        }
    }
}

fn json_response(reply: Reply, bundle_id: Option<String>) -> Response {
    let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let content_type = [(header::CONTENT_TYPE, "application/json; charset=utf-8")];
    let content_length = [(header::CONTENT_LENGTH, reply.body.len())];
    let retry_after = if status == StatusCode::TOO_MANY_REQUESTS {
        Some([(header::RETRY_AFTER, "1")])
    } else {
        None
    };

    // A browser hides a custom header from scripts unless the server exposes it.
    let exposed = [(header::ACCESS_CONTROL_EXPOSE_HEADERS, BUNDLE_ID)];
    let bundle_headers = bundle_id.map(|id| ([(BUNDLE_ID, id)], exposed));

    let body = streamed(reply.body);
    (status, content_type, content_length, retry_after, bundle_headers, body).into_response()
}

/// A wrong guess is harmless, because this only decides when the body is parsed.
fn mentions_send_transaction(body: &[u8]) -> bool {
    str::from_utf8(body).is_ok_and(|text| text.contains("\"sendTransaction\""))
}

/// Refuses a request whose body was not read to its end. The connection cannot be reused, and the client must know that.
fn refuse_body(status: StatusCode) -> Response {
    (status, [(header::CONNECTION, "close")]).into_response()
}

/// Whether a body was truncated or badly chunked, as opposed to too long.
fn is_malformed(error: &axum::Error) -> bool {
    let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
    causes.any(<dyn Error>::is::<hyper::Error>)
}

/// The progress of a JSON-RPC request, which may be a batch of calls.
enum Stage {
    /// The body has arrived. The weak reference is live while the client is connected.
    Unparsed(Uri, Bytes, Caller, Weak<()>),
    /// The next call can run in the client's next turn.
    Runnable(Work),
    /// The next call waits for the cluster, so it must not take a turn.
    Blocking(Work),
    /// The next call gets a better result if it runs after the delay.
    Delayed(Work, Delay),
    /// The reply, and the value of [`BUNDLE_ID`].
    Done(Reply, Option<String>),
}

impl Stage {
    /// Parses the body, unless that is done.
    fn parse(self, rpc: &Rpc, client: &Client) -> Self {
        let Self::Unparsed(uri, body, caller, connected) = self else {
            return self;
        };
        match rpc.begin_for(caller, &body, &client.purse, connected) {
            Ok(work) => Self::Runnable(work.at_url(uri.path(), uri.query().unwrap_or_default())),
            Err(reply) => Self::Done(reply, None),
        }
    }

    /// Works on the request for one turn, or for one call if that takes longer.
    fn advance(self, rpc: &Rpc, chain: &dyn Chain, client: &Client) -> Self {
        let turn_ends = Instant::now() + TURN;
        let mut work = match self.parse(rpc, client) {
            Self::Runnable(work) => work,
            Self::Blocking(mut work) => {
                rpc.step(chain, &mut work);
                return Self::Runnable(work);
            }
            other => return other,
        };

        // Run the calls of a batch until one must wait, or the turn is over.
        loop {
            if let Some(delay) = work.delay(chain) {
                return Self::Delayed(work, delay);
            }
            if work.will_wait(chain) {
                return Self::Blocking(work);
            }
            if !rpc.step(chain, &mut work) {
                let bundle_id = work.bundle_id();
                return Self::Done(work.finish(), bundle_id);
            }
            if Instant::now() >= turn_ends {
                return Self::Runnable(work);
            }
        }
    }
}

/// A response body that releases each piece once it is sent.
fn streamed(mut text: Text) -> Body {
    let pieces = std::iter::from_fn(move || text.next_piece()).map(Ok::<_, Infallible>);
    Body::from_stream(futures_util::stream::iter(pieces))
}

fn handle_export(shared: &Shared, request: &Request) -> Response {
    let origin = cheat_calls::origin(request.headers());
    let query = request.uri().query().unwrap_or_default();
    match shared.rpc.export(&*shared.chain, origin, query) {
        Ok(accounts) => {
            let body = export::body(accounts, Arc::clone(&shared.waiting_threads));
            ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response()
        }
        Err(refusal) => (StatusCode::FORBIDDEN, refusal.message).into_response(),
    }
}

/// Serves a genesis or snapshot file, or else a REST endpoint.
async fn handle_get(shared: &Shared, client: &Arc<Client>, uri: Uri) -> Response {
    enum Resource {
        File(Found),
        Rest(rest::Page),
    }

    let chain = Arc::clone(&shared.chain);
    let files = Arc::clone(&shared.files);
    let find = move || match files.at(uri.path()) {
        Some(found) => Resource::File(found),
        None => Resource::Rest(rest::get(&*chain, uri.path())),
    };

    match run_in_turn(shared, client, find).await {
        Ok(Resource::File(Found::File(length, body))) => ([(header::CONTENT_LENGTH, length)], body).into_response(),
        Ok(Resource::File(Found::At(location))) => {
            (StatusCode::SEE_OTHER, [(header::LOCATION, location)]).into_response()
        }
        Ok(Resource::Rest(page)) => {
            let status = StatusCode::from_u16(page.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            (status, [(header::CONTENT_TYPE, page.media_type())], page.body).into_response()
        }
        Err(refusal) => refusal,
    }
}

/// Runs work that reads banks and the disk, on a thread that may block, once it is the client's turn.
async fn run_in_turn<T: Send + 'static>(
    shared: &Shared,
    client: &Arc<Client>,
    run: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Response> {
    shared
        .calls
        .run(client, run)
        .await
        .ok_or_else(|| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}
