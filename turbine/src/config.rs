//! The configuration of Turbine.

use std::time::Duration;
use sundog_types::Slot;
use thiserror::Error;

/// The most slots held above the root: nearly two hours without a new root. Each costs up to three shreds in addition
/// to its FEC sets. When full, the slot farthest from the root is evicted.
pub const SLOTS_MAX: usize = 16_384;

/// The most buffered FEC sets: up to 170 MB. A set is buffered until its batch goes to replay. When full, the set
/// farthest from replay is evicted, judged by its slot and by its position in that slot.
pub const SETS_MAX: usize = 2_048;

/// The most released FEC sets, or *marks*. A set is released once its data has gone to replay. It then keeps only one
/// shred, and a bitmap of the shreds that were seen.
///
/// This is about 55 MB: enough for 32 full slots, or for [`SLOTS_MAX`] small ones. When full, the mark farthest from
/// the root is evicted. Later shreds of its set are then dropped, so equivocation in that set goes unnoticed.
pub const MARKS_MAX: usize = 32_768;

/// The most shreds that wait for a check of their leader's signature: about 12 MB, or a second of a busy cluster.
pub const WAITING_MAX: usize = 8_192;

/// The default number of repair requests per 10 ms. At 6,400 per second, they cost us an eighth of a core, and the
/// servers a third of one.
pub const REPAIR_BUDGET: usize = 64;

/// The configuration of Turbine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TurbineConfig {
    /// The shred version, which identifies the chain (protocol/turbine.md#shred-version).
    pub shred_version: u16,
    /// Children of a node in a tree, instead of the protocol's 200. All nodes of a cluster must agree on it.
    pub fanout: Option<usize>,
    /// Whether only one of several nodes at an IP address is sent shreds, as on Agave's public clusters. All nodes of a
    /// cluster must agree on it.
    pub one_node_per_address: bool,
    /// Time between ticks.
    pub tick: Duration,
    pub ticks_per_slot: u64,
    /// How long after its expected arrival a missing shred is requested (250 ms; protocol/turbine.md#repair-timing).
    pub patience: Duration,
    /// The most repair requests made in 10 ms.
    pub repair_budget: usize,
    /// The most slots held above the root.
    pub slots_max: usize,
    /// The most buffered FEC sets.
    pub sets_max: usize,
    /// The most released FEC sets. See [`MARKS_MAX`].
    pub marks_max: usize,
    /// The most shreds that may wait for verification.
    pub waiting_max: usize,
}

/// The shred version of each slot: blocks made before a coordinated restart of the cluster keep their version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    current: u16,
    earlier: Vec<(Slot, u16)>,
}

impl Versions {
    /// `earlier` lists the versions before `current` in ascending order, each with its last slot.
    #[must_use]
    pub fn new(current: u16, earlier: Vec<(Slot, u16)>) -> Self {
        assert!(
            earlier.is_sorted_by_key(|(last, _)| *last),
            "versions follow each other"
        );
        Self { current, earlier }
    }

    /// The version of the shreds of a slot.
    #[must_use]
    pub fn of(&self, slot: Slot) -> u16 {
        self.earlier
            .iter()
            .find(|(last, _)| slot <= *last)
            .map_or(self.current, |(_, version)| *version)
    }
}

impl TurbineConfig {
    /// The defaults of a node on a chain with 400 ms slots.
    #[must_use]
    pub const fn new(shred_version: u16) -> Self {
        Self {
            shred_version,
            fanout: None,
            one_node_per_address: false,
            tick: Duration::from_micros(6_250),
            ticks_per_slot: 64,
            patience: Duration::from_millis(250),
            repair_budget: REPAIR_BUDGET,
            slots_max: SLOTS_MAX,
            sets_max: SETS_MAX,
            marks_max: MARKS_MAX,
            waiting_max: WAITING_MAX,
        }
    }

    /// Checks the fields.
    ///
    /// # Errors
    /// The field that is wrong, and which values are allowed.
    pub fn validate(self) -> Result<Self, ConfigError> {
        let positive = [
            self.repair_budget,
            self.slots_max,
            self.sets_max,
            self.marks_max,
            self.waiting_max,
        ];
        if positive.contains(&0) || self.fanout == Some(0) || self.ticks_per_slot == 0 {
            return Err(ConfigError::Zero);
        }
        if self.tick < Duration::from_micros(1) {
            return Err(ConfigError::Tick(self.tick));
        }
        Ok(self)
    }
}

/// A configuration that cannot work.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum ConfigError {
    /// A limit of zero.
    #[error("a limit, the fanout or the ticks per slot is zero; all must be at least 1")]
    Zero,
    /// No time between ticks.
    #[error("ticks {0:?} apart are too close; use 1 microsecond or more")]
    Tick(Duration),
}
