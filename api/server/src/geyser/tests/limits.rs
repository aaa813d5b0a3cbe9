//! The server's limits, seen by tonic's client over in-memory connections in virtual time.

use super::*;
use crate::geyser::{Server, peer::Unscheduled};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::{
    task::{Context, Poll},
    time::Duration,
};
use sundog_rpc::{Budget, Purse};
use tokio::time::{sleep, timeout};
use yellowstone_grpc_proto::{
    geyser::geyser_client::GeyserClient,
    tonic::{
        Streaming,
        body::Body,
        codec::CompressionEncoding::{Gzip, Zstd},
        codegen::{BoxFuture, Service},
    },
};

const MIB: usize = 1 << 20;

struct Channel(SendRequest<Body>);

impl Service<hyper::Request<Body>> for Channel {
    type Response = hyper::Response<hyper::body::Incoming>;
    type Error = hyper::Error;
    type Future = BoxFuture<Self::Response, Self::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<hyper::Result<()>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: hyper::Request<Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

struct Fixture {
    node: Arc<Node>,
    server: Server,
    budget: Arc<Budget>,
}

impl Fixture {
    /// A node whose slot 1 writes one account.
    async fn new(budget_bytes: usize, account_bytes: usize) -> Self {
        Self::writing(budget_bytes, vec![write(1, vec![7; account_bytes], None)]).await
    }

    async fn writing(budget_bytes: usize, writes: Vec<AccountWrite>) -> Self {
        let node = Node::new();
        node.freeze(FrozenBlock {
            details: Arc::new(BlockDetails {
                writes,
                ..BlockDetails::default()
            }),
            ..block(1, 0)
        });
        let server = Server::start(node.journal.subscribe(), node.clone(), String::new()).await;
        Self {
            node,
            server,
            budget: Budget::new(budget_bytes),
        }
    }

