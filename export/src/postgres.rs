//! PostgreSQL: rows by `COPY`, and the cursor in the same transaction.

use crate::{
    ExportError,
    error::explained,
    rows::{Cell, Kind, Row, Rows, TABLES},
    sink::{Cursor, Opened, Sink},
};
use bytes::Bytes;
use futures_util::SinkExt as _;
use std::{fmt::Write as _, pin::pin};
use tokio_postgres::{Client, NoTls};

/// What there is beside the tables.
const EXTRAS: &str = "
    CREATE INDEX ON sundog.transactions USING hash (signature);
    CREATE VIEW sundog.accounts AS SELECT * FROM (
        SELECT DISTINCT ON (address) * FROM sundog.account_writes ORDER BY address DESC, slot DESC
    ) newest WHERE lamports > 0;
    CREATE TABLE sundog.cursor (slot bigint, blockhash text);
    INSERT INTO sundog.cursor VALUES (NULL, NULL);";
/// The classes of errors that waiting does not mend: data, constraints, authorisation, database, schema, permission.
const LASTING: [&str; 6] = ["22", "23", "28", "3D", "3F", "42"];
const WHAT: &str = "PostgreSQL";

impl From<tokio_postgres::Error> for ExportError {
    fn from(error: tokio_postgres::Error) -> Self {
        let (what, why) = (WHAT, explained(&error));
        let lasts = error.code().is_some_and(|code| LASTING.iter().any(|class| code.code().starts_with(class)));
        if lasts { Self::Refused { what, why } } else { Self::Unavailable { what, why } }
    }
}

struct Postgres {
    client: Client,
    slot: Option<i64>,
}

pub(crate) async fn open(url: &str) -> Result<Opened, ExportError> {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(connection);
    // Of two exporters that start together, one makes the tables.
    client.batch_execute("BEGIN; SELECT pg_advisory_xact_lock(hashtext('sundog'))").await?;
    if client
        .query_one("SELECT count(*) = 0 FROM pg_tables WHERE (schemaname, tablename) = ('sundog', 'cursor')", &[])
        .await?
        .try_get(0)?
    {
        client.batch_execute(&schema()).await?;
    }
    client.batch_execute("COMMIT").await?;
    let row = client.query_one("SELECT slot, blockhash FROM sundog.cursor", &[]).await?;
    let slot: Option<i64> = row.try_get(0)?;
    let cursor = slot.zip(row.try_get(1)?).map(|(slot, blockhash)| Cursor { slot: slot as u64, blockhash });
    Ok((Box::new(Postgres { client, slot }), cursor))
}

fn schema() -> String {
    let column = |(name, kind): &(&str, Kind)| {
        let kind = match kind {
            Kind::Number => "bigint",
            Kind::Amount => "numeric(20)",
            Kind::Flag => "boolean",
            Kind::Text => r#"text COLLATE "C""#,
            // Programs may log a zero byte, which `jsonb` refuses.
            Kind::Json => "json",
            Kind::Binary => "bytea",
        };
        format!("{name} {kind}, ")
    };
    let tables = TABLES.map(|table| {
        let columns: String = table.columns.iter().map(column).collect();
        format!("CREATE TABLE sundog.{} ({columns}PRIMARY KEY ({}));", table.name, table.key)
    });
    format!("CREATE SCHEMA IF NOT EXISTS sundog; {} {EXTRAS}", tables.concat())
}

#[yellowstone_grpc_proto::tonic::async_trait]
impl Sink for Postgres {
    async fn write(&mut self, blocks: Vec<Rows>) -> Result<(), ExportError> {
        let Some(Rows { block: last, .. }) = blocks.last() else { return Ok(()) };
        let (transaction, slot) = (self.client.transaction().await?, last.slot as i64);
        // First, so that of two exporters one waits here, and then finds that the cursor has moved.
        let advance = "UPDATE sundog.cursor SET slot = $1, blockhash = $2 WHERE slot IS NOT DISTINCT FROM $3";
        if transaction.execute(advance, &[&slot, &last.blockhash, &self.slot]).await? != 1 {
            return Err(ExportError::Unavailable {
                what: WHAT,
                why: "another exporter has moved the cursor".to_owned(),
            });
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
                Cell::Text(words) | Cell::Json(words) => write!(text, "\"{}\"", words.replace('"', "\"\"")),
                Cell::Binary(bytes) => write!(text, "\\x{}", hex(bytes)),
            };
            text.push(if place < row.len() { ',' } else { '\n' });
        }
    }
    text
}

fn hex(bytes: &[u8]) -> String {
    let digit = |half: u8| b"0123456789abcdef"[usize::from(half)];
    let pairs: Vec<[u8; 2]> = bytes.iter().map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect();
    String::from_utf8(pairs.into_flattened()).expect("digits")
}

#[cfg(test)]
mod tests {
    use super::*;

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
