//! The sysvar accounts that a bank writes (protocol/banks.md#sysvars, protocol/banks.md#clock).

use super::Bank;
use crate::{
    blockhash_queue::RECENT_BLOCKHASHES_BYTES,
    clock::{self, EpochStart, Sample},
    layers::Seeded,
    slot_history,
    stakes::STAKE_HISTORY_BYTES,
};
use serde::{Serialize, de::DeserializeOwned};
use solana_account::{Account, AccountSharedData, ReadableAccount, WritableAccount};
use solana_clock::Clock;
use solana_sdk_ids::sysvar;
use solana_slot_history::{Check, SlotHistory};
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{Hash, Pubkey, Slot};

/// Entries of the SlotHashes sysvar.
const SLOT_HASHES_MAX: usize = 512;
/// Length of the SlotHashes sysvar's data.
const SLOT_HASHES_BYTES: usize = 8 + SLOT_HASHES_MAX * 40;

impl Bank {
    /// The value of a sysvar, or its default if there is none.
    pub(super) fn sysvar<T: DeserializeOwned + Default>(&self, key: &Pubkey) -> T {
        self.account(key).and_then(|account| bincode::deserialize(account.data()).ok()).unwrap_or_default()
    }

    /// Writes a sysvar account with at least so many bytes.
    pub(super) fn write_sysvar(&mut self, key: Pubkey, value: &impl Serialize, length: usize) {
        let mut data = bincode::serialize(value).expect("plain values always encode");
        data.resize(length.max(data.len()), 0);
        self.write_sysvar_data(key, data);
    }

    /// Writes a sysvar account. Its balance never falls, and is enough for rent exemption.
    fn write_sysvar_data(&mut self, key: Pubkey, data: Vec<u8>) {
        let before = self.account(&key);
        let account = self.sysvar_account(before.as_ref(), data);
        self.position.capitalization += account.lamports() - before.as_ref().map_or(0, ReadableAccount::lamports);
        self.store(key, account);
    }

    fn sysvar_account(&self, before: Option<&AccountSharedData>, data: Vec<u8>) -> AccountSharedData {
        let held = before.map_or(0, ReadableAccount::lamports);
        let account = Account {
            lamports: self.parameters.rent.minimum_balance(data.len()).max(held).max(1),
            rent_epoch: before.map_or(0, ReadableAccount::rent_epoch),
            owner: sysvar::ID,
            executable: false,
            data,
        };
        account.into()
    }

    /// The clock as of this bank.
    ///
    /// # Panics
    /// Never, since every bank writes its clock when it is created.
    #[must_use]
    pub fn clock(&self) -> Clock {
        let account = self.account(&sysvar::clock::ID).expect("every bank has a clock");
        bincode::deserialize(account.data()).expect("every bank has a clock")
    }

    /// Sets the clock from the votes that have landed so far. `parent_epoch` is `None` for the first bank.
    pub(super) fn update_clock(&mut self, parent_epoch: Option<u64>) {
        let schedule = &self.parameters.epoch_schedule;
        let (slot, epoch) = (self.position.slot, self.position.epoch);
        let leader_schedule_epoch = schedule.get_leader_schedule_epoch(slot);
        let (unix_timestamp, epoch_start_timestamp) = match parent_epoch {
            None => (self.parameters.creation_time, self.parameters.creation_time),
            Some(parent_epoch) => {
                let before = self.ledger_clock();
                // Under Alpenglow the time stands still until the footer sets it.
                let estimate = if self.is_alpenglow() { None } else { self.estimate(parent_epoch, &before) };
                let now = estimate.unwrap_or(before.unix_timestamp);
                let now = now.max(before.unix_timestamp);
                (now, if parent_epoch == epoch { before.epoch_start_timestamp } else { now })
            }
        };
        self.set_clock(Clock { slot, epoch_start_timestamp, epoch, leader_schedule_epoch, unix_timestamp });
    }

    fn estimate(&self, parent_epoch: u64, before: &Clock) -> Option<i64> {
        let schedule = &self.parameters.epoch_schedule;
        let slot = self.position.slot;
        let stakes = self.epoch_stakes.get(&self.position.epoch)?;
        let samples = self.stakes.votes.iter().filter_map(|(key, state)| {
            let last = &state.last_timestamp;
            let recent = slot.checked_sub(last.slot)? <= schedule.slots_per_epoch;
            let stake = stakes.of_vote_account(key);
            recent.then_some(Sample { slot: last.slot, timestamp: last.timestamp, stake })
        });
        let start = EpochStart {
            slot: schedule.get_first_slot_in_epoch(parent_epoch),
            timestamp: before.epoch_start_timestamp,
            times: &self.slot_times,
        };
        if self.is_instant() {
            clock::median(samples)
        } else if self.parameters.settings.clock_catches_up {
            clock::estimate_catching_up(slot, samples, start)
        } else {
            clock::estimate(slot, samples, start)
        }
    }

