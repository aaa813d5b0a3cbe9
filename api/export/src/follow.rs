//! Follows a node's finalized blocks into a destination, through the failures of both.

use crate::{
    Destination, ExportError,
    error::explained,
    files, nats, postgres,
    rows::Rows,
    sink::{Cursor, Opened, Sink},
};
use futures_util::{FutureExt as _, future::LocalBoxFuture, stream};
use serde::Serialize;
use std::time::{Duration, Instant};
use yellowstone_grpc_proto::{
    geyser::{self as proto, geyser_client::GeyserClient, subscribe_update::UpdateOneof},
    tonic::{Code, Status, Streaming},
};

/// How long anything may take. A node pings every ten seconds.
const PATIENCE: Duration = Duration::from_secs(60);
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// How long opening the destination may continue after a request to stop.
const OPEN_GRACE: Duration = Duration::from_secs(5);
const TELL_EVERY: Duration = Duration::from_secs(10);
/// Blocks that have arrived are written together, up to so many bytes.
const BATCH_BYTES: usize = 16 << 20;
const BLOCK_BYTES_MAX: usize = 1 << 30;
const NODE: &str = "the node's gRPC (port 8903 on a localnet, not the JSON-RPC port)";
const DESTINATION: &str = "the destination";

/// What to export, and where to.
#[derive(Clone)]
pub struct Export {
    /// The URL of a node's gRPC.
    pub node: String,
    pub destination: Destination,
    /// Where an empty destination begins. `None`: at the first block that the node keeps.
    pub from_slot: Option<u64>,
    /// The last slot. `None`: there is no end.
    pub to_slot: Option<u64>,
}

/// What one run has written.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Exported {
    pub blocks: usize,
    pub transactions: usize,
    pub account_writes: usize,
    /// The last block in the destination.
    pub slot: Option<u64>,
}

impl Export {
    /// Runs up to the last slot, or until `stop` is ready.
    ///
    /// # Errors
    /// If the node or the destination cannot be reached at the start, or going on would leave a gap.
    #[must_use]
    pub fn run<'a>(&'a self, stop: LocalBoxFuture<'a, ()>) -> LocalBoxFuture<'a, Result<Exported, ExportError>> {
        Box::pin(async {
            let stop = stop.shared();
            let interrupted = stop.clone().then(|()| tokio::time::sleep(OPEN_GRACE));
            // Opening can take long, because it may migrate the destination.
            let (sink, cursor) = tokio::select! {
                opened = self.open() => opened?,
                () = interrupted => {
                    let why = "interrupted while opening it".to_owned();
                    return Err(ExportError::Unavailable { what: DESTINATION, why });
                }
            };
            let mut run = Run {
                export: self,
                sink: Some(sink),
                cursor,
                genesis_hash: None,
                from: None,
                done: Exported::default(),
                told: None,
            };
            let ended = tokio::select! {
                ended = run.persist() => ended,
                () = stop => Ok(()),
            };
            run.close().and(ended).map(|()| Exported { slot: run.cursor.map(|cursor| cursor.slot), ..run.done })
        })
    }

    async fn open(&self) -> Result<Opened, ExportError> {
        match &self.destination {
            Destination::Postgres(settings) => postgres::open(settings).await,
            Destination::Nats(url) => within(DESTINATION, nats::open(url)).await?,
            Destination::Directory(directory) => files::open(directory),
        }
    }
}

pub(crate) async fn within<T>(what: &'static str, work: impl Future<Output = T>) -> Result<T, ExportError> {
    let late = |_| ExportError::Unavailable { what, why: format!("no response within {} s", PATIENCE.as_secs()) };
    tokio::time::timeout(PATIENCE, work).await.map_err(late)
}

fn genesis_hash_in(version: &str) -> Option<String> {
    let version: serde_json::Value = serde_json::from_str(version).ok()?;
    Some(version["extra"]["genesis_hash"].as_str()?.parse::<sundog_types::Hash>().ok()?.to_string())
}

struct Run<'a> {
    export: &'a Export,
    sink: Option<Box<dyn Sink>>,
    cursor: Option<Cursor>,
    /// The chain that is being exported, if the node or the destination knows it.
    genesis_hash: Option<String>,
    /// Where the last subscription began, once there has been one.
    from: Option<u64>,
    done: Exported,
    told: Option<Instant>,
}

