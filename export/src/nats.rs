//! NATS JetStream: a message for each row. The last message is the cursor.
//!
//! Each message names the sequence number that it must follow, so the server takes none twice and none after a gap.
//! Message ids would do that only for a few minutes.

use crate::{
    ExportError,
    error::explained,
    rows::{Cell, Row, Rows, TABLES, Table},
    sink::{Cursor, Opened, Sink},
};
use async_nats::{
    ConnectOptions, HeaderMap, ServerAddr,
    header::NATS_EXPECTED_LAST_SEQUENCE,
    jetstream::{self, Context, context::PublishAckFuture, stream::Config},
};
use base64::{display::Base64Display, prelude::BASE64_STANDARD};
use bytes::Bytes;
use std::{collections::VecDeque, fmt::Write as _};

const STREAM: &str = "SUNDOG";
/// The header with the last whole block, and how many messages of the next have been sent with this one.
const CURSOR: &str = "Sundog-Cursor";
/// The header that numbers the pieces of a long row, and their length. Servers take 1 MiB by default.
const PIECE: &str = "Sundog-Piece";
const PIECE_BYTES: usize = 512 << 10;
/// Messages that wait for their acknowledgement. Then the oldest is waited for.
const UNACKNOWLEDGED_MAX: usize = 1_024;
const WHAT: &str = "NATS JetStream";

fn away(error: impl std::error::Error + 'static) -> ExportError {
    ExportError::Unavailable { what: WHAT, why: explained(&error) }
}

struct Nats {
    context: Context,
    /// That of the last message.
    sequence: u64,
    /// Messages of the next block that the stream has already.
    begun: usize,
}

pub(crate) async fn open(url: &str) -> Result<Opened, ExportError> {
    let address: ServerAddr = url.parse().map_err(away)?;
    let options = match (address.username().map(str::to_owned), address.password()) {
        (Some(user), Some(password)) => ConnectOptions::with_user_and_password(user, password.to_owned()),
        (Some(token), None) => ConnectOptions::with_token(token),
        (None, _) => ConnectOptions::new(),
    };
    // After a break the cursor must be read again, so the client need not keep trying.
    let context = jetstream::new(options.max_reconnects(1).connect(address).await.map_err(away)?);
    let config = Config { name: STREAM.to_owned(), subjects: vec!["sundog.>".to_owned()], ..Config::default() };
    let stream = context.get_or_create_stream(config).await.map_err(away)?;
    let (state, mut place) = (&stream.cached_info().state, None);
    if state.messages > 0 {
        let last = stream.get_raw_message(state.last_sequence).await.map_err(away)?;
        place = last.headers.get(CURSOR).and_then(|text| read_cursor(text.as_str()));
    }
    if state.last_sequence > 0 && place.is_none() {
        let why = format!("the last message of the stream {STREAM} is gone, or not the exporter's; delete the stream");
        return Err(ExportError::Refused { what: WHAT, why });
    }
    let (cursor, begun) = place.unzip();
    Ok((Box::new(Nats { context, sequence: state.last_sequence, begun: begun.unwrap_or(0) }), cursor))
}

fn read_cursor(text: &str) -> Option<(Cursor, usize)> {
    let [slot, blockhash, begun] = text.split(' ').collect::<Vec<_>>()[..] else { return None };
    Some((Cursor { slot: slot.parse().ok()?, blockhash: blockhash.to_owned() }, begun.parse().ok()?))
}

#[yellowstone_grpc_proto::tonic::async_trait]
impl Sink for Nats {
    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        let mut waiting = VecDeque::<PublishAckFuture>::new();
        for block in blocks {
            for (subject, mut headers, body) in messages(&block).into_iter().skip(std::mem::take(&mut self.begun)) {
                if waiting.len() == UNACKNOWLEDGED_MAX {
                    waiting.pop_front().expect("it is full").await.map_err(away)?;
                }
                headers.insert(NATS_EXPECTED_LAST_SEQUENCE, self.sequence.to_string());
                waiting.push_back(self.context.publish_with_headers(subject, headers, body).await.map_err(away)?);
                self.sequence += 1;
            }
        }
        for acknowledgement in waiting {
            acknowledgement.await.map_err(away)?;
        }
        Ok(())
    }
}

fn messages(block: &Rows) -> Vec<(String, HeaderMap, Bytes)> {
    let mut messages = Vec::new();
    for (table, rows) in TABLES.iter().zip(&block.tables) {
        for body in rows.iter().map(|row| Bytes::from(json(table, row))) {
            let pieces = body.len().div_ceil(PIECE_BYTES);
            for (number, piece) in (1..).zip(body.chunks(PIECE_BYTES)) {
                let mut headers = HeaderMap::new();
                headers
                    .insert(CURSOR, format!("{} {} {}", block.parent.slot, block.parent.blockhash, messages.len() + 1));
                if pieces > 1 {
                    headers.insert(PIECE, format!("{number}/{pieces}"));
                }
                messages.push((format!("sundog.{}", table.name), headers, body.slice_ref(piece)));
            }
        }
    }
    if let Some((_, headers, _)) = messages.last_mut() {
        headers.insert(CURSOR, format!("{} {} 0", block.block.slot, block.block.blockhash));
    }
    messages
}

fn json(table: &Table, row: &Row) -> String {
    let mut text = String::new();
    for ((name, _), cell) in table.columns.iter().zip(row) {
        text.extend([if text.is_empty() { "{\"" } else { ",\"" }, name, "\":"]);
        let _infallible = match cell {
            Cell::Null => text.write_str("null"),
            Cell::Number(number) => write!(text, "{number}"),
            Cell::Flag(flag) => write!(text, "{flag}"),
            Cell::Text(words) => write!(text, "{}", serde_json::Value::from(words.as_str())),
            Cell::Json(value) => text.write_str(value),
            Cell::Binary(bytes) => write!(text, "\"{}\"", Base64Display::new(bytes, &BASE64_STANDARD)),
        };
    }
    text + "}"
}

#[cfg(test)]
mod tests {
    use super::*;
    use yellowstone_grpc_proto::prelude::{SubscribeUpdateAccountInfo, SubscribeUpdateBlock};

    #[test]
    fn a_long_row_goes_in_pieces_and_each_message_says_where_to_go_on() {
        let accounts = vec![SubscribeUpdateAccountInfo { data: vec![1; 600_000].into(), ..Default::default() }];
        let all =
            messages(&Rows::new(SubscribeUpdateBlock { slot: 9, parent_slot: 7, accounts, ..Default::default() }));
        let header = |name: &str| {
            all.iter().map(|(_, headers, _)| headers.get(name).map_or("", |text| text.as_str())).collect::<Vec<_>>()
        };
        assert_eq!(header(PIECE), ["1/2", "2/2", ""]);
        let places = header(CURSOR).into_iter().filter_map(read_cursor).map(|(cursor, begun)| (cursor.slot, begun));
        assert_eq!(places.collect::<Vec<_>>(), [(7, 1), (7, 2), (9, 0)]);
        let row: serde_json::Value = serde_json::from_slice(&[&all[0].2[..], &all[1].2].concat()).expect("JSON");
        assert_eq!(row["data"].as_str().map(str::len), Some(800_000));
    }
}
