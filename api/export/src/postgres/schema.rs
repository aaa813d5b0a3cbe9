//! Creates the tables, and migrates those of an earlier release.

use crate::rows::{Kind, TABLES};
use tokio_postgres::{Client, Error};

/// What there is beside the tables.
const EXTRAS: &str = "
    CREATE INDEX ON sundog.transactions USING hash (signature);
    CREATE VIEW sundog.accounts AS SELECT * FROM (
        SELECT DISTINCT ON (address) * FROM sundog.account_writes ORDER BY address DESC, slot DESC
    ) newest WHERE lamports > 0;
    CREATE TABLE sundog.cursor (slot bigint, blockhash text, genesis_hash text);
    INSERT INTO sundog.cursor DEFAULT VALUES;";
const STATE: &str = "SELECT
    EXISTS (SELECT FROM pg_namespace WHERE nspname = 'sundog') AS has_schema,
    EXISTS (SELECT FROM pg_tables WHERE schemaname = 'sundog' AND tablename = 'cursor') AS has_tables,
    EXISTS (SELECT FROM information_schema.columns
        WHERE table_schema = 'sundog' AND table_name = 'cursor' AND column_name = 'genesis_hash') AS is_current,
    NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'sundog' AND tablename IN ('cursor', 'transactions')
        AND NOT pg_has_role(tableowner, 'USAGE')) AS is_owner";
/// Does to stored logs what [`super::without_nul`] does to new ones. JSON never holds a raw `chr(1)`.
const MIGRATION: &str = r"
    SET LOCAL statement_timeout = 0;
    UPDATE sundog.transactions
        SET logs = replace(replace(replace(logs::text, $$\\$$, chr(1)), $$\u0000$$, $$\\x00$$), chr(1), $$\\$$)::json
        WHERE strpos(logs::text, $$\u0000$$) > 0;
    ALTER TABLE sundog.cursor ADD COLUMN genesis_hash text;";

/// Returns whether the cursor has a column for the genesis hash.
pub(super) async fn prepare(client: &Client) -> Result<bool, Error> {
    // Of two exporters that start together, one makes the tables.
    client
        .batch_execute("BEGIN; SELECT pg_advisory_xact_lock(hashtext('sundog'))")
        .await?;
    let state = client.query_one(STATE, &[]).await?;
    let flag = |name: &str| state.try_get::<_, bool>(name);
    // Even with IF NOT EXISTS, this needs the CREATE privilege on the database.
    if !flag("has_schema")? {
        client.batch_execute("CREATE SCHEMA sundog").await?;
    }
    let mut is_current = true;
    if !flag("has_tables")? {
        client.batch_execute(&tables()).await?;
    } else if !flag("is_current")? {
        if flag("is_owner")? {
            tracing::info!("migrating the tables, which reads every transaction once");
            client.batch_execute(MIGRATION).await?;
        } else {
            tracing::warn!(
                "the genesis hash is not stored; run the export once as the owner of the tables to migrate them"
            );
            is_current = false;
        }
    }
    client.batch_execute("COMMIT").await?;
    Ok(is_current)
}

fn tables() -> String {
    let column = |(name, kind): &(&str, Kind)| {
        let kind = match kind {
            Kind::Number => "bigint",
            Kind::Amount => "numeric(20)",
            Kind::Flag => "boolean",
            Kind::Text => r#"text COLLATE "C""#,
            Kind::Json | Kind::Amounts => "json",
            Kind::Binary => "bytea",
        };
        format!("{name} {kind}, ")
    };
    let tables = TABLES.map(|table| {
        let columns: String = table.columns.iter().map(column).collect();
        format!(
            "CREATE TABLE sundog.{} ({columns}PRIMARY KEY ({}));",
            table.name, table.key
        )
    });
    tables.concat() + EXTRAS
}
