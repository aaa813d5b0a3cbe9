//! The WebSocket server in front of an idle node.

use super::listen;
use crate::run::{chain, feed::Feed};
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;
use sundog_net::websocket::{NO_ROOM, serve};
use sundog_node::Event;
use sundog_rpc::Budget;
use sundog_rpc::budget::BUDGET_BYTES;
use sundog_types::{Pubkey, Slot};
use tokio::io::AsyncWriteExt as _;
use tokio::{io::AsyncReadExt as _, net::TcpStream};
use tokio_tungstenite::client_async;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{Message, protocol::frame::coding::CloseCode},
};

type Client = WebSocketStream<TcpStream>;

/// Subscriptions of a node that knows only its own identity, with this many places.
async fn served(places: usize) -> (SocketAddr, Feed) {
    let (capped, address) = listen(places).await;
    let chain = chain::tests::idle(Pubkey::default());
    let feed = Feed::new(Pubkey::default());
    tokio::spawn(serve(capped, Arc::new(chain), Budget::new(BUDGET_BYTES), feed.clone(), places));
    (address, feed)
}

async fn connect(address: SocketAddr) -> Client {
    let stream = TcpStream::connect(address).await.expect("connects");
    client_async(format!("ws://{address}"), stream).await.expect("a WebSocket").0
}

async fn hear(client: &mut Client) -> Value {
    let message = client.next().await.expect("it is open").expect("no error");
    serde_json::from_str(message.to_text().expect("text")).expect("JSON")
}

#[tokio::test]
async fn a_subscriber_keeps_its_place_and_hears_what_happens() {
    let (address, feed) = served(2).await;
    let mut subscriber = connect(address).await;
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "rootSubscribe" }).to_string();
    subscriber.send(Message::binary(call)).await.expect("sent");
    assert_eq!(hear(&mut subscriber).await["result"], json!(0));
    let mut idle = connect(address).await;
    let _third = connect(address).await;
    assert!(!matches!(idle.next().await, Some(Ok(Message::Text(_)))), "it gave way");
    feed.event(Event::Rooted { slot: Slot::new(7) });
    assert_eq!(hear(&mut subscriber).await["params"], json!({ "result": 7, "subscription": 0 }));
}

#[tokio::test]
async fn whoever_cannot_be_told_something_is_told_why_he_is_closed() {
    let (capped, address) = listen(2).await;
    let feed = Feed::new(Pubkey::default());
    tokio::spawn(serve(capped, Arc::new(chain::tests::idle(Pubkey::default())), Budget::new(0), feed.clone(), 2));
    let mut client = connect(address).await;
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "rootSubscribe" }).to_string();
    client.send(Message::text(call)).await.expect("sent");
    hear(&mut client).await;
    feed.event(Event::Rooted { slot: Slot::new(7) });
    let Some(Ok(Message::Close(Some(frame)))) = client.next().await else { panic!("it is closed") };
    assert_eq!((frame.code, frame.reason.as_str()), (CloseCode::Again, NO_ROOM));
}

#[tokio::test]
async fn thousands_of_notifications_wait_for_a_client_that_reads_later() {
    let (address, feed) = served(2).await;
    let mut subscriber = connect(address).await;
    for id in 0..1_000 {
        let call = json!({ "jsonrpc": "2.0", "id": id, "method": "rootSubscribe" }).to_string();
        subscriber.send(Message::text(call)).await.expect("sent");
        hear(&mut subscriber).await;
    }
    for slot in 0..20 {
        feed.event(Event::Rooted { slot: Slot::new(slot) });
    }
    for slot in 0..20 {
        for _ in 0..1_000 {
            assert_eq!(hear(&mut subscriber).await["params"]["result"], json!(slot));
        }
    }
}

#[tokio::test]
async fn whoever_speaks_plain_http_is_told_where_to_go() {
    let (address, _feed) = served(2).await;
    let mut client = TcpStream::connect(address).await.expect("connects");
    client.write_all(b"GET / HTTP/1.1\r\nconnection: close\r\n\r\n").await.expect("sent");
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.expect("no reset");
    assert!(answer.starts_with("HTTP/1.1 426") && answer.ends_with("one port lower"), "{answer}");
}
