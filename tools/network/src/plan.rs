//! The settings of one run.

use serde::Serialize;
use std::{fmt, str::FromStr};
use sundog_turbine::spread::tree::FANOUT;

/// Up to this many validators, every Tower can afford to track every other validator's votes.
const UNPOOLED_NODES_MAX: usize = 200;

/// What the validators run on top of Turbine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Protocol {
    Tower,
    Alpenglow,
    /// Leaders produce on a fixed clock, and nobody votes.
    TurbineOnly,
}

/// The settings of one run.
#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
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
        nodes as u64 * (consensus + 100 * shreds + 100 * self.slots)
    }

    pub(crate) fn sets(&self) -> u32 {
        self.block_shreds.div_ceil(self.erasure.data.into()).max(1)
    }
}

/// The data and coding shreds of an FEC set, written as `32:32`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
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
        match text.split_once(':').map(|(data, coding)| (data.parse(), coding.parse())) {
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
