//! Time travel. The Clock sysvar runs ahead of the ledger by an offset, so no slot has to be skipped.

use crate::{Destination, PROGRAM, Refusal, own_account, plan::Draft};
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount};
use solana_clock::Clock;
use solana_epoch_schedule::EpochSchedule;
use solana_sdk_ids::sysvar;
use std::time::Duration;
use sundog_types::Pubkey;

/// The account that holds the [`Offset`], from the first time that the clock is moved or paused.
pub const LEDGER_CLOCK: Pubkey = Pubkey::from_str_const("SundogC1ock11111111111111111111111111111111");
/// The end of the year 9999. Date libraries fail on later timestamps.
const TIMESTAMP_MAX: i64 = 253_402_300_799;

/// How slots convert to time and to epochs.
#[derive(Clone, Debug)]
pub struct Pace {
    pub slot: Duration,
    pub schedule: EpochSchedule,
}

impl Pace {
    fn seconds(&self, slots: u64) -> i64 {
        i64::try_from(u128::from(slots) * self.slot.as_nanos() / 1_000_000_000).unwrap_or(i64::MAX)
    }

    fn slots(&self, seconds: i64) -> u64 {
        let nanoseconds = u128::try_from(seconds).unwrap_or(0) * 1_000_000_000;
        u64::try_from(nanoseconds / self.slot.as_nanos().max(1)).unwrap_or(u64::MAX)
    }
}

/// The ledger's own clock, and how far the Clock sysvar is from it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offset {
    /// What the Clock sysvar would be without cheats.
    pub ledger: Clock,
    pub slots: u64,
    /// Negative if the clock was paused for longer than it has traveled.
    pub seconds: i64,
    /// The timestamp at which the clock stands still.
    pub paused_at: Option<i64>,
}

impl Offset {
    /// Reads the account at [`LEDGER_CLOCK`].
    #[must_use]
    pub fn read(account: &impl ReadableAccount) -> Option<Self> {
        Self::from_parts(account.owner(), account.data())
    }

    /// The same, from an account's owner and data.
    #[must_use]
    pub fn from_parts(owner: &Pubkey, data: &[u8]) -> Option<Self> {
        (*owner == PROGRAM).then(|| bincode::deserialize(data).ok()).flatten()
    }

    /// The account to store at [`LEDGER_CLOCK`].
    ///
    /// # Panics
    /// Never: plain numbers always encode.
    #[must_use]
    pub fn to_account(&self) -> Account {
        own_account(bincode::serialize(self).expect("plain numbers always encode"))
    }

    /// The Clock sysvar, given its previous value.
    #[must_use]
    pub fn show(&self, before: &Clock, pace: &Pace) -> Clock {
        let slot = self.ledger.slot.saturating_add(self.slots);
        let (epoch, index) = pace.schedule.get_epoch_and_slot_index(slot);
        let unix_timestamp = self.paused_at.unwrap_or(self.ledger.unix_timestamp.saturating_add(self.seconds));
        let epoch_start_timestamp = if epoch == before.epoch {
            before.epoch_start_timestamp
        } else {
            unix_timestamp.saturating_sub(pace.seconds(index))
        };
        let leader_schedule_epoch = pace.schedule.get_leader_schedule_epoch(slot);
        Clock { slot, epoch_start_timestamp, epoch, leader_schedule_epoch, unix_timestamp }
    }
}

impl Draft<'_> {
    pub(crate) fn shown_clock(&self) -> Clock {
        self.get(&sysvar::clock::ID).and_then(|clock| bincode::deserialize(&clock.data).ok()).unwrap_or_default()
    }

    fn offset(&self) -> Offset {
        let stored = self.get(&LEDGER_CLOCK).as_ref().and_then(Offset::read);
        stored.unwrap_or_else(|| Offset { ledger: self.shown_clock(), ..Offset::default() })
    }

    fn set_offset(&mut self, offset: &Offset) -> Result<(), Refusal> {
        let clock = offset.show(&self.shown_clock(), &self.state.pace());
        if clock.unix_timestamp > TIMESTAMP_MAX {
            return Err(Refusal::TooFar);
        }
        let data = bincode::serialize(&clock).expect("plain numbers always encode");
        self.put(sysvar::clock::ID, Account { data, ..self.get(&sysvar::clock::ID).unwrap_or_default() });
        self.put(LEDGER_CLOCK, offset.to_account());
        Ok(())
    }

    pub(crate) fn travel(&mut self, destination: Destination) -> Result<(), Refusal> {
        let now = self.shown_clock();
        let pace = self.state.pace();
        let to_slot = |slot: u64| {
            let slots = slot.saturating_sub(now.slot);
            (slots, pace.seconds(slots))
        };
        let (slots, seconds) = match destination {
            Destination::Slot(slot) => to_slot(slot),
            Destination::Epoch(epoch) => to_slot(pace.schedule.get_first_slot_in_epoch(epoch)),
            Destination::Timestamp(timestamp) => {
                let seconds = timestamp.saturating_sub(now.unix_timestamp).max(0);
                (pace.slots(seconds), seconds)
            }
        };
        let mut offset = self.offset();
        offset.slots = offset.slots.saturating_add(slots);
        offset.seconds = offset.seconds.saturating_add(seconds);
        offset.paused_at = offset.paused_at.map(|timestamp| timestamp.saturating_add(seconds));
        self.set_offset(&offset)
    }

    pub(crate) fn pause(&mut self, pauses: bool) -> Result<(), Refusal> {
        let now = self.shown_clock().unix_timestamp;
        let mut offset = self.offset();
        offset.seconds = now.saturating_sub(offset.ledger.unix_timestamp);
        offset.paused_at = pauses.then_some(now);
        self.set_offset(&offset)
    }
}
