//! What exists only for released versions: their recordings and their Rust items.

pub(crate) mod batches;
pub(crate) mod inactive;
pub(crate) mod recordings;
pub(crate) mod switches;
pub(crate) mod wait;

use crate::{
    Effect, Observer, Replay, Replayed, Slots, View,
    consensus::{Consensus, alpenglow::Votor, tower::Tower},
    node::Node,
};
use sundog_telemetry::Failure;
use sundog_types::{Effects, Now, sign::Verifier};

pub use crate::{BlockTampering as Lie, OnlineStake as Attendance, VoteObserver as Witness};

impl Node {
    /// Its tower and its fork choice, which are empty under Alpenglow.
    #[must_use]
    pub const fn tower_bft(&self) -> &Tower {
        if let Consensus::Tower(running) = &self.consensus { &running.tower } else { &self.inactive.tower }
    }

    /// Its Votor, which is empty under Tower BFT.
    #[must_use]
    pub const fn alpenglow(&self) -> &Votor {
        if let Consensus::Alpenglow(running) = &self.consensus { &running.votor } else { &self.inactive.votor }
    }
}

#[doc(hidden)]
impl Observer {
    /// The earlier form of `failure_records`.
    #[must_use]
    pub fn failures(unix_ms: u64, effect: &Effect) -> Vec<Failure> {
        Self::failure_records(unix_ms, effect).into_iter().map(|record| record.failure).collect()
    }
}

#[doc(hidden)]
impl Node {
    /// The earlier name of `slots`.
    pub const fn forks(&self) -> &Slots {
        self.slots()
    }

    /// The node's current state, without publishing it.
    pub fn look(&self, now: Now) -> View {
        View { clock_slot: self.clock_slot(now), ..self.view() }
    }

    /// Writes the newest root, if it is not on disk yet.
    pub fn write_last_root(&self, out: &mut Effects<Effect>) {
        out.extend(self.roots.last_write(self.slots()).map(|batch| Effect::Write { batch, durable: None }));
    }

    /// Makes a running node decide like the release that wrote version 2 recordings. See `Boot::start_replay`.
    pub fn replay_v2_recording(&mut self) {
        recordings::use_rules_of(self, 2);
    }

    /// Makes a running node decide like the release that wrote version 3 recordings. See `Boot::start_replay`.
    pub fn replay_v3_recording(&mut self) {
        recordings::use_rules_of(self, 3);
    }

    /// Makes a running node decide like the release that wrote version 4 recordings. See `Boot::start_replay`.
    pub const fn replay_v4_recording(&mut self) {
        recordings::use_rules_of(self, 4);
    }
}

#[doc(hidden)]
impl Replay {
    /// The earlier name of `run`.
    pub fn run_or_die(self, verifier: &Verifier) -> Replayed {
        self.run(verifier)
    }
}

impl crate::BlockTampering {
    /// Begins tampering with the block whose first batch this is.
    #[must_use]
    pub fn new(node: &Node, batch: &crate::ShredJob, flaw: Option<sundog_faults::Flaw>) -> Self {
        Self::begin(node.slots(), batch, flaw)
    }
}
