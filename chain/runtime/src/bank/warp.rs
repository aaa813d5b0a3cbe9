//! The first block of a chain that begins at a later slot than 0 (protocol/banks.md#genesis).

use super::{admission, fees, state::BankState, sysvars::Sysvar as _};
use crate::rules::Rules;

/// Completes a child of bank 0 without transactions or Proof of History, so that every node computes it by itself. No
/// time has passed since `genesis_timestamp`.
pub(super) fn warp(state: &mut BankState, genesis_timestamp: i64) {
    state.position.tick_height = state.position.max_tick_height;
    let (slot, epoch) = (state.position.slot, state.position.epoch);
    fix_due_stakes_and_leader(state);

    // The epoch began as long ago as its slots so far take, or the clock would run ahead to make up for them.
    let slots = u128::from(slot - state.parameters.epoch_schedule.get_first_slot_in_epoch(epoch));
    let seconds = slots * state.slot_times.at(slot).duration.as_nanos() / 1_000_000_000;
    let mut clock = state.clock();
    clock.unix_timestamp = genesis_timestamp;
    clock.epoch_start_timestamp = genesis_timestamp.saturating_sub(i64::try_from(seconds).unwrap_or(i64::MAX));
    clock.store(state);
}

/// Gives a block that no leader has made the stakes and the leader of its slot.
pub(super) fn fix_due_stakes_and_leader(state: &mut BankState) {
    let (slot, epoch) = (state.position.slot, state.position.epoch);
    // No earlier block has fixed the stakes of this epoch, nor of those whose leaders are due.
    for due in epoch..=state.parameters.epoch_schedule.get_leader_schedule_epoch(slot) {
        if !state.epoch_stakes.contains_key(&due) {
            admission::fix_stakes_of(state, due);
        }
    }
    if state.features.rules != Rules::V3_1 {
        // Agave 4 refuses a snapshot whose leader is not the scheduled one.
        let votes = &state.epoch_stakes[&epoch].by_vote_account;
        let leader = fees::scheduled_vote_account(state).and_then(|key| votes.get(&key));
        state.position.collector = leader.map(|vote| vote.node).unwrap_or_default();
    }
}
