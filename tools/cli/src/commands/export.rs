//! `sundog export`.

use crate::query::asked::Asked;
use anyhow::ensure;
use clap::Args;
use sundog_client::host_of;
use sundog_export::{Destination, Export, ExportError, Exported};
use sundog_os::signals::Signals;
use sundog_terminal::{invocation::meant, say, say_json};

/// Arguments of `sundog export`.
#[derive(Args)]
#[command(
    after_help = "When restarted, the export resumes after the last slot in the destination.

Examples:
  sundog export postgres://indexer@localhost/chain
  sundog export 'host=db dbname=chain sslmode=verify-full'
  sundog export nats://localhost:4222 --grpc-url http://127.0.0.1:8903
  sundog export ./parquet --from-slot 100 --to-slot 500"
)]
#[command(mut_arg("url", |url| url.long("grpc-url").alias("url").help("Stream from the node at this gRPC URL instead")))]
pub(crate) struct ExportArgs {
    /// postgres://USER:PASSWORD@HOST/DATABASE or libpq settings, nats://HOST, or a directory for Parquet files.
    #[arg(env = "SUNDOG_EXPORT_TO", hide_env_values = true)]
    destination: String,
    /// Catches unquoted settings, which clap's own error would print.
    #[arg(hide = true)]
    unquoted: Vec<String>,
    /// The first slot to export to an empty destination. Default: the node's oldest block.
    #[arg(long, value_name = "SLOT")]
    from_slot: Option<u64>,
    /// Stop after this slot. Default: run until Ctrl-C.
    #[arg(long, value_name = "SLOT")]
    to_slot: Option<u64>,
    #[command(flatten)]
    asked: Asked,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(
    ExportArgs {
        destination,
        unquoted,
        from_slot,
        to_slot,
        asked,
        json,
    }: ExportArgs,
) -> anyhow::Result<()> {
    ensure!(
        unquoted.is_empty(),
        "the destination must be one argument; put it in quotes"
    );
    ensure!(
        to_slot.is_none() || from_slot <= to_slot,
        "--to-slot is before --from-slot; swap them"
    );
    // Not by clap, whose errors would repeat a password.
    let destination = match destination.parse()? {
        Destination::Directory(directory) => Destination::Directory(meant(&directory)),
        server => server,
    };
    sundog_shell::log_to_stderr("off,sundog_export=info");
    let export = Export {
        node: asked.url(|node| &node.grpc)?,
        destination,
        from_slot,
        to_slot,
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut signals = runtime.block_on(async { Signals::listen() })?;
    let node = host_of(&export.node).to_owned();
    let done = match runtime.block_on(export.run(Box::pin(signals.next()))) {
        Err(error @ ExportError::Unavailable { .. }) => {
            anyhow::bail!("cannot export from {node}: {error}")
        }
        done => done?,
    };
    let Exported {
        blocks,
        transactions,
        account_writes,
        slot,
    } = done;
    if json {
        say_json(&done);
    } else {
        let end = slot.map_or_else(|| "is empty".to_owned(), |slot| format!("ends at slot {slot}"));
        say(format_args!(
            "exported {blocks} blocks, {transactions} transactions, {account_writes} account writes; the destination {end}"
        ));
    }
    Ok(())
}
