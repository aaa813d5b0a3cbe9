//! How long a node takes to join an old cluster among bad peers.

use super::fill::{PER_TRANSACTION, address, fill};
use anyhow::{Context as _, ensure};
use clap::{Args, value_parser};
use serde::Serialize;
use solana_signer::Signer as _;
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_console::cluster::Cluster;
use sundog_localnet::OwnLocalnet;
use sundog_os::{
    kernel::process::{self, Signal},
    usage::memory_bytes,
};
use sundog_rpc::Commitment;
use sundog_storage::{files, ledger_files::renew::renew};
use sundog_terminal::{say, say_json, tell};
use sundog_types::compact::CompactCollect;

const PATIENCE: Duration = Duration::from_secs(600);

/// Arguments of `sundog bench join`.
#[derive(Args)]
pub(crate) struct JoinArgs {
    /// Number of accounts in the cluster; at least ten per slot.
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u64).range(..=10_000_000))]
    accounts: u64,
    /// Age of the cluster, in slots.
    #[arg(long, default_value_t = 50_000, value_parser = value_parser!(u64).range(2_000..=1_000_000))]
    slots: u64,
}

/// The figures of one newcomer.
#[derive(Serialize)]
struct Joined {
    peers: &'static str,
    /// From its start until it has the state, and until it confirms what the cluster does.
    state_seconds: f64,
    caught_up_seconds: f64,
    fetched_mb: f64,
    memory_mb: Option<u64>,
    /// Peers that it left out, and those of them that it found lying.
    left_out: usize,
    liars: usize,
}

pub(crate) fn run(args: &JoinArgs, json: bool) -> anyhow::Result<()> {
    let mut localnet = OwnLocalnet::new(None)?;
    localnet.start(&[])?;
    localnet.stop();
    let ledgers = [0, 1, 2].map(|node| localnet.layout.of_node(node, "ledger"));
    let per_block = args
        .accounts
        .div_ceil(args.slots)
        .max(1)
        .next_multiple_of(PER_TRANSACTION);
    tell(format_args!(
        "building {} blocks with {} accounts",
        args.slots,
        args.slots * per_block
    ));
    fill(
        &ledgers[0],
        files::read_keypair(&localnet.layout.faucet())?.pubkey(),
        args.slots,
        per_block,
    )?;
    ledgers[1..]
        .iter()
        .try_for_each(|ledger| renew(ledger, Some(&ledgers[0])).map(drop))?;
    let cluster = localnet.start(&["--faults"])?;
    tell("waiting for the three nodes to serve a root (about 250 slots)");
    until(|| localnet.layout.roots().len() >= 3)?;
    localnet.order(&["forge", "1"])?;
    let first = join(&localnet, 3, "1 honest, 1 malicious, 1 dies", cluster.nodes[2].pid)?;
    localnet.order(&["forge", "0"])?;
    let both = [first, join(&localnet, 4, "first new node, 2 malicious", None)?];
    if json {
        say_json(&both);
        return Ok(());
    }
    say("peers                           state s  caught up s  fetched MB  memory MB  excluded  malicious");
    for Joined {
        peers,
        state_seconds: state,
        caught_up_seconds: all,
        fetched_mb,
        memory_mb,
        left_out,
        liars,
    } in both
    {
        let memory = memory_mb.map_or_else(|| "-".to_owned(), |mb| mb.to_string());
        say(format_args!(
            "{peers:30}  {state:7.1}  {all:11.1}  {fetched_mb:10.1}  {memory:>9}  {left_out:8}  {liars:9}"
        ));
    }
    Ok(())
}

fn until(mut holds: impl FnMut() -> bool) -> anyhow::Result<()> {
    let began = Instant::now();
    while !holds() {
        ensure!(
            began.elapsed() < PATIENCE,
            "no progress for ten minutes; please report this bug"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Adds a node, and kills the process `victim` as soon as parts are being fetched.
fn join(localnet: &OwnLocalnet, node: usize, peers: &'static str, victim: Option<u32>) -> anyhow::Result<Joined> {
    const PROVEN: &str = "starting from a proven state";
    let log = || std::fs::read_to_string(localnet.layout.of_node(node, "validator.log")).unwrap_or_default();
    let began = Instant::now();
    let state_seconds = std::thread::scope(|threads| {
        let adding = threads.spawn(|| localnet.order(&["add"]));
        until(|| log().contains("fetching the state") || adding.is_finished())?;
        // The localnet takes no other order meanwhile.
        victim.map(|pid| process::signal(pid, Signal::KILL)).transpose()?;
        until(|| log().contains(PROVEN) || adding.is_finished())?;
        let seconds = began.elapsed().as_secs_f64();
        adding.join().expect("it does not panic").map(|()| seconds)
    })?;
    let nodes = Cluster::read(&localnet.layout.cluster())?.nodes;
    let [old, new] = [0, node].map(|node| Client::new(&nodes[node].rpc));
    until(|| {
        old.ledger_slot(Commitment::Confirmed)
            .is_ok_and(|theirs| new.ledger_slot(Commitment::Confirmed).is_ok_and(|ours| ours >= theirs))
    })?;
    let (caught_up_seconds, log) = (began.elapsed().as_secs_f64(), log());
    let some = Vec::from_iter((0..100).map(|number| address(number * 199)));
    ensure!(
        new.accounts(&some, Commitment::Finalized)? == old.accounts(&some, Commitment::Finalized)?,
        "the new node's accounts differ from the cluster's; please report this bug"
    );
    let values = |words: &str, field: &str| -> BTreeSet<&str> {
        log.lines()
            .filter(|line| line.contains(words))
            .filter_map(|line| line.split_once(field)?.1.split(' ').next())
            .collect_set()
    };
    let bytes: f64 = values(PROVEN, "bytes=")
        .first()
        .context("the new node did not fetch any state")?
        .parse()?;
    let memory_mb = nodes[node].pid.and_then(memory_bytes).map(|bytes| bytes / 1_000_000);
    let [left_out, liars] = ["dropped a peer", "sent invalid data"].map(|words| values(words, "peer=").len());
    Ok(Joined {
        peers,
        state_seconds,
        caught_up_seconds,
        fetched_mb: bytes / 1e6,
        memory_mb,
        left_out,
        liars,
    })
}
