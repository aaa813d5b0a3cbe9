//! The faults that are newer than [`Fault`](crate::Fault). Released programs match on that enum, so it cannot gain a
//! variant.
//!
//! Commands, rules, timers and recordings all hold a `Fault`, so an extra fault travels inside one: as a `SlowDisk` whose
//! delay is a large negative code, which no release has accepted. Command lines and JSON show its own name.

use crate::{Refusal, refuse};
use clap::{Subcommand, value_parser};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// At the upper end, a node needs several slots to replay an empty block.
const CPU_FACTORS: RangeInclusive<i64> = 2..=1_000;
/// The code of `SlowCpu` with a factor of zero. The next 65,535 codes hold its other factors.
const SLOW_CPU_CODE: i32 = i32::MIN;

/// A fault that [`Fault`](crate::Fault) has no variant for. `Fault::from` wraps it, and `Fault::extra` unwraps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Subcommand, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ExtraFault {
    /// Slow a node's replay, execution and hashing, like an overloaded validator. The others skip its late blocks.
    SlowCpu {
        /// How many times as long its work takes, from 2 to 1000.
        #[arg(index = 2, default_value_t = 200, value_parser = value_parser!(u16).range(CPU_FACTORS))]
        factor: u16,
    },
}

impl ExtraFault {
    pub(crate) fn code(self) -> i32 {
        match self {
            Self::SlowCpu { factor } => SLOW_CPU_CODE + i32::from(factor),
        }
    }

    pub(crate) fn from_code(code: i32) -> Option<Self> {
        let factor = u16::try_from(code.checked_sub(SLOW_CPU_CODE)?).ok()?;
        Some(Self::SlowCpu { factor })
    }

    pub(crate) fn check(self) -> Result<(), Refusal> {
        match self {
            Self::SlowCpu { factor } if !CPU_FACTORS.contains(&factor.into()) => {
                refuse!(
                    "a CPU slowdown of {factor} is out of range; use {} to {}",
                    CPU_FACTORS.start(),
                    CPU_FACTORS.end()
                )
            }
            Self::SlowCpu { .. } => Ok(()),
        }
    }

    /// What the node does, in words.
    pub(crate) fn predicate(self) -> String {
        match self {
            Self::SlowCpu { factor } => format!("has a slow CPU: its work takes {factor} times as long"),
        }
    }

    /// The command that gives a node this fault.
    pub(crate) fn command(self, node: usize) -> String {
        match self {
            Self::SlowCpu { factor } => format!("slow-cpu {node} {factor}"),
        }
    }
}
