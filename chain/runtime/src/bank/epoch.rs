//! The start of an epoch (protocol/epochs.md#the-first-block).

use super::Bank;
use std::sync::Arc;
use sundog_types::stakes::EpochStakes;

/// How many epochs' stakes are kept in addition to the newest.
const EPOCH_STAKES_BEHIND: u64 = 5;

impl Bank {
    pub(super) fn enter_epoch(&mut self, parent_epoch: u64) {
        assert!(parent_epoch < self.position.epoch);
        self.activate_gates();
        self.stakes.enter(self.position.epoch);
        self.begin_rewards(parent_epoch);
    }

    /// Fixes the stakes of the epoch whose leader schedule is due, unless they are fixed already.
    pub(super) fn fix_epoch_stakes(&mut self) {
        let epoch = self.parameters.epoch_schedule.get_leader_schedule_epoch(self.position.slot);
        if self.epoch_stakes.contains_key(&epoch) {
            return;
        }
        let oldest = epoch.saturating_sub(EPOCH_STAKES_BEHIND);
        self.epoch_stakes.retain(|kept, _| *kept >= oldest);
        self.epoch_stakes.insert(epoch, Arc::new(self.stakes.snapshot(epoch)));
    }

    /// The stakes used for an epoch, if they are fixed and still kept.
    #[must_use]
    pub fn epoch_stakes(&self, epoch: sundog_types::Epoch) -> Option<Arc<EpochStakes>> {
        self.epoch_stakes.get(&epoch.get()).cloned()
    }
}
