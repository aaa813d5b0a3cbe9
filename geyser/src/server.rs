//! The gRPC services on a connection.

use crate::{
    Journal, Source,
    filters::{self, Filters},
    reader::Reader,
    updates::{self, Updates},
};
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use serde_json::json;
use std::{sync::Arc, time::Duration};
use sundog_rpc::BankView;
use sundog_types::Slot;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::{OwnedSemaphorePermit, Semaphore, watch},
    time::{Interval, MissedTickBehavior},
};
use yellowstone_grpc_proto::{
    geyser::{
        self as proto,
        geyser_server::{Geyser, GeyserServer},
        subscribe_update::UpdateOneof as Kind,
    },
    tonic::{
        self, Request, Response, Status, Streaming,
        codec::CompressionEncoding::{Gzip, Zstd},
        service::Routes,
    },
};

/// Streams at a time. Each holds at most one block; further ones are refused.
pub(crate) const STREAMS_MAX: usize = 64;
/// Calls at a time on one connection. Further ones wait.
const CALLS_MAX: u32 = 16;
const PING_EVERY: Duration = Duration::from_secs(10);
/// The version of `geyser.proto`.
const PROTO: &str = "14.0.1";

type Answer<T> = Result<Response<T>, Status>;
type Messages<T> = BoxStream<'static, Result<T, Status>>;

/// The bytes to and from a client.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// Serves `geyser.Geyser` and its health.
pub struct Server(Routes);

impl Server {
    /// The server of a node that behaves like this version of Solana.
    #[must_use]
    pub fn start(
        journal: watch::Receiver<Journal>,
        source: Arc<dyn Source>,
        solana: String,
    ) -> BoxFuture<'static, Self> {
        // Futures are boxed here, so that the caller's crate does not compile all of gRPC again.
        Box::pin(async {
            let (reporter, health) = tonic_health::server::health_reporter();
            reporter.set_serving::<GeyserServer<Calls>>().await;
            let geyser = GeyserServer::new(Calls::new(journal, source, solana));
            let geyser =
                geyser.accept_compressed(Gzip).accept_compressed(Zstd).send_compressed(Gzip).send_compressed(Zstd);
            Self(Routes::new(geyser).add_service(health).prepare())
        })
    }

    /// Serves a connection until it ends.
    #[must_use]
    pub fn serve(&self, connection: Box<dyn Connection>) -> BoxFuture<'static, ()> {
        let mut http = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        http.timer(TokioTimer::new()).max_concurrent_streams(CALLS_MAX);
        let served = http.serve_connection(TokioIo::new(connection), TowerToHyperService::new(self.0.clone()));
        Box::pin(async { drop(served.await) })
    }
}

pub(crate) struct Calls {
    journal: watch::Receiver<Journal>,
    source: Arc<dyn Source>,
    solana: String,
    places: Arc<Semaphore>,
}

impl Calls {
    pub(crate) fn new(journal: watch::Receiver<Journal>, source: Arc<dyn Source>, solana: String) -> Self {
        Self { journal, source, solana, places: Arc::new(Semaphore::new(STREAMS_MAX)) }
    }

    pub(crate) fn open(
        &self,
        requests: Messages<proto::SubscribeRequest>,
    ) -> Result<Messages<proto::SubscribeUpdate>, Status> {
        let full = |_| Status::resource_exhausted(format!("this node serves {STREAMS_MAX} streams already; close one"));
        let place = Arc::clone(&self.places).try_acquire_owned().map_err(full)?;
        let mut pings = tokio::time::interval(PING_EVERY);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let reader = Reader::new(self.journal.clone(), Arc::clone(&self.source));
        // A client that has closed its side keeps its stream.
        let requests = requests.chain(stream::pending()).boxed();
        let batches =
            stream::try_unfold(Subscription { reader, requests, pings, _place: place }, |mut subscription| async {
                let updates = subscription.next().await?;
                Ok::<_, Status>(Some((updates, subscription)))
            });
        Ok(batches.map_ok(|updates| stream::iter(updates).map(Ok)).try_flatten().boxed())
    }

    fn bank(&self, commitment: Option<i32>) -> Result<Arc<dyn BankView>, Status> {
        Ok(self.source.newest_bank(filters::level(commitment).map_err(Status::invalid_argument)?))
    }
}

struct Subscription {
    reader: Reader,
    requests: Messages<proto::SubscribeRequest>,
    pings: Interval,
    _place: OwnedSemaphorePermit,
}

