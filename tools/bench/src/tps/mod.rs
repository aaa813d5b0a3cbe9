//! A cluster's transactions per second, as its clients see them: counted when confirmed.

pub(crate) mod accounts;
#[cfg(test)]
mod allocation_tests;
mod budgeted;
mod carrier;
mod confirmations;
mod heavy;
mod knee;
pub(crate) mod latencies;
pub(crate) mod load;
mod memory;
mod minutes;
mod nodes;
mod report;
mod sender;
mod setup;
pub(crate) mod swap;
mod tip;

use crate::yardstick::Yardstick;
use carrier::{Batch, Carrier};
use clap::{Args, value_parser};
use confirmations::Confirmations;
use heavy::Limit;
use load::{Load, Users};
use memory::PeakMemory;
use minutes::Minutes;
use nodes::Reading;
use report::{By, Report};
use sender::{Sender, Taken};
use serde_json::json;
use solana_signer::Signer as _;
use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode},
};
use sundog_localnet::OwnLocalnet;
use sundog_rpc::Commitment;
use sundog_storage::files;
use sundog_terminal::{say, say_json};
use sundog_types::compact::CompactCollect;
use tip::Tip;

/// How long to wait for confirmations after the last transaction if no node answers for the transactions.
const DRAIN: Duration = Duration::from_secs(20);
/// The longest wait for them if a node accepted the transactions: it says until when each can land.
const DRAIN_TAKEN: Duration = Duration::from_secs(600);
/// How often to ask whether a new block is confirmed.
const ASK_EVERY: Duration = Duration::from_millis(20);
/// How often to ask for the leaders if none is.
const REFRESH: Duration = Duration::from_millis(500);
/// Batches that were sent and are not followed yet, some seconds' worth. When full, the sender waits.
const UNFOLLOWED_MAX: usize = 16_384;

/// The longest run.
const SECONDS_MAX: u64 = 3_600;

/// Arguments of `sundog bench tps`.
#[derive(Args)]
pub(crate) struct TpsArgs {
    /// JSON-RPC URL of a running cluster. Default: start a localnet and stop it afterward.
    #[arg(long, requires = "faucet")]
    url: Option<String>,
    /// Keypair file of a funded account. If it belongs to a localnet, the report includes the nodes' per-stage timings.
    #[arg(long, value_name = "FILE")]
    faucet: Option<PathBuf>,
    /// How to send transactions.
    #[arg(long, value_enum, default_value_t)]
    by: By,
    /// What the transactions do.
    #[arg(long, value_enum, default_value_t)]
    load: Load,
    /// Number of fee payers, used in rotation. A node verifies signatures faster for keys that it sees often.
    /// Default: 16, or 256 with --load heavy, or 10,000 with --load realistic.
    #[arg(long, value_parser = value_parser!(u32).range(1..=100_000))]
    payers: Option<u32>,
    /// Start the localnet with short slots.
    #[arg(long, conflicts_with = "url")]
    fast: bool,
    /// Transactions to send per second.
    #[arg(long, default_value_t = 500, value_parser = value_parser!(u32).range(1..=i64::from(knee::RATE_MAX)))]
    rate: u32,
    /// How long to send transactions, in seconds. Each whole minute gets its own line.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..=SECONDS_MAX))]
    seconds: u64,
    /// Raise the rate from --rate until latency or losses are too high, print that rate, then try twice as much.
    #[arg(long)]
    find: bool,
    /// With --find, search this many times and report the median.
    #[arg(long, default_value_t = 1, requires = "find", value_parser = value_parser!(u8).range(1..=9))]
    searches: u8,
    /// With --find, confirm the knee by holding it this long, and lower it until it lasts. 0 skips that.
    #[arg(long, value_name = "SECONDS", default_value_t = 120, requires = "find")]
    #[arg(value_parser = value_parser!(u64).range(..=SECONDS_MAX))]
    hold: u64,
    /// Start the localnet under Alpenglow.
    #[arg(long, conflicts_with = "url")]
    alpenglow: bool,
    /// Number of validators in the localnet.
    #[arg(long, value_name = "N", default_value_t = 3, conflicts_with = "url", value_parser = value_parser!(u8).range(1..))]
    validators: u8,
}

