//! How a node bears a chain with many accounts and blocks.

use super::fill::{OWNED, PROGRAM, address, fill};
use anyhow::ensure;
use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use solana_signer::Signer as _;
use std::time::Instant;
use sundog_client::Client;
use sundog_localnet::OwnLocalnet;
use sundog_os::usage::{disk_bytes, memory_bytes};
use sundog_storage::files;
use sundog_terminal::{say, say_json};
use sundog_types::{Pubkey, compact::CompactSort};

/// New accounts in a block.
const PER_BLOCK: u64 = 500;
/// The accounts of the smallest chain.
const ACCOUNTS_MIN: u64 = 10_000;
/// A page of history is as long as the list of the program's accounts. So answers have one size.
const ANSWERED: u64 = OWNED;
/// Calls of each method, of which the median counts.
const CALLS: u64 = 21;

/// Arguments of `sundog bench growth`.
#[derive(Args)]
pub(crate) struct GrowthArgs {
    /// Grow the chain in tenfold steps from 10,000 accounts up to this many. Ten million take a few minutes and 3 GB of
    /// disk.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(ACCOUNTS_MIN..=10_000_000))]
    accounts: u64,
}

/// The figures of one size.
#[derive(Serialize)]
struct Size {
    accounts: u64,
    blocks: u64,
    start_seconds: f64,
    memory_mb: Option<u64>,
    disk_mb: u64,
    get_account_info_ms: f64,
    get_program_accounts_ms: f64,
    get_signatures_for_address_ms: f64,
}

pub(crate) fn run(args: &GrowthArgs, json: bool) -> anyhow::Result<()> {
    let sizes = std::iter::successors(Some(ACCOUNTS_MIN), |size| Some(size * 10));
    let sizes = sizes.take_while(|size| *size <= args.accounts).map(measure);
    if json {
        say_json(&sizes.collect::<Result<Vec<_>, _>>()?);
        return Ok(());
    }
    say(
        "accounts  blocks  start s  memory MB  disk MB  getAccountInfo ms  getProgramAccounts ms  getSignaturesForAddress ms",
    );
    for size in sizes {
        let size = size?;
        let memory = size.memory_mb.map_or_else(|| "-".to_owned(), |mb| mb.to_string());
        say(format_args!(
            "{:8}  {:6}  {:7.1}  {memory:>9}  {:7}  {:17.2}  {:21.1}  {:26.1}",
            size.accounts,
            size.blocks,
            size.start_seconds,
            size.disk_mb,
            size.get_account_info_ms,
            size.get_program_accounts_ms,
            size.get_signatures_for_address_ms
        ));
    }
    Ok(())
}

fn measure(accounts: u64) -> anyhow::Result<Size> {
    let mut localnet = OwnLocalnet::new(None)?;
    let cluster = localnet.start(&["--validators", "1"])?;
    localnet.stop();
    let ledger = localnet.layout.dir.join(&cluster.nodes[0].ledger);
    let payer = files::read_keypair(&localnet.layout.dir.join(&cluster.faucet))?.pubkey();
    let blocks = accounts / PER_BLOCK;
    fill(&ledger, payer, blocks, PER_BLOCK)?;
    let started = Instant::now();
    let node = localnet.start(&[])?.nodes.remove(0);
    let (start_seconds, client) = (started.elapsed().as_secs_f64(), Client::new(&node.rpc));
    let median = |method: &str, address: &dyn Fn(u64) -> Pubkey| {
        let mut times = Vec::new();
        for call in 0..CALLS {
            let asked = Instant::now();
            let answer: Value = client.request(method, &json!([address(call).to_string()]))?;
            times.push(asked.elapsed());
            let is_whole = answer
                .as_array()
                .map_or(answer["value"].is_object(), |list| list.len() as u64 == ANSWERED);
            ensure!(
                is_whole,
                "{method} did not return the data that was written; please report this bug"
            );
        }
        times.compact_sort();
        Ok(times[times.len() / 2].as_secs_f64() * 1e3)
    };
    Ok(Size {
        get_account_info_ms: median("getAccountInfo", &|call| address(accounts / CALLS * call))?,
        get_program_accounts_ms: median("getProgramAccounts", &|_| PROGRAM)?,
        get_signatures_for_address_ms: median("getSignaturesForAddress", &|_| payer)?,
        memory_mb: node.pid.and_then(memory_bytes).map(|bytes| bytes / 1_000_000),
        disk_mb: disk_bytes(&ledger) / 1_000_000,
        accounts,
        blocks,
        start_seconds,
    })
}
