//! How a node bears a chain with many accounts and blocks.
//!
//! The blocks are executed here and written straight into the ledger of a stopped node, without signatures and shreds:
//! at their own pace they would take hours. Then the node is started and asked as clients ask.

use super::execute::ticked;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer as _;
use solana_system_interface::instruction::{create_account, transfer};
use solana_transaction::versioned::VersionedTransaction;
use std::{path::Path, sync::Arc, time::Instant};
use sundog_cluster::OwnLocalnet;
use sundog_ledger::Ledger;
use sundog_node::{Tally, meta_of};
use sundog_os::{
    disk::{files, store::FjallStore},
    net::client::Client,
    usage::{disk_bytes, memory_bytes},
};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_terminal::{say, say_json};
use sundog_types::{
    Hash, Pubkey, Signature,
    store::{Batch, Store},
};

/// New accounts in a transaction, and in a block.
const PER_TRANSACTION: u64 = 10;
const PER_BLOCK: u64 = 500;
/// Blocks from one written root to the next.
const WRITE_EVERY: u64 = 20;
/// The accounts of the smallest chain.
const ACCOUNTS_MIN: u64 = PER_BLOCK * WRITE_EVERY;
/// The first accounts belong to a program, and as many lines of history are asked for. So answers have one size.
const ANSWERED: u64 = 1_000;
const PROGRAM: Pubkey = Pubkey::new_from_array([7; 32]);
/// Slots left out after the root: the node may have made blocks and cast votes there.
const GAP: u64 = 64;
/// Calls of each method, of which the median counts.
const CALLS: u64 = 21;

/// Arguments of `sundog bench growth`.
#[derive(Args)]
pub struct GrowthArgs {
    /// Grow tenfold from 10,000 accounts, up to this many. Ten million take some minutes and 3 GB of disk.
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

pub fn run(args: &GrowthArgs, json: bool) -> anyhow::Result<()> {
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
    fill(&ledger, payer, blocks)?;
    let started = Instant::now();
    let node = localnet.start(&[])?.nodes.remove(0);
    let (start_seconds, client) = (started.elapsed().as_secs_f64(), Client::new(&node.rpc));
    let median = |method: &str, address: &dyn Fn(u64) -> Pubkey| {
        let mut times = Vec::new();
        for call in 0..CALLS {
            let asked = Instant::now();
            let answer: Value = client.call(method, &json!([address(call).to_string()]))?;
            times.push(asked.elapsed());
            let is_whole = answer.as_array().map_or(answer["value"].is_object(), |list| list.len() as u64 == ANSWERED);
            ensure!(is_whole, "{method} does not find what was written; please report it");
        }
        times.sort_unstable();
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

/// Adds rooted blocks to a ledger, in place of all that is above its root.
fn fill(ledger: &Path, payer: Pubkey, blocks: u64) -> anyhow::Result<()> {
    let store: Arc<dyn Store> = Arc::new(FjallStore::open_left_to_system(ledger)?);
    let mut parent = Bank::restore(Arc::new(RootedAccounts::new(Arc::clone(&store))))?;
    let mut batch: Batch = Ledger::new(Arc::clone(&store)).purge_above(parent.slot(), usize::MAX)?;
    let first = parent.slot().saturating_add(GAP);
    for block in 0..blocks {
        let slot = first.saturating_add(block);
        let mut bank = Bank::child(&parent, slot, payer);
        let numbers = (block * PER_BLOCK..(block + 1) * PER_BLOCK).step_by(PER_TRANSACTION as usize);
        let executed =
            bank.execute(numbers.map(|first| paying(payer, first, parent.last_blockhash())).collect::<Vec<_>>());
        let rejected = executed.first_rejected().map(|(_, error)| error);
        let committed = bank.commit(executed);
        if let Some(error) = rejected.or_else(|| committed.iter().find_map(|each| each.meta.status.clone().err())) {
            bail!("the ledger cannot be filled: {error}; please report it");
        }
        sundog_ledger::put_transactions(&mut batch, slot, &committed);
        let mut bank = ticked(bank);
        bank.freeze();
        sundog_ledger::put_meta(&mut batch, slot, &meta_of(&bank, Tally::default()));
        sundog_ledger::set_root(&mut batch, slot, &[]);
        if (block + 1).is_multiple_of(WRITE_EVERY) {
            batch.writes.extend(bank.root_batch().writes);
            store.commit(&std::mem::take(&mut batch), true).context("the ledger cannot be filled")?;
            bank.squash();
            bank.written();
        }
        parent = Arc::new(bank);
    }
    Ok(())
}

/// A transaction that creates the accounts from number `first` on.
fn paying(payer: Pubkey, first: u64, blockhash: Hash) -> VersionedTransaction {
    let create = |number| match number < ANSWERED {
        true => create_account(&payer, &address(number), 2_000_000, 32, &PROGRAM),
        false => transfer(&payer, &address(number), 1_000_000),
    };
    let instructions: Vec<_> = (first..first + PER_TRANSACTION).map(create).collect();
    let message = Message::new_with_blockhash(&instructions, Some(&payer), &blockhash);
    let signature = Signature::try_from(address(!first).as_ref().repeat(2)).expect("64 bytes");
    let signatures = vec![signature; message.header.num_required_signatures.into()];
    VersionedTransaction { signatures, message: VersionedMessage::Legacy(message) }
}

fn address(number: u64) -> Pubkey {
    Pubkey::new_from_array(Sha256::digest(number.to_le_bytes()).into())
}
