//! The page over HTTP, and who may read it and give orders (docs/reference/dashboard.md).

mod idls;
mod lookup;
mod numbering;
mod remote;
mod stock;

pub use idls::{WorkspaceIdls, decode_with};
pub use lookup::Lookup;
pub use numbering::numbering_of;
pub use remote::{Remote, Source};
pub use stock::Stock;

use crate::{capped::Capped, http_server};
use axum::{
    Router,
    extract::Request,
    http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
    routing::any,
};
use numbering::NumberedBatch;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::{
    io,
    net::{SocketAddr, TcpListener},
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_queries::{Answer, Gathered, Numbering, Question, Unanswered, query::rank_poh, subject::Subject};
use sundog_telemetry::{Batch, Glance, trace::Journey};
use sundog_types::lock;

/// The header with the token. A browser sends such a header to another site only if that allows it, and this one never does.
const TOKEN_HEADER: &str = "x-sundog-token";
/// The response header that lists, as JSON, the nodes whose answers are missing. A browser logs every failed status as
/// an error, so the script sends this header to say that it needs no 503.
const SILENT_HEADER: &str = "x-sundog-silent";
/// The longest order, in bytes.
const ORDER_BYTES_MAX: usize = 2_048;
/// Connections to a server that has only the page: a browser opens up to six.
const CONNECTIONS_MAX: usize = 64;
/// How long a connection may be silent, and an order may take to arrive.
const SILENCE: Duration = Duration::from_secs(60);

const HEADERS: [(&str, &str); 4] = [
    ("cache-control", "no-store"),
    ("content-security-policy", "frame-ancestors 'none'"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
];

/// What a page shows. Its methods may block.
pub trait Site: Send + Sync {
    /// The notes from this number on.
    fn notes(&self, next: u64) -> Batch;

    /// How the ledger slots in the notes are shown.
    fn numbering(&self) -> Numbering {
        Numbering::default()
    }

    /// What the nodes answer, and which of them are missing.
    ///
    /// # Errors
    /// If no node can answer.
    fn ask(&self, question: Question) -> Result<Gathered, Unanswered>;

    /// What the nodes answer to the explorer. Looking changes nothing on a chain.
    ///
    /// # Errors
    /// If no node can answer.
    fn explore(&self, _lookup: &Lookup) -> Result<Gathered, Unanswered> {
        Ok(Gathered::default())
    }

    /// The receiver of orders, if the site takes any.
    fn control(&self) -> Option<&dyn Control> {
        None
    }
}

/// Takes orders.
pub trait Control {
    /// The secret that an order must come with.
    fn token(&self) -> &str;

    /// Carries out an order in JSON.
    fn act(&self, order: &[u8]) -> Outcome;
}

/// What came of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// Whether it was done.
    pub ok: bool,
    /// What was done, or why not.
    pub message: String,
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

/// The page at `/` and what it asks for below `/watch/`, for a server that listens on this address.
pub fn router(site: Arc<dyn Site>, address: SocketAddr) -> Router {
    let follower = Arc::<Mutex<Follower>>::default();
    let route = any(move |request| async move { (HEADERS, answer(site, follower, address, request).await) });
    Router::new().route("/", route.clone()).route("/watch/{*rest}", route)
}

/// Serves a page on a thread of its own, until the process ends.
///
/// # Errors
/// If the system refuses.
pub fn serve(listener: TcpListener, site: Arc<dyn Site>) -> io::Result<()> {
    let router = router(site, listener.local_addr()?);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(CONNECTIONS_MAX)
        .enable_all()
        .build()?;
    listener.set_nonblocking(true)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;
    let serving = http_server::serve(
        Capped::new(listener, CONNECTIONS_MAX, SILENCE, Arc::default()),
        move |_, _| router.clone(),
    );
    std::thread::Builder::new()
        .name("page".into())
        .spawn(move || runtime.block_on(serving))
        .map(drop)
}

/// Whether a request is for this server, and from its own page or from no page. Another site can point its name at this
/// machine, so the host must be `localhost` or an address. Its port may be a forwarded one. A page on another port of
/// this machine is another site.
fn is_own(headers: &HeaderMap, address: SocketAddr) -> bool {
    let Some(host) = headers.get(header::HOST).and_then(|host| host.to_str().ok()) else {
        return false;
    };
    let Ok(named) = host.replacen("localhost:", "127.0.0.1:", 1).parse::<SocketAddr>() else {
        return false;
    };

    let is_bound = address.ip().is_unspecified() || address.ip() == named.ip();
    let is_here = named.ip().is_loopback() || is_bound && !named.ip().is_unspecified();
    is_here
        && headers
            .get_all(header::ORIGIN)
            .iter()
            .all(|origin| *origin == format!("http://{host}"))
}

/// The body of the response to a request with a foreign `Host` or `Origin`.
pub const FOREIGN_HOST: &str = "Open the dashboard at localhost or at its IP address, not by a host name.";

type Refusal = (StatusCode, &'static str);

async fn answer(
    site: Arc<dyn Site>,
    follower: Arc<Mutex<Follower>>,
    address: SocketAddr,
    request: Request,
) -> Result<Response, Refusal> {
    let (head, body) = request.into_parts();
    if !is_own(&head.headers, address) {
        return Err((StatusCode::FORBIDDEN, FOREIGN_HOST));
    }
    let body = tokio::time::timeout(SILENCE, axum::body::to_bytes(body, ORDER_BYTES_MAX)).await;
    let Ok(Ok(body)) = body else {
        return Err((StatusCode::PAYLOAD_TOO_LARGE, "A command can be at most 2,048 bytes."));
    };
    let work = move || match (&head.method, head.uri.path().strip_prefix("/watch/")) {
        (&Method::POST, Some("act")) => act(&*site, &head.headers, &body),
        (&Method::GET | &Method::HEAD, None) => Ok(axum::response::Html(sundog_watch::page::live()).into_response()),
        (&Method::GET, Some("diagnosis")) => Ok(json(&lock(&follower).catch_up(&*site).diagnosis())),
        (&Method::GET, Some(path)) if path.starts_with("explore/") => explore(&*site, &head),
        (&Method::GET, Some(path)) if let Some(signature) = path.strip_prefix("trace/") => {
            trace(&*site, &follower, signature, &head)
        }
        (&Method::GET, Some(path)) => match path.strip_prefix("notes/").and_then(|next| next.parse().ok()) {
            Some(next) => Ok(json(&NumberedBatch {
                batch: site.notes(next),
                numbering: site.numbering(),
            })),
            None => Ok(respond(
                &head,
                site.ask(path.parse().map_err(|why| (StatusCode::NOT_FOUND, why))?),
            )),
        },
        _ => Err((
            StatusCode::METHOD_NOT_ALLOWED,
            "Use GET to read, and POST to /watch/act to send commands.",
        )),
    };
    tokio::task::spawn_blocking(work)
        .await
        .or(Err((StatusCode::INTERNAL_SERVER_ERROR, "See the log.")))?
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

fn explore(site: &dyn Site, request: &Parts) -> Result<Response, Refusal> {
    let path = request
        .uri
        .path_and_query()
        .and_then(|path| path.as_str().strip_prefix("/watch/explore/"));
    let lookup: Lookup = path
        .unwrap_or_default()
        .parse()
        .map_err(|why| (StatusCode::BAD_REQUEST, why))?;
    let mut gathered = site.explore(&lookup);
    if let (Subject::Poh(_), Ok(Gathered { answers, .. })) = (lookup.subject, &mut gathered) {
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

fn act(site: &dyn Site, headers: &HeaderMap, order: &[u8]) -> Result<Response, Refusal> {
    let control = site.control().ok_or((
        StatusCode::FORBIDDEN,
        "A node does not accept commands; send them to its localnet.",
    ))?;
    // Hashes are compared, so that the time that it takes tells nothing of the token.
    if headers.get(TOKEN_HEADER).map(Sha256::digest) != Some(Sha256::digest(control.token())) {
        return Err((
            StatusCode::FORBIDDEN,
            "The token is missing or from a different run; `sundog localnet dashboard` prints the link.",
        ));
    }
    Ok(json(&control.act(order)))
}

/// Facts as an answer.
pub fn json(facts: &impl Serialize) -> Response {
    let body = serde_json::to_vec(facts).expect("facts serialise");
    ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn own(bound: &str, host: &str, origin: Option<&str>) -> bool {
        let named = [(header::HOST, host)]
            .into_iter()
            .chain(origin.map(|origin| (header::ORIGIN, origin)));
        is_own(
            &named.map(|(name, text)| (name, text.parse().expect("text"))).collect(),
            bound.parse().expect("an address"),
        )
    }

    #[test]
    fn host_and_origin_must_be_exactly_this_server() {
        for host in ["127.0.0.1:8901", "localhost:8901", "[::1]:8901", "10.0.0.5:8901"] {
            assert!(own("10.0.0.5:8901", host, None) && own("10.0.0.5:8901", host, Some(&format!("http://{host}"))));
        }
        for host in [
            "",
            "localhost",
            "localhost:89010",
            "localhost.example:8901",
            "example.com:8901",
            "0.0.0.0:8901",
        ] {
            assert!(!own("0.0.0.0:8901", host, None), "{host}");
        }
        for origin in [
            "null",
            "http://localhost:3000",
            "http://localhost",
            "https://localhost:8901",
            "http://127.0.0.1:8901",
        ] {
            assert!(!own("127.0.0.1:8901", "localhost:8901", Some(origin)), "{origin}");
        }
    }

    #[test]
    fn a_forwarded_port_and_a_pods_own_address_are_this_server() {
        assert!(own("0.0.0.0:8902", "localhost:9000", Some("http://localhost:9000")));
        assert!(own("0.0.0.0:8902", "10.244.0.7:8902", Some("http://10.244.0.7:8902")));
        assert!(!own("127.0.0.1:8902", "10.244.0.7:8902", None));
        assert!(!own("0.0.0.0:8902", "localhost:9000", Some("http://localhost:8902")));
        assert!(!own("0.0.0.0:8902", "evil.localhost:8902", None));
    }
}
