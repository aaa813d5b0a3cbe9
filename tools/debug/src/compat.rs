//! The released entry points, which reach the nodes through a function that cannot fail.

use crate::{Report, Workspace, coverage::Collector, nodes};
use serde_json::Value;
use sundog_queries::{NodeId, Reply, Silence, Source, Unanswered};
use sundog_runtime::bank::retained::Recording;
use sundog_types::{RpcSlot, Signature};

/// Requests a path below `/watch/explore/`, and returns the ID and the facts of each node that responds.
pub type Explore<'a> = &'a dyn Fn(&str) -> Vec<(u64, Value)>;

struct Untyped<'a>(Explore<'a>);

impl Source for Untyped<'_> {
    fn get(&self, path: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let responses = self.0(path.trim_start_matches("explore/")).into_iter().filter(|(_, facts)| !facts.is_null());
        Ok(responses.map(|(node, facts)| Reply { node: NodeId(node), name: "the node".to_owned(), facts }).collect())
    }

    fn miss(&self, _: Silence) {}
}

/// The earlier form of [`crate::trace`].
#[must_use]
pub fn explain(explore: Explore<'_>, workspace: &Workspace, signature: &Signature, slot: Option<u64>) -> Report {
    nodes::trace(&Untyped(explore), workspace, signature, slot.map(RpcSlot::new))
}

/// Fetches the state that an execution saw.
///
/// # Errors
/// If the node no longer has it, or has another format.
pub fn fetch_recording(explore: Explore<'_>, node: u64, id: u64) -> Result<Recording, String> {
    nodes::recording(&Untyped(explore), node, id)
}

impl Collector {
    /// The earlier form of [`Self::read_page`].
    pub fn poll(&mut self, explore: Explore<'_>, next: u64) -> Option<u64> {
        self.read_page(&Untyped(explore), next).ok()
    }
}
