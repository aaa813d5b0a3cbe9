//! The cluster and the disruptions of a run, drawn from its seed.

use super::{disruption::Disruption, outcome::StressOutcome};
use crate::world::heavy_call::HeavyCall;
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt, time::Duration};
use sundog_marks::Mark;
use sundog_types::{
    compact::{CompactCollect, CompactSort},
    cost::UNITS_MAX,
};

/// Far fewer slots than a real validator may keep, so that a short absence outlasts them.
pub(super) const SHORT_RETENTION_SLOTS: u64 = 96;
/// Two leader windows.
const LATENCY_SLOTS: u32 = 8;
pub(super) const BUNDLED_CALLS: u32 = 4;
/// Epochs of this length keep the end of the leader schedule out of a run's reach.
const LONG_EPOCH_SLOTS: u64 = 8_192;

/// What a run consists of. A file may leave out whatever is as in [`Self::calm`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Plan {
    /// Seeds the network, the keys and the stalls.
    pub seed: u64,
    /// Varies the network's delays and the jobs' times. The keys, the leader schedule and the stalls stay the same.
    pub network_seed: u64,
    /// The rare branches that the plan was written to reach. A drawn plan has none.
    pub marks: Vec<Mark>,
    /// The same for the [paths](StressOutcome::paths) that are seen from outside the nodes.
    pub paths: Vec<String>,
    /// The most slots that may be skipped, instead of the limit of the rule `skips`.
    pub skipped_max: Option<u64>,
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
    /// Whether nodes skip a slow leader, as standalone validators do, instead of waiting as on a localnet.
    pub separate_hosts: bool,
    /// How long a host at full speed takes for the hashes of one slot.
    pub hashing_ms: u64,
    /// Hosts with less than a third of the stake. On separate hosts, and while nothing else is wrong, their disruptions
    /// must not delay confirmation more than their death would.
    pub minority: Vec<usize>,
}

/// A disruption and its time. Both numbers count slot lengths, which a slow chain takes more of than it makes slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Episode {
    pub start: u32,
    pub length: u32,
    pub trouble: Disruption,
}

impl Default for Plan {
    fn default() -> Self {
        Self::calm(0)
    }
}

