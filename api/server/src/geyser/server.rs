//! The gRPC services on a connection.

use crate::geyser::{
    Connection, Journal, Peer, Source,
    connection::{self, Call},
    deshred::DeshredStream,
    filters,
    peer::Unscheduled,
    reader::Reader,
    subscription::{Messages, STREAMS_MAX, Subscription},
};
use futures_util::{StreamExt as _, future::BoxFuture, stream};
use serde_json::json;
use std::sync::Arc;
use sundog_rpc::{BankView, Budget, Purse, budget::BUDGET_BYTES};
use sundog_types::Slot;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use yellowstone_grpc_proto::{
    geyser::{
        self as proto,
        geyser_server::{Geyser, GeyserServer},
    },
    prost::Message,
    tonic::{
        self, Request, Response, Status, Streaming,
        codec::CompressionEncoding::{Gzip, Zstd},
        service::Routes,
    },
};

/// The version of `geyser.proto`.
const PROTO: &str = "14.0.1";

type Answer<T> = Result<Response<T>, Status>;

/// Serves `geyser.Geyser` and its health.
pub struct Server {
    routes: Routes,
    budget: Arc<Budget>,
}

impl Server {
    /// The server of a node that behaves like this version of Solana.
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
            let geyser = geyser
                .accept_compressed(Gzip)
                .accept_compressed(Zstd)
                .send_compressed(Gzip)
                .send_compressed(Zstd);
            Self {
                routes: Routes::new(geyser).add_service(health).prepare(),
                budget: Budget::new(BUDGET_BYTES),
            }
        })
    }

    /// Serves a connection until it ends, within a memory budget of this server's own.
    pub fn serve(&self, connection: Box<dyn Connection>) -> BoxFuture<'static, ()> {
        self.serve_peer(connection, Arc::new(Unscheduled(Purse::new(&self.budget))))
    }

    /// Serves a connection within the limits of `peer`, until it ends or is evicted.
    pub fn serve_peer(&self, connection: Box<dyn Connection>, peer: Arc<dyn Peer>) -> BoxFuture<'static, ()> {
        Box::pin(connection::serve(self.routes.clone(), connection, peer))
    }
}

pub(crate) struct Calls {
    journal: watch::Receiver<Journal>,
    source: Arc<dyn Source>,
    solana: String,
    places: Arc<Semaphore>,
    overflow: Arc<Semaphore>,
}

impl Calls {
    pub(crate) fn new(journal: watch::Receiver<Journal>, source: Arc<dyn Source>, solana: String) -> Self {
        Self {
            journal,
            source,
            solana,
            places: Arc::new(Semaphore::new(STREAMS_MAX)),
            overflow: Arc::new(Semaphore::new(1)),
        }
    }

    pub(crate) fn open(&self, requests: Messages<proto::SubscribeRequest>) -> Result<Subscription, Status> {
        let permit = self.take_place()?;
        let reader = Reader::new(self.journal.clone(), Arc::clone(&self.source));
        Ok(Subscription {
            reader,
            requests,
            overflow: Arc::clone(&self.overflow),
            permit,
        })
    }

    pub(crate) fn open_deshred(
        &self,
        requests: Messages<proto::SubscribeDeshredRequest>,
    ) -> Result<DeshredStream, Status> {
        let permit = self.take_place()?;
        DeshredStream::new(
            Reader::new(self.journal.clone(), Arc::clone(&self.source)),
            requests,
            permit,
        )
    }

    fn take_place(&self) -> Result<OwnedSemaphorePermit, Status> {
        let full =
            |_| Status::resource_exhausted(format!("this node is already serving {STREAMS_MAX} streams; close one"));
        Arc::clone(&self.places).try_acquire_owned().map_err(full)
    }

    /// The number by which clients know a ledger slot.
    fn number(&self, slot: Slot) -> u64 {
        self.source.timeline().number(slot).get()
    }

    fn bank(&self, commitment: Option<i32>) -> Result<Arc<dyn BankView>, Status> {
        Ok(self
            .source
            .newest_bank(filters::level(commitment).map_err(Status::invalid_argument)?))
    }
}

