//! Measures how votes spread through a world, and what it costs.

use super::{
    config::GossipWorldConfig,
    tally::{CLASSES, KINDS, Probe, Tally, Traffic},
    world::GossipWorld,
};
use crate::{Network, Play as _, page::percentile};
use serde::Serialize;
use std::{collections::BTreeMap, time::Duration};
use sundog_types::compact::{CompactCollect, CompactSort};

/// In worlds up to this size, the values of all nodes are kept. In larger ones, membership is given and only
/// [`TRACKED`] nodes publish.
const FULL_MAX: usize = 1_000;
/// Worlds up to this size are cheap to run.
const SMALL_MAX: usize = 200;
/// Nodes whose values are kept in large worlds.
const TRACKED: usize = 50;
/// Time between two points of a curve, in milliseconds: half a round.
const STEP_MS: usize = 50;
/// Points of a curve: 4 seconds.
const STEPS: usize = 81;
/// Time for the nodes to find each other before the first vote.
const MEET: Duration = Duration::from_secs(16);
/// The period of the voters' first votes: short enough for fewer than the twenty after which relayers are scored.
const FRESH: Duration = Duration::from_secs(4);
/// Votes from the last part of the window are not counted, since they are still spreading.
const TAIL: Duration = Duration::from_secs(5);
/// How long a node that leaves stays away.
const AWAY: Duration = Duration::from_secs(4);
/// How often contact infos are renewed.
const REFRESH_S: f64 = 7.5;
/// Length of a gossip round, in milliseconds.
const ROUND_MS: f64 = 100.0;

/// The settings of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// Seeds everything random.
    pub seed: u64,
    pub nodes: usize,
    /// Datagrams lost, in percent.
    pub loss_percent: u32,
    /// Nodes that leave during the window and come back with new machines, in percent.
    pub churn_percent: usize,
    /// The most nodes that vote, once every 400 ms.
    pub voters: usize,
    /// Seconds from the first votes to the window, in which nodes prune.
    pub warm_s: u64,
    /// Length of the window, in seconds.
    pub window_s: u64,
}

/// The results of a measurement in its window.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Row {
    /// What was measured, with the number of nodes that did vote.
    #[serde(flatten)]
    pub plan: Plan,
    /// How many nodes have their values kept.
    pub origins: usize,
    /// How the voters' first votes spread, before any node pruned them.
    pub fresh: Spread,
    /// How votes spread in the window.
    pub settled: Spread,
    /// Average number of copies of a published value that a node received by push, by kind.
    pub copies: BTreeMap<&'static str, f64>,
    /// Share of new values that arrived by push rather than by pull.
    pub pushed_share: f64,
    /// Bytes per second that a node sent, by class of datagram.
    pub sent: BTreeMap<&'static str, f64>,
    /// Bytes per second that arrived at a node, by class of datagram.
    pub received: BTreeMap<&'static str, f64>,
    /// Datagrams and timers delivered.
    pub events: u64,
    /// The hash of everything delivered.
    pub history: String,
}

/// How votes spread. Counts all pairs of a vote and a node that ran from before the vote to the end.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Spread {
    /// Number of votes.
    pub votes: usize,
    /// Rounds of 100 ms until votes had reached 50, 99 and 100 percent of the nodes. `None` if they had not by the end.
    pub rounds: [Option<f64>; 3],
    /// Share of the nodes that had a vote by the end. A vote lives for 12 slots before another evicts it.
    pub reached: f64,
    /// Share of the nodes that had a vote after each half round.
    pub curve: Vec<f64>,
}

impl Plan {
    /// The world to measure.
    pub fn world(&self) -> GossipWorldConfig {
        let usual = GossipWorldConfig::default();
        let network = Network {
            loss_ppm: self.loss_percent * 10_000,
            ..usual.network
        };
        let tracked = (self.nodes > FULL_MAX).then_some(TRACKED);
        GossipWorldConfig {
            seed: self.seed,
            nodes: self.nodes,
            network,
            tracked,
            ..usual
        }
    }

    /// The default durations for this many nodes.
    #[must_use]
    pub const fn usual(seed: u64, nodes: usize, loss_percent: u32, churn_percent: usize) -> Self {
        let (voters, warm_s, window_s) = match nodes {
            _ if nodes <= SMALL_MAX => (16, 26, 14),
            _ if nodes <= FULL_MAX => (16, 10, 8),
            _ => (6, 14, 9),
        };
        Self {
            seed,
            nodes,
            loss_percent,
            churn_percent,
            voters,
            warm_s,
            window_s,
        }
    }

