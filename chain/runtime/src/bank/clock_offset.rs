//! What programs see after time travel (protocol/cheats.md#time-travel).
//!
//! The SVM runs in the Clock sysvar's slot, because the loader takes a deployment's slot from there. Votes keep the
//! ledger's clock, because consensus reads what they record.

use super::{
    state::{BankState, encode},
    sysvars::Sysvar as _,
};
use crate::{
    stakes::StakeHistory,
    svm::{Source, Svm, TransactionView},
};
use solana_account::{AccountSharedData, ReadableAccount};
use solana_clock::Clock;
use solana_sdk_ids::{address_lookup_table, bpf_loader_upgradeable, compute_budget, system_program, sysvar, vote};
use std::sync::Arc;
use sundog_cheats::{
    TIMELINE, Timeline,
    clock::{LEDGER_CLOCK, Offset, Pace},
};
use sundog_types::{Pubkey, Slot};
use svm_stake::stake_history::{MAX_ENTRIES, StakeHistoryEntry};

/// A bank with other data in some sysvars.
struct WithSysvars<'a> {
    state: &'a BankState,
    data: Vec<(Pubkey, Vec<u8>)>,
}

impl Source for WithSysvars<'_> {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        let (mut account, slot) = Source::account(self.state, key)?;
        if let Some((_, data)) = self
            .data
            .iter()
            .find(|(address, data)| address == key && account.data() != data)
        {
            account.set_data_from_slice(data);
        }
        Some((account, slot))
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.state.epoch_stake(vote_account)
    }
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
    fn of(tx: &TransactionView<'_>, is_paused: bool) -> Self {
        let records_slot = |key: &Pubkey| [bpf_loader_upgradeable::ID, address_lookup_table::ID].contains(key);
        if tx.programs().any(vote::check_id)
            && tx
                .programs()
                .all(|id| [vote::ID, system_program::ID, compute_budget::ID].contains(id))
        {
            Self::Ledger
        } else if is_paused && tx.keys().any(records_slot) {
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
        history.add(
            past,
            StakeHistoryEntry {
                effective: 1 << 40,
                activating: 1,
                deactivating: 1,
            },
        );
    }
    history
}

pub(super) fn pace(state: &BankState) -> Pace {
    Pace {
        slot: state.slot_times.at(state.position.slot).duration,
        schedule: state.parameters.epoch_schedule.clone(),
    }
}

/// How far the clock that programs see is from the ledger's. The default is that of a chain without cheatcodes.
#[derive(Clone, Debug, Default)]
pub(super) struct ClockOffset {
    can_travel: bool,
    /// How far the numbers of blocks are ahead of their slots.
    pub(super) slots_ahead: u64,
    pub(super) timeline: Option<Arc<Timeline>>,
}

impl ClockOffset {
    /// Reads it from the accounts of a chain with cheatcodes.
    pub(super) fn read(state: &BankState) -> Self {
        let offset = state.account(&LEDGER_CLOCK).as_ref().and_then(Offset::read);
        let timeline = state.account(&TIMELINE).as_ref().and_then(Timeline::read);
        Self {
            can_travel: true,
            slots_ahead: offset.map_or(0, |offset| offset.slots),
            timeline: timeline.map(Arc::new),
        }
    }

    /// Whether the Clock sysvar's slot stands still.
    pub(super) fn is_paused(&self) -> bool {
        self.timeline
            .as_ref()
            .is_some_and(|timeline| timeline.paused_at().is_some())
    }

    /// The block's number, which is the slot that programs see unless the clock is paused.
    pub(super) const fn shown_slot(&self, state: &BankState) -> u64 {
        state.position.slot + self.slots_ahead
    }

    /// The number of an earlier block.
    pub(super) fn number(&self, slot: Slot) -> u64 {
        self.timeline
            .as_ref()
            .map_or(slot, |timeline| timeline.number(slot))
            .get()
    }

    fn stored(&self, state: &BankState) -> Option<Offset> {
        if self.can_travel {
            Offset::read(&state.account(&LEDGER_CLOCK)?)
        } else {
            None
        }
    }

