//! The WebSocket server in front of an idle node.

use super::listen;
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;
use sundog_backend::handles::feed::Feed;
use sundog_node::Event;
use sundog_rpc::Budget;
use sundog_rpc::budget::BUDGET_BYTES;
use sundog_server::websocket::{NO_ROOM, serve};
use sundog_types::{Pubkey, Slot};
use tokio::io::AsyncWriteExt as _;
use tokio::{io::AsyncReadExt as _, net::TcpStream};
use tokio_tungstenite::client_async;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        protocol::{
            CloseFrame,
            frame::{
                Frame,
                coding::{CloseCode, Data, OpCode},
            },
        },
    },
};

type Client = WebSocketStream<TcpStream>;

/// Subscriptions of a node that knows only its own identity, with this connection limit.
async fn start_server(connections: usize) -> (SocketAddr, Feed) {
    let (capped, address) = listen(connections).await;
    let chain = super::idle_chain(Pubkey::default());
    let feed = Feed::new(Pubkey::default());
    tokio::spawn(serve(
        capped,
        Arc::new(chain),
        Budget::new(BUDGET_BYTES),
        feed.clone(),
        connections,
    ));
    (address, feed)
}

async fn connect(address: SocketAddr) -> Client {
    let stream = TcpStream::connect(address).await.expect("connects");
    client_async(format!("ws://{address}"), stream)
        .await
        .expect("a WebSocket")
        .0
}

async fn receive(client: &mut Client) -> Value {
    let message = client.next().await.expect("it is open").expect("no error");
    serde_json::from_str(message.to_text().expect("text")).expect("JSON")
}

/// Expects a close frame and then the end of the TCP stream, and returns the frame's code.
async fn close_code(client: &mut Client) -> Option<CloseCode> {
    let message = client.next().await;
    let Some(Ok(Message::Close(frame))) = message else {
        panic!("no close frame, but {message:?}")
    };
    assert_eq!(client.get_mut().read(&mut [0; 1]).await.expect("no reset"), 0);
    frame.map(|frame| frame.code)
}

fn root_subscribe() -> String {
    json!({ "jsonrpc": "2.0", "id": 1, "method": "rootSubscribe" }).to_string()
}

fn fragment(bytes: &[u8], kind: Data, is_final: bool) -> Message {
    Message::Frame(Frame::message(bytes.to_vec(), OpCode::Data(kind), is_final))
}

#[tokio::test]
async fn a_close_frame_is_echoed() {
    let (address, _feed) = start_server(8).await;
    let reserved = (Some(CloseCode::Abnormal), Some(CloseCode::Protocol));
    let echoed = [Some(CloseCode::Normal), Some(CloseCode::Library(4_000)), None].map(|code| (code, code));
    for (sent, expected) in echoed.into_iter().chain([reserved]) {
        let mut client = connect(address).await;
        client.send(Message::text(root_subscribe())).await.expect("sent");
        receive(&mut client).await;
        client
            .close(sent.map(|code| CloseFrame {
                code,
                reason: "".into(),
            }))
            .await
            .expect("sent");
        assert_eq!(close_code(&mut client).await, expected);
    }
}

#[tokio::test]
async fn a_ping_between_fragments_gets_a_pong_and_the_message_is_reassembled() {
    let (address, _feed) = start_server(2).await;
    let mut client = connect(address).await;
    let call = root_subscribe();
    let (start, rest) = call.as_bytes().split_at(9);
    client.send(fragment(start, Data::Text, false)).await.expect("sent");
    client.send(Message::Ping("hello".into())).await.expect("sent");
    assert_eq!(
        client.next().await.expect("it is open").expect("no error"),
        Message::Pong("hello".into())
    );
    client.send(fragment(rest, Data::Continue, true)).await.expect("sent");
    assert_eq!(receive(&mut client).await["result"], json!(0));
}

#[tokio::test]
async fn an_invalid_frame_gets_the_matching_close_code() {
    let (address, _feed) = start_server(8).await;
    let half = [b' '; 30 << 10];
    let cases = [
        (vec![fragment(b"{}", Data::Continue, true)], CloseCode::Protocol),
        (vec![fragment(b"{}", Data::Reserved(3), true)], CloseCode::Protocol),
        (vec![Message::Ping(vec![0; 126].into())], CloseCode::Protocol),
        (vec![fragment(b"\xff", Data::Text, true)], CloseCode::Invalid),
        (vec![Message::text(" ".repeat(60 << 10))], CloseCode::Size),
        (
            vec![
                fragment(&half, Data::Text, false),
                fragment(&half, Data::Continue, true),
            ],
            CloseCode::Size,
        ),
    ];
    for (frames, code) in cases {
        let mut client = connect(address).await;
        for frame in frames {
            client.send(frame).await.expect("sent");
        }
        assert_eq!(close_code(&mut client).await, Some(code));
    }
}