    /// Adds the parent at the front of SlotHashes.
    pub(super) fn update_slot_hashes(&mut self) {
        let mut hashes = self.shown_slot_hashes();
        let parent = self.cheats.timeline().map_or(self.parent_slot(), |timeline| timeline.number(self.parent_slot()));
        hashes.insert(0, (parent.get(), self.position.parent_hash));
        hashes.truncate(SLOT_HASHES_MAX);
        self.write_sysvar(sysvar::slot_hashes::ID, &hashes, SLOT_HASHES_BYTES);
    }

    /// The recent ancestors and their bank hashes, newest first.
    #[must_use]
    pub fn slot_hashes(&self) -> Vec<(u64, Hash)> {
        bincode::deserialize(&self.ledger_slot_hashes()).unwrap_or_default()
    }

    /// The same as programs see them, which differs after time travel.
    pub(super) fn shown_slot_hashes(&self) -> Vec<(u64, Hash)> {
        self.sysvar(&sysvar::slot_hashes::ID)
    }

    /// The slots of this fork that SlotHistory remembers, newest first. A frozen bank is among them.
    pub fn slot_history(&self) -> impl Iterator<Item = Slot> + use<> {
        let history: SlotHistory = self.sysvar(&sysvar::slot_history::ID);
        let slots = (history.oldest()..history.next_slot).rev();
        slots.filter(move |slot| history.check(*slot) == Check::Found).map(Slot::new)
    }

    /// Whether every block whose transactions are remembered is in SlotHistory.
    pub(super) fn knows_its_blocks(&self) -> bool {
        let history: SlotHistory = self.sysvar(&sysvar::slot_history::ID);
        self.statuses.blocks.iter().all(|block| history.check(block.slot) == Check::Found)
    }

    /// Records this slot in SlotHistory.
    pub(super) fn update_slot_history(&mut self) {
        let before = self.account(&sysvar::slot_history::ID);
        let data = slot_history::with(before.as_ref().map_or(&[], ReadableAccount::data), self.position.slot);
        self.write_sysvar_data(sysvar::slot_history::ID, data);
    }

    /// Writes the sysvars that never change. Only bank 0 does so.
    pub(super) fn write_fixed_sysvars(&mut self) {
        let parameters = Arc::clone(&self.parameters);
        self.write_sysvar(sysvar::rent::ID, &parameters.rent, 0);
        self.write_sysvar(sysvar::epoch_schedule::ID, &parameters.epoch_schedule, 0);
        self.write_sysvar(sysvar::last_restart_slot::ID, &0_u64, 0);
    }

    /// Records the newest coordinated restart, if it is not recorded yet. The block that the cluster restarts from
    /// records it too, since it is executed again after the restart was decided.
    pub(super) fn update_last_restart_slot(&mut self) {
        if let Some(data) = self.unrecorded_restart() {
            self.write_sysvar_data(sysvar::last_restart_slot::ID, data);
        }
    }

    /// What LastRestartSlot must become for this block, if it is something else.
    fn unrecorded_restart(&self) -> Option<Vec<u8>> {
        let slot = self.slot();
        let (restart, _) = self.parameters.hard_forks.iter().take_while(|(fork, _)| *fork <= slot).last()?;
        let data = restart.get().to_le_bytes().to_vec();
        self.account(&sysvar::last_restart_slot::ID).is_none_or(|known| known.data() != data).then_some(data)
    }

    /// Records a restart from this block, which is the root and is not executed again. Its accounts and its hash become
    /// those of a node that does execute it again.
    ///
    /// # Panics
    /// If the bank is not the root.
    pub fn restart_here(&mut self) {
        assert!(self.is_rooted(), "slot {} is not the root", self.position.slot);
        let Some(data) = self.unrecorded_restart() else { return };
        let key = sysvar::last_restart_slot::ID;
        let before = self.account(&key);
        let after = self.sysvar_account(before.as_ref(), data);
        self.lattice.apply(1, &|_| (&key, before.clone(), &after));
        self.hash = Some(self.header().hash());
        let change = BTreeMap::from([(key, (after, self.position.slot))]);
        self.rooted_accounts.rooted(Seeded::new(&self.hash()), change);
        self.read_sysvars(&self.svm);
    }

    pub(super) fn update_recent_blockhashes(&mut self) {
        let newest = self.queue.newest();
        self.write_sysvar(sysvar::recent_blockhashes::ID, &newest, RECENT_BLOCKHASHES_BYTES);
    }

    pub(super) fn update_stake_history(&mut self) {
        let history = Arc::clone(&self.stakes.history);
        self.write_sysvar(sysvar::stake_history::ID, &*history, STAKE_HISTORY_BYTES);
    }

    /// Removes all lamports of an account from the total supply.
    pub(super) fn destroy(&mut self, key: Pubkey) -> u64 {
        let Some(mut account) = self.account(&key) else {
            return 0;
        };
        let lamports = account.lamports();
        account.set_lamports(0);
        self.position.capitalization -= lamports;
        self.store(key, AccountSharedData::default());
        lamports
    }
}