impl Plan {
    /// A default localnet, to which nothing happens.
    #[must_use]
    pub fn calm(seed: u64) -> Self {
        Self {
            seed,
            network_seed: 0,
            marks: Vec::new(),
            paths: Vec::new(),
            skipped_max: None,
            alpenglow: false,
            instant: false,
            stakes: vec![1_000, 600, 400],
            slot_ms: 400,
            slots_per_epoch: LONG_EPOCH_SLOTS,
            ledger_slots: None,
            episodes: Vec::new(),
            separate_hosts: false,
            hashing_ms: 0,
            minority: Vec::new(),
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

    /// Adds a disruption that begins after `start` slot lengths, and lasts for `length` of them.
    pub fn add(&mut self, start: u32, length: u32, disruption: Disruption) {
        self.episodes.push(Episode {
            start,
            length,
            trouble: disruption,
        });
    }

    pub(super) fn disruptions(&self) -> impl Iterator<Item = &Disruption> {
        self.episodes.iter().map(|episode| &episode.trouble)
    }

    /// The names of its disruptions, each once.
    #[must_use]
    pub fn disruption_names(&self) -> BTreeSet<&'static str> {
        self.disruptions().map(Disruption::name).collect_set()
    }

    /// Whether a run has reached all of the plan's marks and paths.
    #[must_use]
    pub fn is_reached_by(&self, outcome: &StressOutcome) -> bool {
        let has_path = |path: &String| outcome.paths.get(path) == Some(&true);
        self.marks.iter().all(|mark| outcome.marks.has(*mark)) && self.paths.iter().all(has_path)
    }

    /// The same plan on another network.
    #[must_use]
    pub fn with_network_seed(&self, network_seed: u64) -> Self {
        Self {
            network_seed,
            ..self.clone()
        }
    }

    /// The same plan with only the episodes at these indexes.
    #[must_use]
    pub fn with_episodes(&self, indexes: &[usize]) -> Self {
        let kept = self
            .episodes
            .iter()
            .enumerate()
            .filter(|(index, _)| indexes.contains(index));
        Self {
            episodes: kept.map(|(_, episode)| episode.clone()).collect(),
            ..self.clone()
        }
    }

    /// The length of a slot on a healthy host. Only Tower BFT hashes.
    pub(super) fn slot_time(&self) -> Duration {
        Duration::from_millis(if self.alpenglow {
            self.slot_ms
        } else {
            self.slot_ms.max(self.hashing_ms)
        })
    }

    pub(super) const fn has_all_faults(&self) -> bool {
        !self.minority.is_empty()
    }

    pub(super) fn changes_stake(&self) -> bool {
        self.disruptions()
            .any(|disruption| matches!(disruption, Disruption::Delegation { .. }))
    }

    pub(super) fn activates_gates(&self) -> bool {
        self.disruptions()
            .any(|disruption| matches!(disruption, Disruption::Gate { .. }))
    }

    /// Whether a node joins a cluster in which an address stops responding for good. If that were its one entrypoint, no
    /// client could ever find a peer, so such clusters use names.
    pub(super) fn needs_entrypoint_names(&self) -> bool {
        use Disruption::{Departure, Join, Move, Rotation, Twin};

        let has = |is_wanted: fn(&Disruption) -> bool| self.disruptions().any(is_wanted);
        has(|disruption| matches!(disruption, Join { .. } | Rotation { .. }))
            && has(|disruption| matches!(disruption, Move { .. } | Twin { .. } | Departure { .. }))
    }

    /// The validator that is Byzantine. The faults of its twin are its own.
    pub(super) fn byzantine_host(&self) -> Option<usize> {
        self.disruptions()
            .filter_map(Disruption::byzantine_host)
            .find(|host| self.stakes[*host] > 0)
    }

    /// The host that the client uses.
    pub(super) fn healthy_host(&self) -> usize {
        (0..self.stakes.len())
            .find(|host| !self.minority.contains(host))
            .unwrap_or_default()
    }

    /// Whether a host is a twin or joins, and so is off until its episode.
    pub(super) fn starts_later(&self, host: usize) -> bool {
        self.has_all_faults() && self.stakes[host] == 0
    }

    /// Whether a host runs once all episodes are over.
    pub(super) fn stays(&self, host: usize) -> bool {
        let has = |wanted: Disruption| self.disruptions().any(|disruption| *disruption == wanted);
        (!self.starts_later(host) || has(Disruption::Join { host })) && !has(Disruption::Departure { host })
    }

    /// For how many slot lengths only the minority has faults. Zero if it may hold the others up by design.
    pub(super) fn minority_alone_until(&self) -> u32 {
        let harms_others = |disruption: &Disruption| match disruption {
            // A healthy host runs these within a fraction of a slot.
            Disruption::Burst { count, call, .. } => call.first_time(*count) > self.slot_time() / 2,
            Disruption::Bundle { .. } => true,
            _ => disruption.harms_network() || disruption.hosts().iter().any(|host| !self.minority.contains(host)),
        };
        let is_minoritys = |episode: &&Episode| !episode.trouble.hosts().is_empty() && !harms_others(&episode.trouble);
        let last = self
            .episodes
            .iter()
            .filter(is_minoritys)
            .map(|episode| episode.start + episode.length)
            .max();
        let others = self.episodes.iter().filter(|episode| harms_others(&episode.trouble));

        let until = others
            .map(|episode| episode.start)
            .fold(last.unwrap_or_default(), u32::min);
        if self.separate_hosts && self.keeps_pace() {
            until
        } else {
            0
        }
    }

    /// Whether only lockouts can delay the first new root, so that the deadline of the chaos search applies.
    pub(super) fn recovers_with_lockouts(&self) -> bool {
        let is_slow = |disruption: &Disruption| {
            disruption.is_work() || matches!(disruption, Disruption::Dawdle { .. } | Disruption::Overload { .. })
        };
        let has_room = self.slots_per_epoch >= LONG_EPOCH_SLOTS && self.ledger_slots.is_none();
        // A validator that has voted twice waits out its lockouts before it votes or roots again.
        let votes_twice =
            |disruption: &Disruption| matches!(disruption, Disruption::Twin { .. } | Disruption::DoubleVotes { .. });
        let has_byzantine_left = self.byzantine_host().is_some_and(|byzantine| !self.stays(byzantine));
        if self.disruptions().any(votes_twice) && !has_byzantine_left {
            return false;
        }
        self.has_all_faults() && has_room && self.keeps_pace() && !self.disruptions().any(is_slow)
    }

    /// Whether hashes take a healthy host only a small part of a slot.
    const fn keeps_pace(&self) -> bool {
        self.alpenglow || 10 * self.hashing_ms <= self.slot_ms
    }

    /// Whether every host is up, connected, and as fast as the others at all times. Separate hosts skip blocks until their
    /// timeouts have grown, so for them no host may be slow at all.
    pub(super) fn is_even(&self) -> bool {
        let validators = self.stakes.iter().filter(|stake| **stake > 0).count();
        self.disruptions().all(|disruption| match disruption {
            Disruption::Burst { .. } | Disruption::Bundle { .. } => true,
            Disruption::Delegation { .. } | Disruption::Gate { .. } => true,
            Disruption::Join { .. } | Disruption::ForeignState { .. } => true,
            Disruption::Slow { hosts, .. } | Disruption::Starve { hosts, .. } => {
                hosts.len() >= validators && !self.separate_hosts
            }
            _ => false,
        })
    }

    /// How long a better-paying transfer may take to be confirmed, if no host stalls or is cut off. Each slot may run over
    /// by the time that the slowest host takes for the longest call or bundle.
    /// If hosts `have_slowed_under_load`, the fastest leader is one at full speed.
    pub(super) fn latency_max(&self, have_slowed_under_load: bool) -> Option<Duration> {
        let mut factors = vec![1; self.stakes.len()];
        let mut longest = Duration::ZERO;
        for disruption in self.disruptions() {
            match disruption {
                Disruption::Burst { call, .. } => longest = longest.max(call.first_time(1)),
                Disruption::Bundle { call, .. } => longest = longest.max(call.first_time(BUNDLED_CALLS)),
                Disruption::Slow { hosts, factor } if !self.separate_hosts => {
                    hosts
                        .iter()
                        .for_each(|host| factors[*host] = factors[*host].max(*factor));
                }
                _ => return None,
            }
        }

        // A fast leader fills two blocks before any vote can tell it that a follower is slower.
        let slot = self.slot_time();
        let longest = longest
            + if self.alpenglow {
                Duration::ZERO
            } else {
                Duration::from_millis(self.hashing_ms)
            };
        let slowest = *factors.iter().max()?;
        let fastest = if have_slowed_under_load {
            1
        } else {
            *factors.iter().min()?
        };
        let first_blocks = 2 * slot * slowest / fastest;
        Some(first_blocks.max((slot + longest * slowest) * LATENCY_SLOTS))
    }

    pub(super) fn draw_load(&mut self, rng: &mut ChaCha8Rng) {
        let host = rng.gen_range(0..self.stakes.len());
        let units = pick(rng, &[5_000, 50_000, 350_000, UNITS_MAX, UNITS_MAX]);
        let call = HeavyCall {
            units,
            requested: pick(rng, &[units, UNITS_MAX]),
            is_large: rng.gen_bool(0.25),
        };
        let disruption = if rng.gen_bool(0.2) {
            Disruption::Bundle { host, call }
        } else {
            Disruption::Burst {
                host,
                count: pick(rng, &[1, 20, 40, 100]),
                call,
            }
        };
        self.add(rng.gen_range(0..60), 0, disruption);
    }

    pub(super) fn draw_slow_hosts(&mut self, rng: &mut ChaCha8Rng) {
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
            let disruption = if starves {
                Disruption::Starve {
                    hosts,
                    run_ms: pick(rng, &[30, 80, 400]),
                    stall_ms: pick(rng, &[100, 500, 1_200]),
                }
            } else {
                Disruption::Slow {
                    hosts,
                    factor: pick(rng, &[3, 10, 30]),
                }
            };
            self.add(start, length, disruption);
        }
    }

