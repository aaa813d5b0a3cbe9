//! NATS JetStream: a message for each row. The last message is the cursor.
//!
//! Each message names the sequence number that it must follow, so the server takes none twice and none after a gap.
//! Message ids would do that only for a few minutes.

mod checkpoints;
mod errors;
mod messages;

use crate::{
    ExportError,
    rows::{Rows, TABLES},
    sink::{Opened, Sink},
};
use async_nats::{
    ConnectOptions, Event, ServerAddr, ServerError,
    header::NATS_EXPECTED_LAST_SEQUENCE,
    jetstream::{
        self, Context,
        context::{CreateStreamErrorKind, PublishAckFuture},
        stream::{Config, RawMessageErrorKind, Stream},
    },
};
use checkpoints::Checkpoint;
use errors::{refused, unavailable};
use messages::{Position, messages};
use percent_encoding::percent_decode_str;
use std::collections::VecDeque;
use tokio::sync::watch;

const STREAM: &str = "SUNDOG";
/// Messages that wait for their acknowledgement. Then the oldest is waited for.
const UNACKNOWLEDGED_MAX: usize = 1_024;

struct Connection {
    context: Context,
    /// The last permissions violation. The server reports it out of band and never replies to the request.
    denied: watch::Receiver<String>,
}

impl Connection {
    async fn new(url: &str) -> Result<Self, ExportError> {
        // `async-nats` uses the default provider, and would panic without one. An error means that one is installed.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();

        let address: ServerAddr = url.parse().map_err(unavailable)?;
        let decode = |text: &str| {
            percent_decode_str(text)
                .decode_utf8()
                .map_or_else(|_| text.to_owned(), String::from)
        };
        let options = match (address.username().map(decode), address.password().map(decode)) {
            (Some(user), Some(password)) => ConnectOptions::with_user_and_password(user, password),
            (Some(token), None) => ConnectOptions::with_token(token),
            (None, _) => ConnectOptions::new(),
        };
        let (deny, denied) = watch::channel(String::new());
        let options = options.event_callback(move |event| {
            if let Event::ServerError(ServerError::Other(why)) = event
                && why.to_lowercase().contains("permissions violation")
            {
                deny.send_replace(why);
            }
            std::future::ready(())
        });
        // After a break the cursor must be read again, so the client need not keep trying.
        let client = options
            .max_reconnects(1)
            .connect(address)
            .await
            .map_err(errors::from_connect)?;
        Ok(Self {
            context: jetstream::new(client),
            denied,
        })
    }

    async fn unless_denied<T>(&self, work: impl Future<Output = Result<T, ExportError>>) -> Result<T, ExportError> {
        let mut denied = self.denied.clone();
        denied.mark_unchanged();
        tokio::select! {
            result = work => result,
            Ok(()) = denied.changed() => Err(refused(format!("{}; grant the user this subject", *denied.borrow()))),
        }
    }

    async fn stream(&self, config: Config) -> Result<Stream, ExportError> {
        let opened = async {
            self.context
                .get_or_create_stream(config)
                .await
                .map_err(|error| match error.kind() {
                    CreateStreamErrorKind::JetStream(cause) if cause.code() != 503 => refused(cause.to_string()),
                    _ => unavailable(error),
                })
        };
        self.unless_denied(opened).await
    }
}

/// An account that is limited to the stream of the rows exports without checkpoints.
fn optional<T>(result: Result<T, ExportError>) -> Result<Option<T>, ExportError> {
    if let Err(ExportError::Refused { why, .. }) = &result {
        tracing::warn!(
            why,
            "cannot publish to {}, so a purge will lose the cursor",
            checkpoints::SUBJECT
        );
        return Ok(None);
    }
    result.map(Some)
}

struct Nats {
    connection: Connection,
    config: Config,
    has_checkpoints: bool,
    /// The sequence number of the last message.
    sequence: u64,
    position: Position,
}

