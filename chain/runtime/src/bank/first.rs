//! The first block of a chain that begins at a later slot than 0 (protocol/banks.md#genesis).

use super::Bank;
use crate::status_cache::StatusCache;
use solana_sdk_ids::sysvar;
use solana_slot_history::MAX_ENTRIES;
use std::sync::Arc;
use sundog_types::{Pubkey, Slot};

impl Bank {
    /// The frozen block of `slot` on top of bank 0. It has neither transactions nor Proof of History, so that every node
    /// computes it by itself, and no time has passed since bank 0.
    pub(super) fn first_at(zero: &Arc<Self>, slot: Slot) -> Self {
        let mut bank = Self::child(zero, slot, Pubkey::default());
        bank.position.tick_height = bank.position.max_tick_height;
        bank.fix_epochs_at_once();
        if bank.rules() != crate::Rules::V3_1 {
            // Agave 4 refuses a snapshot whose leader is not the scheduled one.
            let stakes = bank.current_epoch_stakes();
            let leader = bank.scheduled_vote_account().and_then(|key| stakes.by_vote_account.get(&key));
            bank.position.collector = leader.map(|vote| vote.node).unwrap_or_default();
        }
        bank.keep_time(zero);
        if slot.get() >= MAX_ENTRIES {
            // SlotHistory has forgotten bank 0, and a snapshot may only speak of blocks that are there.
            bank.statuses = StatusCache::default();
        }
        bank.freeze();
        bank
    }

    /// Fixes the stakes of this epoch and of all whose leaders are due: no earlier block did.
    fn fix_epochs_at_once(&mut self) {
        let last = self.parameters.epoch_schedule.get_leader_schedule_epoch(self.position.slot);
        for epoch in self.position.epoch..=last {
            if !self.epoch_stakes.contains_key(&epoch) {
                self.fix_stakes_of(epoch);
            }
        }
    }

    /// Lets the clock show what it showed in bank 0. The epoch began as long ago as its slots so far take, or the clock
    /// would run ahead to make up for them.
    fn keep_time(&mut self, zero: &Self) {
        let (slot, epoch) = (self.position.slot, self.position.epoch);
        let since = u128::from(slot - self.parameters.epoch_schedule.get_first_slot_in_epoch(epoch));
        let seconds = since * u128::from(self.nanoseconds_per_slot()) / 1_000_000_000;
        let mut clock = self.clock();
        clock.unix_timestamp = zero.clock().unix_timestamp;
        clock.epoch_start_timestamp = clock.unix_timestamp.saturating_sub(i64::try_from(seconds).unwrap_or(i64::MAX));
        self.write_sysvar(sysvar::clock::ID, &clock, 0);
        self.read_sysvars(&self.svm);
    }
}
