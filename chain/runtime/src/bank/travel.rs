//! What programs see after time travel (protocol/cheats.md#time-travel).
//!
//! The SVM runs in the Clock sysvar's slot, because the loader takes a deployment's slot from there. Votes keep the
//! ledger's clock, because consensus reads what they record.

use super::Bank;
use crate::{
    stakes::StakeHistory,
    svm::{Source, Svm},
};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_clock::Clock;
use solana_sdk_ids::{compute_budget, system_program, sysvar, vote};
use solana_transaction::sanitized::SanitizedTransaction;
use sundog_cheats::clock::{LEDGER_CLOCK, Offset, Pace};
use sundog_types::Pubkey;
use svm_stake::stake_history::{MAX_ENTRIES, StakeHistoryEntry};

/// A bank with other data in one sysvar.
struct WithSysvar<'a> {
    bank: &'a Bank,
    address: Pubkey,
    data: Vec<u8>,
}

impl<'a> WithSysvar<'a> {
    fn new(bank: &'a Bank, address: Pubkey, value: &impl serde::Serialize) -> Self {
        Self { bank, address, data: bincode::serialize(value).expect("plain values always encode") }
    }
}

impl Source for WithSysvar<'_> {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        let (mut account, slot) = Source::account(self.bank, key)?;
        if *key == self.address && account.data() != self.data {
            account.set_data_from_slice(&self.data);
        }
        Some((account, slot))
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.bank.epoch_stake(vote_account)
    }
}

/// Whether a transaction calls the vote program and no deployed program.
pub(super) fn needs_ledger_clock(tx: &SanitizedTransaction) -> bool {
    let programs = || tx.message().program_instructions_iter().map(|(program, _)| program);
    programs().any(vote::check_id)
        && programs().all(|id| [vote::ID, system_program::ID, compute_budget::ID].contains(id))
}

/// A history of the epochs before `epoch` in which any stake warms up or cools down within one epoch. The stake program
/// panics on a history that does not end just before the clock's epoch.
fn instant_history(epoch: u64) -> StakeHistory {
    let mut history = StakeHistory::default();
    for past in epoch.saturating_sub(MAX_ENTRIES as u64)..epoch {
        history.add(past, StakeHistoryEntry { effective: 1 << 40, activating: 1, deactivating: 1 });
    }
    history
}

impl Bank {
    pub(super) fn pace(&self) -> Pace {
        Pace { slot: self.slot_times.at(self.position.slot).duration, schedule: self.parameters.epoch_schedule.clone() }
    }

    /// The slot that programs see.
    pub(super) const fn shown_slot(&self) -> u64 {
        self.position.slot + self.cheats.slots_ahead
    }

    fn clock_offset(&self) -> Option<Offset> {
        self.cheats.authority.and_then(|_| Offset::read(&self.account(&LEDGER_CLOCK)?))
    }

    /// What the Clock sysvar would be without time travel.
    pub(super) fn ledger_clock(&self) -> Clock {
        self.clock_offset().map_or_else(|| self.clock(), |offset| offset.ledger)
    }

    /// Sets the ledger's clock, and the Clock sysvar with it.
    pub(super) fn set_clock(&mut self, ledger: Clock) {
        let Some(offset) = self.clock_offset() else { return self.write_sysvar(sysvar::clock::ID, &ledger, 0) };
        let offset = Offset { ledger, ..offset };
        self.write_sysvar(sysvar::clock::ID, &offset.show(&self.clock(), &self.pace()), 0);
        self.store_minted(LEDGER_CLOCK, offset.to_account());
    }

    /// Gives an SVM the sysvars that programs see.
    pub(super) fn read_sysvars(&self, svm: &Svm) {
        let epoch = self.parameters.epoch_schedule.get_epoch(self.shown_slot());
        if self.cheats.slots_ahead == 0 {
            svm.read_sysvars(self);
        } else {
            svm.read_sysvars(&WithSysvar::new(self, sysvar::stake_history::ID, &instant_history(epoch)));
        }
    }

    /// An SVM for this bank that has compiled no program yet.
    pub(super) fn fresh_svm(&self) -> Svm {
        let svm = Svm::new(self.shown_slot(), self.position.epoch, &self.features);
        self.read_sysvars(&svm);
        svm
    }

    /// An SVM for the transactions that [need the ledger's clock](needs_ledger_clock).
    pub(super) fn ledger_svm(&self) -> Svm {
        let svm = self.svm.sibling(self.position.epoch);
        svm.read_sysvars(&WithSysvar::new(self, sysvar::clock::ID, &self.ledger_clock()));
        svm
    }
}