    async fn connect(&self) -> GeyserClient<Channel> {
        let (near, far) = tokio::io::duplex(1 << 16);
        tokio::spawn(
            self.server
                .serve_peer(Box::new(far), Arc::new(Unscheduled(Purse::new(&self.budget)))),
        );
        let mut http = http2::Builder::new(TokioExecutor::new());
        http.initial_stream_window_size(1 << 16);
        let (sender, connection) = http.handshake(TokioIo::new(near)).await.expect("a handshake");
        tokio::spawn(connection);
        GeyserClient::with_origin(Channel(sender), hyper::Uri::from_static("http://node"))
    }
}

async fn subscribe(client: &mut GeyserClient<Channel>) -> Result<Streaming<proto::SubscribeUpdate>, Status> {
    let request = SubscribeRequest {
        accounts: [Default::default()].into(),
        from_slot: Some(1),
        ..Default::default()
    };
    Ok(client.subscribe(stream::iter([request])).await?.into_inner())
}

/// The size of the next account in a stream.
async fn next_account(updates: &mut Streaming<proto::SubscribeUpdate>) -> Result<usize, Status> {
    for _ in 0..100 {
        if let Some(Kind::Account(update)) = updates.message().await?.expect("a stream never ends well").update_oneof {
            return Ok(update.account.expect("an account").data.len());
        }
    }
    panic!("only pings arrive")
}

#[tokio::test(start_paused = true)]
async fn a_connection_with_every_stream_open_still_gets_responses() {
    let fixture = Fixture::new(MIB, 1).await;
    let mut client = fixture.connect().await;
    let calls = async {
        let mut streams = Vec::new();
        for _ in 0..STREAMS_MAX {
            streams.push(subscribe(&mut client).await.expect("room"));
        }
        assert_eq!(
            subscribe(&mut client).await.expect_err("one too many").code(),
            Code::ResourceExhausted
        );
        assert_eq!(
            client
                .ping(proto::PingRequest { count: 3 })
                .await
                .expect("a pong")
                .get_ref()
                .count,
            3
        );
    };
    timeout(Duration::from_secs(5), calls).await.expect("no call hangs");
    sleep(Duration::from_secs(1)).await;
    assert_eq!(fixture.budget.taken(), 0, "closed streams hold nothing");
    assert!(subscribe(&mut client).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn stalled_streams_stay_within_the_budget_and_end_with_the_slot_to_resume_from() {
    let fixture = Fixture::new(8 * MIB, MIB).await;
    let mut stalled = Vec::new();
    for _ in 0..12 {
        stalled.push(subscribe(&mut fixture.connect().await).await.expect("room"));
    }
    sleep(Duration::from_secs(1)).await;
    assert!((4 * MIB..=8 * MIB).contains(&fixture.budget.taken()));
    let shared = fixture
        .node
        .journal
        .borrow()
        .block(&block(1, 0).meta.bank_hash)
        .expect("it is recent");
    assert_eq!(
        Arc::strong_count(&shared) - 2,
        4,
        "three streams fit the budget, one overflows, the rest hold nothing"
    );

    let mut healthy = subscribe(&mut fixture.connect().await).await.expect("room");
    assert_eq!(next_account(&mut healthy).await.expect("it gets its turn"), MIB);
    sleep(Duration::from_secs(60)).await;
    assert!(fixture.budget.taken() < MIB / 16);
    for mut updates in stalled {
        // tonic reports the incomplete message, and keeps the node's status in the trailers.
        assert_eq!(
            next_account(&mut updates).await.expect_err("it was cut off").code(),
            Code::Internal
        );
        let trailers = updates.trailers().await.expect("they arrived").expect("there are some");
        let status = Status::from_header_map(&trailers.into_headers()).expect("a status");
        assert!(
            status.code() == Code::Internal && status.message().ends_with("from_slot 1"),
            "{status}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_stream_of_small_messages_ends_after_a_whole_one() {
    let fixture = Fixture::writing(
        8 * MIB,
        (1..=240).map(|key| write(key, vec![7; 10_000], None)).collect(),
    )
    .await;
    let mut updates = subscribe(&mut fixture.connect().await).await.expect("room");
    sleep(Duration::from_secs(60)).await;
    assert!(fixture.budget.taken() < MIB / 16);

    let status = loop {
        match next_account(&mut updates).await {
            Ok(bytes) => assert_eq!(bytes, 10_000),
            Err(status) => break status,
        }
    };
    assert!(
        status.code() == Code::Internal && status.message().ends_with("from_slot 1"),
        "{status}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_holds_little_may_pause() {
    let fixture = Fixture::new(MIB, 190_000).await;
    let mut updates = subscribe(&mut fixture.connect().await).await.expect("room");
    sleep(Duration::from_secs(60)).await;
    assert!(fixture.budget.taken() > 190_000, "the server is waiting for the client");
    assert_eq!(next_account(&mut updates).await.expect("it is still open"), 190_000);
}

#[tokio::test(start_paused = true)]
async fn a_block_larger_than_the_budget_is_sent_in_every_encoding() {
    let fixture = Fixture::new(MIB, 2 * MIB).await;
    for encoding in [None, Some(Gzip), Some(Zstd)] {
        let mut client = encoding
            .into_iter()
            .fold(fixture.connect().await, GeyserClient::accept_compressed);
        let mut updates = subscribe(&mut client).await.expect("room");
        assert_eq!(next_account(&mut updates).await.expect("it arrives"), 2 * MIB);
    }
}

#[tokio::test(start_paused = true)]
async fn requests_count_against_the_budget_by_their_uncompressed_size() {
    let fixture = Fixture::new(MIB, 1).await;
    let filter = proto::SubscribeRequestFilterAccounts {
        account: vec![key(1).to_string(); 20_000],
        ..Default::default()
    };
    let request = SubscribeRequest {
        accounts: [(String::new(), filter)].into(),
        ..Default::default()
    };
    for mut client in [fixture.connect().await, fixture.connect().await.send_compressed(Zstd)] {
        let mut updates = client
            .subscribe(stream::iter([request.clone()]))
            .await
            .expect("room")
            .into_inner();
        assert_eq!(
            next_account(&mut updates).await.expect_err("too large").code(),
            Code::ResourceExhausted
        );
    }
}
