//! Released items that Sundog itself no longer uses, or that moved here from `sundog-validator`.

#![allow(deprecated)]

pub use crate::genesis::pace::{hashes_per_second, hashes_per_tick};
use crate::{
    Layout,
    flags::feature_choice::FeatureChoice,
    genesis::accounts::{AccountArgs, Brought, Progress},
};
use std::path::Path;
use sundog_debug::Report;
use sundog_net::page::Lookup;
use sundog_queries::Answer;
use sundog_types::Signature;

#[doc(hidden)]
impl Layout {
    /// The localnet's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }
}

impl AccountArgs {
    /// [`Self::read_and_clone`] for a chain that starts at a forked cluster's slot, unless the flags name another.
    pub fn read_for_fork(
        &self,
        features: &FeatureChoice,
        forked_slot: Option<u64>,
        progress: &dyn Progress,
    ) -> anyhow::Result<Brought> {
        self.read_like_source(features, forked_slot, None, progress)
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

/// [`crate::debugging::trace`] with a function that sends a lookup to every node, and cannot fail.
#[must_use]
pub fn report(ask: &dyn Fn(&Lookup) -> Vec<Answer>, signature: &Signature, slot: Option<u64>) -> Report {
    let explore = |path: &str| {
        let answers = path.parse().map(|lookup| ask(&lookup)).unwrap_or_default();
        answers.into_iter().map(|answer| (answer.node.0, answer.facts)).collect()
    };
    sundog_platform::kernel::priority::give_way();
    sundog_debug::explain(&explore, &crate::debugging::builds(), signature, slot)
}
