//! Faults of WebSockets and of gRPC connections.

use super::{Rig, rig::connect, transaction};
use crate::{call::Call, fault::SEND, grpc::CONNECTIONS_MAX, scope::Scope};
use serde_json::{Value, json};
use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
};
use sundog_faults::DiversionStep::{Delay, Deliver};
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

struct Socket(WebSocket<TcpStream>);

impl Socket {
    fn open(rig: &Rig) -> Self {
        Self(
            tungstenite::client(rig.url.replace("http", "ws"), connect(&rig.url))
                .expect("it opens")
                .0,
        )
    }

    fn subscribe(&mut self, id: u8, role: &str) -> &mut Self {
        let call = json!({"id": id, "method": "blockSubscribe", "params": ["all"], "sundog": {"role": role}});
        self.0.send(call.to_string().into()).expect("sent");
        self
    }

    #[track_caller]
    fn receives(&mut self, expected: &[&str]) {
        for expected in expected {
            let received = match self.0.read() {
                Ok(Message::Text(text)) => match serde_json::from_str::<Value>(&text).expect("JSON") {
                    reply if reply["id"].is_u64() => format!("reply {}", reply["id"]),
                    news => format!("news {}", news["params"]["subscription"]),
                },
                Ok(Message::Close(_)) | Err(_) => "closed".to_owned(),
                Ok(other) => format!("{other:?}"),
            };
            assert_eq!(received, *expected);
        }
    }
}

