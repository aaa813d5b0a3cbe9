//! The cluster and the troubles of a run, drawn from its seed.

use crate::world::heavy_call::HeavyCall;
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use std::{fmt, time::Duration};
use sundog_types::{compact::CompactSort, cost::UNITS_MAX};

/// Far fewer slots than a real validator may keep, so that a short absence outlasts them.
const SHORT_RETENTION_SLOTS: u64 = 96;
/// Two leader windows.
const LATENCY_SLOTS: u32 = 8;
pub(super) const BUNDLED_CALLS: u32 = 4;

/// What a run consists of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Plan {
    /// Seeds the network, the keys and the stalls.
    pub seed: u64,
    /// Whether the cluster runs Alpenglow instead of Tower BFT.
    pub alpenglow: bool,
    /// Whether it has instant slots.
    pub instant: bool,
    /// The stake of each validator, in SOL.
    pub stakes: Vec<u64>,
    pub slot_ms: u64,
    pub slots_per_epoch: u64,
    /// How many slots each node keeps, instead of a validator's default.
    pub ledger_slots: Option<u64>,
    /// What happens once the first blocks are confirmed. Episodes may overlap.
    pub episodes: Vec<Episode>,
}

/// A trouble and its time. Both numbers count slot lengths, which a slow chain takes more of than it makes slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Episode {
    pub start: u32,
    pub length: u32,
    pub trouble: Trouble,
}

/// Something that must not stop the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Trouble {
    /// A node's RPC receives `count` equal calls at once.
    Burst { host: usize, count: u32, call: HeavyCall },
    /// A node's RPC receives a bundle of four calls and a tip.
    Bundle { host: usize, call: HeavyCall },
    /// Every job on these hosts takes `factor` times as long.
    Slow { hosts: Vec<usize>, factor: u32 },
    /// These hosts run and stall together, for random times with these averages.
    Starve { hosts: Vec<usize>, run_ms: u64, stall_ms: u64 },
    /// These hosts are cut off from the others.
    Partition { hosts: Vec<usize> },
    /// A node is killed, and restarted at the end.
    Absence { host: usize },
}

impl Plan {
    /// A default localnet, to which nothing happens.
    #[must_use]
    pub fn calm(seed: u64) -> Self {
        Self {
            seed,
            alpenglow: false,
            instant: false,
            stakes: vec![1_000, 600, 400],
            slot_ms: 400,
            slots_per_epoch: 8_192,
            ledger_slots: None,
            episodes: Vec::new(),
        }
    }

    /// The plan of a seed, under Tower BFT and without instant slots.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut plan = Self::calm(seed);
        plan.slot_ms = pick(rng, &[50, 50, 100, 400]);
        plan.slots_per_epoch = pick(rng, &[32, 32, 64, 8_192]);
        match rng.gen_range(0..5) {
            0 => plan.stakes.truncate(1),
            1 => plan.stakes = (0..4).map(|_| rng.gen_range(1..=10) * 100).collect(),
            _ => {}
        }

