//! HTTP around the pure RPC: limits and turns. Nothing here knows a method.

use axum::{
    Extension, Router,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use hyper::body::Body as _;
use std::{
    convert::Infallible,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use sundog_os::{
    disk::snapshots::{Found, Served},
    net::{
        capped::Capped,
        host,
        turns::{Client, Clients, TURN, Turn, Turns},
    },
};
use sundog_rpc::{Budget, Chain, Reply, Rpc, Text, Work, rest};

/// The longest request body, in bytes.
const BODY_BYTES_MAX: usize = 50 * 1024;
/// How long a request body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(30);
/// Calls that run at the same time: one reads the disk while another encodes.
pub const CALLS_MAX: usize = 2;
/// How long a call waits for a turn.
const TURN_WAIT: Duration = Duration::from_secs(10);

/// What every request needs.
#[derive(Clone)]
struct Shared {
    rpc: Arc<Rpc>,
    chain: Arc<dyn Chain>,
    files: Arc<Served>,
    turns: Arc<Turns>,
}

/// Serves JSON-RPC, the plain pages and the files that other nodes fetch, until the runtime ends. The memory of answers
/// counts towards the budget.
pub async fn serve(
    listener: Capped,
    (rpc, chain): (Arc<Rpc>, Arc<dyn Chain>),
    files: Arc<Served>,
    budget: Arc<Budget>,
) -> std::io::Result<()> {
    let shared = Shared { rpc, chain, files, turns: Turns::new(CALLS_MAX) };
    let router = Router::new().fallback(answer).with_state(shared);
    let clients = Clients::new(&budget);
    host::serve(listener, |from, _| router.clone().layer(Extension(clients.at(from)))).await
}

async fn answer(State(shared): State<Shared>, Extension(client): Extension<Arc<Client>>, request: Request) -> Response {
    let mut response = match *request.method() {
        Method::POST => call(&shared, &client, request).await,
        Method::GET | Method::HEAD => page(&shared, &client, request.into_parts().0.uri).await,
        Method::OPTIONS => preflight(request.headers()),
        _ => StatusCode::METHOD_NOT_ALLOWED.into_response(),
    };
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

/// Allows a browser's request with the headers that it wants to send. `*` would not cover `Authorization`.
fn preflight(asked: &HeaderMap) -> Response {
    let any = HeaderValue::from_static("*");
    let headers = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST, GET, OPTIONS")),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            asked.get(header::ACCESS_CONTROL_REQUEST_HEADERS).cloned().unwrap_or(any),
        ),
        (header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("86400")),
    ];
    (StatusCode::NO_CONTENT, headers).into_response()
}

async fn call(shared: &Shared, client: &Arc<Client>, request: Request) -> Response {
    let body = request.into_body();
    // What the client declared, before any of it is read.
    if body.size_hint().lower() > BODY_BYTES_MAX as u64 {
        return StatusCode::PAYLOAD_TOO_LARGE.into_response();
    }
    let body = match tokio::time::timeout(BODY_WAIT, axum::body::to_bytes(body, BODY_BYTES_MAX)).await {
        Ok(Ok(body)) => body,
        Ok(Err(_)) => return StatusCode::PAYLOAD_TOO_LARGE.into_response(),
        Err(_) => return StatusCode::REQUEST_TIMEOUT.into_response(),
    };
    // Dropped with this future when the client disconnects; the work then ends, too.
    let waits = Arc::new(());
    let mut stage = Stage::Read(body, Arc::downgrade(&waits));
    loop {
        let (rpc, chain, paid_by) = (Arc::clone(&shared.rpc), Arc::clone(&shared.chain), Arc::clone(client));
        match in_turn(shared, client, move || stage.go_on(&rpc, &*chain, &paid_by)).await {
            Ok(Stage::Answered(reply)) => {
                let status = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
                let json = [(header::CONTENT_TYPE, "application/json; charset=utf-8")];
                let later = (status == StatusCode::TOO_MANY_REQUESTS).then_some([(header::RETRY_AFTER, "1")]);
                let length = [(header::CONTENT_LENGTH, reply.body.len())];
                return (status, json, length, later, streamed(reply.body)).into_response();
            }
            Ok(next) => stage = next,
            Err(refusal) => return refusal,
        }
    }
}

/// How far a request has got.
enum Stage {
    Read(Bytes, Weak<()>),
    Begun(Work),
    Answered(Reply),
}

impl Stage {
    /// Works on the request for one turn, or for one call if that takes longer.
    fn go_on(self, rpc: &Rpc, chain: &dyn Chain, client: &Client) -> Self {
        let until = Instant::now() + TURN;
        let mut work = match self {
            Self::Read(body, wanted) => match rpc.begin(&body, &client.purse, wanted) {
                Ok(work) => work,
                Err(reply) => return Self::Answered(reply),
            },
            Self::Begun(work) => work,
            Self::Answered(_) => return self,
        };
        while rpc.step(chain, &mut work) {
            if Instant::now() >= until {
                return Self::Begun(work);
            }
        }
        Self::Answered(work.finish())
    }
}

/// The body of an answer. Its pieces are given up as they are sent.
fn streamed(mut text: Text) -> Body {
    let pieces = std::iter::from_fn(move || text.next_piece()).map(Ok::<_, Infallible>);
    Body::from_stream(futures_util::stream::iter(pieces))
}

async fn page(shared: &Shared, client: &Arc<Client>, uri: Uri) -> Response {
    let (chain, files) = (Arc::clone(&shared.chain), Arc::clone(&shared.files));
    let find = move || files.at(uri.path()).map_or_else(|| Err(rest::get(&*chain, uri.path())), Ok);
    match in_turn(shared, client, find).await {
        Ok(Ok(Found::File(length, body))) => ([(header::CONTENT_LENGTH, length)], body).into_response(),
        Ok(Ok(Found::At(place))) => (StatusCode::SEE_OTHER, [(header::LOCATION, place)]).into_response(),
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
    let Ok(turn) = tokio::time::timeout(TURN_WAIT, shared.turns.take(client)).await else {
        return Err((StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, "1")]).into_response());
    };
    let done = tokio::task::spawn_blocking(move || {
        let _turn: Turn = turn;
        run()
    });
    done.await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::chain;
    use std::net::SocketAddr;
    use sundog_rpc::budget::BUDGET_BYTES;
    use sundog_types::Pubkey;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpStream,
    };

    /// A node that knows only its own identity.
    async fn served() -> (SocketAddr, Arc<Budget>) {
        let (capped, address) = crate::net::tests::listen(8).await;
        let chain = chain::tests::idle(Pubkey::new_from_array([3; 32]));
        let budget = Budget::new(BUDGET_BYTES);
        let files = Served::new(vec![7; 1_000], std::path::PathBuf::new(), sundog_os::net::faults::Faults::off());
        let rpc = (Arc::new(Rpc::new()), Arc::new(chain) as Arc<dyn Chain>);
        tokio::spawn(serve(capped, rpc, Arc::new(files), Arc::clone(&budget)));
        (address, budget)
    }

    /// Sends a request with this first line, these headers and this body, and returns the head and the body of the answer.
    async fn ask(address: SocketAddr, head: &str, body: &[u8]) -> (String, Vec<u8>) {
        let mut stream = TcpStream::connect(address).await.expect("connects");
        let head = format!("{head}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(head.as_bytes()).await.expect("no reset");
        stream.write_all(body).await.expect("no reset");
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.expect("no reset");
        let body = answer.windows(4).position(|four| four == b"\r\n\r\n").expect("a head") + 4;
        (String::from_utf8_lossy(&answer[..body]).into_owned(), answer.split_off(body))
    }

    #[tokio::test]
    async fn browsers_may_send_the_headers_that_they_name_and_probes_may_want_the_head_alone() {
        let (address, _) = served().await;
        let named = "OPTIONS / HTTP/1.1\r\naccess-control-request-headers: authorization,content-type";
        let (head, _) = ask(address, named, b"").await;
        assert!(head.contains("access-control-allow-headers: authorization,content-type\r\n"), "{head}");
        let (head, body) = ask(address, "HEAD /genesis.tar.bz2 HTTP/1.1", b"").await;
        assert!(head.starts_with("HTTP/1.1 200") && body.is_empty(), "{head}");
    }

    #[tokio::test]
    async fn a_long_batch_is_answered_whole_with_its_length_and_its_memory_comes_back() {
        let (address, budget) = served().await;
        let call = r#"{"jsonrpc":"2.0","id":1,"method":"getIdentity"}"#;
        let calls = format!("[{}]", vec![call; 256].join(","));
        let (head, body) = ask(address, "POST / HTTP/1.1", calls.as_bytes()).await;
        assert!(
            head.starts_with("HTTP/1.1 200") && head.contains(&format!("content-length: {}", body.len())),
            "{head}"
        );
        let replies: Vec<serde_json::Value> = serde_json::from_slice(&body).expect("JSON");
        let identity = Pubkey::new_from_array([3; 32]).to_string();
        assert!(replies.len() == 256 && replies.iter().all(|reply| reply["result"]["identity"] == *identity));
        assert_eq!(budget.taken(), 0);
    }

    #[tokio::test]
    async fn the_genesis_is_served_compressed_and_a_snapshot_once_there_is_one() {
        let (address, _) = served().await;
        let get = async |path: &str| ask(address, &format!("GET {path} HTTP/1.1"), b"").await;
        let (head, archive) = get("/genesis.tar.bz2").await;
        assert!(head.contains(&format!("content-length: {}", archive.len())), "{head}");
        assert_eq!(sundog_os::disk::snapshots::unpack_genesis(&archive).expect("an archive"), vec![7; 1_000]);
        for path in ["/snapshot.tar.bz2", "/snapshot-1-11111111111111111111111111111111.tar.zst"] {
            assert!(get(path).await.0.starts_with("HTTP/1.1 404"), "{path}");
        }
    }

    #[tokio::test]
    async fn a_body_that_is_too_long_gets_a_status_and_no_reset() {
        let (address, _) = served().await;
        let (head, _) = ask(address, "POST / HTTP/1.1", &vec![b' '; 4 << 20]).await;
        assert!(head.starts_with("HTTP/1.1 413"), "{head}");
    }
}
