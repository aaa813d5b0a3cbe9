//! Runs a localnet of Sundog and Agave under load for some epochs, compares every bank hash, and records the chain.
//!
//! ```text
//! cargo build --release
//! cargo run --release -p sundog-tests --example record -- AGAVE [--epochs N] [--first-slot SLOT] [--nodes 2+2] [--out FILE]
//!     [--alpenglow]
//! ```
//!
//! AGAVE is an `agave-validator`, or the directory with it. With `--out`, the blocks are written with the bank hashes
//! that Agave logged, for `tests/runs.rs` to replay. With `--alpenglow`, a node of each client is killed on the way.

mod cluster;
mod current;
mod work;

use anyhow::{Context as _, bail};
use cluster::Cluster;
use std::{
    io::Write as _,
    path::PathBuf,
    time::{Duration, Instant},
};
use work::Work;

/// Slots in an epoch: the fewest with which a cluster roots its blocks in time.
pub const EPOCH: u64 = 128;
/// How long the first block may take: Agave needs a while to start.
const START: Duration = Duration::from_secs(300);

struct Wanted {
    agave: String,
    epochs: u64,
    /// Where the chain begins.
    first_slot: u64,
    /// Nodes of Sundog and of Agave.
    nodes: (usize, usize),
    out: Option<PathBuf>,
    dir: PathBuf,
    alpenglow: bool,
}

fn wanted() -> anyhow::Result<Wanted> {
    let mut wanted = Wanted {
        agave: String::new(),
        epochs: 10,
        first_slot: 0,
        nodes: (2, 2),
        out: None,
        dir: std::env::temp_dir().join("sundog-record"),
        alpenglow: false,
    };
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        let mut value = || arguments.next().with_context(|| format!("{argument} needs a value"));
        match argument.as_str() {
            "--epochs" => wanted.epochs = value()?.parse().context("--epochs takes a number")?,
            "--first-slot" => wanted.first_slot = value()?.parse().context("--first-slot takes a number")?,
            "--out" => wanted.out = Some(value()?.into()),
            "--alpenglow" => wanted.alpenglow = true,
            "--dir" => wanted.dir = value()?.into(),
            "--nodes" => {
                let both = value()?;
                let (ours, theirs) = both.split_once('+').context("--nodes takes two numbers, such as 2+2")?;
                wanted.nodes = (ours.trim().parse()?, theirs.trim().parse()?);
            }
            flag if flag.starts_with('-') => {
                bail!("{flag} is none of --epochs, --first-slot, --nodes, --alpenglow, --dir and --out")
            }
            path => wanted.agave = path.to_owned(),
        }
    }
    if wanted.agave.is_empty() {
        bail!("name the agave-validator to run, or the directory with it");
    }
    Ok(wanted)
}

fn say(what: impl std::fmt::Display) {
    // Nobody reads it if this fails.
    let _ = writeln!(std::io::stdout(), "{what}");
}

fn main() -> anyhow::Result<()> {
    let wanted = wanted()?;
    let first = wanted.first_slot;
    let mut cluster = Cluster::start(&wanted)?;
    cluster.wait(START, "a confirmed block", |cluster| cluster.lowest("confirmed") > first)?;
    let version = cluster.version()?;
    let mut work = Work::new(&cluster)?;
    let (end, mut told) = (first + wanted.epochs * EPOCH + EPOCH / 4, Instant::now());
    let last_of_each = [wanted.nodes.0 - 1, cluster.nodes.len() - 1];
    let mut victims: Vec<usize> = last_of_each.into_iter().filter(|_| wanted.alpenglow).collect();
    while cluster.lowest("finalized") < end {
        if let Some(node) = victims.pop_if(|_| cluster.lowest("finalized") > end - (end - first) / 2) {
            cluster.bounce(node)?;
            say(format_args!("{} votes again", cluster.nodes[node].name));
        }
        cluster.alive()?;
        work.step(&cluster);
        if told.elapsed() > Duration::from_secs(15) {
            told = Instant::now();
            say(cluster.progress());
        }
    }
    let report = cluster.stop()?;
    say(format_args!("{report}\n{work}"));
    if let Some(out) = wanted.out {
        let run = report.run(&wanted.dir, &version)?;
        std::fs::create_dir_all(out.parent().unwrap_or(&out))?;
        std::fs::write(&out, run.encode()?)?;
        say(format_args!("{} blocks are in {}", run.blocks.len(), out.display()));
    }
    if report.differing.is_empty() { Ok(()) } else { bail!("bank hashes differ from slot {} on", report.differing[0]) }
}
