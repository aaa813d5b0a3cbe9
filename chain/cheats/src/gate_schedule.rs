//! When the feature gates that cheats have requested take effect (protocol/cheats.md#feature-gates).
//!
//! Time travel moves the epochs that apps see, and not the ledger's. A requested gate follows the former, so the chain
//! records its slots instead of waiting for the ledger's next epoch.

use crate::{PROGRAM, own_account};
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount};
use sundog_types::Pubkey;

/// The account that holds the [`GateSchedule`], from the first request on.
pub const GATE_SCHEDULE: Pubkey = Pubkey::from_str_const("SundogGates11111111111111111111111111111111");

/// The slot time never changes sooner than this after the block that decides it. A leader hashes up to two windows
/// ahead at the pace that it knew when it began.
const SLOT_TIME_NOTICE_SLOTS: u64 = 12;

/// When an inactive gate can take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateTiming {
    /// The chain's rules already behave as if it were active.
    Always,
    /// In the first block of the next epoch that apps see.
    NextEpoch,
    /// It activates then too, and shortens the slots an epoch later.
    SlotTime,
    /// In the ledger's own next epoch, because consensus counts epochs from its activation.
    LedgerEpoch,
}

/// One requested gate. Its slots are the ledger's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledGate {
    pub gate: Pubkey,
    /// The first block in or after this slot activates it. Afterward, this is that block's slot.
    pub activates_at: u64,
    /// The first slot that is shorter, for a gate that shortens slots.
    pub slot_time_from: Option<u64>,
}

impl ScheduledGate {
    /// The first slot in which the gate has its whole effect.
    #[must_use]
    pub fn effective_at(&self) -> u64 {
        self.slot_time_from.unwrap_or(self.activates_at)
    }
}

/// The requested gates. Each of the chain's gates has at most one entry, which stays for good.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GateSchedule(Vec<ScheduledGate>);

impl GateSchedule {
    /// Reads the account at [`GATE_SCHEDULE`]. The schedule is empty if there is none.
    #[must_use]
    pub fn read(account: Option<&impl ReadableAccount>) -> Self {
        let own = account.filter(|account| *account.owner() == PROGRAM);
        own.map(|account| Self::decode(account.data())).unwrap_or_default()
    }

    /// The same from that account's data.
    #[must_use]
    pub fn decode(data: &[u8]) -> Self {
        bincode::deserialize(data).unwrap_or_default()
    }

    /// The account to store at [`GATE_SCHEDULE`].
    ///
    /// # Panics
    /// Never: plain numbers always encode.
    #[must_use]
    pub fn to_account(&self) -> Account {
        own_account(bincode::serialize(self).expect("plain numbers always encode"))
    }

    /// A gate's entry.
    #[must_use]
    pub fn get(&self, gate: &Pubkey) -> Option<&ScheduledGate> {
        self.0.iter().find(|entry| entry.gate == *gate)
    }

    /// All entries, in the order of their requests.
    pub fn iter(&self) -> impl Iterator<Item = &ScheduledGate> {
        self.0.iter()
    }

    pub(crate) fn add(&mut self, entry: ScheduledGate) {
        assert!(self.get(&entry.gate).is_none(), "{} is scheduled twice", entry.gate);
        self.0.push(entry);
    }

    /// Records that the block in `slot` has activated a gate. Returns whether the gate has an entry.
    pub fn note_activation(&mut self, gate: &Pubkey, slot: u64) -> bool {
        let Some(entry) = self.0.iter_mut().find(|entry| entry.gate == *gate) else {
            return false;
        };
        entry.activates_at = slot;
        entry.slot_time_from = entry.slot_time_from.map(|from| from.max(slot + SLOT_TIME_NOTICE_SLOTS));
        true
    }

    /// Brings what is still to come closer, because the block in `slot` has traveled so many slots.
    pub(crate) fn follow_travel(&mut self, slot: u64, distance: u64) {
        let closer = |due: u64, earliest: u64| due.saturating_sub(distance).max(earliest).min(due);
        for entry in &mut self.0 {
            entry.activates_at = closer(entry.activates_at, slot + 1);
            entry.slot_time_from = entry
                .slot_time_from
                .map(|from| closer(from, slot + SLOT_TIME_NOTICE_SLOTS));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const GATE: Pubkey = Pubkey::new_from_array([1; 32]);

    fn schedule(activates_at: u64, slot_time_from: Option<u64>) -> GateSchedule {
        GateSchedule(vec![ScheduledGate {
            gate: GATE,
            activates_at,
            slot_time_from,
        }])
    }

    #[test]
    fn travel_shortens_the_waits_but_leaves_leaders_their_notice_and_the_past_alone() {
        let after = |mut schedule: GateSchedule, slot, distance| {
            schedule.follow_travel(slot, distance);
            schedule
        };
        assert_eq!(after(schedule(100, Some(200)), 10, 30), schedule(70, Some(170)));
        assert_eq!(after(schedule(100, Some(200)), 10, 150), schedule(11, Some(50)));
        assert_eq!(after(schedule(100, Some(200)), 10, 9_000), schedule(11, Some(22)));
        assert_eq!(after(schedule(100, Some(200)), 195, 9_000), schedule(100, Some(200)));
    }

    #[test]
    fn a_late_activation_postpones_the_slot_time_only_as_far_as_leaders_need() {
        for (slot, expected) in [(103, 200), (199, 211)] {
            let mut late = schedule(100, Some(200));
            assert!(late.note_activation(&GATE, slot));
            assert_eq!(late, schedule(slot, Some(expected)));
        }
        assert!(!GateSchedule::default().note_activation(&GATE, 5));
    }

    proptest! {
        #[test]
        fn a_schedule_survives_its_account_and_other_bytes_never_panic(at: u64, from: Option<u64>, bytes: Vec<u8>) {
            let account = schedule(at, from).to_account();
            prop_assert_eq!(GateSchedule::read(Some(&account)), schedule(at, from));

            let foreign = Account { owner: GATE, ..account };
            prop_assert_eq!(GateSchedule::read(Some(&foreign)), GateSchedule::default());
            prop_assert!(GateSchedule::read(Some(&own_account(bytes.clone()))).iter().count() <= bytes.len());
        }
    }
}
