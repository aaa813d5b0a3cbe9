//! The sysvars that a bank writes (protocol/banks.md#sysvars).
//!
//! Their state must live in accounts, where the bank hash covers it. Each sysvar is therefore a value that knows its
//! address and size, and is loaded, changed and stored. Agave does the same in `Bank::update_sysvar_account`.

use super::state::{BankState, encode};
use crate::{
    blockhash_queue::{BlockhashQueue, RECENT_BLOCKHASHES_BYTES},
    slot_history,
    stakes::{STAKE_HISTORY_BYTES, StakeHistory},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use solana_account::{Account, ReadableAccount};
use solana_clock::Clock;
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use solana_sdk_ids::sysvar;
use solana_slot_history::SlotHistory;
use std::sync::Arc;
use sundog_types::{Hash, Pubkey};

/// Entries of the SlotHashes sysvar. When it is full, the oldest is dropped.
const SLOT_HASHES_MAX: usize = 512;

/// The content of a sysvar account.
pub(super) trait Sysvar: Default + Serialize + DeserializeOwned {
    const ID: Pubkey;
    /// A list is padded to its full size from the start, so that its rent never changes.
    const PADDED_BYTES: usize = 0;

    /// Reads it, or returns the default if the account does not exist yet.
    fn load(state: &BankState) -> Self {
        state.sysvar(&Self::ID)
    }

    /// Writes it, and mints what the account lacks for rent exemption.
    fn store(&self, state: &mut BankState) {
        state.store_minted(Self::ID, self.to_account(state));
    }

    fn to_account(&self, state: &BankState) -> Account {
        account_with(state, &Self::ID, encode(self, Self::PADDED_BYTES))
    }
}

impl Sysvar for Clock {
    const ID: Pubkey = sysvar::clock::ID;
}

impl Sysvar for EpochSchedule {
    const ID: Pubkey = sysvar::epoch_schedule::ID;
}

impl Sysvar for Rent {
    const ID: Pubkey = sysvar::rent::ID;
}

impl Sysvar for SlotHistory {
    const ID: Pubkey = sysvar::slot_history::ID;
}

impl Sysvar for StakeHistory {
    const ID: Pubkey = sysvar::stake_history::ID;
    const PADDED_BYTES: usize = STAKE_HISTORY_BYTES;
}

/// The recent ancestors and their bank hashes, newest first.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct SlotHashes(pub(super) Vec<(u64, Hash)>);

impl Sysvar for SlotHashes {
    const ID: Pubkey = sysvar::slot_hashes::ID;
    const PADDED_BYTES: usize = 8 + SLOT_HASHES_MAX * 40;
}

impl SlotHashes {
    /// Adds a block, under the slot that programs know it by. It edits the bytes, which is far faster than decoding them.
    pub(super) fn push(state: &mut BankState, slot: u64, bank_hash: Hash) {
        let before = state.account(&Self::ID).unwrap_or_default();
        let older = Self::entries(before.data()).unwrap_or_default();
        let older = &older[..older.len().min(SLOT_HASHES_MAX - 1)];

        let count = 1 + older.len() as u64;
        let mut data = [
            &count.to_le_bytes()[..],
            &slot.to_le_bytes(),
            bank_hash.as_ref(),
            older.as_flattened(),
        ]
        .concat();
        data.resize(Self::PADDED_BYTES, 0);
        state.store_minted(Self::ID, account_with(state, &Self::ID, data));
    }

    fn entries(data: &[u8]) -> Option<&[[u8; 40]]> {
        let (count, entries) = data.split_first_chunk()?;
        entries
            .as_chunks()
            .0
            .get(..usize::try_from(u64::from_le_bytes(*count)).ok()?)
    }
}

/// The newest blockhashes, with their lamports per signature.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct RecentBlockhashes(pub(super) Vec<(Hash, u64)>);

impl Sysvar for RecentBlockhashes {
    const ID: Pubkey = sysvar::recent_blockhashes::ID;
    const PADDED_BYTES: usize = RECENT_BLOCKHASHES_BYTES;
}

impl RecentBlockhashes {
    pub(super) fn of(queue: &BlockhashQueue) -> Self {
        Self(queue.newest())
    }
}

/// The slot of the last coordinated restart, or 0.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct LastRestartSlot(pub(super) u64);

impl Sysvar for LastRestartSlot {
    const ID: Pubkey = sysvar::last_restart_slot::ID;
}

impl LastRestartSlot {
    /// The newest restart, unless it is recorded already. The block that the cluster restarts from records it too,
    /// since it is replayed after the restart was decided.
    pub(super) fn unrecorded(state: &BankState) -> Option<Self> {
        let forks = state.parameters.hard_forks.iter();
        let (restart, _) = forks.take_while(|(fork, _)| fork.get() <= state.position.slot).last()?;

        let is_new = state
            .account(&Self::ID)
            .is_none_or(|known| known.data() != restart.get().to_le_bytes());
        is_new.then_some(Self(restart.get()))
    }
}

/// Records this slot in SlotHistory. It edits the bytes, because decoding 128 KiB would slow every block.
pub(super) fn update_slot_history(state: &mut BankState) {
    let before = state.account(&SlotHistory::ID);
    let data = slot_history::with(before.as_ref().map_or(&[], ReadableAccount::data), state.position.slot);
    state.store_minted(SlotHistory::ID, account_with(state, &SlotHistory::ID, data));
}

pub(super) fn update_stake_history(state: &mut BankState) {
    Arc::clone(&state.stakes.history).store(state);
}

/// Writes the sysvars that an ordinary block leaves alone. Only bank 0 does so.
pub(super) fn write_fixed_sysvars(state: &mut BankState) {
    let parameters = Arc::clone(&state.parameters);
    parameters.rent.store(state);
    parameters.epoch_schedule.store(state);
    LastRestartSlot(0).store(state);
}

/// A sysvar account with new data. Its balance never falls, and is enough for rent exemption.
fn account_with(state: &BankState, key: &Pubkey, data: Vec<u8>) -> Account {
    let (balance, rent_epoch) = state
        .account(key)
        .map_or((1, 0), |before| (before.lamports(), before.rent_epoch()));
    let lamports = state.rent_minimum(data.len()).max(balance).max(1);
    Account {
        lamports,
        data,
        owner: sysvar::ID,
        executable: false,
        rent_epoch,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bank::tests::open_state;
    use sundog_types::Slot;

    #[test]
    fn slot_hashes_keeps_its_size_and_drops_the_oldest_entry_when_full() {
        let mut state = open_state();
        assert_eq!(SlotHashes::default().to_account(&state).data.len(), 20_488);

        for slot in 0..600 {
            SlotHashes::push(&mut state, slot, Hash::new_from_array([slot as u8; 32]));
            let encoded = SlotHashes::load(&state).to_account(&state).data;
            assert_eq!(state.account(&SlotHashes::ID).unwrap().data(), encoded);
        }
        let stored = SlotHashes::load(&state);
        assert!(stored.0.iter().map(|(slot, _)| *slot).eq((88..600).rev()));
        assert_eq!(stored.to_account(&state).data.len(), 20_488);
    }

    #[test]
    fn the_rent_of_a_new_sysvar_is_minted_once() {
        let mut state = open_state();
        let expected = state.position.capitalization + state.rent_minimum(SlotHashes::PADDED_BYTES);
        for _ in 0..2 {
            SlotHashes::default().store(&mut state);
            assert_eq!(state.position.capitalization, expected);
        }
    }

    #[test]
    fn a_restart_is_recorded_once_and_not_before_its_slot() {
        let mut state = open_state();
        Arc::make_mut(&mut state.parameters).hard_forks.add(Slot::new(2));
        assert!(LastRestartSlot::unrecorded(&state).is_none());

        state.position.slot = 2;
        LastRestartSlot::unrecorded(&state)
            .expect("it is due")
            .store(&mut state);
        assert_eq!(LastRestartSlot::load(&state).0, 2);
        assert!(LastRestartSlot::unrecorded(&state).is_none());
    }
}
