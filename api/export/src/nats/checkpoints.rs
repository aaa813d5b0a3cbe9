//! Keeps the cursor in a second stream, for when the last message has been purged, has expired or has been consumed.
//!
//! A checkpoint is written before its batch. A purge preserves the stream's last sequence number, which then tells how much
//! of the batch arrived.

use super::{
    errors::{from_publish, unavailable},
    messages::Position,
};
use crate::{ExportError, rows::Cursor};
use async_nats::jetstream::{
    Context,
    stream::{Config, Stream},
};
use serde::{Deserialize, Serialize};

const STREAM: &str = "SUNDOG_CURSOR";
pub(super) const SUBJECT: &str = "sundog-cursor";
/// The server drops older ones. With two exporters, the newest may describe a batch that lost the race.
const CHECKPOINTS_MAX: i64 = 16;

/// A batch that is about to be published.
#[derive(Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub(super) start: Position,
    pub(super) start_sequence: u64,
    pub(super) end: Cursor,
    pub(super) end_sequence: u64,
}

impl Checkpoint {
    fn position_at(&self, sequence: u64) -> Option<Position> {
        if sequence == self.end_sequence {
            return Some(Position::after(self.end.clone()));
        }
        let sent = sequence
            .checked_sub(self.start_sequence)
            .filter(|_| sequence < self.end_sequence)?;
        Some(Position {
            sent: self.start.sent + sent as usize,
            ..self.start.clone()
        })
    }

    pub(super) async fn write(&self, context: &Context) -> Result<(), ExportError> {
        let body = serde_json::to_vec(self).expect("numbers and strings always encode");
        let failed = |error| from_publish(error, &Config::default());
        context
            .publish(SUBJECT, body.into())
            .await
            .map_err(failed)?
            .await
            .map(drop)
            .map_err(failed)
    }
}

/// A stream that is as durable as the stream of the rows.
pub(super) fn config(rows: &Config) -> Config {
    Config {
        name: STREAM.to_owned(),
        subjects: vec![SUBJECT.to_owned()],
        max_messages: CHECKPOINTS_MAX,
        max_bytes: CHECKPOINTS_MAX << 12,
        storage: rows.storage,
        num_replicas: rows.num_replicas,
        ..Config::default()
    }
}

/// Drops the checkpoints of a deleted stream, whose sequence numbers are about to be reused.
pub(super) async fn clear(stream: &Stream) -> Result<(), ExportError> {
    if stream.cached_info().state.messages > 0 {
        stream.purge().await.map_err(unavailable)?;
    }
    Ok(())
}

/// The position after the message with this sequence number, if the exporter published it.
pub(super) async fn find(stream: &Stream, sequence: u64) -> Result<Option<Position>, ExportError> {
    let state = &stream.cached_info().state;
    for number in (1..=state.last_sequence).rev().take(state.messages as usize) {
        let message = stream.get_raw_message(number).await.map_err(unavailable)?;
        let checkpoint = serde_json::from_slice::<Checkpoint>(&message.payload).ok();
        if let Some(position) = checkpoint.and_then(|checkpoint| checkpoint.position_at(sequence)) {
            return Ok(Some(position));
        }
    }
    Ok(None)
}
