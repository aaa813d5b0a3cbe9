//! Follows a node's finalized blocks into a destination, through the failures of both.

use crate::{
    Destination, ExportError, continuity,
    error::{explained, within},
    files, nats, postgres,
    rows::{Cursor, Rows, slot_before},
    sink::{Opened, Sink},
};
use futures_util::{FutureExt as _, future::LocalBoxFuture, stream};
use serde::Serialize;
use std::time::{Duration, Instant};
use yellowstone_grpc_proto::{
    geyser::{self as proto, geyser_client::GeyserClient, subscribe_update::UpdateOneof},
    tonic::{Code, Status, Streaming},
};

const RETRY_AFTER: Duration = Duration::from_millis(500);
/// How long opening the destination may continue after a request to stop.
const OPEN_GRACE: Duration = Duration::from_secs(5);
/// How long a node may take to reach the end of a destination that needs no more blocks.
const CATCH_UP_GRACE: Duration = Duration::from_secs(10);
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
    /// If the node or the destination cannot be reached at the start, or going on would leave a gap or repeat a
    /// slot. Also if it is stopped before the last slot, or while it cannot continue the destination.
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
                obstacle: None,
            };
            let ended = tokio::select! {
                ended = run.persist() => ended,
                () = stop => run.interrupted().await,
            };
            run.close()?;
            ended.map(|()| Exported {
                slot: run.cursor.map(|cursor| cursor.slot),
                ..run.done
            })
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

fn genesis_hash_in(version: &str) -> Option<String> {
    let version: serde_json::Value = serde_json::from_str(version).ok()?;
    Some(
        version["extra"]["genesis_hash"]
            .as_str()?
            .parse::<sundog_types::Hash>()
            .ok()?
            .to_string(),
    )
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
    /// Set while the node is behind the destination, so that it may be on another chain.
    obstacle: Option<String>,
}