        for _ in 0..rng.gen_range(1..=3) {
            plan.draw_load(rng);
        }
        plan.draw_slow_hosts(rng);
        if plan.stakes.len() > 1 {
            plan.draw_outage(rng);
        }
        plan.episodes.compact_sort_by_key(|episode| episode.start);
        plan
    }

    /// Adds a trouble that begins after `start` slot lengths, and lasts for `length` of them.
    pub fn add(&mut self, start: u32, length: u32, trouble: Trouble) {
        self.episodes.push(Episode { start, length, trouble });
    }

    pub(super) fn troubles(&self) -> impl Iterator<Item = &Trouble> {
        self.episodes.iter().map(|episode| &episode.trouble)
    }

    /// Whether every host is up, connected, and as fast as the others at all times.
    pub(super) fn is_even(&self) -> bool {
        self.troubles().all(|trouble| match trouble {
            Trouble::Burst { .. } | Trouble::Bundle { .. } => true,
            Trouble::Slow { hosts, .. } | Trouble::Starve { hosts, .. } => hosts.len() == self.stakes.len(),
            Trouble::Partition { .. } | Trouble::Absence { .. } => false,
        })
    }

    /// How long a better-paying transfer may take to be confirmed, if no host stalls or is cut off. Each slot may run over
    /// by the time that the slowest host takes for the longest call or bundle.
    pub(super) fn latency_max(&self) -> Option<Duration> {
        let mut factors = vec![1; self.stakes.len()];
        let mut longest = Duration::ZERO;
        for trouble in self.troubles() {
            match trouble {
                Trouble::Burst { call, .. } => longest = longest.max(call.first_time(1)),
                Trouble::Bundle { call, .. } => longest = longest.max(call.first_time(BUNDLED_CALLS)),
                Trouble::Slow { hosts, factor } => hosts.iter().for_each(|host| factors[*host] = *factor),
                Trouble::Starve { .. } | Trouble::Partition { .. } | Trouble::Absence { .. } => return None,
            }
        }

        // A fast leader fills two blocks before any vote can tell it that a follower is slower.
        let slot = Duration::from_millis(self.slot_ms);
        let (fastest, slowest) = (*factors.iter().min()?, *factors.iter().max()?);
        let first_blocks = 2 * slot * slowest / fastest;
        Some(first_blocks.max((slot + longest * slowest) * LATENCY_SLOTS))
    }

    fn draw_load(&mut self, rng: &mut ChaCha8Rng) {
        let host = rng.gen_range(0..self.stakes.len());
        let units = pick(rng, &[5_000, 50_000, 350_000, UNITS_MAX, UNITS_MAX]);
        let call = HeavyCall { units, requested: pick(rng, &[units, UNITS_MAX]), is_large: rng.gen_bool(0.25) };
        let trouble = if rng.gen_bool(0.2) {
            Trouble::Bundle { host, call }
        } else {
            Trouble::Burst { host, count: pick(rng, &[1, 20, 40, 100]), call }
        };
        self.add(rng.gen_range(0..60), 0, trouble);
    }

    fn draw_slow_hosts(&mut self, rng: &mut ChaCha8Rng) {
        let all = Vec::from_iter(0..self.stakes.len());
        let groups = match rng.gen_range(0..6) {
            0 => Vec::new(),
            1 => vec![self.some_hosts(rng)],
            2 => all.into_iter().map(|host| vec![host]).collect(),
            _ => vec![all],
        };

        let starves = rng.gen_bool(0.5);
        let start = rng.gen_range(0..20);
        let length = rng.gen_range(100..300);
        for hosts in groups {
            let trouble = if starves {
                Trouble::Starve { hosts, run_ms: pick(rng, &[30, 80, 400]), stall_ms: pick(rng, &[100, 500, 1_200]) }
            } else {
                Trouble::Slow { hosts, factor: pick(rng, &[3, 10, 30]) }
            };
            self.add(start, length, trouble);
        }
    }

    fn draw_outage(&mut self, rng: &mut ChaCha8Rng) {
        let start = rng.gen_range(0..80);
        match rng.gen_range(0..8) {
            0 | 1 => {
                let hosts = self.some_hosts(rng);
                self.add(start, pick(rng, &[10, 40, 150, 300]), Trouble::Partition { hosts });
            }
            2 => {
                let host = rng.gen_range(0..self.stakes.len());
                self.ledger_slots = Some(SHORT_RETENTION_SLOTS);
                self.add(start, rng.gen_range(200..350), Trouble::Absence { host });
            }
            _ => {}
        }
    }

    /// At least one host, and not all of several.
    fn some_hosts(&self, rng: &mut ChaCha8Rng) -> Vec<usize> {
        let count = rng.gen_range(1..self.stakes.len().max(2));
        let mut hosts = rand::seq::index::sample(rng, self.stakes.len(), count).into_vec();
        hosts.compact_sort();
        hosts
    }
}

fn pick<T: Copy>(rng: &mut ChaCha8Rng, choices: &[T]) -> T {
    *choices.choose(rng).expect("there are choices")
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "stakes {:?}, {} ms slots, {} slots per epoch", self.stakes, self.slot_ms, self.slots_per_epoch)?;
        if let Some(slots) = self.ledger_slots {
            write!(f, ", {slots} slots of history")?;
        }

        let seconds = |slots: u32| f64::from(slots) * self.slot_ms as f64 / 1e3;
        for Episode { start, length, trouble } in &self.episodes {
            write!(f, "\n{:>6.1} s  {trouble}", seconds(*start))?;
            if *length > 0 {
                write!(f, ", for {:.1} s", seconds(*length))?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |call: &HeavyCall| {
            let program = if call.is_large { ", in a large program" } else { "" };
            format!("{} units, {} requested{program}", call.units, call.requested)
        };
        match self {
            Self::Burst { host, count, call } => write!(f, "node-{host} receives {count} × {}", describe(call)),
            Self::Bundle { host, call } => write!(f, "node-{host} receives a bundle of 4 × {}", describe(call)),
            Self::Slow { hosts, factor } => write!(f, "nodes {hosts:?} take {factor} times as long"),
            Self::Starve { hosts, run_ms, stall_ms } => {
                write!(f, "nodes {hosts:?} run for about {run_ms} ms between stalls of {stall_ms} ms")
            }
            Self::Partition { hosts } => write!(f, "nodes {hosts:?} are partitioned from the others"),
            Self::Absence { host } => write!(f, "node-{host} is down"),
        }
    }
}
