//! Every reason why this node does not vote or lead, for the log and the cluster's diagnosis (docs/guides/tower.md).

use super::Node;
use sundog_telemetry::{Cause, Hold};

impl Node {
    /// Logs each hold once, when it begins.
    pub(super) fn log_holds(&mut self) {
        let holds = self.holds();
        for hold in holds.iter().filter(|hold| !self.view.logged_holds.contains(&hold.cause)) {
            // Operators alert on "does not vote", which in the log means a lost tower.
            tracing::info!("this node {}", hold.to_string().replacen("does not", "cannot", 1));
        }
        self.view.logged_holds = holds.iter().map(|hold| hold.cause).collect();
    }

    /// Everything that keeps this node from voting or leading now.
    pub(super) fn holds(&self) -> Vec<Hold> {
        let mut holds = self.protocol.holds(self);
        if let Some(leaderless) = self.leading.leaderless {
            let text = format!(
                "has no leader schedule from slot {} on: its root is stuck at {}",
                leaderless.from, leaderless.root
            );
            holds.push(Hold { cause: Cause::NoLeaderSchedule, text });
        }
        holds.sort_by_key(|hold| hold.cause);
        holds.dedup_by_key(|hold| hold.cause);
        holds
    }

    pub(super) fn is_staked(&self) -> bool {
        let stakes = self.slots.root_bank().current_epoch_stakes();
        stakes.by_vote_account.values().any(|vote| vote.node == self.config.identity && vote.stake > 0)
    }
}
