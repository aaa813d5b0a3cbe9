//! Makes consensus decide like an earlier release, so that its recordings replay.

use crate::{Consensus, consensus::LivenessRules};

const V2_RULES: LivenessRules = LivenessRules {
    records_votes_after_replay: false,
    super_refreshes_on_duplicates: false,
    accepts_retractions: false,
    restores_votes: false,
    infers_leaders_block_id: false,
    forgets_pruned_ancestors: false,
    replaces_mismatched_votes: false,
    keeps_lockouts_short: false,
};

impl Consensus {
    /// Decides like the release that wrote version 7 recordings. A live node must never call this.
    pub const fn replay_v7_recording(&mut self) {
        self.liveness.infers_leaders_block_id = false;
        self.liveness.forgets_pruned_ancestors = false;
        self.liveness.replaces_mismatched_votes = false;
    }

    /// Decides like the release that wrote version 5 recordings. A live node must never call this.
    pub const fn replay_v5_recording(&mut self) {
        self.liveness.restores_votes = false;
    }

    /// Decides like the release that wrote version 2 recordings, liveness bugs included, so that they replay to the end.
    /// A live node must never call this.
    pub const fn replay_v2_recording(&mut self) {
        self.liveness = V2_RULES;
    }

    /// Whether [`Self::replay_v2_recording`] was called.
    #[must_use]
    pub fn replays_v2_recording(&self) -> bool {
        self.liveness == V2_RULES
    }
}
