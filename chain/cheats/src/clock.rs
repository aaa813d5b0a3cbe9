//! Time travel. The Clock sysvar runs ahead of the ledger by an offset, so no slot has to be skipped.

use crate::{PROGRAM, Timeline, own_account};
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount};
use solana_clock::Clock;
use solana_epoch_schedule::EpochSchedule;
use std::time::Duration;
use sundog_types::Pubkey;

/// The account that holds the [`Offset`], from the first time that the clock is moved or paused.
pub const LEDGER_CLOCK: Pubkey = Pubkey::from_str_const("SundogC1ock11111111111111111111111111111111");

/// How slots convert to time and to epochs.
#[derive(Clone, Debug)]
pub struct Pace {
    pub slot: Duration,
    pub schedule: EpochSchedule,
}

impl Pace {
    pub(crate) fn seconds(&self, slots: u64) -> i64 {
        i64::try_from(u128::from(slots) * self.slot.as_nanos() / 1_000_000_000).unwrap_or(i64::MAX)
    }

    pub(crate) fn slots(&self, seconds: i64) -> u64 {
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
        let unix_timestamp = self
            .paused_at
            .unwrap_or(self.ledger.unix_timestamp.saturating_add(self.seconds));
        let epoch_start_timestamp = if epoch == before.epoch {
            before.epoch_start_timestamp
        } else {
            unix_timestamp.saturating_sub(pace.seconds(index))
        };
        let leader_schedule_epoch = pace.schedule.get_leader_schedule_epoch(slot);
        Clock {
            slot,
            epoch_start_timestamp,
            epoch,
            leader_schedule_epoch,
            unix_timestamp,
        }
    }

    /// Like [`Self::show`], on a chain whose timeline may have paused the slot as well. There the time also waits
    /// for an offset that [`Cheat::HoldTime`](crate::Cheat::HoldTime) has lowered.
    #[must_use]
    pub fn show_on(&self, timeline: Option<&Timeline>, before: &Clock, pace: &Pace) -> Clock {
        let Some(timeline) = timeline else {
            return self.show(before, pace);
        };
        match timeline.paused_at() {
            Some(slot) => Self {
                ledger: Clock { slot, ..self.ledger },
                slots: 0,
                ..*self
            }
            .show(before, pace),
            None => {
                let seconds = self
                    .seconds
                    .max(before.unix_timestamp.saturating_sub(self.ledger.unix_timestamp));
                Self {
                    seconds,
                    ..self.clone()
                }
                .show(before, pace)
            }
        }
    }
}