pub(crate) fn run(args: &TpsArgs, json: bool) -> anyhow::Result<()> {
    // This comes first, so that the localnet takes no CPU time from it.
    let limit = (args.load == Load::Heavy).then(Limit::measure).transpose()?;
    if let (Some(url), Some(faucet)) = (&args.url, &args.faucet) {
        return measure(args, url, faucet, limit, json);
    }
    let mut localnet = OwnLocalnet::new(None)?;
    let validators = format!("--validators={}", args.validators);
    let flags = [
        Some(validators.as_str()),
        args.fast.then_some("--fast"),
        args.alpenglow.then_some("--alpenglow"),
    ];
    let cluster = localnet.start(&flags.into_iter().flatten().collect::<Vec<_>>())?;
    measure(
        args,
        &cluster.nodes[0].rpc,
        &localnet.layout.dir.join(&cluster.faucet),
        limit,
        json,
    )
}

fn measure(args: &TpsArgs, url: &str, faucet: &Path, limit: Option<Limit>, json: bool) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()?;
    let _entered = runtime.enter();
    let mut bench = Bench::new(args, url, faucet, limit)?;
    if !args.find {
        let report = bench.run(args.rate, args.seconds, json)?;
        if json {
            say_json(&report)
        } else {
            say(report)
        }
        return Ok(());
    }
    let mut run = |rate, seconds| {
        let report = bench.run(rate, seconds, json)?;
        if !json {
            say(format_args!(
                "{rate} tx/s: {}\n  {report}",
                knee::strain(&report).unwrap_or("sustained")
            ));
        }
        Ok(report)
    };
    let mut found = knee::median(args.searches, args.rate, |rate| run(rate, args.seconds))?;
    if args.hold > 0 {
        found.confirm(|rate| run(rate, args.hold))?;
    }

    match &found.twice {
        None => {
            anyhow::bail!(
                "the cluster cannot sustain {} transactions per second; start with a lower --rate",
                args.rate
            )
        }
        Some(_) if json => say_json(&found),
        Some(twice) => say(format_args!(
            "the knee is at {} tx/s; at twice that rate, {:.0} tx/s are confirmed, with p99 {} ms",
            found.knee, twice.confirmed_per_second, twice.latency_ms_p99
        )),
    }
    if let Some(last) = found.holds.last().filter(|_| !json) {
        match found.sustained_knee {
            Some(rate) => say(format_args!(
                "the sustained knee is at {rate} tx/s, held for {} s",
                args.hold
            )),
            None => say(format_args!(
                "no rate down to {} tx/s lasted for {} s",
                last.rate_asked, args.hold
            )),
        }
    }
    Ok(())
}

/// A cluster with the accounts of a load.
struct Bench<'a> {
    args: &'a TpsArgs,
    client: Client,
    carrier: Carrier,
    users: Users,
    faucet: solana_keypair::Keypair,
    /// Set for the heavy load.
    limit: Option<Limit>,
    /// Empty unless the cluster is a localnet on this machine.
    nodes: Vec<ClusterNode>,
}

impl<'a> Bench<'a> {
    fn new(args: &'a TpsArgs, url: &str, faucet: &Path, limit: Option<Limit>) -> anyhow::Result<Self> {
        let cluster = faucet
            .parent()
            .and_then(|dir| Cluster::read(&Layout::new(dir).cluster()).ok());
        let (client, faucet) = (Client::new(url).as_app(), files::read_keypair(faucet)?);
        let genesis: String = client.request("getGenesisHash", &json!([]))?;
        let nodes = cluster
            .filter(|cluster| genesis == cluster.genesis_hash)
            .map_or_else(Vec::new, |cluster| cluster.nodes);
        let per_second = if args.find {
            u64::from(knee::RATE_MAX) * knee::RUNS_MAX as u64
        } else {
            args.rate.into()
        };
        let payers = args.payers.unwrap_or(args.load.payers()) as usize;
        let held = if args.find {
            u64::from(knee::RATE_MAX) * args.hold
        } else {
            0
        };
        let transactions = per_second * args.seconds * u64::from(args.searches) + held;
        let (users, rounds) = Users::new(args.load, faucet.pubkey(), payers, transactions)?;
        setup::create(&client, &faucet, &rounds)?;
        let carrier = match args.by {
            By::Quic => Carrier::quic()?,
            By::Rpc | By::Preflight => Carrier::rpc(url, args.by == By::Preflight)?,
        };
        Ok(Self {
            args,
            client,
            carrier,
            users,
            faucet,
            limit,
            nodes,
        })
    }

