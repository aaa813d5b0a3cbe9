//! The HTTP server in front of an idle node.

use super::listen;
use std::net::SocketAddr;
use std::sync::Arc;
use sundog_net::faults::Faults;
use sundog_rpc::budget::BUDGET_BYTES;
use sundog_rpc::{Budget, Chain, Rpc};
use sundog_server::{http::serve, served::Served};
use sundog_types::Pubkey;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

/// Serves a node that knows only its own identity.
async fn start_server() -> (SocketAddr, Arc<Budget>) {
    let (capped, address) = listen(8).await;
    let chain = super::idle_chain(Pubkey::new_from_array([3; 32]));
    let budget = Budget::new(BUDGET_BYTES);
    let files = Served::new(vec![7; 1_000], std::path::PathBuf::new(), Faults::off());
    let rpc = (Arc::new(Rpc::new()), Arc::new(chain) as Arc<dyn Chain>);
    tokio::spawn(serve(capped, rpc, Arc::new(files), Arc::clone(&budget)));
    (address, budget)
}

/// Sends a request with this first line, these headers and this body, and returns the head and the body of the response.
async fn request(address: SocketAddr, head: &str, body: &[u8]) -> (String, Vec<u8>) {
    let mut stream = TcpStream::connect(address).await.expect("connects");
    let head = format!("{head}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
    stream.write_all(head.as_bytes()).await.expect("no reset");
    stream.write_all(body).await.expect("no reset");
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await.expect("no reset");

    let head_len = response
        .windows(4)
        .position(|four| four == b"\r\n\r\n")
        .expect("a head")
        + 4;
    let body = response.split_off(head_len);
    (String::from_utf8_lossy(&response).into_owned(), body)
}

#[tokio::test]
async fn cors_preflight_allows_the_requested_headers_and_head_returns_no_body() {
    let (address, _) = start_server().await;
    let preflight = "OPTIONS / HTTP/1.1\r\naccess-control-request-headers: authorization,content-type";
    let (head, _) = request(address, preflight, b"").await;
    assert!(
        head.contains("access-control-allow-headers: authorization,content-type\r\n"),
        "{head}"
    );
    let (head, body) = request(address, "HEAD /genesis.tar.bz2 HTTP/1.1", b"").await;
    assert!(head.starts_with("HTTP/1.1 200") && body.is_empty(), "{head}");
}

#[tokio::test]
async fn a_long_batch_gets_a_complete_response_and_its_memory_is_released() {
    let (address, budget) = start_server().await;
    let call = r#"{"jsonrpc":"2.0","id":1,"method":"getIdentity"}"#;
    let calls = format!("[{}]", vec![call; 256].join(","));
    let (head, body) = request(address, "POST / HTTP/1.1", calls.as_bytes()).await;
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
    let (address, _) = start_server().await;
    let get = async |path: &str| request(address, &format!("GET {path} HTTP/1.1"), b"").await;
    let (head, archive) = get("/genesis.tar.bz2").await;
    assert!(head.contains(&format!("content-length: {}", archive.len())), "{head}");
    assert_eq!(
        sundog_storage::snapshots::unpack_genesis(&archive).expect("an archive"),
        vec![7; 1_000]
    );
    for path in [
        "/snapshot.tar.bz2",
        "/snapshot-1-11111111111111111111111111111111.tar.zst",
    ] {
        assert!(get(path).await.0.starts_with("HTTP/1.1 404"), "{path}");
    }
}

#[tokio::test]
async fn a_body_that_is_too_long_gets_a_status_and_no_reset() {
    let (address, _) = start_server().await;
    let (head, _) = request(address, "POST / HTTP/1.1", &vec![b' '; 4 << 20]).await;
    assert!(head.starts_with("HTTP/1.1 413"), "{head}");
}

/// Sends these bytes, and returns everything that arrives until the server closes the connection.
async fn exchange(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).await.expect("connects");
    stream.write_all(request.as_bytes()).await.expect("no reset");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("no reset");
    response
}

#[tokio::test]
async fn an_invalid_body_gets_the_matching_status_and_connection_close() {
    let (address, _) = start_server().await;
    let chunked = "POST / HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n";
    let cases = [
        (format!("{chunked}nonsense\r\n"), "400"),
        (format!("{chunked}10000\r\n{}\r\n", " ".repeat(0x1_0000)), "413"),
        (
            "POST / HTTP/1.1\r\ncontent-length: 99999\r\nexpect: 100-continue\r\n\r\n".to_owned(),
            "413",
        ),
    ];
    for (request, status) in cases {
        let response = exchange(address, &request).await;
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{response}");
        assert!(response.contains("connection: close"), "{response}");
    }
}

#[tokio::test]
async fn pipelined_requests_are_answered_in_order_and_http_1_0_closes_the_connection() {
    let (address, _) = start_server().await;
    let response = exchange(address, "PUT / HTTP/1.1\r\n\r\nOPTIONS / HTTP/1.0\r\n\r\n").await;
    let (first, second) = response.split_once("\r\n\r\n").expect("two responses");
    assert!(
        first.starts_with("HTTP/1.1 405") && first.contains("allow: GET, HEAD, POST, OPTIONS"),
        "{first}"
    );
    assert!(second.starts_with("HTTP/1.0 200"), "{second}");
}
