//! Turns the options and input files into runs, and checks all of them before the first one starts.

use super::{
    args::{NetworkArgs, Offline},
    inputs, latency,
};
use anyhow::{Context as _, ensure};
use std::{
    fmt::Display,
    hash::{DefaultHasher, Hasher as _},
};
use sundog_network::{Cluster, Geography, Plan, Validator, mainnet};

const DEFAULT_NODES: usize = 1_000;
/// A larger sweep is refused, because it would take days.
const RUNS_MAX: usize = 4_096;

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
    /// Whether any run of any shard counts votes in pools.
    pub(super) pools_votes: bool,
    /// A hash of the inputs and of every shard's runs. It leaves out file names, which can differ between machines.
    pub(super) fingerprint: u64,
}

/// One combination of values.
#[derive(Clone, Debug)]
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
        let (geography, latency_source) = inputs::geography(args.latency.as_deref())?;
        let (mut listed, mut stakes_source) = (None, mainnet::STAKES_CREDIT.to_owned());
        if let Some(path) = &args.stakes {
            let (validators, source) = inputs::validators(path, &args.nodes, &geography)?;
            (listed, stakes_source) = (Some(validators), source);
        }

        let Grid { points, fixed } = Grid::new(args)?;
        let all = 0..points.len() as u64;
        let own = args.shard.map_or(all.clone(), |shard| shard.seed_range(&all));
        let mut runs = Vec::new();
        for point in &points[own.start as usize..own.end as usize] {
            let cluster = point.cluster(listed.as_deref(), &geography)?;
            let label = if point.labels.is_empty() {
                format!("{} validators", cluster.nodes())
            } else {
                point.labels.join(", ")
            };
            runs.push(Run {
                label,
                plan: point.plan,
                cluster,
            });
        }

        let all_nodes = listed.as_ref().map_or(DEFAULT_NODES, Vec::len);
        let pools_votes = points
            .iter()
            .any(|point| point.plan.pools_votes(point.nodes.unwrap_or(all_nodes)));
        let mut hasher = DefaultHasher::new();
        hasher.write(format!("{points:?} {listed:?} {geography:?}").as_bytes());
        Ok(Self {
            runs,
            fixed,
            stakes_source,
            latency_source,
            pools_votes,
            fingerprint: hasher.finish(),
        })
    }
}

impl Grid {
    fn new(args: &NetworkArgs) -> anyhow::Result<Self> {
        let base = Point {
            labels: Vec::new(),
            plan: args.base_plan(),
            nodes: None,
            offline: Offline::StakePercent(0.0),
        };
        let mut grid = Self {
            points: vec![base],
            fixed: Vec::new(),
        };
        if !args.nodes.is_empty() {
            grid.vary("# validators", &args.nodes, |point, nodes| {
                point.nodes = Some(nodes.into())
            })?;
        } else if args.stakes.is_none() {
            grid.fixed.push(format!("{DEFAULT_NODES} validators"));
        }
        grid.vary("# offline", &args.offline, |point, offline| point.offline = offline)?;
        grid.vary("# ms slots", &args.slot_ms, |point, ms| point.plan.slot_ms = ms)?;
        grid.vary("fanout #", &args.fanout, |point, fanout| {
            point.plan.fanout = fanout.into()
        })?;
        grid.vary("erasure #", &args.erasure, |point, erasure| {
            point.plan.erasure = erasure
        })?;
        grid.vary("# data shreds", &args.block_size, |point, shreds| {
            point.plan.block_shreds = shreds
        })?;
        grid.vary("#% loss", &args.loss, |point, loss| point.plan.loss_percent = loss)?;
        grid.vary("# Mbit/s", &args.bandwidth, |point, mbps| {
            point.plan.bandwidth_mbps = mbps
        })?;
        grid.vary("# ms jitter", &args.jitter_ms, |point, ms| point.plan.jitter_ms = ms)?;
        grid.vary("# ms replay", &args.replay_ms, |point, ms| point.plan.replay_ms = ms)?;
        grid.vary("seed #", &args.seed, |point, seed| point.plan.seed = seed)?;
        if args.protocols().len() > 1 {
            grid.vary("#", args.protocols(), |point, protocol| point.plan.protocol = protocol)?;
        }
        Ok(grid)
    }

    /// Combines every point with every value. `#` in the label stands for the value.
    fn vary<T: Clone + Display>(&mut self, label: &str, values: &[T], set: fn(&mut Point, T)) -> anyhow::Result<()> {
        ensure!(
            self.points.len() * values.len() <= RUNS_MAX,
            "the sweep has over {RUNS_MAX} runs; list fewer values"
        );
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
                ensure!(
                    nodes <= count,
                    "--stakes has only {count} staked validators; lower --validators or omit it"
                );
                ensure!(
                    nodes <= Cluster::NODES_MAX,
                    "{count} validators are too many; keep the largest with --validators"
                );
                listed[..nodes].to_vec()
            }
        };

        let mut cluster = Cluster::new(validators, geography.clone());
        match &self.offline {
            Offline::StakePercent(percent) => cluster.stop_stake(*percent, self.plan.seed),
            Offline::Regions(names) => {
                for name in names.split('+') {
                    let region = latency::region_named(geography, name).context("--offline")?;
                    ensure!(
                        cluster.stop_region(region),
                        "--offline: no validator is in {name}; choose another region"
                    );
                }
            }
        }
        ensure!(
            cluster.online_nodes().next().is_some(),
            "every validator is offline or delinquent; leave one online"
        );
        Ok(cluster)
    }
}
