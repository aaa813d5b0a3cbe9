//! HTTP around the pure RPC: limits and turns. Nothing here knows a method.

use crate::{
    calls::Calls,
    capped::Capped,
    cheat_calls::{self, LARGE_BODIES_MAX, WAITING_MAX},
    http_server,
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
use sundog_platform::cores::Cores;
use sundog_rpc::{
    Budget, Caller, Chain, Origin, Reply, Rpc, Text, Work, chain::Delay, request::CHEAT_BODY_BYTES_MAX, rest,
};
use tokio::sync::{Semaphore, watch};

/// The longest request body, in bytes.
const BODY_BYTES_MAX: usize = 50 * 1024;
/// The longest body that the I/O thread parses itself: enough for one transaction of any version.
const SMALL_BODY_BYTES: usize = 6 * 1024;
/// How long a request body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(30);
/// The response header that names the bundle of a transaction sent with `bundleOnly=true`.
const BUNDLE_ID: &str = "x-bundle-id";
/// Where a localnet's node also serves JSON-RPC on its metrics port, for its supervisor.
pub const SUPERVISOR_PATH: &str = "/supervisor-rpc";

/// What every request needs.
#[derive(Clone)]
struct Shared {
    rpc: Arc<Rpc>,
    chain: Arc<dyn Chain>,
    files: Arc<Served>,
    calls: Arc<Calls>,
    waiting: Arc<Semaphore>,
    large_bodies: Arc<Semaphore>,
}

/// JSON-RPC, the plain pages and the files that other nodes fetch. Its clones share all limits.
#[derive(Clone)]
pub struct Routes {
    router: Router,
    clients: Arc<Clients>,
}

impl Routes {
    /// The memory of responses counts toward the budget.
    pub fn new(rpc: Arc<Rpc>, chain: Arc<dyn Chain>, files: Arc<Served>, budget: &Arc<Budget>) -> Self {
        let [waiting, large_bodies] = [WAITING_MAX, LARGE_BODIES_MAX].map(|max| Arc::new(Semaphore::new(max)));
        let calls = Calls::new(Cores::detect().rpc_calls());
        let shared = Shared {
            rpc,
            chain,
            files,
            calls,
            waiting,
            large_bodies,
        };
        Self {
            router: Router::new().fallback(answer).with_state(shared),
            clients: Arc::new(Clients::new(budget)),
        }
    }

    /// Makes apps wait until `is_open` is true. Sundog's own tools, and nodes that fetch files, get through.
    #[must_use]
    pub fn held_until(self, is_open: watch::Receiver<bool>) -> Self {
        Self {
            router: self.router.layer(middleware::from_fn_with_state(is_open, hold)),
            ..self
        }
    }

    /// The router for one connection.
    pub fn for_client(&self, from: SocketAddr) -> Router {
        self.router.clone().layer(Extension(self.clients.at(from)))
    }

    /// Serves them until the runtime ends.
    pub async fn serve(self, listener: Capped) -> std::io::Result<()> {
        http_server::serve(listener, |from, _| self.for_client(from)).await
    }
}

/// Serves new [`Routes`] until the runtime ends.
pub async fn serve(
    listener: Capped,
    (rpc, chain): (Arc<Rpc>, Arc<dyn Chain>),
    files: Arc<Served>,
    budget: Arc<Budget>,
) -> std::io::Result<()> {
    Routes::new(rpc, chain, files, &budget).serve(listener).await
}

async fn hold(State(mut is_open): State<watch::Receiver<bool>>, request: Request, next: Next) -> Response {
    let is_question = request.method() == Method::POST || request.uri().path() == "/health";
    if is_question && !request.headers().contains_key(crate::client::LEDGER_VIEW) {
        let _ = is_open.wait_for(|is_open| *is_open).await;
    }
    next.run(request).await
}

async fn answer(State(shared): State<Shared>, Extension(client): Extension<Arc<Client>>, request: Request) -> Response {
    let mut response = match *request.method() {
        Method::POST => call(&shared, &client, request).await,
        Method::GET | Method::HEAD => page(&shared, &client, request.into_parts().0.uri).await,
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
fn preflight(asked: &HeaderMap) -> Response {
    let any = HeaderValue::from_static("*");
    let headers = [
        (
            header::ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("POST, GET, OPTIONS"),
        ),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            asked
                .get(header::ACCESS_CONTROL_REQUEST_HEADERS)
                .cloned()
                .unwrap_or(any),
        ),
        (header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("86400")),
    ];
    (StatusCode::OK, headers).into_response()
}

async fn call(shared: &Shared, client: &Arc<Client>, request: Request) -> Response {
    let uri = request.uri().clone();
    if let Some(why) = sundog_rpc::searcher_refusal(uri.path()) {
        return (StatusCode::NOT_IMPLEMENTED, [(header::CONNECTION, "close")], why).into_response();
    }
    let origin = cheat_calls::origin(request.headers());
    let wants_ledger_view = request.headers().contains_key(crate::client::LEDGER_VIEW);
    let chain = shared
        .chain
        .ledger_view()
        .filter(|_| wants_ledger_view)
        .unwrap_or_else(|| Arc::clone(&shared.chain));
    let body = request.into_body();
    // What the client declared, before any of it is read.
    let declared = body.size_hint().lower();
    let may_send_large =
        declared > BODY_BYTES_MAX as u64 && origin == Origin::Local && shared.chain.cheater().is_some();
    let limit = if may_send_large {
        CHEAT_BODY_BYTES_MAX
    } else {
        BODY_BYTES_MAX
    };
    if declared > limit as u64 {
        return refuse_body(StatusCode::PAYLOAD_TOO_LARGE);
    }
    let _room = if may_send_large {
        shared.large_bodies.acquire().await.ok()
    } else {
        None
    };
    let body = match tokio::time::timeout(BODY_WAIT, axum::body::to_bytes(body, limit)).await {
        Ok(Ok(body)) => body,
        Ok(Err(error)) if is_malformed(&error) => return refuse_body(StatusCode::BAD_REQUEST),
        Ok(Err(_)) => return refuse_body(StatusCode::PAYLOAD_TOO_LARGE),
        Err(_) => return refuse_body(StatusCode::REQUEST_TIMEOUT),
    };
    // Dropped with this future when the client disconnects; the work then ends, too.
    let waits = Arc::new(());
    let may_share = body.len() <= SMALL_BODY_BYTES && !wants_ledger_view && is_send(&body);
    let mut stage = Stage::Read(uri, body, Caller { origin, may_send_large }, Arc::downgrade(&waits));
    if may_share {
        stage = stage.parse(&shared.rpc, client);
        if let Stage::Begun(work) = &mut stage {
            shared.rpc.share_preflight(&*chain, work);
        }
    }
    loop {
        let (rpc, chain, paid_by) = (Arc::clone(&shared.rpc), Arc::clone(&chain), Arc::clone(client));
        let will_wait = matches!(stage, Stage::Waits(_));
        let run = move || stage.advance(&rpc, &*chain, &paid_by);
        let next = if will_wait {
            cheat_calls::on_own_thread(&shared.waiting, run)
                .await
                .ok_or_else(|| StatusCode::SERVICE_UNAVAILABLE.into_response())
        } else {
            in_turn(shared, client, run).await
        };
        match next {
            Ok(Stage::Answered(reply, bundle_id)) => {
                let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
                let json = [(header::CONTENT_TYPE, "application/json; charset=utf-8")];
                let later = (status == StatusCode::TOO_MANY_REQUESTS).then_some([(header::RETRY_AFTER, "1")]);
                let length = [(header::CONTENT_LENGTH, reply.body.len())];
                let exposed = [(header::ACCESS_CONTROL_EXPOSE_HEADERS, BUNDLE_ID)];
                let bundle = bundle_id.map(|id| ([(BUNDLE_ID, id)], exposed));
                return (status, json, length, later, bundle, streamed(reply.body)).into_response();
            }
            Ok(Stage::Delayed(work, delay)) => {
                delay.await;
                stage = Stage::Begun(work);
            }
            Ok(next) => stage = next,
            Err(refusal) => return refusal,
        }
    }
}

/// A guess, which only decides when the body is parsed.
fn is_send(body: &[u8]) -> bool {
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

/// How far a request has got.
enum Stage {
    Read(Uri, Bytes, Caller, Weak<()>),
    Begun(Work),
    /// Its next call waits for the cluster, so it must not take a turn.
    Waits(Work),
    /// Its next call has a better answer in a moment.
    Delayed(Work, Delay),
    /// The reply, and the value of [`BUNDLE_ID`].
    Answered(Reply, Option<String>),
}

impl Stage {
    /// Parses the body, unless that is done.
    fn parse(self, rpc: &Rpc, client: &Client) -> Self {
        let Self::Read(uri, body, caller, wanted) = self else {
            return self;
        };
        match rpc.begin_for(caller, &body, &client.purse, wanted) {
            Ok(work) => Self::Begun(work.at_url(uri.path(), uri.query().unwrap_or_default())),
            Err(reply) => Self::Answered(reply, None),
        }
    }

    /// Works on the request for one turn, or for one call if that takes longer.
    fn advance(self, rpc: &Rpc, chain: &dyn Chain, client: &Client) -> Self {
        let until = Instant::now() + TURN;
        let mut work = match self.parse(rpc, client) {
            Self::Begun(work) => work,
            Self::Waits(mut work) => {
                rpc.step(chain, &mut work);
                return Self::Begun(work);
            }
            other => return other,
        };
        loop {
            if let Some(delay) = work.delay(chain) {
                return Self::Delayed(work, delay);
            }
            if work.will_wait(chain) {
                return Self::Waits(work);
            }
            if !rpc.step(chain, &mut work) {
                let bundle_id = work.bundle_id();
                return Self::Answered(work.finish(), bundle_id);
            }
            if Instant::now() >= until {
                return Self::Begun(work);
            }
        }
    }
}

/// The body of an answer. Its pieces are given up as they are sent.
fn streamed(mut text: Text) -> Body {
    let pieces = std::iter::from_fn(move || text.next_piece()).map(Ok::<_, Infallible>);
    Body::from_stream(futures_util::stream::iter(pieces))
}

async fn page(shared: &Shared, client: &Arc<Client>, uri: Uri) -> Response {
    let (chain, files) = (Arc::clone(&shared.chain), Arc::clone(&shared.files));
    let find = move || {
        files
            .at(uri.path())
            .map_or_else(|| Err(rest::get(&*chain, uri.path())), Ok)
    };
    match in_turn(shared, client, find).await {
        Ok(Ok(Found::File(length, body))) => ([(header::CONTENT_LENGTH, length)], body).into_response(),
        Ok(Ok(Found::At(location))) => (StatusCode::SEE_OTHER, [(header::LOCATION, location)]).into_response(),
        Ok(Err(page)) => {
            let status = StatusCode::from_u16(page.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            (status, [(header::CONTENT_TYPE, page.media_type())], page.body).into_response()
        }
        Err(refusal) => refusal,
    }
}

/// Runs work that reads banks and the disk, on a thread that may block, once it is the client's turn.
async fn in_turn<T: Send + 'static>(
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
