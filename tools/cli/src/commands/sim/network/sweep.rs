//! Turns the options and input files into runs, and checks all of them before the first one starts.

use super::{
    args::{NetworkArgs, Offline},
    latency, stakes,
};
use anyhow::{Context as _, ensure};
use std::{fmt::Display, path::Path};
use sundog_network::{Cluster, Geography, Plan, Validator, mainnet};
use sundog_storage::{files, text::Text};
use sundog_terminal::invocation::meant;

const DEFAULT_NODES: usize = 1_000;
/// A larger sweep is refused, because it would take days.
const RUNS_MAX: usize = 4_096;
/// The output of validators.app is a few megabytes.
const FILE_BYTES_MAX: u64 = 64 << 20;

pub(super) struct Run {
    /// The values that set it apart in the sweep.
    pub(super) label: String,
    pub(super) plan: Plan,
    pub(super) cluster: Cluster,
}

pub(super) struct Sweep {
    /// The runs of this shard.
    pub(super) runs: Vec<Run>,
    /// The settings that all runs share.
    pub(super) fixed: Vec<String>,
    pub(super) stakes_source: String,
    pub(super) latency_source: String,
}

/// One combination of values.
#[derive(Clone)]
struct Point {
    labels: Vec<String>,
    plan: Plan,
    nodes: Option<usize>,
    offline: Offline,
}

struct Grid {
    points: Vec<Point>,
    fixed: Vec<String>,
}

impl Sweep {
    pub(super) fn new(args: &NetworkArgs) -> anyhow::Result<Self> {
        let (geography, latency_source) = geography(args.latency.as_deref())?;
        let (mut listed, mut stakes_source) = (None, mainnet::STAKES_CREDIT.to_owned());
        if let Some(path) = &args.stakes {
            let (validators, summary) =
                stakes::parse(&read(path)?, &geography).with_context(|| path.display().to_string())?;
            listed = Some(validators);
            stakes_source = format!("{}: {summary}", path.display());
        }

        let Grid { points, fixed } = Grid::new(args)?;
        let all = 0..points.len() as u64;
        let own = args.shard.map_or(all.clone(), |shard| shard.of(&all));
        let mut runs = Vec::new();
        for point in &points[own.start as usize..own.end as usize] {
            let cluster = point.cluster(listed.as_deref(), &geography)?;
            let label = if point.labels.is_empty() {
                format!("{} validators", cluster.nodes())
            } else {
                point.labels.join(", ")
            };
            runs.push(Run { label, plan: point.plan, cluster });
        }
        Ok(Self { runs, fixed, stakes_source, latency_source })
    }
}

fn read(path: &Path) -> anyhow::Result<String> {
    Ok(Text::decode(&files::read_bytes(&meant(path), FILE_BYTES_MAX)?).text)
}

fn geography(path: Option<&Path>) -> anyhow::Result<(Geography, String)> {
    let Some(path) = path else {
        let source = format!("{}, and {} ms within one", mainnet::LATENCY_CREDIT, mainnet::LOCAL_ROUND_TRIP_MS);
        return Ok((mainnet::geography(), source));
    };
    let name = path.display().to_string();
    if name.trim_end_matches("ms").parse::<f64>().is_ok() {
        let round_trip = latency::round_trip(&name).context("--latency")?;
        return Ok((mainnet::uniform_geography(round_trip), format!("every round trip takes {round_trip} ms")));
    }
    let geography = latency::parse(&read(path)?).context(name.clone())?;
    let source = format!("{name}: round trips between {} regions", geography.len());
    Ok((geography, source))
}

impl Grid {
    fn new(args: &NetworkArgs) -> anyhow::Result<Self> {
        let base =
            Point { labels: Vec::new(), plan: args.base_plan(), nodes: None, offline: Offline::StakePercent(0.0) };
        let mut grid = Self { points: vec![base], fixed: Vec::new() };
        if !args.nodes.is_empty() {
            grid.vary("# validators", &args.nodes, |point, nodes| point.nodes = Some(nodes.into()))?;
        } else if args.stakes.is_none() {
            grid.fixed.push(format!("{DEFAULT_NODES} validators"));
        }
        grid.vary("# offline", &args.offline, |point, offline| point.offline = offline)?;
        grid.vary("fanout #", &args.fanout, |point, fanout| point.plan.fanout = fanout.into())?;
        grid.vary("erasure #", &args.erasure, |point, erasure| point.plan.erasure = erasure)?;
        grid.vary("# data shreds", &args.block_size, |point, shreds| point.plan.block_shreds = shreds)?;
        grid.vary("#% loss", &args.loss, |point, loss| point.plan.loss_percent = loss)?;
        grid.vary("# Mbit/s", &args.bandwidth, |point, mbps| point.plan.bandwidth_mbps = mbps)?;
        grid.vary("# ms jitter", &args.jitter_ms, |point, ms| point.plan.jitter_ms = ms)?;
        grid.vary("# ms replay", &args.replay_ms, |point, ms| point.plan.replay_ms = ms)?;
        grid.vary("seed #", &args.seed, |point, seed| point.plan.seed = seed)?;
        Ok(grid)
    }

    /// Combines every point with every value. `#` in the label stands for the value.
    fn vary<T: Clone + Display>(&mut self, label: &str, values: &[T], set: fn(&mut Point, T)) -> anyhow::Result<()> {
        ensure!(self.points.len() * values.len() <= RUNS_MAX, "the sweep has over {RUNS_MAX} runs; list fewer values");
        let label = |value: &T| label.replace('#', &value.to_string());
        if let [only] = values {
            self.fixed.push(label(only));
        }
        for base in std::mem::take(&mut self.points) {
            for value in values {
                let mut point = base.clone();
                set(&mut point, value.clone());
                point.labels.extend((values.len() > 1).then(|| label(value)));
                self.points.push(point);
            }
        }
        Ok(())
    }
}

impl Point {
    fn cluster(&self, listed: Option<&[Validator]>, geography: &Geography) -> anyhow::Result<Cluster> {
        let validators = match listed {
            None => mainnet::validators(self.nodes.unwrap_or(DEFAULT_NODES)),
            Some(listed) => {
                let (count, nodes) = (listed.len(), self.nodes.unwrap_or(listed.len()));
                ensure!(nodes <= count, "the stake file has only {count} staked validators; lower --nodes or omit it");
                ensure!(nodes <= Cluster::NODES_MAX, "{count} validators are too many; keep the largest with --nodes");
                listed[..nodes].to_vec()
            }
        };

        let mut cluster = Cluster::new(validators, geography.clone());
        match &self.offline {
            Offline::StakePercent(percent) => cluster.stop_stake(*percent, self.plan.seed),
            Offline::Regions(names) => {
                for name in names.split('+') {
                    let region = latency::region_named(geography, name).context("--offline")?;
                    ensure!(cluster.stop_region(region), "--offline: no validator is in {name}; choose another region");
                }
            }
        }
        ensure!(cluster.online_nodes().next().is_some(), "every validator is offline or delinquent; leave one online");
        Ok(cluster)
    }
}
