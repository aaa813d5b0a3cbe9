//! The cheat that requests a feature gate, as the holder of its key would.

use super::Draft;
use crate::{
    Destination, Refusal,
    gate_schedule::{GATE_SCHEDULE, GateSchedule, GateTiming, ScheduledGate},
};
use solana_account::Account;
use solana_sdk_ids::feature;
use sundog_types::Pubkey;

/// The data of a pending gate: no activation slot yet, and room for one.
const PENDING: [u8; 9] = [0; 9];

impl Draft<'_> {
    /// Makes a gate pending, unless it already is or is active.
    pub(super) fn activate_feature(&mut self, gate: Pubkey, travels: bool) -> Result<(), Refusal> {
        let timing = self.state.gate_timing(&gate)?;
        if timing == GateTiming::Always {
            return Ok(());
        }

        let before = self.get(&gate).unwrap_or_default();
        let is_requested = feature::check_id(&before.owner) && before.data.len() >= PENDING.len();
        if !is_requested {
            let lamports = self.state.minimum_balance(PENDING.len()).max(before.lamports).max(1);
            let data = PENDING.to_vec();
            self.put(
                gate,
                Account {
                    lamports,
                    data,
                    owner: feature::ID,
                    executable: false,
                    rent_epoch: u64::MAX,
                },
            );
            self.fund_vote_accounts(&gate);
        }

        let is_pending = !is_requested || before.data[0] == 0;
        if is_pending && timing == GateTiming::LedgerEpoch {
            return if travels {
                Err(Refusal::NeedsLedgerEpoch)
            } else {
                Ok(())
            };
        }
        let mut schedule = self.gate_schedule();
        if is_pending && schedule.get(&gate).is_none() {
            schedule.add(self.first_chance(gate, timing));
            self.put(GATE_SCHEDULE, schedule.to_account());
        }

        let (slot, offset) = self.ledger_position();
        match schedule.get(&gate).map(ScheduledGate::effective_at) {
            Some(due) if travels && due > slot => self.travel(Destination::Slot(due + offset)),
            _ => Ok(()),
        }
    }

    /// Operators would do this before the rent rises. Without it, an epoch could have no leaders.
    fn fund_vote_accounts(&mut self, gate: &Pubkey) {
        for (address, lamports) in self.state.underfunded_by(gate) {
            // An earlier cheat of this transaction may have asked for more.
            if let Some(account) = self.get(&address).filter(|account| account.lamports < lamports) {
                self.put(address, Account { lamports, ..account });
            }
        }
    }

    fn first_chance(&self, gate: Pubkey, timing: GateTiming) -> ScheduledGate {
        let (slot, offset) = self.ledger_position();
        let epochs = self.state.pace().schedule;
        let start_after = |count: u64| epochs.get_first_slot_in_epoch(epochs.get_epoch(slot + offset) + count) - offset;
        let slot_time_from = (timing == GateTiming::SlotTime).then(|| start_after(2));
        ScheduledGate {
            gate,
            activates_at: start_after(1),
            slot_time_from,
        }
    }

    pub(super) fn gate_schedule(&self) -> GateSchedule {
        GateSchedule::read(self.get(&GATE_SCHEDULE).as_ref())
    }
}