impl Run<'_> {
    async fn persist(&mut self) -> Result<(), ExportError> {
        let mut last = String::new();
        loop {
            let why = match self.attempt().await {
                Err(error @ ExportError::Unavailable { .. }) if self.from.is_some() => error.to_string(),
                // The node removes its first blocks while they are asked for.
                Err(ExportError::Gone(_)) if self.cursor.is_none() && self.export.from_slot.is_none() => last.clone(),
                ended => return ended,
            };
            if why != last {
                tracing::warn!(why, "trying again");
                last = why;
            }
            self.close()?;
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }

    fn close(&mut self) -> Result<(), ExportError> {
        self.sink.take().map_or(Ok(()), |mut sink| sink.flush())
    }

    async fn attempt(&mut self) -> Result<(), ExportError> {
        if self.sink.is_none() {
            let (sink, cursor) = self.export.open().await?;
            (self.sink, self.cursor) = (Some(sink), cursor);
        }
        let mut updates = within(NODE, self.subscribe()).await??;
        let end = self.export.to_slot.unwrap_or(u64::MAX);
        while self.cursor.as_ref().is_none_or(|cursor| cursor.slot < end) {
            let mut blocks = self.arrived(&mut updates).await?;
            let beyond = blocks.split_off(blocks.partition_point(|rows| rows.block.slot <= end));
            self.write(blocks).await?;
            if !beyond.is_empty() {
                break;
            }
        }
        Ok(())
    }

    async fn subscribe(&mut self) -> Result<Streaming<proto::SubscribeUpdate>, ExportError> {
        let client = GeyserClient::connect(self.export.node.clone()).await;
        let client = client.map_err(|error| ExportError::Unavailable { what: NODE, why: explained(&error) })?;
        let mut client = client.max_decoding_message_size(BLOCK_BYTES_MAX);
        let genesis_hash = match client.get_version(proto::GetVersionRequest {}).await {
            Ok(response) => genesis_hash_in(&response.get_ref().version),
            Err(status) if status.code() == Code::Unimplemented => None,
            Err(status) => return Err(self.failed(&status)),
        };
        self.check_chain(genesis_hash)?;
        let commitment = Some(proto::CommitmentLevel::Finalized.into());
        let kept = client
            .subscribe_replay_info(proto::SubscribeReplayInfoRequest {})
            .await
            .map_err(|status| self.failed(&status))?;
        let newest = client
            .get_slot(proto::GetSlotRequest { commitment })
            .await
            .map_err(|status| self.failed(&status))?
            .get_ref()
            .slot;
        let from = self.next().or(self.export.from_slot).unwrap_or(kept.get_ref().first_available());
        if from > newest.saturating_add(1) {
            tracing::warn!(
                from,
                newest,
                "waiting for the node to get there; if its chain was reset, export into a new destination"
            );
        }
        let whole = proto::SubscribeRequestFilterBlocks { include_accounts: Some(true), ..Default::default() };
        let request = proto::SubscribeRequest {
            blocks: [("export".to_owned(), whole)].into(),
            commitment,
            from_slot: Some(from),
            ..Default::default()
        };
        self.from = Some(from);
        Ok(client.subscribe(stream::iter([request])).await.map_err(|status| self.failed(&status))?.into_inner())
    }

    /// Compares genesis hashes. A destination without one gets it with the first block that continues its cursor.
    fn check_chain(&mut self, of_node: Option<String>) -> Result<(), ExportError> {
        self.genesis_hash = of_node;
        if let Some(Cursor { slot, genesis_hash: Some(destination), .. }) = &self.cursor {
            let node = self.genesis_hash.get_or_insert_with(|| destination.clone());
            if node != destination {
                tracing::error!(%destination, %node, "the genesis hashes differ");
                return Err(ExportError::OtherChain(*slot));
            }
        }
        Ok(())
    }

    fn next(&self) -> Option<u64> {
        self.cursor.as_ref().map(|cursor| cursor.slot.saturating_add(1))
    }

    fn failed(&self, status: &Status) -> ExportError {
        let (what, why) = (NODE, status.message().to_owned());
        match status.code() {
            Code::OutOfRange => ExportError::Gone(self.next().or(self.from).unwrap_or_default()),
            Code::InvalidArgument | Code::Unauthenticated | Code::PermissionDenied | Code::Unimplemented => {
                ExportError::Refused { what, why }
            }
            _ => ExportError::Unavailable { what, why },
        }
    }

    /// Waits for an update, and returns the blocks that are there by then.
    async fn arrived(&self, updates: &mut Streaming<proto::SubscribeUpdate>) -> Result<Vec<Rows>, ExportError> {
        let (mut blocks, mut bytes, mut next) = (Vec::new(), 0, Some(within(NODE, updates.message()).await?));
        while let Some(update) = next {
            let update = update.and_then(|update| update.ok_or_else(|| Status::unavailable("it has ended the stream")));
            if let Some(UpdateOneof::Block(block)) = update.map_err(|status| self.failed(&status))?.update_oneof {
                let mut rows = Rows::new(block);
                rows.block.genesis_hash.clone_from(&self.genesis_hash);
                rows.parent.genesis_hash.clone_from(&self.genesis_hash);
                bytes += rows.bytes;
                blocks.push(rows);
            }
            next = if bytes < BATCH_BYTES { updates.message().now_or_never() } else { None };
        }
        Ok(blocks)
    }

    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        let (mut cursor, mut done) = (self.cursor.clone(), self.done);
        for Rows { block, parent, tables: [transactions, writes, _], .. } in &blocks {
            if let Some(last) = cursor.replace(block.clone())
                && (last.slot != parent.slot || last.blockhash != parent.blockhash)
            {
                return Err(ExportError::OtherChain(last.slot));
            }
            done.blocks += 1;
            done.transactions += transactions.len();
            done.account_writes += writes.len();
        }
        within(DESTINATION, self.sink.as_mut().expect("it is open").write(blocks)).await??;
        (self.cursor, self.done) = (cursor, done);
        if self.told.is_none_or(|told| told.elapsed() >= TELL_EVERY) {
            self.told = Some(Instant::now());
            tracing::info!(
                next = self.next().or(self.from),
                blocks = done.blocks,
                transactions = done.transactions,
                "exporting"
            );
        }
        Ok(())
    }
}