impl Subscription {
    async fn next(&mut self) -> Result<Updates, Status> {
        let one = |kind| Ok(Box::new([updates::update(Vec::new(), kind)].into_iter()) as Updates);
        tokio::select! {
            biased;
            _ = self.pings.tick() => return one(Kind::Ping(proto::SubscribeUpdatePing {})),
            Some(request) = self.requests.next() => {
                let request = request?;
                if let Some(ping) = request.ping {
                    return one(Kind::Pong(proto::SubscribeUpdatePong { id: ping.id }));
                }
                let from = request.from_slot.map(Slot::new);
                self.reader.ask(Filters::new(request).map_err(Status::invalid_argument)?, from);
            }
            () = std::future::ready(()), if self.reader.is_behind() => return self.step().await,
            changed = self.reader.journal.changed() => changed.map_err(|_| Status::unavailable("the node ends"))?,
        }
        Ok(updates::none())
    }

    async fn step(&mut self) -> Result<Updates, Status> {
        let mut reader = self.reader.clone();
        let stepped = tokio::task::spawn_blocking(move || (reader.step(), reader)).await;
        let (updates, reader) = stepped.map_err(|_| Status::unavailable("the node ends"))?;
        self.reader = reader;
        updates
    }
}

#[tonic::async_trait]
impl Geyser for Calls {
    type SubscribeStream = Messages<proto::SubscribeUpdate>;
    type SubscribeDeshredStream = Messages<proto::SubscribeUpdateDeshred>;
    type SubscribeGossipStream = Messages<proto::SubscribeUpdateGossip>;

    async fn subscribe(&self, request: Request<Streaming<proto::SubscribeRequest>>) -> Answer<Self::SubscribeStream> {
        self.open(request.into_inner().boxed()).map(Response::new)
    }

    async fn subscribe_deshred(
        &self,
        _: Request<Streaming<proto::SubscribeDeshredRequest>>,
    ) -> Answer<Self::SubscribeDeshredStream> {
        Err(Status::unimplemented("transactions are streamed once they are executed; use Subscribe"))
    }

    async fn subscribe_gossip(&self, _: Request<proto::SubscribeGossipRequest>) -> Answer<Self::SubscribeGossipStream> {
        Err(Status::unimplemented("gossip is not streamed; use getClusterNodes of JSON-RPC"))
    }

    async fn subscribe_replay_info(
        &self,
        _: Request<proto::SubscribeReplayInfoRequest>,
    ) -> Answer<proto::SubscribeReplayInfoResponse> {
        Ok(proto::SubscribeReplayInfoResponse { first_available: Some(self.source.first_kept().get()) }.into())
    }

    async fn ping(&self, request: Request<proto::PingRequest>) -> Answer<proto::PongResponse> {
        Ok(proto::PongResponse { count: request.get_ref().count }.into())
    }

    async fn get_latest_blockhash(
        &self,
        request: Request<proto::GetLatestBlockhashRequest>,
    ) -> Answer<proto::GetLatestBlockhashResponse> {
        let bank = self.bank(request.get_ref().commitment)?;
        let (slot, latest) = (bank.slot().get(), bank.latest_blockhash());
        let (blockhash, last_valid_block_height) = (latest.hash.to_string(), latest.last_valid_block_height);
        Ok(proto::GetLatestBlockhashResponse { slot, blockhash, last_valid_block_height }.into())
    }

    async fn get_block_height(
        &self,
        request: Request<proto::GetBlockHeightRequest>,
    ) -> Answer<proto::GetBlockHeightResponse> {
        Ok(proto::GetBlockHeightResponse { block_height: self.bank(request.get_ref().commitment)?.block_height() }
            .into())
    }

    async fn get_slot(&self, request: Request<proto::GetSlotRequest>) -> Answer<proto::GetSlotResponse> {
        Ok(proto::GetSlotResponse { slot: self.bank(request.get_ref().commitment)?.slot().get() }.into())
    }

    async fn is_blockhash_valid(
        &self,
        request: Request<proto::IsBlockhashValidRequest>,
    ) -> Answer<proto::IsBlockhashValidResponse> {
        let bank = self.bank(request.get_ref().commitment)?;
        let valid = request.get_ref().blockhash.parse().is_ok_and(|hash| bank.last_valid_block_height(&hash).is_some());
        Ok(proto::IsBlockhashValidResponse { slot: bank.slot().get(), valid }.into())
    }

    async fn get_version(&self, _: Request<proto::GetVersionRequest>) -> Answer<proto::GetVersionResponse> {
        let version =
            json!({ "package": "sundog", "version": env!("CARGO_PKG_VERSION"), "proto": PROTO, "solana": self.solana });
        Ok(proto::GetVersionResponse { version: json!({ "version": version, "extra": {} }).to_string() }.into())
    }
}
