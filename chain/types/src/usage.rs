//! The resources that a process uses, as the operating system measures them and a node reports them.

use serde::{Deserialize, Serialize};

/// One reading of a process's CPU, memory and disk usage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Usage {
    /// Of one core.
    pub cpu_percent: f32,
    pub memory_bytes: u64,
    pub disk_bytes: u64,
}
