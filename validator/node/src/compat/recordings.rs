//! Boots a node that decides like an earlier release, bugs included, so that the release's recordings replay.
//!
//! This is the only place in the node that knows which release introduced a rule. The node's rules read switches
//! and policies, and each protocol crate sets its own in a `replay_vN_recording` method.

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
    let (compat, policies) = (&mut node.config.compat, &mut node.config.policies);

    if version <= 7 {
        compat.budgets_whole_windows = false;
        compat.waits_for_hashing = false;
        compat.ignores_stale_votes_in_ties = false;
        compat.repairs_parents_of_partial_blocks = false;
        compat.keeps_newest_tip = false;
        compat.announces_blocks = false;
        compat.offers_only_near_leader_slots = false;
        compat.gathers_votes = false;
        compat.limits_batch_memory = false;
        compat.skips_unchanged_stakes = false;
        node.storage.shred_buffer.wait = Duration::from_millis(20);
        node.gossip.replay_v7_recording();
        if let Consensus::Tower(running) = &mut node.consensus {
            running.tower.replay_v7_recording();
        }
    }

    if version <= 6 {
        compat.schedules_by_time = false;
        compat.allows_overtime = false;
        compat.waits_for_slow_blocks = false;
        compat.reserves_schedule = false;
    }

    if version <= 5
        && let Consensus::Tower(running) = &mut node.consensus
    {
        running.tower.replay_v5_recording();
        running.duplicates.versions.replay_v5_recording();
    }

    if version <= 4 {
        compat.writes_early_when_busy = false;
    }

    if version <= 3 {
        node.gulfstream.replay_v3_recording();
        compat.requeues_displaced = false;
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
        compat.stops_waiting_for_stalled_forks = false;
        compat.must_vote_to_keep_leading = false;
        compat.forwards_when_overtaken = false;
    }

    node.apply_policies();
}
