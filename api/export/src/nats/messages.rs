//! A block as NATS messages, each with the export's position in its headers.

use crate::rows::{Cell, Cursor, Kind, Row, Rows, TABLES, Table};
use async_nats::HeaderMap;
use base64::{display::Base64Display, prelude::BASE64_STANDARD};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

/// The header with the last whole block, and how many messages of the next have been sent with this one.
const CURSOR: &str = "Sundog-Cursor";
const GENESIS: &str = "Sundog-Genesis";
/// Marks rows that have the `_text` fields.
const FORMAT: &str = "Sundog-Format";
/// The header that numbers the pieces of a long row, and their length. Servers take 1 MiB by default.
const PIECE: &str = "Sundog-Piece";
const PIECE_BYTES: usize = 512 << 10;

/// Where a stream ends.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) cursor: Cursor,
    /// Messages after the cursor that are already published.
    pub(super) sent: usize,
    /// The next block was begun without `_text` fields. It must end that way, or the pieces of a row might not fit.
    pub(super) legacy: bool,
}

impl Position {
    pub(super) const fn after(cursor: Cursor) -> Self {
        Self {
            cursor,
            sent: 0,
            legacy: false,
        }
    }

    pub(super) fn read(headers: &HeaderMap) -> Option<Self> {
        let [slot, blockhash, sent] = headers.get(CURSOR)?.as_str().split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let genesis_hash = headers.get(GENESIS).map(ToString::to_string);
        let cursor = Cursor {
            slot: slot.parse().ok()?,
            blockhash: blockhash.to_owned(),
            genesis_hash,
        };
        let sent = sent.parse().ok()?;
        Some(Self {
            cursor,
            sent,
            legacy: sent > 0 && headers.get(FORMAT).is_none(),
        })
    }
}

pub(super) fn messages(block: &Rows, legacy: bool) -> Vec<(String, HeaderMap, Bytes)> {
    let mut messages = Vec::new();
    for (table, rows) in TABLES.iter().zip(&block.tables) {
        for body in rows.iter().map(|row| Bytes::from(json(table, row, legacy))) {
            let pieces = body.len().div_ceil(PIECE_BYTES);
            for (number, piece) in (1..).zip(body.chunks(PIECE_BYTES)) {
                let mut headers = HeaderMap::new();
                headers.insert(
                    CURSOR,
                    format!(
                        "{} {} {}",
                        block.parent.slot,
                        block.parent.blockhash,
                        messages.len() + 1
                    ),
                );
                if let Some(genesis_hash) = &block.block.genesis_hash {
                    headers.insert(GENESIS, genesis_hash.as_str());
                }
                if !legacy {
                    headers.insert(FORMAT, "2");
                }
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

fn json(table: &Table, row: &Row, legacy: bool) -> String {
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
    if !legacy {
        text.extend(
            table
                .columns
                .iter()
                .zip(row)
                .filter_map(|((name, kind), cell)| text_field(name, *kind, cell)),
        );
    }
    text + "}"
}

/// Repeats an amount as a string, because JavaScript rounds integers above 2^53.
fn text_field(name: &str, kind: Kind, cell: &Cell) -> Option<String> {
    let value: serde_json::Value = match (kind, cell) {
        (Kind::Amount, Cell::Number(amount)) => amount.to_string().into(),
        (Kind::Amounts, Cell::Json(list)) => list.trim_matches(['[', ']']).split_terminator(',').collect(),
        _ => return None,
    };
    Some(format!(",\"{name}_text\":{value}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use yellowstone_grpc_proto::prelude::{SubscribeUpdateAccountInfo, SubscribeUpdateBlock};

    #[test]
    fn a_long_row_goes_in_pieces_and_each_message_says_where_to_go_on() {
        let accounts = vec![SubscribeUpdateAccountInfo {
            data: vec![1; 600_000].into(),
            ..Default::default()
        }];
        let all = messages(
            &Rows::new(SubscribeUpdateBlock {
                slot: 9,
                parent_slot: 7,
                accounts,
                ..Default::default()
            }),
            false,
        );
        let header = |name: &str| {
            all.iter()
                .map(|(_, headers, _)| headers.get(name).map_or("", |text| text.as_str()))
                .collect::<Vec<_>>()
        };
        assert_eq!(header(PIECE), ["1/2", "2/2", ""]);
        let places = all
            .iter()
            .filter_map(|(_, headers, _)| Position::read(headers))
            .map(|at| (at.cursor.slot, at.sent));
        assert_eq!(places.collect::<Vec<_>>(), [(7, 1), (7, 2), (9, 0)]);
        let row: serde_json::Value = serde_json::from_slice(&[&all[0].2[..], &all[1].2].concat()).expect("JSON");
        assert_eq!(row["data"].as_str().map(str::len), Some(800_000));
    }
}