impl Run<'_> {
    async fn persist(&mut self) -> Result<(), ExportError> {
        self.check_start().await?;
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

    /// A destination only grows at its end, so it can never get the slots before its oldest block.
    async fn check_start(&mut self) -> Result<(), ExportError> {
        let Export { from_slot, to_slot, .. } = *self.export;
        let Some((wanted, next)) = from_slot.or(to_slot).zip(self.next()) else {
            return Ok(());
        };
        // Old rows may have been deleted, which must not stop an endless export from resuming.
        if to_slot.is_some()
            && let Some((slot, parent)) = within(DESTINATION, self.sink.as_mut().expect("it is open").oldest()).await?
            && wanted.max(1) <= slot_before(slot, parent)
        {
            let why = format!("the destination starts at slot {slot}; export slot {wanted} into a new one");
            return Err(ExportError::Incomplete(why));
        }
        if from_slot.is_some_and(|from| from != next) {
            tracing::warn!(
                next,
                "the destination is not empty, so the export resumes instead of using --from-slot"
            );
        }
        Ok(())
    }

    async fn interrupted(&self) -> Result<(), ExportError> {
        if self.sink.is_none() {
            let silent =
                |_| ExportError::Incomplete("the destination is not responding; run it again to resume".to_owned());
            tokio::time::timeout(OPEN_GRACE, self.export.open())
                .await
                .map_err(silent)??;
        }
        match (&self.obstacle, self.export.to_slot) {
            (Some(why), _) => Err(ExportError::Incomplete(why.clone())),
            (None, Some(end)) => Err(ExportError::Incomplete(format!(
                "it was stopped before slot {end}; run it again to resume"
            ))),
            (None, None) => Ok(()),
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
        if let Some(last) = self.finished_at() {
            return self.check_last_block(last, &mut updates).await;
        }

        let end = self.export.to_slot.unwrap_or(u64::MAX);
        loop {
            let mut blocks = self.arrived(&mut updates).await?;
            let result = continuity::trim(&mut blocks, self.cursor.as_ref(), end);
            self.write(blocks).await?;
            if let Some(result) = result {
                return result;
            }
        }
    }

    /// The destination's last block, if no later one was asked for.
    fn finished_at(&self) -> Option<&Cursor> {
        self.cursor
            .as_ref()
            .filter(|cursor| self.export.to_slot.is_some_and(|end| cursor.slot >= end))
    }

    /// After a reset or a restore, the node has the same genesis but other blocks in the exported slots.
    async fn check_last_block(
        &self,
        last: &Cursor,
        updates: &mut Streaming<proto::SubscribeUpdate>,
    ) -> Result<(), ExportError> {
        let compared = async {
            loop {
                match self.arrived(updates).await.map(|blocks| blocks.into_iter().next()) {
                    Ok(None) => {}
                    Ok(Some(first)) if !first.block.is_same_block(last) => {
                        return Err(ExportError::OtherChain(last.slot));
                    }
                    // A node that has purged these slots has nothing that the destination could lack.
                    Ok(Some(_)) | Err(ExportError::Gone(_)) => return Ok(()),
                    Err(error) => return Err(error),
                }
            }
        };
        let Some(why) = &self.obstacle else {
            return compared.await;
        };
        let Ok(result) = tokio::time::timeout(CATCH_UP_GRACE, compared).await else {
            return Err(ExportError::Incomplete(why.clone()));
        };
        result
    }

    async fn subscribe(&mut self) -> Result<Streaming<proto::SubscribeUpdate>, ExportError> {
        let client = GeyserClient::connect(self.export.node.clone()).await;
        let client = client.map_err(|error| ExportError::Unavailable {
            what: NODE,
            why: explained(&error),
        })?;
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
        let from = self.choose_start(kept.get_ref().first_available(), newest)?;
        let whole = proto::SubscribeRequestFilterBlocks {
            include_accounts: Some(true),
            ..Default::default()
        };
        let request = proto::SubscribeRequest {
            blocks: [("export".to_owned(), whole)].into(),
            commitment,
            from_slot: Some(from),
            ..Default::default()
        };
        self.from = Some(from);
        Ok(client
            .subscribe(stream::iter([request]))
            .await
            .map_err(|status| self.failed(&status))?
            .into_inner())
    }

    /// The slot to subscribe from, on a node that has the finalized blocks from `oldest` to `newest`.
    fn choose_start(&mut self, oldest: u64, newest: u64) -> Result<u64, ExportError> {
        if let Some(end) = self
            .export
            .to_slot
            .filter(|end| self.cursor.is_none() && self.export.from_slot.is_none() && *end < oldest)
        {
            return Err(ExportError::Incomplete(format!(
                "the node's oldest block is in slot {oldest}; export from a node that keeps slot {end}"
            )));
        }

        let next = self.next().or(self.export.from_slot).unwrap_or(oldest);
        self.obstacle = None;
        if next > newest.saturating_add(1) {
            let advice = "if its chain was reset or restored, export into a new destination";
            tracing::warn!(from = next, newest, "waiting for the node to get there; {advice}");
            self.obstacle = Some(format!("the node has not finalized slot {}; {advice}", next - 1));
        }
        Ok(self.finished_at().map_or(next, |last| last.slot))
    }

    /// Compares genesis hashes. A destination without one gets it with the first block that continues its cursor.
    fn check_chain(&mut self, of_node: Option<String>) -> Result<(), ExportError> {
        self.genesis_hash = of_node;
        if let Some(Cursor {
            slot,
            genesis_hash: Some(destination),
            ..
        }) = &self.cursor
        {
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
            next = if bytes < BATCH_BYTES {
                updates.message().now_or_never()
            } else {
                None
            };
        }
        Ok(blocks)
    }

    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        let (mut cursor, mut done) = (self.cursor.clone(), self.done);
        for Rows {
            block,
            tables: [transactions, writes, _],
            ..
        } in &blocks
        {
            cursor = Some(block.clone());
            self.obstacle = None;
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
