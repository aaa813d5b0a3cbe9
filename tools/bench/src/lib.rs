//! Benchmarks of single components and whole clusters.
//!
//! # Design
//! Each component benchmark is a closure that runs in turns with its alternatives, so that ratios come from one run.
//! `tps` drives a localnet as a client would.
//!
//! # Invariants
//! - Benchmarks call the same code as the validator.
//!
//! # What this crate does not know
//! How the command line is dispatched.

mod api;
mod block;
mod execute;
mod fill;
mod forkchoice;
mod gossip;
mod growth;
mod join;
mod network;
mod parts;
mod scaling;
mod slot;
mod tps;
mod turns;
mod yardstick;

use clap::{Args, Subcommand};
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    hint::black_box,
    time::{Duration, Instant},
};
use sundog_terminal::{say, say_json};
use turns::Rate;

/// Arguments of `sundog bench`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog bench api --accounts 20000
  sundog bench poh
  sundog bench shred --json
  sundog bench gossip --json
  sundog bench forkchoice --json
  sundog bench slot --validators 4,8,16
  sundog bench network --delay 80 --loss 0,1,15
  sundog bench tps --rate 500 --seconds 20
  sundog bench tps --by rpc --rate 5000
  sundog bench tps --load tokens --find
  sundog bench tps --url http://127.0.0.1:8899 --faucet localnet/faucet.json")]
pub struct BenchArgs {
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
    /// Duration of each measurement, in seconds. Default: 2, or 0.3 for `api`.
    #[arg(long, global = true, value_parser = clap::value_parser!(u64).range(1..=60))]
    measure: Option<u64>,
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Compute a Proof of History hash chain, as a leader does.
    Poh,
    /// Verify a block's entries, on one core and on all cores.
    Verify,
    /// Shred entries into signed FEC sets.
    Shred,
    /// Recover the data shreds of an FEC set with erasure coding.
    Recover,
    /// Build the Merkle tree of a set of shreds.
    Merkle,
    /// Compute a node's children in Turbine trees of 3,000 nodes.
    Tree,
    /// Verify transaction signatures.
    Sigverify,
    /// Shred and replay full blocks of 0 to 10,000 transfers with one hash per entry, on one core.
    Block,
    /// Execute non-conflicting transfers and freeze their bank.
    Execute,
    /// Model how the execution of a block scales to many cores, and measure it on those of this machine.
    Scaling(scaling::ScalingArgs),
    /// Move the votes of 2,000 validators between 64 forks, one at a time and in batches, and measure the tree's
    /// memory.
    #[command(name = "forkchoice")]
    ForkChoice,
    /// Decode, verify and merge gossip values, build pull filters, and measure the table's memory; on one core.
    Gossip,
    /// Measure every RPC method, subscription, gRPC stream and bulk command, on a small chain and on a large one.
    Api(api::ApiArgs),
    /// Measure a cluster's transactions per second, over the standard TPU path or JSON-RPC.
    Tps(tps::TpsArgs),
    /// Measure what delay, loss and bandwidth do to a loaded cluster: over QUIC, over UDP, and in the simulator.
    Network(network::NetworkArgs),
    /// Measure what an empty slot costs a node: CPU time by thread, wake-ups, allocations and bytes written.
    Slot(slot::SlotArgs),
    /// Measure a node's startup time, memory, disk usage and RPC latency as the chain grows.
    Growth(growth::GrowthArgs),
    /// Measure a node joining an old cluster while one peer is malicious and another dies, then a second node joining
    /// from the first.
    Join(join::JoinArgs),
}

/// Something to measure.
pub(crate) struct Part<'a> {
    name: &'static str,
    unit: &'static str,
    /// What one call processes, in units and in bytes.
    count: usize,
    bytes: usize,
    /// Does the work and returns how long it took.
    work: Box<dyn FnMut() -> Duration + 'a>,
}

impl<'a> Part<'a> {
    /// Work that processes `count` units in each call.
    pub(crate) fn new(name: &'static str, unit: &'static str, count: usize, mut work: impl FnMut() + 'a) -> Self {
        Self::timed(name, unit, count, move || {
            let start = Instant::now();
            work();
            start.elapsed()
        })
    }

    /// The same for work that measures by itself how long the relevant part took.
    pub(crate) fn timed(
        name: &'static str,
        unit: &'static str,
        count: usize,
        work: impl FnMut() -> Duration + 'a,
    ) -> Self {
        Self {
            name,
            unit,
            count,
            bytes: 0,
            work: Box::new(work),
        }
    }

    /// The same for work that processes this many bytes.
    pub(crate) fn of_bytes(self, bytes: usize) -> Self {
        Self { bytes, ..self }
    }
}

/// One measured figure.
#[derive(Debug, Serialize)]
struct Figure {
    name: &'static str,
    /// What is counted.
    unit: &'static str,
    /// Units per second, on one core unless the name says otherwise.
    per_second: Rate,
    /// Megabytes (10^6) per second, where the work is on bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    megabytes_per_second: Option<f64>,
}