    /// Runs the measurement in a world of this many nodes.
    pub fn run(&self, world: &mut GossipWorld) -> Row {
        let voters = self.voters(world);
        world.run_for(MEET);
        world.run_voting(FRESH, &voters);
        let settle = Duration::from_secs(self.warm_s).saturating_sub(FRESH).max(TAIL);
        world.run_voting(settle, &voters);
        let fresh = Spread::of(world, settle);
        world.tally = Tally::default();
        world.probes.clear();
        world
            .hosts
            .iter_mut()
            .for_each(|host| host.traffic = Traffic::default());
        let window = Duration::from_secs(self.window_s);
        world.churn(self.nodes * self.churn_percent / 100, window.saturating_sub(AWAY), AWAY);
        world.run_voting(window, &voters);
        let tally = &world.tally;
        let news = (tally.news_pushed + tally.news_pulled).max(1) as f64;
        Row {
            plan: Self {
                voters: voters.len(),
                ..*self
            },
            origins: world.origins().len(),
            fresh,
            settled: Spread::of(world, TAIL),
            copies: self.copies(world),
            pushed_share: tally.news_pushed as f64 / news,
            sent: self.bytes(world, |traffic| &traffic.sent),
            received: self.bytes(world, |traffic| &traffic.received),
            events: world.engine.delivered(),
            history: world.engine.history().to_string(),
        }
    }

    /// The nodes that vote, spread evenly over the ranks of the staked nodes whose values are kept.
    pub fn voters(&self, world: &GossipWorld) -> Vec<usize> {
        let mut staked = world.origins();
        staked.retain(|node| world.hosts[*node].stake > 0);
        let count = self.voters.min(staked.len());
        (0..count).map(|index| staked[index * staked.len() / count]).collect()
    }

    /// Average number of copies of a published value that a node received by push.
    fn copies(&self, world: &GossipWorld) -> BTreeMap<&'static str, f64> {
        let renewed = world.origins().len() as f64 * self.window_s as f64 / REFRESH_S;
        let copies = |(kind, name): (usize, &&'static str)| {
            let published = if *name == "ContactInfo" {
                renewed
            } else {
                world.tally.published[kind] as f64
            };
            let copies = world.tally.pushed[kind] as f64 / published / (self.nodes - 1) as f64;
            (published > 0.0).then_some((*name, copies))
        };
        KINDS.iter().enumerate().filter_map(copies).collect_map()
    }

    /// Bytes per second and node, by class of datagram.
    fn bytes(&self, world: &GossipWorld, of: fn(&Traffic) -> &[u64; CLASSES.len()]) -> BTreeMap<&'static str, f64> {
        let per = (self.nodes as u64 * self.window_s) as f64;
        let total = |class| world.hosts.iter().map(|host| of(&host.traffic)[class]).sum::<u64>() as f64;
        CLASSES
            .iter()
            .enumerate()
            .map(|(class, name)| (*name, total(class) / per))
            .collect_map()
    }
}

/// Runs a measurement in a new world.
#[must_use]
pub fn measure(plan: &Plan) -> Row {
    plan.run(&mut GossipWorld::new(plan.world()))
}

impl Spread {
    /// How the tracked votes of at least this age spread.
    fn of(world: &GossipWorld, age: Duration) -> Self {
        let now = world.engine.now();
        let old_enough: Vec<&Probe> = world.probes.iter().filter(|probe| now.since(probe.at) >= age).collect();
        let mut times: Vec<u16> = old_enough.iter().flat_map(|probe| arrivals(world, probe)).collect();
        times.compact_sort();
        let share = |ms: usize| {
            let reached = times.partition_point(|time| usize::from(*time) <= ms);
            reached as f64 / times.len().max(1) as f64
        };
        let arrived = |percent| percentile(&times, percent).filter(|ms| *ms != u16::MAX);
        Self {
            votes: old_enough.len(),
            rounds: [50, 99, 100].map(|percent| Some(f64::from(arrived(percent)?) / ROUND_MS)),
            reached: share(usize::from(u16::MAX - 1)),
            curve: (0..STEPS).map(|step| share(step * STEP_MS)).collect(),
        }
    }
}

/// When a vote arrived at each node that has been running since before it.
fn arrivals<'a>(world: &'a GossipWorld, probe: &'a Probe) -> impl Iterator<Item = u16> + 'a {
    let hosts = world.hosts.iter().zip(&probe.ms);
    let steady = hosts.filter(|(host, _)| host.runs() && probe.at.reached(host.since));
    steady.map(|(_, ms)| *ms)
}
