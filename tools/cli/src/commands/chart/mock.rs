//! A node's JSON-RPC, for tests.

use serde_json::{Value, json};
use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpListener,
};

/// Serves on loopback the result that `respond` gives for each method, and returns the URL.
pub(super) fn rpc(mut respond: impl FnMut(&str) -> Value + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let mut length = 0;
            for line in reader
                .by_ref()
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
            {
                if let Some(value) = line.to_lowercase().strip_prefix("content-length: ") {
                    length = value.parse().expect("a number");
                }
            }

            let request: Value = serde_json::from_reader(reader.take(length)).expect("JSON");
            let body = json!({"id": 1, "result": respond(request["method"].as_str().expect("a method"))}).to_string();
            let response = format!(
                "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            (&stream).write_all(response.as_bytes()).expect("the client waits");
        }
    });
    url
}
