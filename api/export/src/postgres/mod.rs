//! PostgreSQL: rows by `COPY`, and the cursor in the same transaction.

mod connect;
pub(crate) mod conninfo;
mod schema;
mod settings;
mod tls;
mod verifier;

use crate::{
    ExportError,
    error::{explained, within},
    rows::{Cell, Cursor, Row, Rows, TABLES},
    sink::{Opened, Sink},
};
use bytes::Bytes;
use futures_util::SinkExt as _;
use std::{fmt::Write as _, pin::pin};
use tokio_postgres::Client;

/// The classes of errors that waiting does not mend: data, constraints, authorisation, database, schema, permission.
const LASTING: [&str; 6] = ["22", "23", "28", "3D", "3F", "42"];
const WHAT: &str = "PostgreSQL";

impl From<tokio_postgres::Error> for ExportError {
    fn from(error: tokio_postgres::Error) -> Self {
        let (what, why) = (WHAT, explained(&error));
        // tokio-postgres does not expose the kind of an error.
        if why.contains("UnsupportedCertVersion") {
            let why = "its certificate is X.509 v1; issue it again with a subjectAltName".to_owned();
            return Self::Refused { what, why };
        }
        if why.contains("invalid peer certificate") {
            return Self::Refused {
                what,
                why: why + "; check sslrootcert, and that the server's certificate names this host",
            };
        }
        if why.contains("password missing") {
            return Self::Refused {
                what,
                why: "a password is required; set PGPASSWORD, or add it to ~/.pgpass".to_owned(),
            };
        }
        let lasts = error
            .code()
            .is_some_and(|code| LASTING.iter().any(|class| code.code().starts_with(class)));
        if lasts {
            Self::Refused { what, why }
        } else {
            Self::Unavailable { what, why }
        }
    }
}

struct Postgres {
    client: Client,
    slot: Option<i64>,
    /// The next write has to store the genesis hash.
    lacks_genesis: bool,
}

pub(crate) async fn open(url: &str) -> Result<Opened, ExportError> {
    let client = within(WHAT, connect::connect(url)).await??;
    // This has no time limit, or a large export could never be migrated.
    let stores_genesis = schema::prepare(&client).await?;
    let row = within(WHAT, client.query_one("SELECT * FROM sundog.cursor", &[])).await??;
    let slot: Option<i64> = row.try_get("slot")?;
    let genesis_hash = if stores_genesis {
        row.try_get("genesis_hash")?
    } else {
        None
    };
    let lacks_genesis = stores_genesis && (genesis_hash.is_none() || slot.is_none());
    let cursor = slot.zip(row.try_get("blockhash")?).map(|(slot, blockhash)| Cursor {
        slot: slot as u64,
        blockhash,
        genesis_hash,
    });
    Ok((
        Box::new(Postgres {
            client,
            slot,
            lacks_genesis,
        }),
        cursor,
    ))
}

#[yellowstone_grpc_proto::tonic::async_trait]
impl Sink for Postgres {
    async fn oldest(&mut self) -> Option<(u64, u64)> {
        let query = "SELECT slot, parent_slot FROM sundog.blocks ORDER BY slot LIMIT 1";
        let row = self.client.query_one(query, &[]).await.ok()?;
        let number = |column| row.try_get::<_, i64>(column).ok().map(i64::cast_unsigned);
        number("slot").zip(number("parent_slot"))
    }

    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        let Some(Rows { block: last, .. }) = blocks.last() else {
            return Ok(());
        };
        let (transaction, slot) = (self.client.transaction().await?, last.slot as i64);
        // First, so that of two exporters one waits here, and then finds that the cursor has moved.
        let advance = "UPDATE sundog.cursor SET slot = $1, blockhash = $2 WHERE slot IS NOT DISTINCT FROM $3";
        if transaction
            .execute(advance, &[&slot, &last.blockhash, &self.slot])
            .await?
            != 1
        {
            return Err(ExportError::Unavailable {
                what: WHAT,
                why: "another exporter has moved the cursor".to_owned(),
            });
        }
        if self.lacks_genesis {
            transaction
                .execute("UPDATE sundog.cursor SET genesis_hash = $1", &[&last.genesis_hash])
                .await?;
        }
        for (number, table) in TABLES.iter().enumerate() {
            let columns: Vec<&str> = table.columns.iter().map(|(name, _)| *name).collect();
            let statement = format!("COPY sundog.{} ({}) FROM STDIN CSV", table.name, columns.join(", "));
            let mut copy = pin!(transaction.copy_in(&statement).await?);
            for block in &blocks {
                copy.send(Bytes::from(csv(&block.tables[number]))).await?;
            }
            copy.finish().await?;
        }
        transaction.commit().await?;
        self.slot = Some(slot);
        self.lacks_genesis = false;
        Ok(())
    }
}

fn csv(rows: &[Row]) -> String {
    let mut text = String::new();
    for row in rows {
        for (place, cell) in (1..).zip(row) {
            let _infallible = match cell {
                Cell::Null => Ok(()),
                Cell::Number(number) => write!(text, "{number}"),
                Cell::Flag(flag) => write!(text, "{flag}"),
                Cell::Json(json) => write!(text, "\"{}\"", without_nul(json).replace('"', "\"\"")),
                Cell::Text(words) => write!(text, "\"{}\"", words.replace('"', "\"\"")),
                Cell::Binary(bytes) => write!(text, "\\x{}", hex::encode(bytes)),
            };
            text.push(if place < row.len() { ',' } else { '\n' });
        }
    }
    text
}

/// Spells NUL as the four characters `\x00`, which every database encoding has. A `json` column accepts `\u0000`, but
/// then every query that looks inside the value fails.
fn without_nul(json: &str) -> String {
    json.split(r"\\")
        .map(|part| part.replace(r"\u0000", r"\\x00"))
        .collect::<Vec<_>>()
        .join(r"\\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nul_in_a_log_is_spelled_out_and_text_that_looks_like_one_is_kept() {
        let row = |logs: [&str; 3]| csv(&[vec![Cell::Json(serde_json::json!(logs).to_string())]]);
        let written = row(["a\0\0", "\\\0", r"\u0000"]);
        assert_eq!(written.trim_end(), r#""[""a\\x00\\x00"",""\\\\x00"",""\\u0000""]""#);
    }

    #[test]
    fn text_stays_text_and_empty_is_not_null() {
        let row = vec![
            Cell::Null,
            Cell::Text(String::new()),
            Cell::Json(r#"["a,\"b"]"#.into()),
            Cell::Binary(vec![0, 171].into()),
        ];
        assert_eq!(csv(&[row]), r#","","[""a,\""b""]",\x00ab"#.to_owned() + "\n");
    }
}