    fn draw_outage(&mut self, rng: &mut ChaCha8Rng) {
        let start = rng.gen_range(0..80);
        match rng.gen_range(0..8) {
            0 | 1 => {
                let hosts = self.some_hosts(rng);
                self.add(start, pick(rng, &[10, 40, 150, 300]), Disruption::Partition { hosts });
            }
            2 => {
                let host = rng.gen_range(0..self.stakes.len());
                self.ledger_slots = Some(SHORT_RETENTION_SLOTS);
                self.add(start, rng.gen_range(200..350), Disruption::Absence { host });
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

pub(super) fn pick<T: Clone>(rng: &mut ChaCha8Rng, choices: &[T]) -> T {
    choices.choose(rng).expect("there are choices").clone()
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "stakes {:?}, {} ms slots, {} slots per epoch",
            self.stakes, self.slot_ms, self.slots_per_epoch
        )?;
        if let Some(slots) = self.ledger_slots {
            write!(f, ", {slots} slots of history")?;
        }

        if self.has_all_faults() {
            let machines = if self.separate_hosts {
                "separate hosts"
            } else {
                "one machine"
            };
            write!(f, ", {machines}, {} ms of hashes in a slot", self.hashing_ms)?;
        }

        let seconds = |slots: u32| (self.slot_time() * slots).as_secs_f64();
        for Episode {
            start,
            length,
            trouble: disruption,
        } in &self.episodes
        {
            write!(f, "\n{:>6.1} s  {disruption}", seconds(*start))?;
            if *length > 0 {
                write!(f, ", for {:.1} s", seconds(*length))?;
            }
        }
        Ok(())
    }
}