    fn run(&mut self, rate: u32, seconds: u64, json: bool) -> anyhow::Result<Report> {
        let Self {
            args,
            client,
            carrier,
            users,
            faucet,
            limit,
            nodes,
        } = self;
        let (before, tip) = (Reading::of(nodes), Tip::ask(client)?);
        let (first, started, time) = (tip.clone(), Instant::now(), Duration::from_secs(seconds));
        let deadline = started + time + if args.by != By::Quic { DRAIN_TAKEN } else { DRAIN };
        let ((newer, tips), (under_way, unfollowed)) = (flume::bounded(8), flume::bounded(UNFOLLOWED_MAX));
        let sender = Sender {
            users,
            carrier,
            tip,
            tips,
            under_way,
        };
        let mut minutes = Minutes::new(nodes, started, time, !json);
        let yardstick = Yardstick::start();
        let watches_memory = matches!(args.load, Load::Heavy | Load::Large);
        let (seen, (sent, taken), heavy, peak_memory) = std::thread::scope(|scope| {
            let sending = scope.spawn(|| sender.run(rate, time));
            let bidding = limit
                .as_ref()
                .map(|limit| scope.spawn(|| limit.observe(client, faucet, time)));
            let sampling = watches_memory.then(|| scope.spawn(|| PeakMemory::watch(nodes, time)));
            let seen = follow(client, unfollowed, newer, deadline, &mut minutes);
            let heavy = bidding.map(|thread| thread.join().expect("bidding does not panic"));
            let peak_memory = sampling.and_then(|thread| thread.join().expect("sampling does not panic"));
            (
                seen,
                sending.join().expect("sending does not panic"),
                heavy.transpose(),
                peak_memory,
            )
        });

        let (seen, last, elapsed) = (seen?, Tip::ask(client)?, started.elapsed());
        let after = Reading::of(nodes);
        // Heights count the blocks, because a long run's first ones may be purged by now.
        let (slots, blocks) = (
            last.slot.saturating_sub(first.slot),
            last.last_valid.saturating_sub(first.last_valid),
        );
        let (confirmed, percentile) = (seen.latencies.count(), |percent| seen.latencies.percentile_ms(percent));
        let unconfirmed = [
            ("refused", taken.refused),
            ("unanswered", taken.unanswered),
            ("failed", seen.failed),
            ("expired", seen.expired),
            ("pending", seen.pending()),
        ];
        let node_us = after.us_per_transaction_since(&before, confirmed);
        let verification_us = yardstick.finish();
        let busy_seconds = seen.last.map_or(time, |last| last - started).max(time).as_secs_f64();
        let mut heavy = heavy?;
        if let Some((heavy, limit)) = heavy.as_mut().zip(limit.as_ref()) {
            heavy.confirmed_units_per_second = limit.units_of(&seen.by_size) as f64 / busy_seconds;
        }

        Ok(Report {
            by: args.by,
            load: args.load,
            rate_asked: rate,
            seconds,
            sent,
            taken: (args.by != By::Quic).then_some(Taken {
                expired: seen.expired,
                ..taken
            }),
            confirmed,
            failed: seen.failed,
            confirmed_per_second: confirmed as f64 / busy_seconds,
            latency_ms_p50: percentile(50),
            latency_ms_p90: percentile(90),
            latency_ms_p99: percentile(99),
            slots,
            slots_skipped: slots.saturating_sub(blocks),
            slots_per_second: slots as f64 / elapsed.as_secs_f64(),
            node_us_per_transaction: node_us,
            serial_us_per_transaction: after.thread_us_per_transaction_since(&before, confirmed),
            node_verifications_per_transaction: node_us.map(|us| us / verification_us),
            verification_us,
            client_cpu_percent: after.client_percent_since(&before, elapsed),
            stages: after.stages_since(&before),
            unconfirmed: unconfirmed.into_iter().filter(|(_, count)| *count > 0).collect_map(),
            node_drops: after.drops_since(&before),
            minutes: minutes.ended,
            heavy,
            peak_memory,
        })
    }
}

/// Follows the chain until the sender is done and all that it sent is settled.
fn follow(
    client: &Client,
    sent: flume::Receiver<Batch>,
    tips: flume::Sender<Tip>,
    deadline: Instant,
    minutes: &mut Minutes<'_>,
) -> anyhow::Result<Confirmations> {
    let (mut seen, mut slot, mut asked) = (Confirmations::default(), 0, Instant::now());
    while Instant::now() < deadline && !(sent.is_disconnected() && sent.is_empty() && seen.pending() == 0) {
        seen.follow(sent.drain().flatten().map(|(sent, _)| sent));
        minutes.update(Instant::now(), &seen.latencies);
        if client.rpc_slot(Commitment::Confirmed)?.get() == slot && asked.elapsed() < REFRESH {
            std::thread::sleep(ASK_EVERY);
            continue;
        }
        let tip = Tip::ask(client)?;
        (slot, asked) = (tip.slot, Instant::now());
        let _ = tips.try_send(tip.clone());
        seen.ask(client, tip.last_valid)?;
    }
    Ok(seen)
}