    /// What the Clock sysvar would be without time travel.
    pub(super) fn ledger_clock(&self, state: &BankState) -> Clock {
        self.stored(state).map_or_else(|| state.clock(), |offset| offset.ledger)
    }

    /// Sets the ledger's clock, and the Clock sysvar with it.
    pub(super) fn set_clock(&self, state: &mut BankState, ledger: Clock) {
        let Some(offset) = self.stored(state) else {
            return ledger.store(state);
        };
        let offset = Offset { ledger, ..offset };
        let shown = offset.show_on(self.timeline.as_deref(), &state.clock(), &pace(state));
        shown.store(state);
        state.store_minted(LEDGER_CLOCK, offset.to_account());
    }

    /// The data of the SlotHashes sysvar, with ledger slots.
    pub(super) fn ledger_slot_hashes(&self, state: &BankState) -> Vec<u8> {
        let mut data = state
            .account(&sysvar::slot_hashes::ID)
            .unwrap_or_default()
            .data()
            .to_vec();
        if let Some(timeline) = &self.timeline {
            timeline.slot_hashes_to_ledger(&mut data);
        }
        data
    }

    /// The sysvars that differ from their accounts for a transaction with this view.
    fn sysvars_for<'a>(&self, state: &'a BankState, view: ClockView) -> WithSysvars<'a> {
        let mut data = Vec::new();
        if view == ClockView::Ledger {
            data.push((sysvar::clock::ID, encode(&self.ledger_clock(state), 0)));
            data.push((sysvar::slot_hashes::ID, self.ledger_slot_hashes(state)));
            return WithSysvars { state, data };
        }
        let mut epoch = state.parameters.epoch_schedule.get_epoch(self.shown_slot(state));
        if self.is_paused() {
            let mut clock = state.clock();
            if let (ClockView::Running, Some(offset)) = (view, self.stored(state)) {
                clock = offset.show(&clock, &pace(state));
                data.push((sysvar::clock::ID, encode(&clock, 0)));
            }
            epoch = clock.epoch;
        }
        // A fork begins in its source's epoch, and has no history for the stake that it imports.
        let is_short = (state.stakes.history.len() as u64) < epoch.min(MAX_ENTRIES as u64);
        let is_elsewhere = self.slots_ahead > 0 || epoch != state.position.epoch;
        if is_elsewhere || is_short && self.timeline.is_some() {
            data.push((sysvar::stake_history::ID, encode(&instant_history(epoch), 0)));
        }
        WithSysvars { state, data }
    }

    /// Gives an SVM the sysvars that programs see.
    pub(super) fn read_sysvars(&self, state: &BankState, svm: &Svm) {
        svm.read_sysvars(&self.sysvars_for(state, ClockView::Shown));
    }

    /// An SVM for this block that has compiled no program and read no sysvar yet.
    pub(super) fn new_svm(&self, state: &BankState) -> Svm {
        Svm::new(self.shown_slot(state), state.position.epoch, &state.features)
    }

    /// Which slots a transaction sees. All see the same until the clock is moved or paused.
    pub(super) fn view_of(&self, tx: &TransactionView<'_>) -> ClockView {
        if self.slots_ahead == 0 && !self.is_paused() {
            return ClockView::Shown;
        }
        ClockView::of(tx, self.is_paused())
    }

    /// The SVM for transactions with this view, if the bank's does not serve. Even a vote may need a cache of its own,
    /// because the SVM compiles every program that a transaction lists.
    pub(super) fn svm_for(&self, state: &BankState, shared: &Svm, view: ClockView, needs_cache: bool) -> Option<Svm> {
        let svm = match view {
            _ if needs_cache => self.new_svm(state),
            ClockView::Shown => return None,
            ClockView::Ledger | ClockView::Running => shared.sibling(state.position.epoch),
        };
        svm.read_sysvars(&self.sysvars_for(state, view));
        Some(svm)
    }
}
