//! The options of `sundog sim network`.

use clap::{Args, value_parser};
use std::{fmt, path::PathBuf};
use sundog_network::{Cluster, Erasure, Plan, Protocol};
use sundog_runner::Shard;
use sundog_types::shred::variant::MAX_SHREDS_PER_SLOT;

/// The entry bytes in a data shred.
const SHRED_PAYLOAD_BYTES: f64 = 963.0;

/// Arguments of `sundog sim network`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  sundog sim network
  sundog sim network --compare --offline 0,10,20 --save-dashboard out.html
  sundog sim network --stakes validators.json --fanout 32,200 --loss 0,15 --csv

A comma-separated list of values makes a sweep, which runs every combination.")]
pub(crate) struct NetworkArgs {
    /// Read the validators from a file. It is the output of `solana validators --output json`, getVoteAccounts or
    /// validators.app, or a CSV with a stake column, of at most 16 MiB and 100,000 entries. A list such as 5,3,2
    /// gives the stakes directly. Default: a synthetic mainnet.
    #[arg(long, value_name = "FILE")]
    pub(super) stakes: Option<PathBuf>,
    /// Read round trips in milliseconds from a CSV matrix of regions. A number instead sets every round trip.
    #[arg(long, value_name = "FILE")]
    pub(super) latency: Option<PathBuf>,
    /// Number of validators. Default: 1,000. With --stakes, this keeps only the largest.
    #[arg(long = "validators", alias = "nodes", value_name = "N", value_delimiter = ',', value_parser = value_parser!(u16).range(2..=Cluster::NODES_MAX as i64))]
    pub(super) nodes: Vec<u16>,
    /// Run Alpenglow instead of Tower BFT.
    #[arg(long)]
    alpenglow: bool,
    /// Run under both Tower BFT and Alpenglow, with the same leaders.
    #[arg(long, conflicts_with_all = ["alpenglow", "turbine_only"])]
    compare: bool,
    /// Percentage of the stake, or a region, that is offline. Join regions with a plus sign, as in Tokyo+Singapore.
    #[arg(long, value_name = "WHAT", value_delimiter = ',', default_value = "0", value_parser = offline)]
    pub(super) offline: Vec<Offline>,
    /// Slots to measure. Each leader has four, and more leaders narrow the intervals.
    /// The run continues until they are finalized.
    #[arg(long, value_name = "N", default_value_t = Plan::default().slots, value_parser = value_parser!(u64).range(1..=10_000))]
    slots: u64,
    /// Slot duration, in milliseconds. The block size does not change with it.
    #[arg(long, value_name = "MS", value_delimiter = ',', default_values_t = [Plan::default().slot_ms], value_parser = value_parser!(u32).range(20..=10_000))]
    pub(super) slot_ms: Vec<u32>,
    /// Draw leaders independently, as a real cluster does, and gossip peers only once. By default, leaders are spread
    /// over the regions in proportion to stake, and peers change with each leader, which steadies a short run.
    #[arg(long)]
    real_schedule: bool,
    /// Turbine fanout.
    #[arg(long, value_name = "N", value_delimiter = ',', default_values_t = [Plan::default().fanout as u16], value_parser = value_parser!(u16).range(1..=10_000))]
    pub(super) fanout: Vec<u16>,
    /// Data and coding shreds per FEC set.
    #[arg(long, value_name = "D:C", value_delimiter = ',', default_values_t = [Plan::default().erasure])]
    pub(super) erasure: Vec<Erasure>,
    /// Data shreds per block, or a size such as 500kB or 2MB.
    #[arg(long, value_name = "SIZE", value_delimiter = ',', default_values_t = [Plan::default().block_shreds], value_parser = block_shreds)]
    pub(super) block_size: Vec<u32>,
    /// Percentage of packets lost on each hop.
    #[arg(long, value_name = "PERCENT", value_delimiter = ',', default_value = "0", value_parser = percent)]
    pub(super) loss: Vec<f64>,
    /// Each node's upload rate, in Mbit/s.
    #[arg(long, value_name = "MBPS", value_delimiter = ',', default_values_t = [Plan::default().bandwidth_mbps], value_parser = value_parser!(u32).range(1..=1_000_000))]
    pub(super) bandwidth: Vec<u32>,
    /// Delay each packet by up to this much more, at random.
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "0", value_parser = value_parser!(u32).range(..=2_000))]
    pub(super) jitter_ms: Vec<u32>,
    /// Time to replay a block after its last shred arrives.
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "0", value_parser = value_parser!(u32).range(..=2_000))]
    pub(super) replay_ms: Vec<u32>,
    /// Seed for the leader schedule, the offline validators and the network.
    #[arg(long, value_delimiter = ',', default_values_t = [Plan::default().seed])]
    pub(super) seed: Vec<u64>,
    /// Measure block propagation without consensus.
    #[arg(long, conflicts_with_all = ["alpenglow", "replay_ms", "exact_votes"])]
    turbine_only: bool,
    /// Turn repair off.
    #[arg(long)]
    no_repair: bool,
    /// Do not retransmit recovered shreds.
    #[arg(long)]
    no_relay_recovered: bool,
    /// Have every validator count every vote on arrival. This is several times slower, and 1,000 Towers need about 10 GB.
    #[arg(long)]
    exact_votes: bool,
    /// Run one part of the sweep, such as 2/8.
    #[arg(long, value_name = "I/N")]
    pub(super) shard: Option<Shard>,
    /// Also write JSON, CSV and a page to this directory. `sundog merge` joins the reports of shards.
    #[arg(long, value_name = "DIR")]
    pub(super) report: Option<PathBuf>,
    /// The most runs in parallel, as memory allows. Default: one per core.
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1_024))]
    pub(super) jobs: Option<u16>,
    /// Print JSON.
    #[arg(long)]
    pub(super) json: bool,
    /// Print CSV, with one row per run.
    #[arg(long, conflicts_with = "json")]
    pub(super) csv: bool,
    /// Also save a standalone HTML page with plots.
    #[arg(long = "save-dashboard", value_name = "FILE")]
    pub(super) page: Option<PathBuf>,
}

