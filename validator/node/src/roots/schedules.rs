//! The leader schedules and stakes of the epochs that the root has fixed.

use std::sync::Arc;
use sundog_runtime::Bank;
use sundog_turbine::EpochInfo;
use sundog_types::{
    Epoch, Pubkey, Slot,
    schedule::{LeaderSchedule, Leaders},
    shred::{Gate, Gates},
    stakes::EpochStakes,
};

/// How many slots ahead Gulf Stream knows the leaders. This must cover the 20 slots before our turn in which it holds
/// transactions (protocol/gulfstream.md#leaders-ahead).
const UPCOMING_SLOTS: u64 = 32;

pub(crate) struct Schedules {
    pub(crate) leaders: Leaders,
    /// The first epoch that has no schedule yet.
    next: Epoch,
    /// The feature gates for shreds in the last epoch that has a schedule.
    shred_gates: Option<Gates>,
    /// The stakes that gossip has.
    announced_stakes: Option<Arc<EpochStakes>>,
}

impl Schedules {
    /// Restores the leaders of past epochs, as far as the root has their stakes. Only RPC clients need those.
    pub(crate) fn new(root: &Bank) -> Self {
        let mut leaders = Leaders::new(root.epoch_schedule().clone());
        let current = leaders.epoch(root.slot());
        for epoch in (0..current.get()).rev().map(Epoch::new) {
            let Some(stakes) = root.epoch_stakes(epoch) else { break };
            leaders.insert(schedule_of(root, epoch, &stakes));
        }
        Self {
            leaders,
            next: current,
            shred_gates: None,
            announced_stakes: None,
        }
    }

    /// The next slots from `first` on, with their leaders.
    pub(crate) fn upcoming(&self, first: Slot) -> impl Iterator<Item = (Slot, Pubkey)> {
        let slots = (0..UPCOMING_SLOTS).map(move |offset| first.saturating_add(offset));
        slots.filter_map(|slot| Some((slot, self.leaders.leader(slot)?)))
    }

    /// Notes the stakes that gossip is about to get, and returns whether they are new to it.
    pub(crate) fn announce_stakes(&mut self, stakes: &Arc<EpochStakes>) -> bool {
        let previous = self.announced_stakes.replace(Arc::clone(stakes));
        previous.is_none_or(|previous| !Arc::ptr_eq(&previous, stakes))
    }

    /// Whether a rooted bank fixes a schedule that is not known yet.
    pub(crate) fn fixes_new_schedule(&self, bank: &Bank) -> bool {
        self.next.get() <= bank.epoch_schedule().get_leader_schedule_epoch(bank.slot().get())
    }

    /// Adds the next schedule that a rooted bank fixes.
    pub(crate) fn add_next(&mut self, bank: &Bank) -> Option<EpochInfo> {
        if !self.fixes_new_schedule(bank) {
            return None;
        }
        let info = self.epoch_info(bank, self.next)?;
        self.leaders.insert(Arc::clone(&info.leaders));
        self.next = self.next.next();
        Some(info)
    }

    /// The known epochs whose feature gates a rooted bank has changed. Short epochs are scheduled several ahead, so a
    /// feature can activate after Turbine was told about an epoch that it affects.
    pub(crate) fn update_gates(&mut self, bank: &Bank) -> Vec<EpochInfo> {
        let Some(known) = self.shred_gates else {
            return Vec::new();
        };
        let gates = bank.shred_gates(Epoch::new(self.next.get() - 1));
        // The root of the forks trails the tower's root, and must not take a feature gate back.
        let has_new_gate = Gate::ALL.into_iter().any(|gate| gates.has(gate) && !known.has(gate));
        if !has_new_gate {
            return Vec::new();
        }

        (bank.epoch().get()..self.next.get())
            .filter_map(|epoch| self.epoch_info(bank, Epoch::new(epoch)))
            .collect()
    }

    fn epoch_info(&mut self, bank: &Bank, epoch: Epoch) -> Option<EpochInfo> {
        let stakes = bank.epoch_stakes(epoch)?;
        let first_slot = Slot::new(bank.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        let slots = bank.epoch_schedule().get_slots_in_epoch(epoch.get());
        let gates = bank.shred_gates(epoch);
        self.shred_gates = Some(gates);
        Some(EpochInfo {
            epoch,
            first_slot,
            slots,
            leaders: schedule_of(bank, epoch, &stakes),
            stakes,
            gates,
        })
    }
}

pub(crate) fn schedule_of(bank: &Bank, epoch: Epoch, stakes: &EpochStakes) -> Arc<LeaderSchedule> {
    let slots = bank.epoch_schedule().get_slots_in_epoch(epoch.get());
    Arc::new(LeaderSchedule::new(epoch, slots, stakes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    fn feature(name: &str) -> sundog_types::Pubkey {
        sundog_runtime::genesis::FEATURE_GATES
            .iter()
            .find(|gate| gate.name == name)
            .expect("a known feature")
            .id
    }

    #[test]
    fn turbine_gets_no_gate_that_the_genesis_leaves_out() {
        let names = [
            "switch_to_chacha8_turbine",
            "enforce_fixed_fec_set",
            // Agave calls it discard_unexpected_data_complete_shreds.
            "fast_leader_handover_markers",
            "verify_retransmitter_signature",
            "chained_merkle_conflict_duplicate_proofs",
            "disable_turbine_fanout_experiments",
            "enable_turbine_extended_fanout_experiments",
        ];
        for (off, name) in Gate::ALL.into_iter().zip(names) {
            // Under the 4.4 rules, some of these are permanent and others are off by default.
            let fixture = Fixture::under(sundog_runtime::Rules::V3_1, &[1_000], |genesis| {
                genesis.deactivated.extend([feature(name)])
            });
            let others = Gate::ALL
                .into_iter()
                .filter(|gate| ![off, Gate::FixedProofSize].contains(gate))
                .fold(Gates::NONE, Gates::with);
            assert_eq!(fixture.schedules.shred_gates, Some(others), "{name}");
        }
    }

    #[test]
    fn a_later_activation_reaches_epochs_that_are_already_scheduled() {
        let id = feature("switch_to_chacha8_turbine");
        let mut fixture = Fixture::with_genesis(&[1_000], |genesis| {
            let mut pending = genesis
                .build(&sundog_runtime::genesis::GenesisRules::new(sundog_runtime::Rules::V3_1))
                .expect("a genesis")
                .accounts[&id]
                .clone();
            pending.data.fill(0);
            genesis.brought.insert(id, pending);
            genesis.slots_per_epoch = 32;
            genesis.leaders_ahead = Some(128);
        });
        let before = Arc::clone(fixture.forks.root_bank());
        let after = Bank::child(&before, Slot::new(32), before.leader());
        assert_eq!(
            [1, 2].map(|epoch| after.shred_gates(Epoch::new(epoch)).has(Gate::ChaCha8)),
            [false, true]
        );
        for (bank, is_active) in [(&*before, false), (&after, true), (&*before, true)] {
            fixture.schedules.update_gates(bank);
            assert_eq!(fixture.schedules.next, Epoch::new(5));
            assert_eq!(
                fixture.schedules.shred_gates.map(|gates| gates.has(Gate::ChaCha8)),
                Some(is_active)
            );
        }
    }
}
