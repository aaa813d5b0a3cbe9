//! Repeats a request that a busy node did not answer in time.

use serde_json::Value;
use std::cell::Cell;
use sundog_reports::queries::{NodeId, Reply, Silence, Source, Unanswered};

/// How often a request is sent. A node that is too slow has used up the whole timeout, so there is no pause.
pub(super) const ATTEMPTS: usize = 3;

/// A node, for the requests of one page.
pub(super) struct Retrying<'a> {
    node: &'a dyn Source,
    /// Whether the last request failed. A node that has hung would otherwise cost every attempt for each execution.
    is_silent: Cell<bool>,
}

impl<'a> Retrying<'a> {
    pub(crate) fn new(node: &'a dyn Source) -> Self {
        Self {
            node,
            is_silent: Cell::new(false),
        }
    }
}

impl Source for Retrying<'_> {
    fn get(&self, path: &str, only: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let mut response = self.node.get(path, only);
        for _ in 1..ATTEMPTS {
            if response.is_err() && !self.is_silent.get() {
                response = self.node.get(path, only);
            }
        }
        self.is_silent.set(response.is_err());
        response
    }

    fn miss(&self, silence: Silence) {
        self.node.miss(silence);
    }
}
