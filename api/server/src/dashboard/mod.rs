//! Serves the dashboard over HTTP, and checks who may read it and send commands (docs/reference/dashboard.md).

mod idls;
mod lists;
mod lookup;
pub mod page;
mod senders;

pub use idls::{WorkspaceIdls, decode_with};
pub use lookup::Lookup;

use crate::{http_server, limited_listener::LimitedListener};
use axum::{
    Router,
    extract::Request,
    http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
    routing::any,
};
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use std::{
    io,
    net::{SocketAddr, TcpListener},
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_client::dashboard::{NumberedBatch, Outcome, SILENT_HEADER, TOKEN_HEADER};
use sundog_reports::queries::senders::Grouping;
use sundog_reports::{
    queries::{Answer, Gathered, NodeId, Numbering, Question, Unanswered, query::rank_poh, subject::Subject},
    telemetry::{Batch, DiagnosisHistory, Glance, trace::Journey},
};
use sundog_types::lock;

/// The longest command, in bytes.
const COMMAND_BYTES_MAX: usize = 2_048;
/// Connections to a server that has only the dashboard. A browser opens up to six.
const CONNECTIONS_MAX: usize = 64;
/// How long a connection may be silent, and a command may take to arrive.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

const RESPONSE_HEADERS: [(&str, &str); 4] = [
    ("cache-control", "no-store"),
    ("content-security-policy", "frame-ancestors 'none'"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
];

/// The data source of a dashboard. Its methods may block.
pub trait Site: Send + Sync {
    /// The telemetry notes from sequence number `next` on.
    fn notes(&self, next: u64) -> Batch;

    /// How the ledger slots in the notes are shown.
    fn numbering(&self) -> Numbering {
        Numbering::default()
    }

    /// Queries the nodes. Returns their responses, and the nodes that did not respond.
    ///
    /// # Errors
    /// If no node can answer.
    fn ask(&self, question: Question) -> Result<Gathered, Unanswered>;

    /// Runs a read-only query of the explorer on the nodes.
    ///
    /// # Errors
    /// If no node can answer.
    fn explore(&self, _lookup: &Lookup) -> Result<Gathered, Unanswered> {
        Ok(Gathered::default())
    }

    /// The receiver of commands, if the site accepts any.
    fn control(&self) -> Option<&dyn Control> {
        None
    }
}

/// Accepts commands from the dashboard.
pub trait Control {
    /// The secret that a command must present.
    fn token(&self) -> &str;

    /// Executes a JSON command.
    fn act(&self, order: &[u8]) -> Outcome;
}

/// Reads a site's notes on request, to diagnose its cluster.
#[derive(Default)]
struct Follower {
    glance: Glance,
    next: u64,
}

impl Follower {
    fn catch_up(&mut self, site: &dyn Site) -> &Glance {
        let mut more = true;
        while more {
            let batch = site.notes(self.next);
            self.next = batch.next;
            more = batch.more;
            self.glance.take(batch);
        }
        self.glance.numbering = site.numbering();
        &self.glance
    }
}

/// Routes the dashboard at `/` and its API below `/watch/`, for a server that listens on this address.
pub fn router(site: Arc<dyn Site>, address: SocketAddr) -> Router {
    let follower = Arc::<Mutex<Follower>>::default();
    let route =
        any(move |request| async move { (RESPONSE_HEADERS, handle_request(site, follower, address, request).await) });
    Router::new().route("/", route.clone()).route("/watch/{*rest}", route)
}

/// Serves a dashboard on a thread of its own, until the process ends.
///
/// # Errors
/// If the listener cannot be used, or the runtime or thread cannot be started.
pub fn serve(listener: TcpListener, site: Arc<dyn Site>) -> io::Result<()> {
    let router = router(site, listener.local_addr()?);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(CONNECTIONS_MAX)
        .enable_all()
        .build()?;

    listener.set_nonblocking(true)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;
    let listener = LimitedListener::new(listener, CONNECTIONS_MAX, IDLE_TIMEOUT, Arc::default());
    let serving = http_server::serve(listener, move |_, _| router.clone());

    std::thread::Builder::new()
        .name("page".into())
        .spawn(move || runtime.block_on(serving))?;
    Ok(())
}

/// Whether `Host` names this server, and `Origin` is absent or matches `Host`.
///
/// With DNS rebinding, another site can point its name at this machine, so the host must be `localhost` or an IP
/// address. Its port may be a forwarded one. A page on another port of this machine is another origin.
fn is_same_origin(headers: &HeaderMap, address: SocketAddr) -> bool {
    let Some(host) = headers.get(header::HOST).and_then(|host| host.to_str().ok()) else {
        return false;
    };
    let Ok(named) = host.replacen("localhost:", "127.0.0.1:", 1).parse::<SocketAddr>() else {
        return false;
    };

    let is_bound = address.ip().is_unspecified() || address.ip() == named.ip();
    let is_this_server = named.ip().is_loopback() || (is_bound && !named.ip().is_unspecified());
    if !is_this_server {
        return false;
    }

    let mut origins = headers.get_all(header::ORIGIN).iter();
    origins.all(|origin| *origin == format!("http://{host}"))
}

/// The body of the response to a request with a foreign `Host` or `Origin`.
pub const FOREIGN_HOST: &str = "Open the dashboard at localhost or at its IP address, not by a host name.";

type Refusal = (StatusCode, &'static str);

async fn handle_request(
    site: Arc<dyn Site>,
    follower: Arc<Mutex<Follower>>,
    address: SocketAddr,
    request: Request,
) -> Result<Response, Refusal> {
    let (head, body) = request.into_parts();
    if !is_same_origin(&head.headers, address) {
        return Err((StatusCode::FORBIDDEN, FOREIGN_HOST));
    }

    let body = tokio::time::timeout(IDLE_TIMEOUT, axum::body::to_bytes(body, COMMAND_BYTES_MAX)).await;
    let Ok(Ok(body)) = body else {
        return Err((StatusCode::PAYLOAD_TOO_LARGE, "A command can be at most 2,048 bytes."));
    };

    // The site's methods may block.
    let work = move || route(&*site, &follower, &head, &body);
    match tokio::task::spawn_blocking(work).await {
        Ok(response) => response,
        Err(_) => Err((StatusCode::INTERNAL_SERVER_ERROR, "See the log.")),
    }
}

fn route(site: &dyn Site, follower: &Mutex<Follower>, request: &Parts, body: &[u8]) -> Result<Response, Refusal> {
    match (&request.method, request.uri.path().strip_prefix("/watch/")) {
        (&Method::POST, Some("act")) => act(site, &request.headers, body),
        (&Method::GET | &Method::HEAD, None) => Ok(axum::response::Html(page::live()).into_response()),
        (&Method::GET, Some("diagnosis")) => Ok(json(&lock(follower).catch_up(site).diagnosis())),
        (&Method::GET, Some("senders")) => Ok(respond(request, senders::read(site, Grouping::Sender))),
        (&Method::GET, Some("payers")) => Ok(respond(request, senders::read(site, Grouping::Payer))),
        (&Method::GET, Some("diagnoses")) => Ok(diagnoses(site)),
        (&Method::GET, Some(path)) if path.starts_with("explore/") => explore(site, request),
        (&Method::GET, Some(path)) if path.starts_with("list/") => {
            let list = lists::read(site, &lookup(request, "/watch/list/")?);
            let list = list.ok_or((StatusCode::BAD_REQUEST, "ask for list/feed or list/history/ADDRESS"))?;
            Ok(respond(request, list))
        }
        (&Method::GET, Some(path)) if let Some(signature) = path.strip_prefix("trace/") => {
            trace(site, follower, signature, request)
        }
        (&Method::GET, Some(path)) if let Some(Ok(next)) = path.strip_prefix("notes/").map(str::parse) => {
            let notes = NumberedBatch {
                batch: site.notes(next),
                numbering: site.numbering(),
            };
            Ok(json(&notes))
        }
        (&Method::GET, Some(path)) => {
            let question = path.parse().map_err(|why| (StatusCode::NOT_FOUND, why))?;
            Ok(respond(request, site.ask(question)))
        }
        _ => Err((
            StatusCode::METHOD_NOT_ALLOWED,
            "Use GET to read, and POST to /watch/act to send commands.",
        )),
    }
}

/// The diagnosis at every moment that the site still has notes of.
fn diagnoses(site: &dyn Site) -> Response {
    let mut all = site.notes(0);
    while all.more {
        let mut batch = site.notes(all.next);
        if batch.about.began == all.about.began {
            all.notes.append(&mut batch.notes);
            batch.notes = all.notes;
        }
        all = batch;
    }

    let facts = serde_json::json!(DiagnosisHistory::of(&all, &site.numbering()));
    json(&[Answer {
        node: NodeId::ALL,
        facts,
    }])
}

fn trace(site: &dyn Site, follower: &Mutex<Follower>, signature: &str, request: &Parts) -> Result<Response, Refusal> {
    let signature = signature
        .parse()
        .or(Err((StatusCode::NOT_FOUND, "the signature must be 64 bytes in base58")))?;
    let members = lock(follower).catch_up(site).about.members.clone();

    let mut gathered = site.ask(Question::Transaction(signature));
    if let Ok(Gathered { answers, .. }) = &mut gathered {
        *answers = Journey::new(answers, &members).for_dashboard();
    }
    Ok(respond(request, gathered))
}

fn lookup(request: &Parts, prefix: &str) -> Result<Lookup, Refusal> {
    let path = request.uri.path_and_query();
    let path = path.and_then(|path| path.as_str().strip_prefix(prefix));
    let parsed = path.unwrap_or_default().parse();
    parsed.map_err(|why| (StatusCode::BAD_REQUEST, why))
}

fn explore(site: &dyn Site, request: &Parts) -> Result<Response, Refusal> {
    let lookup = lookup(request, "/watch/explore/")?;
    let mut gathered = site.explore(&lookup);
    if matches!(lookup.subject, Subject::Poh(_))
        && let Ok(Gathered { answers, .. }) = &mut gathered
    {
        rank_poh(answers);
    }
    Ok(respond(request, gathered))
}

/// The body is a plain list of answers, so the silent nodes go into a header.
fn respond(request: &Parts, gathered: Result<Gathered, Unanswered>) -> Response {
    let (mut response, silent) = match gathered {
        Ok(Gathered { answers, silent }) => (json(&answers), silent),
        Err(error) if request.headers.contains_key(SILENT_HEADER) => (json(&Vec::<Answer>::new()), error.0),
        Err(error) => (
            (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
            error.0,
        ),
    };

    // A header value must be printable ASCII, and these texts may not be.
    if !silent.is_empty() {
        let list = serde_json::to_string(&silent)
            .expect("text serializes")
            .replace(|c| !matches!(c, ' '..='~'), "?");
        response.headers_mut().insert(
            SILENT_HEADER,
            HeaderValue::from_str(&list).expect("it is printable ASCII"),
        );
    }
    response
}

fn act(site: &dyn Site, headers: &HeaderMap, command: &[u8]) -> Result<Response, Refusal> {
    let control = site.control().ok_or((
        StatusCode::FORBIDDEN,
        "A node does not accept commands; send them to its localnet.",
    ))?;

    // Comparing hashes reveals nothing about the token through timing.
    if headers.get(TOKEN_HEADER).map(Sha256::digest) != Some(Sha256::digest(control.token())) {
        return Err((
            StatusCode::FORBIDDEN,
            "The token is missing or from a different run; `sundog localnet dashboard` prints the link.",
        ));
    }
    Ok(json(&control.act(command)))
}

/// A JSON response.
pub fn json(facts: &impl Serialize) -> Response {
    let body = serde_json::to_vec(facts).expect("facts serialise");
    ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepts(bound: &str, host: &str, origin: Option<&str>) -> bool {
        let named = [(header::HOST, host)]
            .into_iter()
            .chain(origin.map(|origin| (header::ORIGIN, origin)));
        is_same_origin(
            &named.map(|(name, text)| (name, text.parse().expect("text"))).collect(),
            bound.parse().expect("an address"),
        )
    }

    #[test]
    fn host_and_origin_must_be_exactly_this_server() {
        for host in ["127.0.0.1:8901", "localhost:8901", "[::1]:8901", "10.0.0.5:8901"] {
            assert!(
                accepts("10.0.0.5:8901", host, None) && accepts("10.0.0.5:8901", host, Some(&format!("http://{host}")))
            );
        }
        for host in [
            "",
            "localhost",
            "localhost:89010",
            "localhost.example:8901",
            "example.com:8901",
            "0.0.0.0:8901",
        ] {
            assert!(!accepts("0.0.0.0:8901", host, None), "{host}");
        }
        for origin in [
            "null",
            "http://localhost:3000",
            "http://localhost",
            "https://localhost:8901",
            "http://127.0.0.1:8901",
        ] {
            assert!(!accepts("127.0.0.1:8901", "localhost:8901", Some(origin)), "{origin}");
        }
    }

    #[test]
    fn a_forwarded_port_and_a_pods_own_address_are_this_server() {
        assert!(accepts("0.0.0.0:8902", "localhost:9000", Some("http://localhost:9000")));
        assert!(accepts(
            "0.0.0.0:8902",
            "10.244.0.7:8902",
            Some("http://10.244.0.7:8902")
        ));
        assert!(!accepts("127.0.0.1:8902", "10.244.0.7:8902", None));
        assert!(!accepts(
            "0.0.0.0:8902",
            "localhost:9000",
            Some("http://localhost:8902")
        ));
        assert!(!accepts("0.0.0.0:8902", "evil.localhost:8902", None));
    }
}
