//! A mock of the cluster that a fork reads its accounts from.

use super::rpc::address;
use serde_json::{Value, json};
use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
};

/// Starts a source in epoch 925, and returns its URL. `respond` gives the result of each call for accounts, or `None`
/// to refuse the API key.
pub(crate) fn mock_source(respond: impl FnMut(&str, &Value) -> Option<Value> + Send + 'static) -> String {
    flaky_source(|| false, respond)
}

/// The same, but unreachable while `is_down`. It then speaks no HTTP, because closing its port could lose the port.
pub(crate) fn flaky_source(
    is_down: impl Fn() -> bool + Send + 'static,
    mut respond: impl FnMut(&str, &Value) -> Option<Value> + Send + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!(
        "http://{}/?api-key=SECRETKEY",
        listener.local_addr().expect("it is bound")
    );
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let Some(call) = read_call(&stream) else { continue };
            if is_down() {
                let _ = stream.write_all(b"down\r\n\r\n");
                continue;
            }

            let result = match call["method"].as_str().expect("a method") {
                "getSlot" => Some(json!(400_000_000)),
                "getEpochSchedule" => Some(json!({"slotsPerEpoch": 432_000})),
                method @ ("getMultipleAccounts" | "getProgramAccounts") => respond(method, &call["params"][0]),
                _ => None,
            };
            let (status, body) = match result {
                Some(result) => (200, json!({ "result": result }).to_string()),
                None => (401, json!({"error": {"message": "bad key SECRETKEY"}}).to_string()),
            };
            let length = body.len();
            let _ = write!(
                stream,
                "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
            );
        }
    });
    url
}

pub(crate) fn owned_by_program(lamports: u64) -> Value {
    json!({"lamports": lamports, "owner": address(9), "executable": false, "data": ["", "base64"]})
}

/// Reads one HTTP request, and returns its call.
fn read_call(stream: &TcpStream) -> Option<Value> {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = (&mut reader)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let length = head
        .iter()
        .find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok())?;
    serde_json::from_reader(reader.take(length)).ok()
}
