//! What exists only for released versions: their recordings and their Rust items.

pub(crate) mod inactive;
pub(crate) mod quirks;
pub(crate) mod wait;

use crate::{
    Effect, Replay, Replayed, Slots, View,
    consensus::{Consensus, alpenglow::Votor, tower::Tower},
    node::Node,
};
use quirks::Quirks;
use sundog_types::{Effects, Now, sign::Verifier};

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

    /// Decides like the release that wrote version 5 recordings. A live node must never call this.
    #[doc(hidden)]
    pub const fn replay_v5_recording(&mut self) {
        if let Consensus::Tower(running) = &mut self.consensus {
            running.duplicates.versions.replay_v5_recording();
        }
    }

    /// Decides like the release that wrote version 4 recordings. A live node must never call this.
    #[doc(hidden)]
    pub const fn replay_v4_recording(&mut self) {
        self.replay_v5_recording();
        self.roots.quirks = Quirks::V4_RECORDING;
    }

    /// Decides like the release that wrote version 3 recordings. A live node must never call this.
    #[doc(hidden)]
    pub fn replay_v3_recording(&mut self) {
        self.replay_v4_recording();
        self.gulfstream.replay_v3_recording();
        self.producer.quirks = Quirks::V3_RECORDING;

        // That release did not have these policies yet.
        let policies = &mut self.config.policies;
        policies.production.adapts_pause = false;
        policies.votes.throttles_gossip = false;
        policies.votes.verifies_fast_path_first = false;
        policies.network.broadcasts_shreds_directly = false;
        policies.startup.gossips_eagerly = false;
        policies.startup.skips_interrupted_slots = false;
        self.apply_policies();
    }

    /// Decides like the release that wrote version 2 recordings, liveness bugs included, so that they replay to the end.
    /// A live node must never call this.
    pub fn replay_v2_recording(&mut self) {
        self.replay_v3_recording();
        if let Consensus::Tower(running) = &mut self.consensus {
            running.tower.replay_v2_recording();
            running.quirks = Quirks::V2_RECORDING;
        }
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
}

#[doc(hidden)]
impl Replay {
    /// The earlier name of `run`.
    pub fn run_or_die(self, verifier: &Verifier) -> Replayed {
        self.run(verifier)
    }
}