#[tokio::test]
async fn a_disconnected_subscriber_is_dropped_and_the_others_are_notified_of_shutdown() {
    let (capped, address) = listen(2).await;
    let limit = capped.connection_limit();
    let chain = Arc::new(super::idle_chain(Pubkey::default()));
    tokio::spawn(serve(
        capped,
        chain,
        Budget::new(BUDGET_BYTES),
        Feed::new(Pubkey::default()),
        2,
    ));
    let mut clients = [connect(address).await, connect(address).await];
    for client in &mut clients {
        client.send(Message::text(root_subscribe())).await.expect("sent");
        receive(client).await;
    }

    let [leaves, stays] = &mut clients;
    leaves.get_mut().shutdown().await.expect("it is open");
    assert_eq!(leaves.get_mut().read(&mut [0; 1]).await.expect("no reset"), 0);

    limit.close();
    assert_eq!(close_code(stays).await, Some(CloseCode::Away));
    limit.drained().await;
}

#[tokio::test]
async fn an_idle_connection_is_evicted_before_a_subscriber() {
    let (address, feed) = start_server(2).await;
    let mut subscriber = connect(address).await;
    subscriber.send(Message::binary(root_subscribe())).await.expect("sent");
    assert_eq!(receive(&mut subscriber).await["result"], json!(0));

    let mut idle = connect(address).await;
    let _third = connect(address).await;
    assert_eq!(close_code(&mut idle).await, Some(CloseCode::Again), "it gave way");
    feed.event(Event::Rooted { slot: Slot::new(7) });
    assert_eq!(
        receive(&mut subscriber).await["params"],
        json!({ "result": 7, "subscription": 0 })
    );
}

#[tokio::test]
async fn a_subscriber_is_closed_with_a_reason_when_the_memory_budget_is_exhausted() {
    let (capped, address) = listen(2).await;
    let feed = Feed::new(Pubkey::default());
    tokio::spawn(serve(
        capped,
        Arc::new(super::idle_chain(Pubkey::default())),
        Budget::new(0),
        feed.clone(),
        2,
    ));
    let mut client = connect(address).await;
    client.send(Message::text(root_subscribe())).await.expect("sent");
    receive(&mut client).await;
    feed.event(Event::Rooted { slot: Slot::new(7) });
    let Some(Ok(Message::Close(Some(frame)))) = client.next().await else {
        panic!("it is closed")
    };
    assert_eq!((frame.code, frame.reason.as_str()), (CloseCode::Again, NO_ROOM));
}

#[tokio::test]
async fn thousands_of_notifications_wait_for_a_client_that_reads_later() {
    let (address, feed) = start_server(2).await;
    let mut subscriber = connect(address).await;
    for id in 0..1_000 {
        let call = json!({ "jsonrpc": "2.0", "id": id, "method": "rootSubscribe" }).to_string();
        subscriber.send(Message::text(call)).await.expect("sent");
        receive(&mut subscriber).await;
    }
    for slot in 0..20 {
        feed.event(Event::Rooted { slot: Slot::new(slot) });
    }
    for slot in 0..20 {
        for _ in 0..1_000 {
            assert_eq!(receive(&mut subscriber).await["params"]["result"], json!(slot));
        }
    }
}

#[tokio::test]
async fn a_plain_http_request_gets_426_and_a_pointer_to_the_rpc_port() {
    let (address, _feed) = start_server(2).await;
    let mut client = TcpStream::connect(address).await.expect("connects");
    client
        .write_all(b"GET / HTTP/1.1\r\nconnection: close\r\n\r\n")
        .await
        .expect("sent");
    let mut response = String::new();
    client.read_to_string(&mut response).await.expect("no reset");
    assert!(
        response.starts_with("HTTP/1.1 426") && response.ends_with("one port lower"),
        "{response}"
    );
    assert!(
        response.contains("upgrade: websocket") && response.contains("sec-websocket-version: 13"),
        "{response}"
    );
}
