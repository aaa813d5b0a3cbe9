//! The progress of a node that is catching up, read from its metrics.

use crate::scrape::{number, value};
use serde::Serialize;
use std::fmt;

/// The progress of a node that is catching up.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum CatchingUp {
    /// It is fetching blocks.
    Fetches {
        /// Slots until it has everything that its peers have finalized.
        slots_to_go: u64,
        /// How fast it catches up, if its build reports that.
        slots_per_second: Option<f64>,
        /// Time until then at this rate; `None` while it makes no progress.
        seconds_left: Option<u64>,
    },
    /// No peer has the blocks that it needs any more.
    Stranded {
        /// The slot of the oldest block that any peer has.
        oldest_slot: u64,
    },
}

impl CatchingUp {
    /// Reads a node's metrics. `None` if it is not catching up.
    pub fn read(page: &str) -> Option<Self> {
        if let Some(oldest_slot) = value(page, "sync_stranded_slot") {
            return Some(Self::Stranded { oldest_slot });
        }
        Some(Self::Fetches {
            slots_to_go: value(page, "sync_remaining_slots")?,
            slots_per_second: number(page, "sync_slots_per_second"),
            seconds_left: value(page, "sync_remaining_seconds"),
        })
    }
}

impl fmt::Display for CatchingUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (slots_to_go, slots_per_second, seconds_left) = match self {
            Self::Fetches {
                slots_to_go,
                slots_per_second,
                seconds_left,
            } => (slots_to_go, slots_per_second, seconds_left),
            Self::Stranded { oldest_slot } => {
                return write!(
                    f,
                    "no peer has blocks before slot {oldest_slot}; see the node's log for how to recover"
                );
            }
        };
        write!(f, "{slots_to_go} slots to go")?;
        if let Some(rate) = slots_per_second {
            write!(f, ", {rate:.1} slots/s")?;
        }
        match seconds_left {
            Some(left) => write!(f, ", {left} s left"),
            None => f.write_str(", waiting for blocks"),
        }
    }
}