pub(crate) async fn open(url: &str) -> Result<Opened, ExportError> {
    let connection = Connection::new(url).await?;
    let config = Config {
        name: STREAM.to_owned(),
        subjects: vec!["sundog.>".to_owned()],
        ..Config::default()
    };
    let stream = connection.stream(config).await?;
    let config = stream.cached_info().config.clone();
    if !TABLES
        .iter()
        .all(|table| config.subjects.iter().any(|subject| covers(subject, table.name)))
    {
        return Err(refused(format!(
            "the stream {STREAM} does not cover every table; give it the subject sundog.>"
        )));
    }
    let checkpoints = optional(connection.stream(checkpoints::config(&config)).await)?;
    let position = connection
        .unless_denied(position(&stream, checkpoints.as_ref()))
        .await?;
    let cursor = position.as_ref().map(|position| position.cursor.clone());
    let nats = Nats {
        connection,
        config,
        has_checkpoints: checkpoints.is_some(),
        sequence: stream.cached_info().state.last_sequence,
        position: position.unwrap_or_default(),
    };
    Ok((Box::new(nats), cursor))
}

fn covers(subject: &str, table: &str) -> bool {
    matches!(subject.split_once('.'), Some(("sundog" | "*", last)) if [">", "*", table].contains(&last))
        || subject == ">"
}

async fn position(stream: &Stream, checkpoints: Option<&Stream>) -> Result<Option<Position>, ExportError> {
    let state = &stream.cached_info().state;
    if state.last_sequence == 0 {
        if let Some(checkpoints) = checkpoints {
            checkpoints::clear(checkpoints).await?;
        }
        return Ok(None);
    }
    let position = match (stream.get_raw_message(state.last_sequence).await, checkpoints) {
        (Ok(last), _) => Position::read(&last.headers),
        (Err(error), _) if error.kind() != RawMessageErrorKind::NoMessageFound => return Err(unavailable(error)),
        (Err(_), Some(checkpoints)) => checkpoints::find(checkpoints, state.last_sequence).await?,
        (Err(_), None) => None,
    };
    if position.is_none() {
        if state.messages > 0 {
            return Err(refused(format!(
                "the last message of the stream {STREAM} is gone, or not the exporter's; purge the stream"
            )));
        }
        tracing::warn!("the stream is empty and its cursor is lost; starting at --from-slot or the node's first block");
    }
    Ok(position)
}

#[yellowstone_grpc_proto::tonic::async_trait]
impl Sink for Nats {
    async fn oldest(&mut self) -> Option<(u64, u64)> {
        let stream = self.connection.context.get_stream(STREAM).await.ok()?;
        // Messages that were consumed or have expired still count as exported.
        if stream.cached_info().state.first_sequence > 1 {
            return None;
        }
        let message = stream.get_first_raw_message_by_subject("sundog.blocks", 1).await.ok()?;
        let row: serde_json::Value = serde_json::from_slice(&message.payload).ok()?;
        row["slot"].as_u64().zip(row["parent_slot"].as_u64())
    }

    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        let Some((first, last)) = blocks.first().zip(blocks.last()) else {
            return Ok(());
        };
        let start = Position {
            cursor: first.parent.clone(),
            ..self.position
        };
        let end = last.block.clone();
        let numbered = blocks.into_iter().enumerate();
        let mut batch: Vec<_> = numbered
            .flat_map(|(index, block)| messages(&block, start.legacy && index == 0))
            .collect();
        let skipped = batch.drain(..start.sent.min(batch.len())).len();
        self.position = Position {
            sent: start.sent - skipped,
            ..Position::after(end.clone())
        };
        let end_sequence = self.sequence + batch.len() as u64;
        let context = &self.connection.context;
        if self.has_checkpoints && !batch.is_empty() {
            let checkpoint = Checkpoint {
                start,
                start_sequence: self.sequence,
                end,
                end_sequence,
            };
            self.has_checkpoints = optional(self.connection.unless_denied(checkpoint.write(context)).await)?.is_some();
        }
        let failed = |error| errors::from_publish(error, &self.config);
        let publish = async {
            let mut waiting = VecDeque::<PublishAckFuture>::new();
            for (sequence, (subject, mut headers, body)) in (self.sequence..).zip(batch) {
                if waiting.len() == UNACKNOWLEDGED_MAX {
                    waiting.pop_front().expect("it is full").await.map_err(failed)?;
                }
                headers.insert(NATS_EXPECTED_LAST_SEQUENCE, sequence.to_string());
                waiting.push_back(
                    context
                        .publish_with_headers(subject, headers, body)
                        .await
                        .map_err(failed)?,
                );
            }
            for acknowledgement in waiting {
                acknowledgement.await.map_err(failed)?;
            }
            Ok(())
        };
        self.connection.unless_denied(publish).await?;
        self.sequence = end_sequence;
        Ok(())
    }
}
