//! What every part of the shell needs.

use crate::{
    disk::queued::Queued,
    net::{faults::Faults, traffic::Traffic},
    run::{clock::Clock, lanes::Lanes},
};
use arc_swap::ArcSwapOption;
use std::sync::Arc;
use sundog_node::View;
use sundog_types::sign::Verifier;

/// What every part of the shell needs. All clones share it.
#[derive(Clone)]
pub struct Shell {
    /// The clock that the node's time comes from.
    pub clock: Clock,
    /// The lanes into the node.
    pub lanes: Lanes,
    /// The node's newest view; `None` until it publishes the first.
    pub view: Arc<ArcSwapOption<View>>,
    /// The sockets' counters.
    pub traffic: Arc<Traffic>,
    /// The fault point.
    pub faults: Faults,
    /// The writes that wait for the ledger.
    pub queued: Arc<Queued>,
    /// Checks signatures, and remembers those that held.
    pub verifier: Arc<Verifier>,
}

impl Shell {
    /// The shell of a node that has not published a view yet.
    #[must_use]
    pub fn new(clock: Clock, lanes: Lanes, faults: Faults) -> Self {
        let (view, traffic, queued, verifier) = Default::default();
        Self { clock, lanes, view, traffic, faults, queued, verifier }
    }
}
