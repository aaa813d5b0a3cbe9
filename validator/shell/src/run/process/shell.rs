//! What every part of the shell needs.

use crate::run::{telemetry::notes::Notes, threads::lanes::Lanes};
use arc_swap::ArcSwapOption;
use std::sync::{Arc, Mutex};
use sundog_net::{faults::Faults, sync::Owner, traffic::Traffic};
use sundog_node::View;
use sundog_platform::clock::Clock;
use sundog_storage::queued::Queued;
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
    /// What is kept for those who watch.
    pub notes: Arc<Mutex<Notes>>,
}

impl Shell {
    /// The shell of a node that has not published a view yet.
    #[must_use]
    pub fn new(clock: Clock, lanes: Lanes, faults: Faults) -> Self {
        let (view, traffic, queued, verifier, notes) = Default::default();
        Self { clock, lanes, view, traffic, faults, queued, verifier, notes }
    }

    /// What the links of bulk sync need of it.
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner { inbox: Arc::new(self.lanes.clone()), traffic: Arc::clone(&self.traffic), faults: self.faults.clone() }
    }
}