impl NetworkArgs {
    pub(super) fn protocols(&self) -> &'static [Protocol] {
        if self.compare {
            &[Protocol::Tower, Protocol::Alpenglow]
        } else if self.alpenglow {
            &[Protocol::Alpenglow]
        } else if self.turbine_only {
            &[Protocol::TurbineOnly]
        } else {
            &[Protocol::Tower]
        }
    }

    /// A plan with the settings that cannot be swept.
    pub(super) fn base_plan(&self) -> Plan {
        Plan {
            protocol: self.protocols()[0],
            stratified_leaders: !self.real_schedule,
            slots: self.slots,
            repair: !self.no_repair,
            relay_recovered: !self.no_relay_recovered,
            exact_votes: self.exact_votes,
            ..Plan::default()
        }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Offline {
    StakePercent(f64),
    /// Names joined by `+`.
    Regions(String),
}

impl fmt::Display for Offline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StakePercent(percent) => write!(f, "{percent}%"),
            Self::Regions(names) => f.write_str(names),
        }
    }
}

fn offline(text: &str) -> Result<Offline, &'static str> {
    if text.contains(char::is_alphabetic) {
        return Ok(Offline::Regions(text.to_owned()));
    }
    percent(text).map(Offline::StakePercent)
}

fn percent(text: &str) -> Result<f64, &'static str> {
    let number = text.trim_end_matches('%').trim().parse().ok();
    number
        .filter(|percent| (0.0..=90.0).contains(percent))
        .ok_or("write a percentage from 0 to 90")
}

fn block_shreds(text: &str) -> Result<u32, &'static str> {
    const EXPECTED: &str = "write 1 to 32768 data shreds, or a size of up to 31MB, such as 500kB";
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let number: f64 = number.trim().parse().map_err(|_| EXPECTED)?;
    let unit_bytes = match unit.to_lowercase().as_str() {
        "" if number.fract() == 0.0 => SHRED_PAYLOAD_BYTES,
        "kb" => 1e3,
        "kib" => 1_024.0,
        "mb" => 1e6,
        "mib" => 1_048_576.0,
        _ => return Err(EXPECTED),
    };
    let shreds = (number * unit_bytes / SHRED_PAYLOAD_BYTES).ceil() as u32;
    Some(shreds)
        .filter(|shreds| (1..=MAX_SHREDS_PER_SLOT).contains(shreds))
        .ok_or(EXPECTED)
}
