//! The settings of one run.

use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};
use sundog_turbine::cluster_nodes::tree::FANOUT;

/// Up to this many validators, every Tower can afford to track every other validator's votes.
const UNPOOLED_NODES_MAX: usize = 200;
const DEFAULT_SLOT_MS: u32 = 400;

/// What the validators run on top of Turbine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    Tower,
    Alpenglow,
    /// Leaders produce on a fixed clock, and nobody votes.
    TurbineOnly,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tower => "Tower BFT",
            Self::Alpenglow => "Alpenglow",
            Self::TurbineOnly => "Turbine only",
        })
    }
}

/// The settings of one run.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Plan {
    pub protocol: Protocol,
    pub seed: u64,
    /// The slots that are measured. The run continues until they are finalized.
    pub slots: u64,
    pub fanout: usize,
    pub erasure: Erasure,
    /// Data shreds in a block, before its last FEC set is padded.
    pub block_shreds: u32,
    pub loss_percent: f64,
    /// Each node's upload rate, in Mbit/s.
    pub bandwidth_mbps: u32,
    /// Each packet is delayed by up to this much more.
    pub jitter_ms: u32,
    /// How long replay takes once a block is complete and its parent is replayed.
    pub replay_ms: u32,
    pub repair: bool,
    /// Whether nodes retransmit the shreds that they recover.
    pub relay_recovered: bool,
    /// Whether every machine counts every vote on arrival: Towers use no pools, and Votors no pending votes.
    pub exact_votes: bool,
    /// The duration of a slot.
    pub slot_ms: u32,
    /// Whether the leaders are a stratified sample of the stake, instead of the real schedule's independent draws.
    /// Gossip peers are then also drawn again for each leader.
    pub stratified_leaders: bool,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            protocol: Protocol::Tower,
            seed: 1,
            slots: 20,
            fanout: FANOUT,
            erasure: Erasure { data: 32, coding: 32 },
            block_shreds: 1_024,
            loss_percent: 0.0,
            bandwidth_mbps: 1_000,
            jitter_ms: 0,
            replay_ms: 0,
            repair: true,
            relay_recovered: true,
            exact_votes: false,
            slot_ms: DEFAULT_SLOT_MS,
            stratified_leaders: false,
        }
    }
}

impl Plan {
    /// Whether the votes of small validators are counted in pools.
    #[must_use]
    pub fn pools_votes(&self, nodes: usize) -> bool {
        self.protocol == Protocol::Tower && !self.exact_votes && nodes > UNPOOLED_NODES_MAX
    }

    /// A rough estimate of the run's peak memory.
    #[must_use]
    pub fn memory_bytes(&self, nodes: usize) -> u64 {
        let consensus = match self.protocol {
            Protocol::Tower if self.pools_votes(nodes) => 1_400_000,
            Protocol::Tower => 10_000 * nodes as u64,
            Protocol::Alpenglow if self.exact_votes => 4_500 * nodes as u64,
            Protocol::Alpenglow => 2_000 * nodes as u64,
            Protocol::TurbineOnly => 0,
        };
        let shreds = u64::from(self.sets()) * u64::from(self.erasure.total());
        nodes as u64 * (consensus + self.scaled(100 * shreds) + 100 * self.slots)
    }

    /// Scales up a number of slots or shreds, so that it spans no less time when slots are short. Round trips, repair
    /// and timeouts do not shrink with the slot.
    pub(crate) fn scaled(&self, count: u64) -> u64 {
        count.max(count * u64::from(DEFAULT_SLOT_MS) / u64::from(self.slot_ms))
    }

    pub(crate) fn sets(&self) -> u32 {
        self.block_shreds.div_ceil(self.erasure.data.into()).max(1)
    }
}

/// The data and coding shreds of an FEC set, written as `32:32`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    pub(crate) data: u8,
    coding: u8,
}

impl Erasure {
    pub(crate) const fn total(self) -> u8 {
        self.data + self.coding
    }
}

impl FromStr for Erasure {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text
            .split_once(':')
            .map(|(data, coding)| (data.parse(), coding.parse()))
        {
            Some((Ok(data @ 1..=128), Ok(coding))) if coding <= 128 - data => Ok(Self { data, coding }),
            _ => Err("write DATA:CODING, such as 32:32, with at least 1 data shred and at most 128 shreds in all"),
        }
    }
}

impl fmt::Display for Erasure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.data, self.coding)
    }
}
