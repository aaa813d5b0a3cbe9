//! The sysvar accounts that a bank writes, apart from the clock (protocol/banks.md#sysvars).

use super::state::BankState;
use crate::{
    blockhash_queue::{BlockhashQueue, RECENT_BLOCKHASHES_BYTES},
    slot_history,
    stakes::STAKE_HISTORY_BYTES,
};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::sysvar;
use std::sync::Arc;
use sundog_types::Hash;

/// Entries of the SlotHashes sysvar.
const SLOT_HASHES_MAX: usize = 512;
/// Length of the SlotHashes sysvar's data.
const SLOT_HASHES_BYTES: usize = 8 + SLOT_HASHES_MAX * 40;

/// Adds the parent at the front of SlotHashes, under the slot that programs know it by.
pub(super) fn update_slot_hashes(state: &mut BankState, parent: u64) {
    let mut hashes: Vec<(u64, Hash)> = state.sysvar(&sysvar::slot_hashes::ID);
    hashes.insert(0, (parent, state.position.parent_hash));
    hashes.truncate(SLOT_HASHES_MAX);
    state.write_sysvar(sysvar::slot_hashes::ID, &hashes, SLOT_HASHES_BYTES);
}

/// Records this slot in SlotHistory.
pub(super) fn update_slot_history(state: &mut BankState) {
    let before = state.account(&sysvar::slot_history::ID);
    let data = slot_history::with(before.as_ref().map_or(&[], ReadableAccount::data), state.position.slot);
    state.store_minted(sysvar::slot_history::ID, state.sysvar_account(&sysvar::slot_history::ID, data));
}

/// Writes the sysvars that never change. Only bank 0 does so.
pub(super) fn write_fixed_sysvars(state: &mut BankState) {
    let parameters = Arc::clone(&state.parameters);
    state.write_sysvar(sysvar::rent::ID, &parameters.rent, 0);
    state.write_sysvar(sysvar::epoch_schedule::ID, &parameters.epoch_schedule, 0);
    state.write_sysvar(sysvar::last_restart_slot::ID, &0_u64, 0);
}

pub(super) fn update_stake_history(state: &mut BankState) {
    let history = Arc::clone(&state.stakes.history);
    state.write_sysvar(sysvar::stake_history::ID, &*history, STAKE_HISTORY_BYTES);
}

pub(super) fn update_recent_blockhashes(state: &mut BankState, queue: &BlockhashQueue) {
    state.write_sysvar(sysvar::recent_blockhashes::ID, &queue.newest(), RECENT_BLOCKHASHES_BYTES);
}

/// The new LastRestartSlot account, if the newest coordinated restart is not recorded yet. The block that the cluster
/// restarts from records it too, since it is replayed after the restart was decided.
pub(super) fn unrecorded_restart(state: &BankState) -> Option<Account> {
    let forks = state.parameters.hard_forks.iter();
    let (restart, _) = forks.take_while(|(fork, _)| fork.get() <= state.position.slot).last()?;
    let data = restart.get().to_le_bytes().to_vec();
    let is_new = state.account(&sysvar::last_restart_slot::ID).is_none_or(|known| known.data() != data);
    is_new.then(|| state.sysvar_account(&sysvar::last_restart_slot::ID, data))
}
