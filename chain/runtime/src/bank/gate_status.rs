//! Where each feature gate stands on a fork, for people to read.

use super::{Bank, gates};
use crate::rules::{self, KnownGate};
use std::time::Duration;
use sundog_cheats::gate_schedule::GateTiming;
use sundog_types::Pubkey;

/// A feature gate on one fork. Its slots are numbered as the Clock sysvar numbers them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GateStatus {
    pub gate: &'static KnownGate,
    pub is_active: bool,
    /// The slot that activated it, or that will. `None` unless it is active or pending.
    pub activation: Option<GateMoment>,
    /// Whether time travel brings what is still to come closer.
    pub follows_travel: bool,
    /// The slot time that it leads to, and the first slot that has it. `None` if it shortens no slot of this chain.
    pub slot_time: Option<(Duration, GateMoment)>,
}

/// When something happens to a gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GateMoment {
    pub slot: u64,
    pub epoch: u64,
    /// How long that is from this bank at the chain's nominal pace. Zero if it has come.
    pub remaining: Duration,
}

impl GateStatus {
    /// Every gate that a bank's rules know.
    #[must_use]
    pub fn all(bank: &Bank) -> Vec<Self> {
        bank.rules().gates().iter().map(|gate| status(bank, gate)).collect()
    }
}

fn status(bank: &Bank, gate: &'static KnownGate) -> GateStatus {
    let state = &bank.state;
    let epochs = &state.parameters.epoch_schedule;
    let next_epoch_after = |slot: u64| epochs.get_first_slot_in_epoch(epochs.get_epoch(slot) + 1);
    let scheduled = state.parameters.gate_schedule.get(&gate.id);

    let active_since = state.features.activated(&gate.id);
    let ledger_slot = match (scheduled, active_since) {
        (Some(entry), _) => Some(entry.activates_at),
        (None, Some(slot)) => Some(slot),
        (None, None) => gates::is_pending(state, &gate.id).then(|| next_epoch_after(state.position.slot)),
    };
    let effective_at = |slot: u64| scheduled.map_or_else(|| next_epoch_after(slot), |entry| entry.effective_at());
    let slot_time = ledger_slot
        .map(effective_at)
        .and_then(|from| Some((shortens_to(bank, &gate.id, from)?, from)));

    let is_unscheduled_for_good = active_since.is_some() && scheduled.is_none();
    GateStatus {
        gate,
        is_active: active_since.is_some(),
        activation: ledger_slot.map(|slot| moment(bank, slot)),
        follows_travel: !is_unscheduled_for_good && gates::timing(state, &gate.id) != Ok(GateTiming::LedgerEpoch),
        slot_time: slot_time.map(|(duration, from)| (duration, moment(bank, from))),
    }
}

/// The slot time of a gate, if it is shorter than that of the slots before `from`.
fn shortens_to(bank: &Bank, gate: &Pubkey, from: u64) -> Option<Duration> {
    let (_, duration) = rules::slot_time_gates().find(|(id, _)| id == gate)?;
    (duration < bank.state.slot_times.at(from.saturating_sub(1)).duration).then_some(duration)
}

fn moment(bank: &Bank, ledger_slot: u64) -> GateMoment {
    let (state, clock) = (&bank.state, &bank.cheats.clock);
    let is_past = ledger_slot < state.position.slot;
    let slot = if is_past {
        clock.number(sundog_types::Slot::new(ledger_slot))
    } else {
        ledger_slot + clock.slots_ahead
    };
    let remaining = state.slot_times.elapsed(state.position.slot, ledger_slot);
    GateMoment {
        slot,
        epoch: state.parameters.epoch_schedule.get_epoch(slot),
        remaining,
    }
}