/// The state of a call, and its requests, each of which is charged to the memory budget.
fn charged<T: Message + 'static>(request: Request<Streaming<T>>) -> (Call, Messages<T>) {
    let call = request
        .extensions()
        .get::<Call>()
        .expect("the connection adds it")
        .clone();
    let meter = call.clone();
    let requests = request.into_inner().map(move |request| {
        let request = request?;
        meter.decoded(request.encoded_len()).map(|()| request)
    });
    (call, requests.boxed())
}

#[tonic::async_trait]
impl Geyser for Calls {
    type SubscribeStream = Messages<proto::SubscribeUpdate>;
    type SubscribeDeshredStream = Messages<proto::SubscribeUpdateDeshred>;
    type SubscribeGossipStream = Messages<proto::SubscribeUpdateGossip>;

    async fn subscribe(&self, request: Request<Streaming<proto::SubscribeRequest>>) -> Answer<Self::SubscribeStream> {
        let (call, requests) = charged(request);
        call.respond_with(self.open(requests)?);
        Ok(Response::new(stream::empty().boxed()))
    }

    async fn subscribe_deshred(
        &self,
        request: Request<Streaming<proto::SubscribeDeshredRequest>>,
    ) -> Answer<Self::SubscribeDeshredStream> {
        let peer = Arc::clone(
            request
                .extensions()
                .get::<Arc<dyn Peer>>()
                .expect("the connection adds it"),
        );
        let (_, requests) = charged(request);
        Ok(Response::new(self.open_deshred(requests)?.into_updates(peer)))
    }

    async fn subscribe_gossip(&self, _: Request<proto::SubscribeGossipRequest>) -> Answer<Self::SubscribeGossipStream> {
        Err(Status::unimplemented(
            "gossip is not streamed; use the JSON-RPC method getClusterNodes",
        ))
    }

    async fn subscribe_replay_info(
        &self,
        _: Request<proto::SubscribeReplayInfoRequest>,
    ) -> Answer<proto::SubscribeReplayInfoResponse> {
        Ok(proto::SubscribeReplayInfoResponse {
            first_available: Some(self.number(self.source.first_kept())),
        }
        .into())
    }

    async fn ping(&self, request: Request<proto::PingRequest>) -> Answer<proto::PongResponse> {
        Ok(proto::PongResponse {
            count: request.get_ref().count,
        }
        .into())
    }

    async fn get_latest_blockhash(
        &self,
        request: Request<proto::GetLatestBlockhashRequest>,
    ) -> Answer<proto::GetLatestBlockhashResponse> {
        let bank = self.bank(request.get_ref().commitment)?;
        let (slot, latest) = (self.number(bank.slot()), bank.latest_blockhash());
        let (blockhash, last_valid_block_height) = (latest.hash.to_string(), latest.last_valid_block_height);
        Ok(proto::GetLatestBlockhashResponse {
            slot,
            blockhash,
            last_valid_block_height,
        }
        .into())
    }

    async fn get_block_height(
        &self,
        request: Request<proto::GetBlockHeightRequest>,
    ) -> Answer<proto::GetBlockHeightResponse> {
        Ok(proto::GetBlockHeightResponse {
            block_height: self.bank(request.get_ref().commitment)?.block_height(),
        }
        .into())
    }

    async fn get_slot(&self, request: Request<proto::GetSlotRequest>) -> Answer<proto::GetSlotResponse> {
        Ok(proto::GetSlotResponse {
            slot: self.number(self.bank(request.get_ref().commitment)?.slot()),
        }
        .into())
    }

    async fn is_blockhash_valid(
        &self,
        request: Request<proto::IsBlockhashValidRequest>,
    ) -> Answer<proto::IsBlockhashValidResponse> {
        let bank = self.bank(request.get_ref().commitment)?;
        let valid = request
            .get_ref()
            .blockhash
            .parse()
            .is_ok_and(|hash| bank.last_valid_block_height(&hash).is_some());
        Ok(proto::IsBlockhashValidResponse {
            slot: self.number(bank.slot()),
            valid,
        }
        .into())
    }

    async fn get_version(&self, _: Request<proto::GetVersionRequest>) -> Answer<proto::GetVersionResponse> {
        let version =
            json!({ "package": "sundog", "version": env!("CARGO_PKG_VERSION"), "proto": PROTO, "solana": self.solana });
        let extra = json!({ "genesis_hash": self.source.genesis_hash().map(|hash| hash.to_string()) });
        Ok(proto::GetVersionResponse {
            version: json!({ "version": version, "extra": extra }).to_string(),
        }
        .into())
    }
}