#[test]
fn the_node_learns_the_origin_of_a_websocket() {
    use tungstenite::client::IntoClientRequest as _;
    let rig = Rig::new(&[]);
    let mut request = rig.url.replace("http", "ws").into_client_request().unwrap();
    request
        .headers_mut()
        .insert("origin", "https://example.com".parse().unwrap());
    let (mut socket, _) = tungstenite::client(request, connect(&rig.url)).unwrap();
    assert_eq!(
        socket.read().unwrap(),
        Message::text(r#"{"origin":"https://example.com"}"#)
    );
}

#[test]
fn a_silent_socket_stays_open_without_pongs_and_a_new_one_works() {
    let rig = Rig::new(&[
        "silence@sendTransaction:1",
        "silence@sendTransaction:2",
        "disconnect-1@sendTransaction:3",
    ]);
    let send = |number| rig.call(SEND, &transaction(number, None).0).expect("accepted");
    send(1);
    let mut silent = Socket::open(&rig);
    silent.subscribe(1, "product").receives(&["reply 1", "news 1"]);
    send(2);
    silent
        .subscribe(2, "product")
        .0
        .send(Message::Ping("".into()))
        .expect("sent");

    let mut new = Socket::open(&rig);
    new.subscribe(3, "product").receives(&["reply 3", "news 3"]);
    send(3);
    new.receives(&["closed"]);
    silent.0.close(None).expect("still open");
    assert!(silent.0.read().expect("a reply").is_close());
    assert_eq!(
        rig.gateway.finish().faults().len(),
        2,
        "the first send had no socket to silence"
    );
}

#[test]
fn silence_spares_test_codes_subscriptions_on_the_same_socket() {
    let rig = Rig::within(Scope::Product, &["silence@blockSubscribe:0.2"]);
    let mut socket = Socket::open(&rig);
    socket.subscribe(1, "test").receives(&["reply 1", "news 1"]);
    socket.subscribe(2, "product").receives(&["reply 2", "news 1"]);
    socket.subscribe(3, "product").receives(&["news 1"]);
    socket.subscribe(4, "hook").receives(&["reply 4", "news 1", "news 4"]);
}

#[test]
fn a_disconnect_spares_test_codes_old_and_new_sockets() {
    let rig = Rig::within(Scope::Product, &["disconnect-200@blockSubscribe:0.2"]);
    let mut old = Socket::open(&rig);
    let reopening = rig.gateway.shared.clock.deadline(200);
    old.subscribe(1, "test").receives(&["reply 1", "news 1"]);
    Socket::open(&rig)
        .subscribe(2, "product")
        .receives(&["reply 2", "closed"]);
    old.subscribe(3, "test").receives(&["reply 3"]);
    Socket::open(&rig).subscribe(4, "test").receives(&["reply 4"]);
    assert!(!rig.gateway.shared.clock.has_reached(reopening));
}

#[test]
fn a_transaction_is_held_until_the_status_check_after_its_subscription_breaks() {
    let rig = Rig::new(&["silence@signatureSubscribe:2.1"]);
    rig.call(SEND, &transaction(1, None).0).expect("accepted");
    assert_eq!(rig.take_log(), [None], "another transaction is not held");

    // The mock's blocks must not end the wait.
    rig.chain().is_halted = true;
    let (params, signature) = transaction(2, None);
    let is_held = || {
        let call = Call {
            id: Value::Null,
            method: SEND.to_owned(),
            params: params.as_array().expect("a list").clone(),
        };
        rig.gateway
            .shared
            .holdback
            .held_in(&call, &rig.gateway.shared.clock)
            .is_some()
    };
    let check = || {
        rig.call("getSignatureStatuses", &json!([[signature]]))
            .expect("a status")
    };
    for _ in 0..2 {
        rig.call(SEND, &params).expect("accepted");
        check();
        assert_eq!(rig.take_log(), [Some(Delay), None]);
    }

    let mut socket = Socket::open(&rig);
    let subscribe = json!({"id": 1, "method": "signatureSubscribe", "params": [signature]});
    socket.0.send(subscribe.to_string().into()).expect("sent");
    socket.receives(&["reply 1"]);
    assert!(is_held());
    check();
    assert!(!is_held());
    rig.chain().is_halted = false;
    rig.until(|| rig.take_log().contains(&Some(Deliver)));
}

#[test]
fn a_held_transaction_is_released_if_the_app_never_subscribes() {
    let rig = Rig::new(&["disconnect-1@signatureSubscribe:0.1"]);
    rig.call(SEND, &transaction(1, None).0).expect("accepted");
    rig.until(|| rig.take_log().contains(&Some(Deliver)));
}

#[test]
fn a_subscription_gets_skipped_slots_and_strangers() {
    let rig = Rig::new(&["skip-4@blockSubscribe:0.1", "strangers@blockSubscribe:0.2"]);
    Socket::open(&rig)
        .subscribe(1, "product")
        .subscribe(2, "product")
        .receives(&["reply 1", "news 1", "reply 2"]);
    assert_eq!(rig.chain().orders.len(), 2);
    assert!(rig.chain().sends.len() >= 3);
    assert_eq!(rig.gateway.finish().faults().len(), 2);
}

/// A gRPC connection on which the node has responded.
fn stream(rig: &Rig) -> TcpStream {
    let mut stream = connect(&rig.grpc_url);
    stream
        .write_all(b"x")
        .and_then(|()| stream.read_exact(&mut [0]))
        .expect("an echo");
    stream
}

#[test]
fn a_grpc_connection_drops_under_any_scope_and_the_next_one_works() {
    let rig = Rig::within(Scope::Test("pays".into()), &["stream-drop@grpc:0.1"]);
    assert_eq!(stream(&rig).read(&mut [0]).expect("closed"), 0);
    stream(&rig);
    let events = rig.gateway.finish().events;
    let seen: Vec<_> = events
        .iter()
        .map(|event| (event.method.as_str(), event.fault.is_some()))
        .collect();
    assert_eq!(seen, [("grpc", true), ("grpc", false)]);
}

#[test]
fn a_calm_run_counts_grpc_connections_and_closes_one_too_many() {
    let rig = Rig::new(&[]);
    rig.call(SEND, &transaction(1, None).0).expect("accepted");
    let _open = [(); CONNECTIONS_MAX].map(|()| stream(&rig));
    assert_eq!(connect(&rig.grpc_url).read(&mut [0]).expect("closed"), 0);
    assert_eq!(
        rig.gateway.finish().events[2]
            .position
            .as_ref()
            .expect("counted")
            .to_string(),
        "grpc:1.2"
    );
}
