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
use solana_sdk_ids::{address_lookup_table, bpf_loader_upgradeable, compute_budget, system_program, sysvar, vote};
use solana_transaction::sanitized::SanitizedTransaction;
use sundog_cheats::clock::{LEDGER_CLOCK, Offset, Pace};
use sundog_types::Pubkey;
use svm_stake::stake_history::{MAX_ENTRIES, StakeHistoryEntry};

/// A bank with other data in some sysvars.
struct WithSysvars<'a> {
    bank: &'a Bank,
    data: Vec<(Pubkey, Vec<u8>)>,
}

impl Source for WithSysvars<'_> {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        let (mut account, slot) = Source::account(self.bank, key)?;
        if let Some((_, data)) = self.data.iter().find(|(address, data)| address == key && account.data() != data) {
            account.set_data_from_slice(data);
        }
        Some((account, slot))
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.bank.epoch_stake(vote_account)
    }
}

fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    bincode::serialize(value).expect("plain values always encode")
}

/// Which slots a transaction sees in its sysvars.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ClockView {
    /// Those of the sysvar accounts.
    Shown,
    /// The ledger's, for a transaction that calls the vote program and no deployed program.
    Ledger,
    /// The block's number in place of a paused slot, for a transaction that deploys a program or changes a lookup
    /// table. Both record the slot and work only after it, and the program cache tells forks apart by it.
    Running,
}

impl ClockView {
    pub(super) fn of(tx: &SanitizedTransaction, is_paused: bool) -> Self {
        let programs = || tx.message().program_instructions_iter().map(|(program, _)| program);
        let records_slot = |key: &Pubkey| [bpf_loader_upgradeable::ID, address_lookup_table::ID].contains(key);
        if programs().any(vote::check_id)
            && programs().all(|id| [vote::ID, system_program::ID, compute_budget::ID].contains(id))
        {
            Self::Ledger
        } else if is_paused && tx.message().account_keys().iter().any(records_slot) {
            Self::Running
        } else {
            Self::Shown
        }
    }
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

    /// The block's number, which is the slot that programs see unless the clock is paused.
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
        let shown = offset.show_on(self.cheats.timeline().map(AsRef::as_ref), &self.clock(), &self.pace());
        self.write_sysvar(sysvar::clock::ID, &shown, 0);
        self.store_minted(LEDGER_CLOCK, offset.to_account());
    }

    /// The data of the SlotHashes sysvar, with ledger slots.
    pub(super) fn ledger_slot_hashes(&self) -> Vec<u8> {
        let mut data = self.account(&sysvar::slot_hashes::ID).unwrap_or_default().data().to_vec();
        if let Some(timeline) = self.cheats.timeline() {
            timeline.slot_hashes_to_ledger(&mut data);
        }
        data
    }

    /// The sysvars that differ from their accounts for a transaction with this view.
    fn sysvars_for(&self, view: ClockView) -> WithSysvars<'_> {
        let mut data = Vec::new();
        if view == ClockView::Ledger {
            data.push((sysvar::clock::ID, encode(&self.ledger_clock())));
            data.push((sysvar::slot_hashes::ID, self.ledger_slot_hashes()));
            return WithSysvars { bank: self, data };
        }
        let mut epoch = self.parameters.epoch_schedule.get_epoch(self.shown_slot());
        if self.cheats.is_paused() {
            let mut clock = self.clock();
            if let (ClockView::Running, Some(offset)) = (view, self.clock_offset()) {
                clock = offset.show(&clock, &self.pace());
                data.push((sysvar::clock::ID, encode(&clock)));
            }
            epoch = clock.epoch;
        }
        // A fork begins in its source's epoch, and has no history for the stake that it imports.
        let is_short = (self.stakes.history.len() as u64) < epoch.min(MAX_ENTRIES as u64);
        let is_elsewhere = self.cheats.slots_ahead > 0 || epoch != self.position.epoch;
        if is_elsewhere || is_short && self.cheats.timeline().is_some() {
            data.push((sysvar::stake_history::ID, encode(&instant_history(epoch))));
        }
        WithSysvars { bank: self, data }
    }

    /// Gives an SVM the sysvars that programs see.
    pub(super) fn read_sysvars(&self, svm: &Svm) {
        svm.read_sysvars(&self.sysvars_for(ClockView::Shown));
    }

    /// An SVM for this bank that has compiled no program yet.
    pub(super) fn fresh_svm(&self) -> Svm {
        let svm = Svm::new(self.shown_slot(), self.position.epoch, &self.features);
        self.read_sysvars(&svm);
        svm
    }

    /// The SVM for transactions with this view, if the bank's own does not serve. Votes call no deployed program, so
    /// they never need a cache of their own.
    pub(super) fn svm_for(&self, view: ClockView, needs_own_cache: bool) -> Option<Svm> {
        let svm = match view {
            ClockView::Shown | ClockView::Running if needs_own_cache => {
                Svm::new(self.shown_slot(), self.position.epoch, &self.features)
            }
            ClockView::Shown => return None,
            ClockView::Ledger | ClockView::Running => self.svm.sibling(self.position.epoch),
        };
        svm.read_sysvars(&self.sysvars_for(view));
        Some(svm)
    }
}
