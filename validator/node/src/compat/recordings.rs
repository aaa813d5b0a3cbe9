//! Boots a node that decides like an earlier release, bugs included, so that the release's recordings replay.
//!
//! This is the only place in the node that knows which release introduced a rule. The node's rules read policies,
//! and each protocol crate sets its own in a `replay_vN_recording` method.

use crate::{Boot, BootError, Effect, Node, consensus::Consensus};
use std::{sync::Arc, time::Duration};
use sundog_types::{Now, sign::Identity};

impl Boot {
    /// Like [`Self::start`], for replaying a recording in this version of the format.
    /// Never connect such a node to a network.
    ///
    /// # Errors
    /// As for [`Self::start`].
    pub fn start_replay(self, recording_version: u8, now: Now) -> Result<(Node, Vec<Effect>), BootError> {
        let signer = Arc::new(Identity::new(self.identity.insecure_clone()));
        let mut node = self.build(signer, now)?;
        use_rules_of(&mut node, recording_version);
        Ok(node.start())
    }
}

/// Turns off every rule that is newer than the recordings of this version.
pub(crate) const fn use_rules_of(node: &mut Node, version: u8) {
    let policies = &mut node.config.policies;

    if version <= 7 {
        policies.liveness.budgets_whole_windows = false;
        policies.liveness.waits_for_hashing = false;
        policies.liveness.ignores_stale_votes_in_ties = false;
        policies.liveness.repairs_parents_of_partial_blocks = false;
        policies.votes.keeps_newest_tip = false;
        policies.votes.announces_blocks = false;
        policies.votes.offers_only_near_leader_slots = false;
        policies.production.gathers_votes = false;
        policies.production.limits_batch_memory = false;
        policies.roots.skips_unchanged_stakes = false;
        node.storage.shred_buffer.wait = Duration::from_millis(20);
        node.gossip.replay_v7_recording();
        if let Consensus::Tower(running) = &mut node.consensus {
            running.tower.replay_v7_recording();
        }
    }

    if version <= 6 {
        policies.production.schedules_by_time = false;
        policies.production.allows_overtime = false;
        policies.liveness.waits_for_slow_blocks = false;
        policies.liveness.reserves_schedule = false;
    }

    if version <= 5
        && let Consensus::Tower(running) = &mut node.consensus
    {
        running.tower.replay_v5_recording();
        running.duplicates.versions.replay_v5_recording();
    }

    if version <= 4 {
        policies.roots.writes_early_when_busy = false;
    }

    if version <= 3 {
        node.gulfstream.replay_v3_recording();
        policies.production.requeues_displaced = false;
        policies.production.adapts_pause = false;
        policies.votes.throttles_gossip = false;
        policies.votes.verifies_fast_path_first = false;
        policies.network.broadcasts_shreds_directly = false;
        policies.startup.gossips_eagerly = false;
        policies.startup.skips_interrupted_slots = false;
    }

    if version <= 2
        && let Consensus::Tower(running) = &mut node.consensus
    {
        running.tower.replay_v2_recording();
        policies.liveness.stops_waiting_for_stalled_forks = false;
        policies.liveness.must_vote_to_keep_leading = false;
        policies.liveness.forwards_when_overtaken = false;
    }

    node.apply_policies();
}
