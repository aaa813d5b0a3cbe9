//! Released items that moved here from `sundog-validator`.

#![allow(deprecated)]

use crate::Layout;
pub use crate::genesis::pace::{hashes_per_second, hashes_per_tick};
use std::path::Path;

#[doc(hidden)]
impl Layout {
    /// The localnet's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }
}

/// [`crate::open_gateway`] for the gateway's released types.
pub fn start_gateway(
    layout: &crate::Layout,
    listeners: sundog_gateway::Listeners,
    plan: sundog_gateway::Plan,
    output: sundog_gateway::Output,
) -> anyhow::Result<sundog_gateway::Gateway> {
    crate::open_gateway(layout, listeners, (&plan).into(), output).map(Into::into)
}