/// The figures of one run, and those that allow comparing machines.
#[derive(Debug, Serialize)]
struct Report {
    calibration: Vec<Figure>,
    figures: Vec<Figure>,
}

/// Measures all parts in turns with the calibration, which allows comparing machines.
fn report(stretch: Duration, parts: Vec<Part<'_>>) -> Report {
    let mut all = calibration();
    let calibrating = all.len();
    all.extend(parts);
    let works = all.iter_mut().map(|part| {
        let (count, work) = (part.count, &mut part.work);
        Box::new(move || (count, work())) as turns::Work<'_>
    });
    let rates = turns::rates_of_all(stretch, works.collect());
    let figure = |(part, per_second): (&Part<'_>, Rate)| Figure {
        name: part.name,
        unit: part.unit,
        per_second,
        megabytes_per_second: (part.bytes > 0).then(|| per_second.median / part.count as f64 * part.bytes as f64 / 1e6),
    };
    let mut figures: Vec<Figure> = all.iter().zip(rates).map(figure).collect();
    let rest = figures.split_off(calibrating);
    Report {
        calibration: figures,
        figures: rest,
    }
}

/// The calibration: one chain of SHA-256 with each library, and strict verification.
fn calibration() -> Vec<Part<'static>> {
    const HASHES: usize = 10_000;
    const VERIFIED: usize = 50;
    let signer = Keypair::new_from_array([1; 32]);
    let signature = signer.sign_message(&[1; 64]);
    let sha2 = || keep((0..HASHES).fold([0; 32], |hash: [u8; 32], _| Sha256::digest(hash).into()));
    let ring = || {
        let digest = |hash: [u8; 32]| ring::digest::digest(&ring::digest::SHA256, &hash);
        keep((0..HASHES).fold([0; 32], |hash, _| digest(hash).as_ref().try_into().expect("32 bytes")));
    };
    let strict = move || (0..VERIFIED).for_each(|_| keep(signature.verify(signer.pubkey().as_ref(), &[1; 64])));
    vec![
        Part::new("calibration: sequential SHA-256, sha2", "hashes", HASHES, sha2),
        Part::new("calibration: sequential SHA-256, ring", "hashes", HASHES, ring),
        Part::new("calibration: Ed25519 verification", "signatures", VERIFIED, strict),
    ]
}

/// Keeps the compiler from removing work whose result is not used.
pub(crate) fn keep<T>(value: T) {
    black_box(value);
}

/// Resident memory of this process.
pub(crate) fn resident_bytes() -> Option<usize> {
    sundog_os::usage::memory_bytes(std::process::id())?.try_into().ok()
}

/// Runs the benchmark that the arguments name, and prints its figures.
pub fn run(args: BenchArgs) -> anyhow::Result<()> {
    let stretch = Duration::from_secs(args.measure.unwrap_or(2));
    if args.measure.is_some()
        && matches!(
            args.what,
            What::Join(_) | What::Growth(_) | What::Tps(_) | What::Slot(_) | What::Network(_) | What::Scaling(_)
        )
    {
        sundog_terminal::tell("--measure has no effect on this benchmark; see its own flags in --help");
    }
    let parts = match args.what {
        What::Poh => parts::poh(),
        What::Verify => parts::verify()?,
        What::Shred => parts::shred(),
        What::Recover => parts::recover(),
        What::Merkle => parts::merkle(),
        What::Tree => parts::tree(),
        What::Sigverify => parts::sigverify(),
        What::Block => block::parts()?,
        What::Execute => execute::parts()?,
        What::ForkChoice => {
            forkchoice::run(stretch, args.json);
            return Ok(());
        }
        What::Gossip => {
            gossip::run(stretch, args.json);
            return Ok(());
        }
        What::Api(api) => return api::run(&api, args.measure.map_or(api::STRETCH, Duration::from_secs), args.json),
        What::Join(join) => return join::run(&join, args.json),
        What::Growth(growth) => return growth::run(&growth, args.json),
        What::Network(network) => return network::run(&network, args.json),
        What::Scaling(scaling) => return scaling::run(&scaling, args.json),
        What::Slot(slot) => return slot::run(&slot, args.json),
        What::Tps(tps) => return tps::run(&tps, args.json),
    };
    let report = report(stretch, parts);
    if args.json {
        say_json(&report);
        return Ok(());
    }
    for figure in report.calibration.iter().chain(&report.figures) {
        let bytes = figure
            .megabytes_per_second
            .map_or_else(String::new, |mb| format!("  {mb:.1} MB/s"));
        let Rate {
            median,
            lowest,
            highest,
        } = figure.per_second;
        let (name, unit) = (figure.name, figure.unit);
        say(format_args!(
            "{name:<50} {median:>12.0} {unit}/s  ({lowest:.0} to {highest:.0}){bytes}"
        ));
    }
    Ok(())
}
